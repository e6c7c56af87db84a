# SPDX-License-Identifier: Apache-2.0
"""NumPy's indexing: keys are converted here, and applied by the library."""

from __future__ import annotations

import operator
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._util import policy
from tessera._util.thresholds import threshold
from tessera.array._base.adapt import become
from tessera.array._base.calls import make
from tessera.array._base.chunk_types import boxed
from tessera.array._base.encoded import encoded, storage_of, stored
from tessera.array._base.shortcuts import SCALARS
from tessera.array._chunking import selections
from tessera.array._chunking.calls import by_rule
from tessera.array._functions.apply import pass_on
from tessera.array._functions.known_sizes import built_on
from tessera.array._ops.convert import asarray, index_array
from tessera.array._ops.manipulation.shape import INDEX_MAX

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

WHOLE = slice(None)
NUMPY, FIRST, IN_PLACE = range(3)  # tess_points_order

# A mask of NumPy's up to this size is turned into indices, so that nothing has to be counted.
MASK_LISTED_MAX = threshold(2**20)


def _as_integers(index: Any) -> Any:
    """Convert floats with whole values, which Dask accepts as indices. Others are unchanged."""
    if not policy.falls_back_to_dask or not isinstance(index, (float, np.floating, np.ndarray)):
        return index
    values = np.asarray(index)
    if values.dtype.kind != "f" or not (np.abs(values) <= 2**53).all() or (values % 1).any():
        return index
    return values.astype(np.int64)


def _bounded(number: Any) -> int | None:
    number = _as_integers(number)
    return None if number is None else max(-INDEX_MAX, min(INDEX_MAX, operator.index(number)))


def _entry(part: Any) -> Any:
    """One entry of a key as None, …, an int, a slice or an array."""
    if part is None or part is Ellipsis or (type(part) is int and abs(part) <= INDEX_MAX):
        return part
    if isinstance(part, slice):
        return slice(_bounded(part.start), _bounded(part.stop), _bounded(part.step))
    if isinstance(part, _core.Array):
        if asarray(part).dtype.kind not in "biu":
            raise IndexError(f"x[…]: indices must be integers or booleans, not {part.dtype_name}")
        return part
    if hasattr(part, "__index__") and not isinstance(part, (bool, np.bool_, np.ndarray)):
        return _bounded(part)
    data = _as_integers(np.asarray(part))
    if data.ndim == 0 and data.dtype.kind in "iu":
        return _bounded(data)
    return data.copy() if data.dtype == bool else index_array(data if data.size else part)


def _is_array(entry: Any) -> bool:
    return isinstance(entry, (_core.Array, np.ndarray))


def _axes_taken(entry: Any) -> int:
    if entry is None or entry is Ellipsis:
        return 0
    return entry.ndim if _is_array(entry) and entry.dtype == bool else 1


def _parse(key: Any, ndim: int) -> tuple[list[Any], list[int]]:
    """The entries of a key, and the number of axes that each one takes."""
    entries = [_entry(part) for part in (key if isinstance(key, tuple) else (key,))]
    taken = list(map(_axes_taken, entries))
    ellipses = [i for i, entry in enumerate(entries) if entry is Ellipsis]
    if sum(taken) > ndim:
        raise IndexError(f"x[…]: too many indices for an array of {ndim} axes")
    if len(ellipses) > 1:
        raise IndexError("x[…]: there may be only one ellipsis")
    if ellipses:
        taken[ellipses[0]] = ndim - sum(taken)
    return entries, taken


def _basic(entries: list[Any], taken: list[int]) -> tuple[Any, ...]:
    """The key that takes the axes of the arrays and of the ellipsis whole."""
    key: list[Any] = []
    for entry, count in zip(entries, taken, strict=True):
        key += [WHOLE] * count if entry is Ellipsis or _is_array(entry) else [entry]
    return tuple(key)


