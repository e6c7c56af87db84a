# SPDX-License-Identifier: Apache-2.0
"""Scans along an axis, and differences."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._ops.apply.map_blocks import map_blocks
from tessera.array._ops.convert import asarray
from tessera.array._ops.creation.basic import arange
from tessera.array._ops.elementwise.table import FUNCTIONS, assigned_to_out, where
from tessera.array._ops.indexing.take import along
from tessera.array._ops.manipulation.join import concatenate
from tessera.array._ops.manipulation.shape import axis_of, ravel
from tessera.array._ops.scan.cumulative import (
    _row,
    cummax,
    cummin,
    cumprod,
    cumsum,
    cumulative_prod,
    cumulative_sum,
    nancumprod,
    nancumsum,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = [
    "cummax",
    "cummin",
    "cumprod",
    "cumreduction",
    "cumsum",
    "cumulative_prod",
    "cumulative_sum",
    "diff",
    "ediff1d",
    "nancumprod",
    "nancumsum",
    "push",
]


def cumreduction(
    func: Callable[..., Any],
    binop: Callable[..., Any],
    ident: Any,
    x: Any,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    out: Any = None,
    method: str = "sequential",
    preop: Any = None,
) -> Array:
    """Accumulate along an axis with your own functions.

    Parameters
    ----------
    func : callable
        Accumulates within one chunk. It is called as `func(block, axis=axis)`, like `numpy.cumsum`.
    binop : callable
        An associative function, like `numpy.add`, that combines the total of earlier chunks with an
        accumulated chunk.
    ident : scalar
        Accepted for compatibility with Dask, and ignored.
    x : array_like
        Input array.
    axis : int, optional
        The axis to accumulate along. By default the array is flattened first.
    dtype : dtype, optional
        Dtype of the result. If you omit it, Tessera infers it by calling `func` on an array of
        ones.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    method : str, default "sequential"
        With "blelloch", `preop` gives the total of a chunk, if you pass it. Otherwise the total is
        the last element that `func` gives.
    preop : callable, optional
        Reduces one chunk. It is called as `preop(block, axis=axis, keepdims=True)`, like
        `numpy.sum`.

    Returns
    -------
    Array
        The accumulated array.

    Notes
    -----
    Dask has this function in `dask.array.reductions`.
    """
    line, axis = along(x, axis, "cumreduction")
    if dtype is None:
        dtype = func(np.ones((1,) * line.ndim, line.dtype), axis=axis).dtype
    if line.size == 0:
        return assigned_to_out("cumreduction", line.astype(dtype), out)
    dense = tuple(tuple(size for size in chunking if size > 0) for chunking in line.chunks)
    sizes = dense[axis]
    line = line.astype(dtype).rechunk(dense)
    scanned = map_blocks(func, line, dtype=dtype, axis=axis)
    before = (slice(None),) * axis

    def lifted(rows: Array, totals: Array, by: int) -> Array:
        """Each chunk combined with the total that stands `by` chunks before it, if one does."""
        first, rest = rows.blocks[(*before, slice(by))], rows.blocks[(*before, slice(by, None))]
        earlier = totals[(*before, slice(-by))]
        return concatenate(
            (first, map_blocks(binop, earlier, rest, dtype=dtype, chunks=rest.chunks)), axis
        )

    if method == "blelloch" and preop is not None:
        chunks = (*dense[:axis], (1,) * len(sizes), *dense[axis + 1 :])
        totals = map_blocks(preop, line, dtype=dtype, chunks=chunks, axis=axis, keepdims=True)
    else:
        totals = scanned[(*before, np.cumsum(sizes) - 1)].rechunk({axis: 1})
    # Each round doubles the number of chunks that a total is of.
    for power in range((len(sizes) - 1).bit_length()):
        totals = lifted(totals, totals, 2**power)
    return assigned_to_out(
        "cumreduction", lifted(scanned, totals, 1) if len(sizes) > 1 else scanned, out
    )


def push(array: Any, n: int | None = None, axis: int = -1) -> Array:
    """Replace each NaN by the last valid value before it along an axis.

    Parameters
    ----------
    array : array_like
        Input array.
    n : int, optional
        The greatest distance over which a value is carried forward. By default there is no limit.
    axis : int, default -1
        The axis to fill along.

    Returns
    -------
    Array
        The filled array. A NaN stays if no valid value is close enough before it.

    Notes
    -----
    Dask requires `n` and `axis`, and the package bottleneck.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.push(da.asarray([1, da.nan, da.nan, 4]), n=1).compute()
    array([ 1.,  1., nan,  4.])
    """
    x, axis = along(array, axis, "push")
    filled = make.fill_forward(x, axis)
    if n is None or n >= x.shape[axis] - 1:
        return filled
    dtype = "i4" if x.shape[axis] + abs(n) < 2**31 else "i8"
    indices = arange(x.shape[axis], dtype=dtype)[(..., *(None,) * (x.ndim - 1 - axis))]
    last = make.cummax(where(FUNCTIONS["isnan"](x), 0, indices), axis)
    return where(last >= indices - n, filled, x)


def diff(a: Any, n: int = 1, axis: int = -1, prepend: Any = None, append: Any = None) -> Array:
    """Return the differences between consecutive elements along an axis.

    Parameters
    ----------
    a : array_like
        Input array.
    n : int, default 1
        How many times to take differences. With 0, the input is returned unchanged.
    axis : int, default -1
        The axis to take differences along.
    prepend, append : array_like, optional
        Values to add before and after `a` along `axis` first. A scalar is broadcast to one slice.

    Returns
    -------
    Array
        The differences. Each of the `n` rounds shortens the axis by 1.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.diff(da.asarray([1, 4, 9, 16], chunks=2)).compute()
    array([3, 5, 7])
    """
    x = asarray(a)
    if n == 0:
        return x.copy()
    axis = axis_of(axis, x.ndim, "diff")
    parts = [_row(part, x, axis) for part in (prepend, x, append) if part is not None]
    return make.diff(concatenate(parts, axis), n, axis)


def ediff1d(ary: Any, to_end: Any = None, to_begin: Any = None) -> Array:
    """Return the differences between consecutive elements of the flattened array.

    Parameters
    ----------
    ary : array_like
        Input array.
    to_end, to_begin : array_like, optional
        Values to add after and before the differences.

    Returns
    -------
    Array
        A one-dimensional array.
    """
    made = diff(ravel(ary))
    parts = [x for x in (to_begin, made, to_end) if x is not None]
    are_ints = [isinstance(x, (int, list)) and asarray(x).dtype.kind == "i" for x in parts]
    cast = [asarray(x, made.dtype) if ints else x for x, ints in zip(parts, are_ints, strict=True)]
    return concatenate(cast, None, dtype=made.dtype)
