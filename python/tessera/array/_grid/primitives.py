# SPDX-License-Identifier: Apache-2.0
"""The calls that the extension hands back, because an array is masked or backed by a grid.

The public functions know nothing of chunk types. They check their arguments and call operations of
the C library, and each of those calls ends here. A masked array stays in the engine if the operation
only moves elements or is composed of others. Otherwise the arrays become grids.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import has_grid
from tessera._util.nested import leaves, mapped
from tessera.array._base.adapt import refusal
from tessera.array._base.calls import make
from tessera.array._base.catalog import CATALOG, traits_of
from tessera.array._base.chunk_types import concatenated, is_foreign, is_scipy
from tessera.array._base.mask_flags import CLEAR, clearness
from tessera.array._classes import internal, masked, masked_rules
from tessera.array._grid import blockwise, composed, indexing, moves, products, reductions, ufuncs
from tessera.array._grid.arrays import _viewed as _viewed  # in old pickles
from tessera.array._grid.arrays import array_of, constant_of, layout
from tessera.array._grid.arrays import grid_of as grid_of_array
from tessera.array._grid.gather import gathered
from tessera.array._grid.grid import Grid
from tessera.array._grid.indexing import WHOLE
from tessera.array._grid.trees import partials, tree
from tessera.array._ops.convert import asarray, in_native_order, is_swapped, without_mask
from tessera.array._ops.elementwise.composed import UFUNCS
from tessera.array._ops.indexing.keys import FIRST, NUMPY


def grid_of(x: Any) -> Grid:
    return grid_of_array(asarray(x))


def _operand(x: Any) -> Any:
    """Return a grid, or a constant that each task gets as it is."""
    if isinstance(x, _core.Array):
        return grid_of(x) if x.ndim or constant_of(x) is None else constant_of(x)
    is_array = isinstance(x, np.ndarray) or is_foreign(x)
    has_axes = x.ndim > 0 if is_array else isinstance(x, (list, tuple))
    return grid_of(x) if has_axes else x


def apply_to_chunks(function: Callable[..., Any], *args: Any) -> Any:
    """Apply an element-wise function to the chunks of arguments that broadcast, in Python tasks."""
    operands = list(map(_operand, args))
    if not any(isinstance(x, Grid) for x in operands):
        operands[0] = grid_of(args[0])
    made = blockwise.elementwise(function, *operands)
    return tuple(map(array_of, made)) if type(made) is tuple else array_of(made)


def elementwise(name: str, *args: Any, **options: Any) -> Any:
    """Apply an element-wise function, which has the name and the arguments of NumPy's."""
    if not options and name in _core.ELEMENTWISE and masked.has_only_masks(args):
        return internal.call(name, *args)
    return apply_to_chunks(partial(ufuncs.call, name, tuple(options)), *args, *options.values())


def reduction(name: str, args: tuple[Any, ...]) -> Any:
    """Apply a reduction. `args` are those of `_core.reduce`."""
    _, x, axes, keepdims, *rest = args
    if has_grid(x):
        return array_of(reductions.reduced(name, grid_of(x), axes, keepdims, *rest))
    ddof = {"ddof": rest[0]} if _core.REDUCTIONS[name][1] and rest else {}
    return internal.call(name, x, axis=axes, keepdims=keepdims, **ddof)


def _gathered(name: str, *args: Any) -> Grid:
    """Apply any operation that only moves elements."""
    moving = [at for at, letter in enumerate(traits_of(name).parameters) if letter in "xv"]
    others = [None if at in moving else mapped(_dense_index, x) for at, x in enumerate(args)]

    def move(*positions: Any) -> Any:
        given = dict(zip(moving, positions, strict=True))
        return getattr(make, name)(*(given.get(at, x) for at, x in enumerate(others)))

    grids = [blockwise.cast(grid_of(args[at]), args[0].dtype) for at in moving]
    is_lazy = any(constant_of(x) is None for x in leaves(others, _core.Array))
    return gathered(name, move, grids, is_lazy)


def _dense_index(x: Any) -> Any:
    if not has_grid(x):
        return masked_rules.as_index(x)
    if has_grid(made := array_of(blockwise.elementwise(reductions.densified, grid_of(x).counted))):
        raise IndexError(f"indices must be plain integers or booleans, not {x!r}")
    return made


def _take(x: Any, indices: Any, axis: int) -> Grid:
    if (known := constant_of(indices)) is not None and known.ndim == 1:
        return indexing.taken(grid_of(x), known, axis)
    return _gathered("take", x, indices, axis)


def _getitem(x: Any, key: Any, arrays: list[Any], ellipsis: int, order: int) -> Grid:
    """A key with one vector or mask is applied to whole rows. Others move single elements."""
    (at, index), *more = ((at, one) for at, one in enumerate(arrays) if one is not None)
    is_mask, known = index.dtype == bool, constant_of(index)
    if more or not (index.ndim if is_mask else index.ndim == 1 and known is not None):
        return _gathered("getitem", x, key, arrays, ellipsis, order)
    widths = {at: index.ndim, ellipsis: x.ndim - index.ndim - sum(one is not None for one in key)}
    entries = [[WHOLE] * widths[i] if i in widths else [one] for i, one in enumerate(key)]
    grid = indexing.basic(grid_of(x), [one for some in entries for one in some])
    axis = sum(type(one) is not int for some in entries[:at] for one in some)
    if index.ndim > 1:
        grid, mask = grid.sized("x[…]"), grid_of(index).sized("x[…]")
        if mask.shape != grid.shape[axis : axis + mask.ndim]:
            raise IndexError(f"x[…]: a mask of shape {mask.shape} does not fit {grid.shape}")
        mask = moves.reshape(mask, (-1,))
        flat = (*grid.shape[:axis], *mask.shape, *grid.shape[axis + index.ndim :])
        grid = indexing.selected(moves.reshape(grid, flat), mask, axis)
    elif is_mask:
        grid = indexing.selected(grid, grid_of(index), axis)
    else:
        named = sum(one is not None for some in entries[:at] for one in some)
        grid = indexing.taken(grid, known, axis, named)
    advanced = [i for i, one in enumerate(key) if i == at or type(one) is int]
    is_apart = advanced[-1] - advanced[0] >= len(advanced)
    if order == FIRST or (order == NUMPY and is_apart):
        return moves.transpose(grid, [axis, *range(axis), *range(axis + 1, grid.ndim)])
    return grid


