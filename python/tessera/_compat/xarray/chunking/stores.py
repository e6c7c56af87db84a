# SPDX-License-Identifier: Apache-2.0
"""Chunks that xarray accepts for a Zarr store.

Dask's chunks after a shift, a rolling window or a selection are often irregular, and xarray then
refuses to write them. Where the engine has parts of its own, the write follows those instead.
"""

import itertools
from collections.abc import Mapping
from typing import Any

import tessera.array  # noqa: F401 - before its modules
from tessera._graph.collections import lazy_variables
from tessera._graph.layout.parts import in_parts
from tessera._runtime.chunk_sizes import largest, total
from tessera.array._base.auto_chunks import Axis, regular


def _is_regular(sizes: Axis) -> bool:
    return sizes == regular(total(sizes), sizes[0])


def _for_new_store(sizes: Axis, stored: Any) -> Axis:
    if not isinstance(stored, int) or stored < 1:
        return regular(total(sizes), largest(sizes))
    if all(size % stored == 0 for size in sizes[:-1]):
        return sizes
    return regular(total(sizes), max(1, largest(sizes) // stored) * stored)


def _for_existing_store(sizes: Axis, parts: Axis) -> Axis:
    """Its chunks are not known here, so this only undoes borders that were added or moved forward."""
    are_fewer = set(itertools.accumulate(parts)) <= set(itertools.accumulate(sizes))
    are_moved = (
        len(parts) <= len(sizes)
        and _is_regular(parts)
        and sizes[0] > parts[0]
        and not _is_regular(sizes)
    )
    return parts if are_fewer or are_moved else sizes


def with_storable_chunks(dataset: Any, options: Mapping[str, Any]) -> Any:
    """Return the dataset or tree that `to_zarr` should write, given its other arguments."""
    if all(x._data._in_parts is None for x in lazy_variables(dataset)):
        return dataset
    made, given = dataset.copy(deep=False), options.get("encoding") or {}
    is_existing = (
        options.get("region")
        or options.get("append_dim")
        or options.get("mode") in ("r+", "a", "a-")
    )
    encodings = {id(x): given[name] for name, x in made.variables.items() if name in given}
    for variable in lazy_variables(made):
        x, encoding = variable._data, encodings.get(id(variable), variable.encoding)
        if x._in_parts is None:
            continue
        stored = encoding.get("shards") or encoding.get("chunks")
        if not isinstance(stored, (tuple, list)) or len(stored) != x.ndim:
            stored = [stored] * x.ndim
        parts = in_parts(x).chunks
        if is_existing:
            variable._data = x.rechunk(tuple(map(_for_existing_store, x.chunks, parts)))
        elif tuple(map(_for_new_store, x.chunks, stored)) != x.chunks:
            variable._data = x.rechunk(tuple(map(_for_new_store, parts, stored)))
    return made