def _advanced(x: Array, entries: list[Any], taken: list[int], order: int, lists: bool) -> Any:
    """The arguments of the library for a key with arrays.

    Masks of NumPy's become indices, except for a single one that `lists` is false for.
    """
    arrays = list(filter(_is_array, entries))
    is_one_list = len(arrays) == 1 and arrays[0].ndim in (
        (0, 1) if arrays[0].dtype == bool else [1]
    )
    if order == NUMPY and is_one_list and policy.indexes_like_dask:
        order = IN_PLACE
    parts: list[Any] = []
    for i, entry in enumerate(entries):
        if isinstance(entry, np.ndarray) and entry.ndim > 0 and (lists or len(arrays) > 1):
            sizes = x.shape[sum(taken[:i]) :][: entry.ndim]
            if any(own not in (size, 0) for own, size in zip(entry.shape, sizes, strict=True)):
                raise IndexError(
                    f"x[…]: a mask of shape {entry.shape} does not fit axes of lengths {sizes}"
                )
            parts += entry.nonzero()
        else:
            parts.append(entry)
    return (
        tuple(None if part is Ellipsis or _is_array(part) else part for part in parts),
        [asarray(part) if _is_array(part) else None for part in parts],
        next((i for i, part in enumerate(parts) if part is Ellipsis), -1),
        order,
    )


def _read(x: Array, key: Any, order: int) -> Array:
    entries, taken = _parse(key, x.ndim)
    if not any(map(_is_array, entries)):
        return make.slice(x, _basic(entries, taken))
    masks = [one for one in entries if isinstance(one, np.ndarray)]
    needs_sizes = order == NUMPY
    lists = all(mask.ndim == 1 and (needs_sizes or mask.size <= MASK_LISTED_MAX) for mask in masks)
    made = make.getitem(x, *_advanced(x, entries, taken, order, lists))
    local: Array = selections.in_local_parts(x, key, made)
    return local


def _values(x: Array, value: Any) -> Any:
    """Convert what is assigned to `x`. A number becomes a constant, which no task has to read."""
    if type(value) in (bool, int, float) and x.dtype.type in SCALARS and _core.is_plain(x):
        return _core.full(x.session, (), (), x.dtype_name, np.array(value, x.dtype).item())
    return asarray(value, x.dtype)


def _write(x: Array, key: Any, order: int, value: Any) -> None:
    entries, taken = _parse(key, x.ndim)
    is_element = sum(type(entry) is int for entry in entries) == len(entries) == x.ndim
    if is_element and x.dtype.kind == "O" and not isinstance(value, (_core.Array, np.ndarray)):
        value = boxed(value)
    values = _values(x, value)
    if any(map(_is_array, entries)):
        build = partial(make.setitem, x, *_advanced(x, entries, taken, order, False), values)
        become(x, built_on(build, [one for one in entries if isinstance(one, _core.Array)]))
    else:
        become(x, make.assign(x, _basic(entries, taken), values))


def _names_fields(key: Any) -> bool:
    names = key if isinstance(key, list) else [key]
    return len(names) > 0 and all(isinstance(name, str) for name in names)


def _field(x: Any, key: str | list[str]) -> Any:
    """Return one field of records, or records with some of the fields."""
    dtype = np.empty(0, x.dtype)[key].dtype  # which raises for a name that is unknown
    if isinstance(key, list):
        return encoded(stored(x), dtype)
    whole, offset = x.dtype.fields[key][:2]
    unit, inner = storage_of("uint8" if dtype.kind == "b" else dtype)
    chunks = (*x.chunks, *((size,) for size in (*whole.shape, *inner)))
    raw = pass_on(stored(x)[..., offset : offset + whole.itemsize], (unit, chunks))
    return raw.astype(bool) if dtype.kind == "b" else encoded(raw, dtype)


def getitem(x: Array, key: Any) -> Array:
    """`x[key]`."""
    if x._backing is not None and x.dtype.names and _names_fields(key):
        inner = x.dtype[key].shape
        if not inner:
            return x.map_blocks(operator.itemgetter(key))
        new_axes = list(range(x.ndim, x.ndim + len(inner)))
        return x.map_blocks(operator.itemgetter(key), new_axis=new_axes, chunks=(*x.chunks, *inner))
    if x._encoded is not None and x.dtype.names and _names_fields(key):
        return asarray(_field(x, key))
    return _read(x, key, NUMPY)


def setitem(x: Array, key: Any, value: Any) -> None:
    """Makes `x` stand for what it is after `x[key] = value`."""
    _write(x, key, NUMPY, value)


class Points:
    """Pointwise indexing and assignment, as `Array.vindex` returns it."""

    def __init__(self, x: Array) -> None:
        self._x = x

    def __getitem__(self, key: Any) -> Array:
        return by_rule(selections.points, _read, self._x, key, FIRST)

    def __setitem__(self, key: Any, value: Any) -> None:
        _write(self._x, key, FIRST, value)
