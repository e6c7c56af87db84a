# SPDX-License-Identifier: Apache-2.0
"""Reductions by functions of one's own, as a tree whose form follows from the chunks alone."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._base.adapt import has_mask
from tessera.array._base.calls import make
from tessera.array._base.chunk_types import is_foreign
from tessera.array._base.chunks import axes_in, sizes_of
from tessera.array._functions.apply import quietly, sample_of
from tessera.array._functions.infer import declared_type, keywords_of
from tessera.array._functions.marshal import needs_grid
from tessera.array._ops.apply.blockwise import as_input
from tessera.array._ops.apply.map_blocks import map_blocks
from tessera.array._ops.convert import is_of_numbers
from tessera.array._ops.creation.basic import zeros
from tessera.array._ops.elementwise.table import assigned_to_out
from tessera.array._ops.manipulation.rechunk import rechunk
from tessera.array._ops.manipulation.shape import broadcast_to

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["reduction"]

SPLIT_EVERY = 16

Function = Callable[..., Any]


def _folded_dtype(function: Function, size: int, *samples: Any) -> Any:
    """Return the dtype of a partial result, or None unless that is a plain array of `size` numbers."""
    with contextlib.suppress(Exception), quietly():
        made = function(*samples)
        if not is_foreign(made) and not has_mask(made) and is_of_numbers(np.asarray(made).dtype):
            return np.asarray(made).dtype if np.size(made) <= size else None
    return None


def _fold(function: Function, axes: tuple[int, ...], size: int, x: Array, *more: Array) -> Array:
    """Each chunk folded to `size` elements on the axes, in the dtype that the function chooses."""
    dtype = _folded_dtype(function, 1, *map(sample_of, (x, *more)))
    chunks = [
        tuple(min(size, max(1, n)) for n in sizes) if axis in axes else sizes
        for axis, sizes in enumerate(x.chunks)
    ]
    meta = None if dtype is None else np.ndarray  # so that the function is not tried again
    return map_blocks(function, x, *more, chunks=chunks, dtype=dtype, meta=meta)


def _grouped(x: Array, axes: tuple[int, ...], split_every: Any) -> Array:
    """`x` with a chunk for each task of the next level. It may have times, so zeros stand in."""
    is_by_axis = isinstance(split_every, Mapping)
    counts = [split_every.get(i, 2) for i in sorted(axes)] if is_by_axis else [split_every]
    like = zeros(x.shape, bool, chunks=x.chunks)
    return rechunk(x, make.reduction_group(like, axes, sizes_of(counts)).chunks)


def reduction(
    x: Any,
    chunk: Function,
    aggregate: Function,
    axis: Any = None,
    keepdims: bool = False,
    dtype: Any = None,
    split_every: Any = None,
    combine: Function | None = None,
    name: Any = None,
    out: Any = None,
    concatenate: bool = True,
    output_size: int = 1,
    meta: Any = None,
    weights: Any = None,
) -> Array:
    """Reduce an array with your own functions, in a tree.

    `chunk` reduces each chunk. `combine` then reduces groups of these partial results until one
    group is left, and `aggregate` reduces that. Each function is called as
    `f(block, axis=axes, keepdims=...)`, and also receives `dtype` if it has such a parameter.

    Parameters
    ----------
    x : array_like
        Input array.
    chunk : callable
        Reduces one chunk. With `weights`, it receives their chunk as a second argument.
    aggregate : callable
        Reduces the last group of partial results, which are concatenated into one array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    dtype : dtype, required, optional
        Dtype of the result.
    split_every : int or dict, optional
        How many partial results one task combines, in total or for each axis. The default is 16.
    combine : callable, optional
        Reduces an intermediate group. The default is `aggregate`.
    name : str, optional
        Accepted for compatibility with Dask, and ignored.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    concatenate : bool, default True
        If false, `combine` and `aggregate` receive nested lists of partial results, with one level
        for each reduced axis.
    output_size : int, default 1
        Length of the reduced axes in what the functions return.
    meta : array_like, optional
        An example of a chunk of the result, which supplies its type.
    weights : array_like, optional
        Weights, which are broadcast to the shape of `x`.

    Returns
    -------
    Array
        The reduced array.

    Notes
    -----
    Partial results may be of any type, but their memory is planned only if they are concatenated
    NumPy arrays. To find that out, Tessera calls `chunk` and `combine` on an array of ones.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> def sum_of_squares(block, axis, keepdims):
    ...     return np.sum(block**2, axis=axis, keepdims=keepdims)
    >>> int(da.reduction(da.arange(5, chunks=2), sum_of_squares, np.sum, dtype=int))
    30
    """
    if dtype is None:
        raise ValueError("reduction: dtype= is required")
    a = as_input(x)
    axes = axes_in(range(a.ndim) if axis is None else axis, a.ndim, "reduction")

    def bound(function: Function, keeps: bool = True) -> Function:
        typed = dict.fromkeys(keywords_of(function, "dtype"), dtype)
        return partial(function, axis=axes, keepdims=keeps, **typed)

    a = rechunk(a, {i: tuple(filter(None, a.chunks[i])) or (0,) for i in axes if 0 in a.chunks[i]})
    more = [] if weights is None else [rechunk(broadcast_to(weights, a.shape), a.chunks)]
    samples = (np.ones([1 + (i in axes[:1]) for i in range(a.ndim)], y.dtype) for y in (a, *more))
    is_dense = not has_mask(a) and not needs_grid([a, *more], [declared_type(dtype, meta)])
    if not (concatenate and is_dense) or _folded_dtype(bound(chunk), output_size, *samples) is None:
        from tessera.array._grid.functions import reduction as on_grids

        functions = bound(chunk), bound(combine or aggregate), bound(aggregate, keepdims)
        made = on_grids(
            [a, *more],
            functions,
            axes,
            concatenate,
            meta,
            dtype=dtype,
            keepdims=keepdims,
            split_every=split_every,
            output_size=output_size,
        )
        return assigned_to_out("reduction", made, out)
    a = _fold(bound(chunk), axes, output_size, a, *more)
    while True:
        a = _grouped(a, axes, SPLIT_EVERY if split_every in (None, 0) else split_every)
        if all(a.numblocks[i] == 1 for i in axes):
            break
        a = _fold(bound(combine or aggregate), axes, output_size, a)
    kept = [output_size if i in axes else sizes for i, sizes in enumerate(a.chunks)]
    form: dict[str, Any] = {"chunks": kept} if keepdims else {"drop_axis": axes}
    return assigned_to_out(
        "reduction", map_blocks(bound(aggregate, keepdims), a, dtype=dtype, **form), out
    )
