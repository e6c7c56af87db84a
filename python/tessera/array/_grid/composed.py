# SPDX-License-Identifier: Apache-2.0
"""Operations of the C library, composed of simpler ones for masked arrays and grids."""

import functools
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Masked
from tessera.array._base.calls import make
from tessera.array._base.chunk_types import nested
from tessera.array._classes import internal
from tessera.array._encodings import moves
from tessera.array._grid.grid import spans_of
from tessera.array._grid.indexing import along
from tessera.array._ops.manipulation.pad import MODES
from tessera.array._ops.manipulation.shape import axis_of


def _stack(arrays: Sequence[Any], axis: int) -> Any:
    return make.concatenate([x[along(axis, None)] for x in arrays], axis)


def _block(arrays: Sequence[Any], layout: Sequence[int]) -> Any:
    def joined(parts: Any, axis: int) -> Any:
        return make.concatenate([joined(x, axis + 1) for x in parts], axis) if axis else parts

    ndim = max(len(layout), *(x.ndim for x in arrays))
    return joined(nested([x[(None,) * (ndim - x.ndim)] for x in arrays], layout), -len(layout))


def _split(name: str, x: Any, axis: int, count: int, results: int) -> Any:
    axis = axis_of(axis, x.ndim, name)
    parts = getattr(np, name)(np.broadcast_to(False, x.shape[axis]), count)
    return tuple(x[along(axis, span)] for span in spans_of(list(map(len, parts))))


def _roll(x: Any, shift: int, axis: int) -> Any:
    parts = slice(-shift, None), slice(-shift)
    return make.concatenate([x[along(axis, part)] for part in parts], axis)


def _tile(x: Any, times: Sequence[int]) -> Any:
    x = x[(None,) * (len(times) - x.ndim)]
    for axis, count in enumerate(times, x.ndim - len(times)):
        x = make.concatenate([x] * count, axis) if count else x[along(axis, slice(0))]
    return x


def _by_positions(function: Callable[..., Any], x: Any, how: Any, axis: int) -> Any:
    """Apply a function of NumPy that drops or repeats the positions of one axis."""
    axis = axis_of(axis, x.ndim, function.__name__)
    return x[along(axis, function(np.arange(x.shape[axis]), np.asarray(how)))]


def _pad(x: Any, axis: int, before: int, after: int, mode: int) -> Any:
    if mode not in moves.PAD_COPIES:
        return moves.ROUTINES["pad"](x, axis, before, after, mode)
    name: Any = next(name for name, (number, _) in MODES.items() if number == mode)
    found = np.pad(np.arange(x.shape[axis]), (before, after), name)
    parts = [x]
    if before > 0:
        parts.insert(0, x[along(axis, found[:before])])
    if after > 0:
        parts.append(x[along(axis, found[-after:])])
    return make.concatenate(parts, axis)


def _triangle(is_lower: bool, x: Any, k: int) -> Any:
    below = internal.tri(x.shape[-2], x.shape[-1], k - (not is_lower), bool, x.chunks[-2:])
    return internal.where(below if is_lower else ~below, x, np.zeros((), x.dtype))


def _select(conditions: Sequence[Any], choices: Sequence[Any], otherwise: Any) -> Any:
    pairs = zip(conditions[::-1], choices[::-1], strict=True)
    return functools.reduce(
        lambda rest, pair: internal.where(pair[0], pair[1], rest), pairs, otherwise
    )


def _diff(x: Any, times: int, axis: int) -> Any:
    if times < 0:
        raise ValueError(f"diff: the order must not be negative, but is {times}")
    for step in range(times):
        if step > 0 and x.shape[axis] == 0:
            break
        later, earlier = x[along(axis, slice(1, None))], x[along(axis, slice(-1))]
        x = later != earlier if x.dtype == bool else later - earlier
    return x


def _average(x: Any, reduced: Any, weights: Any) -> Any:
    axes, keepdims = reduced
    if weights is None:
        return x.mean(axes, keepdims=keepdims)
    if isinstance(x._meta, np.ma.MaskedArray):
        return NotImplemented  # NumPy and numpy.ma disagree on the weights of masked elements
    return (x * weights).sum(axes, keepdims=keepdims) / weights.sum(axes, keepdims=keepdims)


def _vector_norm(x: Any, reduced: Any, order: float) -> Any:
    axes, keepdims = reduced
    sizes = abs(x.astype(float) if x.dtype.kind in "biu" else x)
    if order in (np.inf, -np.inf):
        return (sizes.max if order > 0 else sizes.min)(axes, keepdims=keepdims)
    if order == 0:
        return (sizes != 0).sum(axes, sizes.dtype, keepdims)
    return (sizes**order).sum(axes, keepdims=keepdims) ** (1 / order)


def _trace(x: Any, *where: int) -> Any:
    """The sum of no masked elements would be masked, but an empty trace is 0."""
    diagonal = x.diagonal(*where)
    is_empty = isinstance(diagonal, Masked) and diagonal._is_counted and diagonal.shape[-1] == 0
    return (diagonal.data if is_empty else diagonal).sum(-1)


def _vdot(x: Any, y: Any) -> Any:
    return internal.dot((x.conj() if x.dtype.kind in "cO" else x).ravel(), y.ravel())


def _dense_truths(chunk: Any) -> Any:
    truths = np.zeros(chunk.shape, bool)
    truths[chunk.nonzero()] = True
    return truths


def _of_truths(name: str, x: Any, *args: Any) -> Any:
    """The positions of true elements are numbers, so the engine finds them."""
    if isinstance(x, Masked):
        truths = x.astype(bool).filled(False)
    else:
        sized = x._as_tasks().grid.sized(name).as_array()
        truths = sized.map_blocks(_dense_truths, meta=np.empty(0, bool))
    return getattr(_core.routines, name)(truths, *args)


ROUTINES: dict[str, Callable[..., Any]] = {
    **{name: moves.ROUTINES[name] for name in ("atleast_3d", "pad_values", "ravel")},
    **{name: partial(_of_truths, name) for name in ("argwhere", "flatnonzero", "nonzero")},
    **{name: partial(_split, name) for name in ("array_split", "split")},
    **dict.fromkeys(("repeat", "repeat_each"), partial(_by_positions, np.repeat)),
    "average": _average,
    "block": _block,
    "cast": lambda x, dtype: x.astype(dtype),
    "compress": lambda x, mask, axis: x[along(axis, mask)],
    "delete": partial(_by_positions, np.delete),
    "diff": _diff,
    "inner": lambda x, y: internal.tensordot(x, y, (-1, -1)) if x.ndim and y.ndim else x * y,
    "outer": lambda x, y: x.reshape(-1, 1) * y.reshape(1, -1),
    "pad": _pad,
    "roll": _roll,
    "select": _select,
    "stack": _stack,
    "tile": _tile,
    "trace": _trace,
    "tril": partial(_triangle, True),
    "triu": partial(_triangle, False),
    "vdot": _vdot,
    "vector_norm": _vector_norm,
}