def _setitem(x: Any, key: Any, arrays: list[Any], ellipsis: int, order: int, values: Any) -> Any:
    mask = arrays[0]
    if len(arrays) == 1 and mask.dtype == bool and not values.ndim and not is_scipy(x._meta):
        if mask._is_counted and x._is_counted and mask.shape != x.shape[: mask.ndim]:
            raise IndexError(f"x[…]: a mask of shape {mask.shape} does not fit {x.shape}")
        where = mask[(..., *[None] * (x.ndim - mask.ndim))]
        return elementwise("where", where, asarray(values, x.dtype), x)
    return _gathered("setitem", x, key, arrays, ellipsis, order, values)


def _protected(old: Any, new: Any) -> Any:
    """Return the chunk `new` that an assignment has made of `old`, whose mask may be hard."""
    if not (np.ma.isMaskedArray(old) and old.hardmask):
        return new
    made = old.copy()
    made[...] = new
    return made


def _assigning(rule: Callable[..., Any], x: Any, *args: Any) -> Any:
    """Apply an assignment whose rule builds new chunks, and so ignores hard masks."""
    made = rule(x, *args)
    if not isinstance(x._meta, np.ma.MaskedArray):
        return made
    new = made if isinstance(made, Grid) else grid_of(made)
    return blockwise.elementwise(_protected, grid_of(x), new)


def _unique_of(equal_nan: bool, counts: Any, *parts: Any) -> Any:
    joined = concatenated(parts, 0)
    if not np.ma.is_masked(joined):
        return np.unique(joined, equal_nan=equal_nan)
    # NumPy would sort masked elements among NaN and the largest integers, and repeat those.
    values = np.unique(joined.compressed(), equal_nan=equal_nan)
    hidden = joined[np.ma.getmaskarray(joined)][:1]
    return concatenated([values, hidden], 0)


def _unique(x: Grid, equal_nan: bool) -> Any:
    if is_foreign(x.meta):
        return NotImplemented
    step = partial(_unique_of, equal_nan)
    first = partials(partial(step, ()), [0], moves.reshape(x, (-1,)))
    size: Any = np.nan
    return tree(first, [0], step, step, dtype=x.dtype, meta=x.meta, keepdims=True, output_size=size)


def _on_grids(rule: Callable[..., Any], *args: Any) -> Any:
    return rule(*mapped(lambda x: grid_of(x) if isinstance(x, _core.Array) else x, args))


def _with_layout(name: str, rule: Callable[..., Grid], x: Grid, *args: Any) -> Grid:
    return rule(x := x.sized(name), getattr(make, name)(layout(x), *args).chunks)


ON_GRIDS: dict[str, Callable[..., Any]] = {
    "assign": moves.assign,
    "broadcast_to": moves.broadcast_to,
    "concatenate": moves.concatenate,
    "cumprod": partial(reductions.scanned, "cumprod"),
    "cumsum": partial(reductions.scanned, "cumsum"),
    "dot": products.dot,
    "einsum_ordered": lambda subscripts, grids, path: products.einsum(subscripts, grids),
    "matmul": products.matmul,
    "rechunk": partial(_with_layout, "rechunk", indexing.rechunked),
    "reshape": moves.reshape,
    "reshape_chunks": partial(_with_layout, "reshape_chunks", moves.reshape_chunks),
    "slice": indexing.basic,
    "sliding_window_view": moves.sliding_windows,
    "tensordot": products.tensordot,
    "transpose": moves.transpose,
    "unique": _unique,
}
ROUTINES: dict[str, Callable[..., Any]] = {
    **{name: partial(_gathered, name) for name, traits in CATALOG.items() if traits.parameters},
    **{name: partial(elementwise, name) for name in (*UFUNCS, "around", "isclose")},
    **{name: partial(_on_grids, rule) for name, rule in ON_GRIDS.items()},
    **composed.ROUTINES,
    "getitem": _getitem,
    "put": partial(_assigning, partial(_gathered, "put")),
    "put_along_axis": partial(_assigning, partial(_gathered, "put_along_axis")),
    "setitem": partial(_assigning, _setitem),
    "take": _take,
}


def routine(name: str, *args: Any) -> Any:
    """Call an operation of the C library by its name."""
    has_only_masks = masked.has_only_masks(args)
    if has_only_masks and traits_of(name).parameters:
        return masked_rules.moved(name, args)
    # Masks that hide nothing are not worth leaving the engine for.
    is_clear = has_only_masks and (clearness(args) == CLEAR or masked.hide_nothing(args))
    is_fast = is_clear and name not in composed.ROUTINES
    made = ROUTINES[name](*args) if name in ROUTINES and not is_fast else NotImplemented
    if made is not NotImplemented:
        return array_of(made) if isinstance(made, Grid) else made
    if any(map(is_swapped, leaves(args, _core.Array))):
        return getattr(make, name)(*mapped(in_native_order, args))
    if not has_only_masks:
        raise refusal(name, next(filter(has_grid, leaves(args, _core.Array))))
    return getattr(make, name)(*mapped(lambda x: without_mask(x, name), args))
