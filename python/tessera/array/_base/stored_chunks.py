# SPDX-License-Identifier: Apache-2.0
"""Keeps zarr-python from reading a directory wrongly after others have written it.

It takes a chunk whose absence the host has cached for one that holds the fill value. Refreshing the
directories of the chunks ends that. It also decodes new chunks with the metadata that it has opened.
"""

import errno
import functools
import itertools
import json
import os
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from importlib import import_module
from typing import Any

from tessera._serialize.identity import Remembered
from tessera._util import shared_files
from tessera._util.file_version import version_of
from tessera._util.locations import plain_directory
from tessera.array._base.stored_grids import units_of

_is_shared = functools.lru_cache(256)(shared_files.is_shared)


def _numbers(unit: Any, size: int, key: Any) -> range:
    """Return the numbers of the stored chunks of one axis from the first to the last that `key` has."""
    indices = range(size)[key if isinstance(key, slice) else slice(key, key + 1 or None)]
    if not indices:
        return range(0)
    first, last = sorted((indices[0], indices[-1]))
    if not isinstance(unit, tuple):
        return range(first // unit, last // unit + 1)
    ends = list(itertools.accumulate(unit))
    return range(bisect_right(ends, first), bisect_right(ends, last) + 1)


def _folder_of(array: Any, place: tuple[int, ...]) -> str:
    return str(os.path.dirname(array.metadata.encode_chunk_key(place)))


def _folders(array: Any, key: Sequence[Any]) -> Iterator[str]:
    """Only the last axis does not decide the folder of a chunk."""
    if not array.shape or not _folder_of(array, (0,) * len(array.shape)):
        return
    axes = zip(units_of(array) or (), array.shape[:-1], key, strict=False)
    for place in itertools.product(*itertools.starmap(_numbers, axes)):
        yield _folder_of(array, (*place, 0))


def refresh_chunks(array: Any, key: Sequence[Any] = ()) -> None:
    """Prepare an access to `array[key]`, if it is an array of zarr-python in a shared directory.

    `key` has a slice or an integer for each of the first axes.
    """
    if (root := plain_directory(array)) is not None and _is_shared(root):
        whole = [*key, *[slice(None)] * len(array.shape)]
        shared_files.refresh(root, *(f"{root}/{folder}" for folder in _folders(array, whole)))


def _runs_within(edges: Any, length: int) -> Any:
    """Return the runs of a rectilinear axis as far as `length`, which an append does not change."""
    if isinstance(edges, int):
        return edges
    runs = []
    for size, count in ((one, 1) if isinstance(one, int) else one for one in edges):
        if length > 0:
            runs.append((size, min(count, -(-length // size))))
        length -= size * count
    return runs


def layout_of(array: Any, opened_shape: tuple[int, ...]) -> dict[str, Any]:
    """Return the metadata that decides how the elements within a shape are stored."""
    fields = array.metadata.to_dict()
    layout = {name: x for name, x in fields.items() if name not in ("shape", "attributes")}
    for name, default in ("dimension_separator", "."), ("filters", None):  # writers may omit them
        layout[name] = layout.get(name) or default
    if axes := layout.get("chunk_grid", {}).get("configuration", {}).get("chunk_shapes"):
        layout["chunk_grid"] = [len(axes), *map(_runs_within, axes, opened_shape)]
    return layout


def _readable_shape(array: Any, root: str) -> tuple[int, ...] | None:
    """Return the shape that is stored at `root`, or None if `array` cannot decode its chunks."""
    stored = import_module("zarr").open_array(root, mode="r")
    layouts = [layout_of(x, array.shape) | {"dimension_names": None} for x in (array, stored)]
    texts = {json.dumps(layout, sort_keys=True, default=repr) for layout in layouts}
    return tuple(stored.shape) if len(texts) == 1 else None


_shapes = Remembered(lambda array: {})  # by the versions of its documents


def require_same_array(array: Any, key: Sequence[slice]) -> None:
    """Raise if the directory is gone, as on a host that has lost its mount, or has another array."""
    if (root := plain_directory(array)) is None:
        return
    if not os.path.exists(root):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), root)
    versions = version_of(f"{root}/zarr.json"), version_of(f"{root}/.zarray")
    if not any(versions):  # it has only consolidated metadata
        return
    if versions not in (known := _shapes(array)):
        known[versions] = _readable_shape(array, root)
    shape = known[versions]
    if shape is None or any(one.stop > size for one, size in zip(key, shape, strict=False)):
        raise ValueError(f"{root} has changed since it was opened; open it again")
