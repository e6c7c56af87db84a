# SPDX-License-Identifier: Apache-2.0
"""Scans along an axis, and differences."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._call import make
from tessera.array._convert import asarray
from tessera.array._create import arange
from tessera.array._elementwise import FUNCTIONS, placed, where
from tessera.array._join import concatenate
from tessera.array._map_blocks import map_blocks
from tessera.array._methods import MEMBERS
from tessera.array._shape import axis_of, broadcast_to, ravel
from tessera.array._take import along

if TYPE_CHECKING:
    from collections.abc import Callable

    from numpy.typing import DTypeLike

    from tessera.array._array import Array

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


def _scan(name: str, of: str, for_nan: int | None = None) -> Callable[..., Array]:
    def scan(
        x: Any,
        axis: int | None = None,
        dtype: DTypeLike | None = None,
        out: Any = None,
        method: str = "sequential",
    ) -> Array:
        if method not in ("sequential", "blelloch"):  # which say how Dask makes its graph
            raise ValueError(f"{name}: there is no method {method!r}")
        line, axis = along(x, axis if asarray(x).ndim > 0 else None, name)
        if for_nan is not None and line.dtype.kind not in "bium":
            line = where(FUNCTIONS["isnan"](line), for_nan, line)
        made = getattr(make, name.removeprefix("nan"))(asarray(line, dtype), axis)
        return placed(name, asarray(made, dtype), out)

    scan.__name__ = scan.__qualname__ = name
    scan.__module__ = "tessera.array"
    scan.__doc__ = f"The {of} of the elements so far, along an axis or through all in C order."
    return scan


cumsum = _scan("cumsum", "sum")
cumprod = _scan("cumprod", "product")
cummin = _scan("cummin", "smallest")
cummax = _scan("cummax", "largest")
nancumsum = _scan("nancumsum", "sum without NaN", 0)
nancumprod = _scan("nancumprod", "product without NaN", 1)
MEMBERS.update(cumsum=cumsum, cumprod=cumprod)


def _row(value: Any, x: Array, axis: int) -> Array:
    """`value` as what can be joined to `x` along an axis."""
    row = asarray(value)
    return row if row.ndim > 0 else broadcast_to(row, (*x.shape[:axis], 1, *x.shape[axis + 1 :]))


def _cumulative(
    scan: Callable[..., Array], x: Any, axis: int | None, dtype: Any, initial: int | None
) -> Array:
    if axis is None and asarray(x).ndim > 1:
        raise ValueError(f"{scan.__name__}: an array of several axes needs `axis`")
    made = scan(x, axis, dtype)
    if initial is None:
        return made
    axis = (axis or 0) % made.ndim
    return concatenate((_row(asarray(initial, made.dtype), made, axis), made), axis)


def cumulative_sum(
    x: Any,
    /,
    *,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    include_initial: bool = False,
) -> Array:
    """cumsum(), and if asked for, the sum of nothing before it."""
    return _cumulative(cumsum, x, axis, dtype, 0 if include_initial else None)


def cumulative_prod(
    x: Any,
    /,
    *,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    include_initial: bool = False,
) -> Array:
    """cumprod(), and if asked for, the product of nothing before it."""
    return _cumulative(cumprod, x, axis, dtype, 1 if include_initial else None)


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
    """A scan of one's own: `func` scans a chunk, and `binop` combines what was before with that."""
    line, axis = along(x, axis, "cumreduction")
    if dtype is None:
        dtype = func(np.ones((1,) * line.ndim, line.dtype), axis=axis).dtype
    if line.size == 0:
        return placed("cumreduction", line.astype(dtype), out)
    dense = tuple(tuple(size for size in cut if size > 0) for cut in line.chunks)
    sizes = dense[axis]
    scanned = map_blocks(func, line.astype(dtype).rechunk(dense), dtype=dtype, axis=axis)
    before = (slice(None),) * axis

    def lifted(rows: Array, totals: Array, by: int) -> Array:
        """Each chunk combined with the total that stands `by` chunks before it, if one does."""
        first, rest = rows.blocks[(*before, slice(by))], rows.blocks[(*before, slice(by, None))]
        earlier = totals[(*before, slice(-by))]
        return concatenate(
            (first, map_blocks(binop, earlier, rest, dtype=dtype, chunks=rest.chunks)), axis
        )

    # Each round doubles the number of chunks that a total is of.
    totals = scanned[(*before, np.cumsum(sizes) - 1)]
    for power in range((len(sizes) - 1).bit_length()):
        totals = lifted(totals, totals, 2**power)
    return placed("cumreduction", lifted(scanned, totals, 1) if len(sizes) > 1 else scanned, out)


def push(array: Any, n: int | None = None, axis: int = -1) -> Array:
    """Each NaN replaced by the last number before it, if that is at most `n` elements away."""
    x, axis = along(array, axis, "push")
    filled = make.fill_forward(x, axis)
    if n is None or n >= x.shape[axis] - 1:
        return filled
    places = arange(x.shape[axis])[(..., *(None,) * (x.ndim - 1 - axis))]
    last = make.cummax(where(FUNCTIONS["isnan"](x), 0, places), axis)
    return where(last >= places - n, filled, x)


def diff(a: Any, n: int = 1, axis: int = -1, prepend: Any = None, append: Any = None) -> Array:
    """The differences of neighbours along an axis, `n` times over."""
    x = asarray(a)
    if n == 0:
        return x.copy()
    axis = axis_of(axis, x.ndim, "diff")
    parts = [_row(part, x, axis) for part in (prepend, x, append) if part is not None]
    return make.diff(concatenate(parts, axis), n, axis)


def ediff1d(ary: Any, to_end: Any = None, to_begin: Any = None) -> Array:
    """The differences of neighbours in C order, with more elements behind and before them."""
    made = diff(ravel(ary))
    parts = [x for x in (to_begin, made, to_end) if x is not None]
    are_ints = [isinstance(x, (int, list)) and asarray(x).dtype.kind == "i" for x in parts]
    cast = [asarray(x, made.dtype) if ints else x for x, ints in zip(parts, are_ints, strict=True)]
    return concatenate(cast, None, dtype=made.dtype)
