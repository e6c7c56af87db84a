# SPDX-License-Identifier: Apache-2.0
"""Operations on chunks that are extended by elements of their neighbours.

`map_overlap` applies a stencil or a filter in one call. `overlap` and `trim_overlap` are its first
and last steps. The names are those of `dask.array.overlap`.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import accumulate, pairwise
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._graph.collections import arrays_of, has_grid, tasks_of
from tessera._runtime.errors import DeclinedTypeError
from tessera._serialize.registry import registered
from tessera.array._base.adapt import has_mask
from tessera.array._base.chunks import at_least, axes_in, is_unknown
from tessera.array._base.dtypes import constant
from tessera.array._base.encoded import time_scalar
from tessera.array._functions.apply import Halo, Task, chunk_index
from tessera.array._functions.marshal import apply, pass_on, type_of
from tessera.array._functions.origins import derived_by_shape, is_recorded
from tessera.array._ops.apply.blockwise import aligned, as_input, is_array
from tessera.array._ops.apply.map_blocks import from_the_last, map_blocks, result_chunking
from tessera.array._ops.creation.basic import zeros
from tessera.array._ops.elementwise.table import where
from tessera.array._ops.manipulation.pad import pad
from tessera.array._ops.scan.scans import push as push
from tessera.array._ops.signal.windows import sliding_window_view as sliding_window_view

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["map_overlap"]

BOUNDARIES = ("none", "reflect", "periodic", "nearest")  # as tess_boundary counts them
PAD_MODES = ("", "symmetric", "wrap", "edge", "constant")  # the same as modes of pad
NONE, CONSTANT = 0, len(BOUNDARIES)

Margins = list[tuple[int, int]]  # of each chunk of an axis: elements before and after it


def _by_axes(given: Any, ndim: int, what: str) -> list[Any]:
    if isinstance(given, Mapping):
        named = dict(zip(axes_in(list(given), ndim, what), given.values(), strict=True))
        return [named.get(axis) for axis in range(ndim)]
    return [*given, *[None] * ndim][:ndim] if isinstance(given, (tuple, list)) else [given] * ndim


def _halo(depth: Any, boundary: Any) -> Halo:
    before, after = map(operator.index, depth if isinstance(depth, Sequence) else [depth or 0] * 2)
    if min(before, after) < 0:
        raise ValueError(f"overlap: the depth {depth} is negative")
    if boundary is not None and not isinstance(boundary, str):
        return before, after, CONSTANT, boundary
    if boundary not in (None, *BOUNDARIES):
        raise ValueError(
            f"overlap: a boundary must be a number or one of {BOUNDARIES}, not {boundary!r}"
        )
    return before, after, BOUNDARIES.index(boundary or "none"), 0.0


def _halos(ndim: int, depth: Any, boundary: Any) -> list[Halo]:
    return list(map(_halo, _by_axes(depth, ndim, "depth"), _by_axes(boundary, ndim, "boundary")))


def _margins(sizes: Sequence[int], halo: Halo) -> Margins:
    before, after, boundary, _ = halo
    ends = [0, *accumulate(sizes)]
    if boundary != NONE and ends[-1] > 0:
        return [(before, after)] * len(sizes)
    return [(min(before, start), min(after, ends[-1] - end)) for start, end in pairwise(ends)]


def _without_empty(sizes: Sequence[int]) -> tuple[int, ...]:
    return tuple(sizes) if is_unknown(sizes) else tuple(filter(None, sizes)) or (0,)


def _with_long_chunks(x: Array, depths: Sequence[int], allow_rechunk: bool) -> Array:
    chunks = tuple(map(at_least, x.chunks, depths))
    if chunks != x.chunks and not allow_rechunk:
        raise ValueError(
            f"overlap: the depth {tuple(depths)} is larger than a chunk; rechunk the array or pass "
            "allow_rechunk=True"
        )
    return x.rechunk(chunks)


def _with_constant(halo: Halo, value: Any) -> Halo:
    return *halo[:3], value


def _widened_axis(x: Any, axis: int, halo: Halo) -> Any:
    """Widen one axis by a constant of any dtype. The engine takes only floats."""

    def widened(y: Any, value: float) -> Any:
        own = _with_constant(halo, value)
        return _passed(y, [own if one == axis else (0, 0, NONE, 0.0) for one in range(x.ndim)])

    if halo[2] != CONSTANT:
        return widened(x, 0)
    is_outside = widened(zeros(x.shape, bool, x.chunks), 1)
    return where(is_outside, constant(time_scalar(halo[3]), x.dtype), widened(x, 0))


def _is_float(value: Any) -> bool:
    """Whether a float holds a boundary exactly."""
    number = np.asarray(value).item()
    return isinstance(number, float) or (isinstance(number, int) and abs(number) <= 2**53)


def _widened_grid(x: Any, halos: Sequence[Halo]) -> Any:
    """Pad each axis at its ends, and cut it into overlapping parts."""
    from tessera.array._grid.arrays import widened

    for axis, halo in enumerate(halos):
        if not any(halo[:2]):
            continue
        x = x._as_tasks().grid.sized("overlap", [axis]).as_array()
        sizes = x.chunks[axis]
        margins, spans = _margins(sizes, halo), pairwise([0, *accumulate(sizes)])
        shift = margins[0][0]
        if halo[2] != NONE:
            more = {"constant_values": halo[3]} if halo[2] == CONSTANT else {}
            x = pad(x, {axis: (shift, margins[-1][1])}, PAD_MODES[halo[2]], **more)
        pairs = zip(spans, margins, strict=True)
        parts = [
            slice(shift + start - before, shift + end + after)
            for (start, end), (before, after) in pairs
        ]
        x = widened(x, {axis: parts})
    return x


def _widened(x: Any, halos: Sequence[Halo]) -> Any:
    if has_grid(x):
        return _widened_grid(x, halos)
    if has_mask(x):
        mask = _widened(x.mask, [_with_constant(halo, 0) for halo in halos])
        return x.like(_widened(x.data, halos), mask)
    if x._encoded is None and all(_is_float(halo[3]) for halo in halos):
        return _passed(x, [_with_constant(halo, float(halo[3])) for halo in halos])
    if is_recorded(x) and x._is_counted:
        return _widened_again(x, halos)
    for axis, halo in enumerate(halos):
        x = _widened_axis(x, axis, halo)
    return x


def _widened_again(x: Any, halos: Sequence[Halo]) -> Any:
    """Widen the result of a function, so that a compute can repeat that for a mask or a dtype."""
    widen = partial(_widened_as_declared, halos=halos, declared=x.dtype)
    return derived_by_shape("overlap", widen, (x,), moves=True)


def _widened_as_declared(x: Any, halos: Sequence[Halo], declared: np.dtype[Any]) -> Any:
    """A constant boundary has the declared dtype, even if a function has returned a narrower one."""
    has_constant = any(kind == CONSTANT and before + after > 0 for before, after, kind, _ in halos)
    if has_constant and x.dtype != declared and np.can_cast(x.dtype, declared):
        x = x.astype(declared)
    return _widened(x, halos)


def _passed(x: Any, halos: Sequence[Halo]) -> Any:
    if not any(before or after for before, after, *_ in halos):
        return x
    if is_recorded(x) and x._is_counted:
        return _widened_again(x, halos)
    for before, after, boundary, value in halos:
        if boundary == CONSTANT and before + after > 0:
            constant(value, x.dtype)  # which refuses NaN for integers
    chunks = tuple(
        tuple(size + sum(sides) for size, sides in zip(sizes, _margins(sizes, halo), strict=True))
        for sizes, halo in zip(x.chunks, halos, strict=True)
    )
    return pass_on(x, (x.dtype, chunks), halos)


@registered
def _run_trim(margins: list[Margins], task: Task) -> list[Any]:
    index, block = chunk_index(task.number, [len(axis) for axis in margins]), task.blocks[0]
    axes = zip(margins, index, block.shape, strict=True)
    return [block[tuple(slice(axis[i][0], size - axis[i][1]) for axis, i, size in axes)]]


def _trimmed(x: Any, margins: list[Margins]) -> Array:
    if has_mask(x) and any(map(is_recorded, arrays_of(x))):  # each part keeps its origin
        return x._with_parts(partial(_trimmed, margins=margins))  # type: ignore[no-any-return]
    if is_recorded(x) and x._is_counted and not tasks_of(x):
        trim = partial(_trimmed, margins=margins)
        return derived_by_shape("map_overlap", trim, (x,), moves=True)  # type: ignore[no-any-return]
    chunks = tuple(
        tuple(size - sum(sides) for size, sides in zip(sizes, axis, strict=True))
        for sizes, axis in zip(x.chunks, margins, strict=True)
    )
    if any(min(sizes) < 0 for sizes in chunks):
        raise ValueError("overlap: a chunk is smaller than the depth to trim from it")
    if not all(map(sum, chunks)):  # the engine has one chunk on such an axis
        x = x[tuple(slice(sum(sizes)) for sizes in chunks)].rechunk(chunks)
    elif chunks != x.chunks:
        (x,) = apply(partial(_run_trim, margins), [x], [(type_of(x), chunks)])
    made: Array = x
    return made


def overlap(x: Any, depth: Any, boundary: Any, *, allow_rechunk: bool = True) -> Array:
    """Extend each chunk by elements of its neighbours.

    Parameters
    ----------
    x : array_like
        Input array.
    depth : int, tuple or dict
        How many neighbouring elements to add on each side of a chunk: one number for all axes, a
        tuple with an entry for each axis, or a dict that maps axes to entries. An entry is a number
        or a pair `(before, after)`.
    boundary : str, scalar, tuple or dict
        What lies beyond the edges of the array, for all axes or for each: "none" or None for
        nothing, "reflect" for a mirror image that includes the edge element, "periodic" for the
        other end, "nearest" for the edge element, or a constant.
    allow_rechunk : bool, default True
        Merge chunks that are shorter than the depth first. If false, such chunks raise ValueError.

    Returns
    -------
    Array
        An array with larger chunks, which repeat the elements near their boundaries.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.overlap.overlap(da.arange(6, chunks=3), depth=1, boundary="periodic")
    >>> x.compute()
    array([5, 0, 1, 2, 3, 2, 3, 4, 5, 0])
    >>> da.overlap.trim_overlap(x, depth=1, boundary="periodic").compute()
    array([0, 1, 2, 3, 4, 5])
    """
    a = as_input(x)
    halos = _halos(a.ndim, depth, boundary)
    made: Array = _widened(
        _with_long_chunks(a, [max(1, *x[:2]) for x in halos], allow_rechunk), halos
    )
    return made


def trim_overlap(x: Array, depth: Any, boundary: Any = None) -> Array:
    """Remove from each chunk the elements that `overlap` added.

    Parameters
    ----------
    x : Array
        An array with extended chunks.
    depth : int, tuple or dict
        The depth that was passed to `overlap`.
    boundary : str, scalar, tuple or dict, optional
        The boundary that was passed to `overlap`. With None or "none", the outer edges of the array
        are not trimmed.

    Returns
    -------
    Array
        The trimmed array.
    """
    return _trimmed(x, list(map(_margins, x.chunks, _halos(x.ndim, depth, boundary))))


def trim_internal(x: Array, axes: Any, boundary: Any = None) -> Array:
    """Remove from each chunk the elements that `overlap` added, as `trim_overlap` does.

    Parameters
    ----------
    x : Array
        An array with extended chunks.
    axes : int, tuple or dict
        The depth that was passed to `overlap`.
    boundary : str, scalar, tuple or dict, optional
        The boundary that was passed to `overlap`. With None or "none", the outer edges of the array
        are not trimmed.

    Returns
    -------
    Array
        The trimmed array.
    """
    return trim_overlap(x, axes, boundary)


def _by_arrays(given: Any, count: int, what: str) -> list[Any]:
    if isinstance(given, list) and len(given) != count:
        raise ValueError(f"map_overlap: {what} has {len(given)} entries for {count} arrays")
    return given if isinstance(given, list) else [given] * count


def _without_empty_chunks(inputs: list[Any]) -> list[Any]:
    return [(x.rechunk(list(map(_without_empty, x.chunks))), labels) for x, labels in inputs]


def _as_long_as_halos(inputs: list[Any], halos: list[list[Halo]], allow_rechunk: bool) -> list[Any]:
    """Dask first merges chunks that are shorter than the depth, and functions rely on that."""
    least: dict[Any, int] = {}
    for (_, labels), own in zip(inputs, halos, strict=True):
        least |= {x: max(least.get(x, 0), *halo[:2]) for x, halo in zip(labels, own, strict=True)}
    return [
        (_with_long_chunks(x, [least[one] for one in own], allow_rechunk), own) for x, own in inputs
    ]


def map_overlap(
    func: Callable[..., Any],
    *args: Any,
    depth: Any = None,
    boundary: Any = None,
    trim: bool = True,
    align_arrays: bool = True,
    allow_rechunk: bool = True,
    **kwargs: Any,
) -> Array:
    """Apply a function to each chunk together with elements of its neighbours.

    Use this function for stencils and filters, whose result at one position depends on nearby
    elements.

    Parameters
    ----------
    func : callable
        Called with one extended NumPy chunk of each array. It returns an array of the same shape,
        unless you declare another.
    *args : Array
        The input arrays. Pass any other arguments of `func` by keyword.
    depth : int, tuple or dict, optional
        How many neighbouring elements to add on each side of a chunk: one number for all axes, a
        tuple with an entry for each axis, or a dict that maps axes to entries. An entry is a number
        or a pair `(before, after)`. A list has one depth for each array. The default is 0.
    boundary : str, scalar, tuple or dict, optional
        What lies beyond the edges of the array, for all axes or for each: "none" or None for
        nothing, "reflect" for a mirror image that includes the edge element, "periodic" for the
        other end, "nearest" for the edge element, or a constant. A list has one boundary for each
        array.
    trim : bool, default True
        Remove the added elements from each result. Pass False if `func` removes them itself, or
        declare the shape of its results with `chunks`.
    align_arrays : bool, default True
        Rechunk the inputs first, so that they have the same chunk boundaries.
    allow_rechunk : bool, default True
        Accepted for compatibility with Dask, and ignored.
    **kwargs
        Options of `map_blocks`, such as `dtype`, `chunks` and `drop_axis`. Other keywords are
        passed to `func`.

    Returns
    -------
    Array
        The array whose chunks are the trimmed results of `func`.

    Notes
    -----
    The depth may exceed the length of a chunk, and the chunks stay as they are. Dask rechunks the
    array in that case.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> def neighbour_sum(block):
    ...     return np.roll(block, 1) + np.roll(block, -1)
    >>> x = da.arange(6, chunks=3)
    >>> da.map_overlap(neighbour_sum, x, depth=1, boundary=0).compute()
    array([1, 2, 4, 6, 8, 4])
    """
    if not callable(func) or not args or not all(map(is_array, args)):
        is_old_order = is_array(func) and bool(args) and callable(args[0])  # which Dask still takes
        raise (DeclinedTypeError if is_old_order else TypeError)(
            "map_overlap: the positional arguments must be a function followed by arrays; pass "
            "all other arguments by keyword"
        )
    inputs = list(map(from_the_last, args))
    if align_arrays and len(inputs) > 1:
        inputs = aligned(_without_empty_chunks(inputs))[1]
    depths, ends = (
        _by_arrays(depth, len(args), "depth"),
        _by_arrays(boundary, len(args), "boundary"),
    )
    halos = list(map(_halos, (x.ndim for x in args), depths, ends))
    inputs = _without_empty_chunks(_as_long_as_halos(inputs, halos, allow_rechunk))
    axes = kwargs.get("drop_axis"), kwargs.get("new_axis")
    kept = result_chunking(inputs, kwargs.get("chunks"), *axes)
    arrays = [x.rechunk([None if label in kept else -1 for label in own]) for x, own in inputs]
    if not trim:
        kwargs["chunks"] = tuple(kept.values())
    made = map_blocks(func, *map(_widened, arrays, halos), **kwargs)
    if not trim:
        return made
    # As for its chunks, an axis has the margins of the first array that has most chunks on it.
    margins: dict[Any, Margins] = {}
    for x, own_halos in zip(arrays, halos, strict=True):
        for label in range(-x.ndim, 0):
            if x.numblocks[label] > len(margins.get(label, ())):
                margins[label] = _margins(x.chunks[label], own_halos[label])
    return _trimmed(made, [margins.get(axis, [(0, 0)] * len(kept[axis])) for axis in kept])


def _map_overlap(
    x: Array,
    func: Callable[..., Any],
    depth: Any,
    boundary: Any = None,
    trim: bool = True,
    **kwargs: Any,
) -> Array:
    """Apply a function to each chunk together with elements of its neighbours.

    Parameters
    ----------
    func : callable
        Called with each extended chunk as a NumPy array.
    depth : int, tuple or dict
        How many neighbouring elements to add on each side of a chunk: one number for all axes, a
        tuple with an entry for each axis, or a dict that maps axes to entries. An entry is a number
        or a pair `(before, after)`.
    boundary : str, scalar, tuple or dict, optional
        What lies beyond the edges of the array, for all axes or for each: "none" or None for
        nothing, "reflect" for a mirror image that includes the edge element, "periodic" for the
        other end, "nearest" for the edge element, or a constant.
    trim : bool, default True
        Remove the added elements from each result. Pass False if `func` removes them itself, or
        declare the shape of its results with `chunks`.
    **kwargs
        Options of `tessera.array.map_blocks`, such as `dtype`. Other keywords are passed to `func`.

    Returns
    -------
    Array
        The array whose chunks are the trimmed results of `func`.

    Notes
    -----
    `tessera.array.map_overlap` describes the differences from Dask.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> x = da.asarray([1, 4, 9, 16], chunks=2)
    >>> x.map_overlap(lambda block: block - np.roll(block, 1), depth=1, boundary=0).compute()
    array([1, 3, 5, 7])
    """
    return map_overlap(func, x, depth=depth, boundary=boundary, trim=trim, **kwargs)
