# SPDX-License-Identifier: Apache-2.0
"""What an array or a delayed value is made from, for the layers of its graph.

An expression does not record the calls that built it. Unless it is the result of a function on chunks,
its inputs are the nearest arrays in it that still have a handle, and so can be asked for their names.
"""

import functools
import hashlib
import os
from typing import Any

from tessera import _core
from tessera._graph.collections import arrays_of, maker_of
from tessera._graph.task_graph import Deferred
from tessera._serialize.tokens import given_name
from tessera._util import versions
from tessera._util.locations import is_zarr_array
from tessera._util.nested import leaves


def inputs_of(x: Any) -> list[Any]:
    """Return the arrays and delayed values that `x` is computed from directly."""
    if isinstance(x, Deferred):
        return list(filter(_has_keys, leaves(x._call, (_core.Array, Deferred))))
    if known := getattr(maker_of(x), "inputs", None):
        return list(filter(_has_keys, known))
    handles = [one for part in _expressions(x) for one in _core.input_handles(part)]
    # Of the handles of one expression, take that which the program knows most about.
    handles.sort(key=lambda one: (given_name(one) is not None, one._alternative is not None))
    return list({one._node: one for one in handles}.values())


def _has_keys(x: Any) -> bool:
    return hasattr(type(x), "__dask_keys__") or isinstance(x, _core.Array)


def _expressions(x: Any) -> list[Any]:
    return [one for one in arrays_of(x)[:2] if one._backing is None and not one._is_pending]


class _ZarrArray:
    """Stands for the array of zarr-python at a location, which is opened when it is first used."""

    def __init__(self, location: str) -> None:
        self._location = location

    @functools.cached_property
    def _opened(self) -> Any:
        return versions.supported("zarr").open_array(self._location, mode="r")

    def __getattr__(self, name: str) -> Any:
        if name not in ZARR_ATTRIBUTES:  # Dask asks the values of a graph for many others
            raise AttributeError(name)
        return getattr(self._opened, name)


ZARR_ATTRIBUTES = ("attrs", "chunks", "dtype", "metadata", "name", "ndim", "path", "shape", "store")


def originals_of(x: Any) -> dict[str, Any]:
    """Return the stored arrays that `x` reads, under keys like those that Dask gives them.

    Libraries look for these keys to find the files behind a lazy array.
    """
    found: dict[str, Any] = {}
    for part in [] if isinstance(x, Deferred) else _expressions(x):
        for location in _core.zarr_sources(part).split(b"\0")[:-1]:
            token = hashlib.sha256(location).hexdigest()[:32]
            found[f"original-from-zarr-{token}"] = _ZarrArray(os.fsdecode(location))
        for handle in _core.lenders(part.session, (part,)):
            if getattr(handle, "is_source", False):
                for source in filter(_is_stored, handle.objects):
                    kind = "from-zarr" if is_zarr_array(source) else "array"
                    found[f"original-{kind}-{handle.token:032x}"] = source
    return found


def _is_stored(x: Any) -> bool:
    return hasattr(x, "shape") and hasattr(x, "__getitem__") and not isinstance(x, _core.Array)
