# SPDX-License-Identifier: Apache-2.0
"""Passes arrays to code that accepts only the arrays of Dask.

Each task of such a Dask array stands for one of our chunks. If the graph comes back as an array,
Tessera runs it in one compute with its inputs. In Dask mode, both classes are the same.
"""

import importlib.util
import operator
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._runtime.limits import check_chunk_objects
from tessera._serialize.identity import expression_key
from tessera._util import versions
from tessera._util.nested import mapped
from tessera._util.warnings import warn
from tessera.array._base.catalog import traits_of
from tessera.array._base.traits import Grids

# These methods of Dask's arrays call only methods that ours have too, so they need no conversion.
BORROWED_METHODS = ("to_backend", "to_tiledb")


def has_dask() -> bool:
    """Whether `import dask` would find a package."""
    return importlib.util.find_spec("dask") is not None


def _dask_class() -> Any:
    return versions.supported("dask.array").Array


def borrowed_method(x: Any, name: str) -> Any:
    """Return one of `BORROWED_METHODS`, bound to an array of Tessera."""
    return getattr(_dask_class(), name).__get__(x)


def to_dask(x: Any) -> Any:
    """Convert an array of Tessera to one of Dask. Any other value is returned as it is."""
    from tessera._graph.explicit import Lazy

    if not issubclass(type(x), _core.Array) or isinstance(x, _dask_class()):
        return x
    x = x.copy()  # later assignments must not change the graph
    chunks = x._chunks
    check_chunk_objects("conversion to Dask", x.npartitions)
    name = f"tessera-{expression_key(x)}"
    graph = {(name, *index): (Lazy(x, index),) for index in np.ndindex(*map(len, chunks))}
    return _dask_class()(graph, name, chunks, meta=x._meta)


def warn_of_shared_work(name: str, x: Any) -> None:
    """Warn if Dask's scheduler, which computes each chunk alone, would repeat work.

    Arrays of unknown size are not checked, since that would need a compute.
    """
    if isinstance(x, _dask_class()) or x._is_pending or not x._is_counted or x.npartitions == 1:
        return
    middle = x.blocks[tuple(count // 2 for count in x.numblocks)]
    own_tasks = len(middle.dask) - 1  # one task only selects the chunk
    if own_tasks * x.npartitions > len(x.dask):
        warn(
            f"{name}: the chunks of this array share work, which Dask will repeat for each "
            "partition; persist the array first, or use python -m tessera"
        )


def _from_dask(x: Any) -> Any:
    if isinstance(x, _core.Array) or not isinstance(x, _dask_class()):
        return x
    from tessera.array._grid.from_graph import array_from_graph

    return array_from_graph(x.dask, x.name, x.chunks, x.dtype, x._meta, x.shape)


def call_with_dask_arrays(function: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    """Call a function that takes and returns arrays of Dask, with and for those of Tessera."""
    return mapped(_from_dask, function(*mapped(to_dask, args), **mapped(to_dask, options)))


def function_for_foreign_chunks(name: str) -> Callable[..., Any] | None:
    """Return Dask's function `name`, adapted to our arrays, or None if it cannot be used."""
    if traits_of(name).grids is not Grids.DELEGATED or not has_dask():
        return None
    function = operator.attrgetter(name)(versions.supported("dask.array"))
    return partial(call_with_dask_arrays, function)
