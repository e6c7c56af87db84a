# SPDX-License-Identifier: Apache-2.0
"""Arrays of evenly spaced values, and grids of coordinates."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Literal, overload

import numpy as np

from tessera import _core
from tessera._runtime.errors import DeclinedTypeError
from tessera._runtime.sessions import current
from tessera._util.warnings import warn_unknown
from tessera.array._base.calls import make
from tessera.array._base.chunks import Sizes, normalize, normalize_chunks, sizes_of
from tessera.array._base.dtypes import dtype_of
from tessera.array._base.encoded import encoded, time_scalar
from tessera.array._ops.convert import asarray, check_device
from tessera.array._ops.creation.filled import _is_encoded, empty
from tessera.array._ops.elementwise.table import FUNCTIONS

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._base.chunks import Chunks, Size
    from tessera.array._classes.array import Array


def _type_of_range(start: Any, stop: Any, step: Any) -> np.dtype[Any]:
    """The dtype of NumPy's range between numbers of these types."""
    none, one = type(start)(0), type(step)(1)
    kind: np.dtype[Any] = np.arange(none, None if stop is None else type(stop)(0), one).dtype
    return kind


def _count_of(value: Any, unit: Any) -> int:
    """Of NumPy's conversions, only `astype` from days and finer units notices an overflow."""
    is_of_months = isinstance(value, np.datetime64) and value.dtype.name.endswith(("Y]", "M]"))
    return int(np.array(value, "M8[D]" if is_of_months else None).astype(unit).view("i8"))


def _range_of_times(start: Any, stop: Any, step: Any, chunks: Chunks, dtype: Any) -> Array:
    if dtype is not None and np.dtype(dtype).kind not in "mM":
        raise DeclinedTypeError(f"arange: a range of {np.dtype(dtype)} is not supported")
    first: Any
    last: Any
    first, last = (0, time_scalar(start)) if stop is None else map(time_scalar, (start, stop))
    first, last = (np.datetime64(end) if isinstance(end, str) else end for end in (first, last))
    step, is_dates = time_scalar(step), isinstance(first, np.datetime64)
    if not is_dates and isinstance(last, np.datetime64) and dtype is None:
        raise ValueError("arange: a range of dates needs a start and a stop")
    last = first + last if is_dates and not isinstance(last, np.datetime64) else last
    if any(one != one for one in (first, last, step)):
        raise ValueError("arange: NaT cannot be a start, a stop or a step")
    if dtype is None:  # NumPy 2.5 warns if integers are added to times
        parts = (first, last - first if is_dates else last, step)
        times: Any = [x for x in parts if isinstance(x, (np.datetime64, np.timedelta64))]
        unit = sum((0 * x for x in times[1:]), times[0]).dtype
    else:
        unit = np.dtype(dtype)
    if np.datetime_data(unit)[0] == "generic" and dtype is not None and is_dates:
        return _range_of_times(first, last, step, chunks, None)
    kinds = unit, unit, unit.str.replace("M", "m", 1)
    counts = map(_count_of, (first, last, step), kinds)
    return encoded(arange(*counts, chunks=chunks, dtype="int64"), unit)


def _range_of_integers(
    start: int, step: int, count: int, chunks: Chunks, dtype: np.dtype[Any]
) -> Array:
    """Return `count` values. The step may be zero, and the engine's integers need not hold it."""
    index = arange(count, chunks=chunks, dtype="u8")
    if dtype.kind not in "iu":
        return (index * float(step) + float(start)).astype(dtype)
    # As in NumPy, the first two values must fit, and later ones wrap around.
    for value in (start, start + step)[:count]:
        if not np.iinfo(dtype).min <= value <= np.iinfo(dtype).max:
            raise OverflowError(f"arange: {value} does not fit {dtype}")
    return (index * np.uint64(step % 2**64) + np.uint64(start % 2**64)).astype(dtype)


def arange(
    start: Any = None,
    /,
    stop: Any = None,
    step: Any = 1,
    *,
    chunks: Chunks = "auto",
    dtype: DTypeLike | None = None,
    device: str | None = None,
    **options: Any,
) -> Array:
    """Return evenly spaced values in a half-open interval.

    Parameters
    ----------
    start : number, datetime64 or timedelta64, default 0
        The first value. If you omit `stop`, this is the end of the interval instead.
    stop : number, datetime64 or timedelta64, optional
        The end of the interval, which is excluded.
    step : number or timedelta64, default 1
        The difference between consecutive values. It must not be zero.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    dtype : dtype, optional
        Dtype of the result. By default it follows from the types of the other arguments.
    device : str, optional
        Must be "cpu" or None.
    **options
        Dask's `like` is ignored, and any other keyword causes a warning.

    Returns
    -------
    Array
        A one-dimensional array.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(2, 12, 3, chunks=2).compute()
    array([ 2,  5,  8, 11])
    """
    check_device(device)
    if "start" in options or (start is None and stop is None):
        raise TypeError("arange: pass stop, or pass start by position and then stop")
    warn_unknown("arange", options, ("like",))
    if start is None:
        start, stop = stop, None
    if any(_is_encoded(one, dtype) for one in (start, stop, step)):
        return _range_of_times(start, stop, step, chunks, dtype)
    first, last = (0, start) if stop is None else (start, stop)
    kind = dtype_of(dtype) if dtype is not None else _type_of_range(start, stop, step)
    whole = all(isinstance(number, (int, np.integer)) for number in (first, last, step))
    if step == 0:
        count = 0
    elif whole:
        count = max(0, -((int(first) - int(last)) // int(step)))
        if count < 2**63 and not all(-(2**63) <= int(n) < 2**64 for n in (first, last, step)):
            return _range_of_integers(int(first), int(step), count, chunks, kind)
    else:
        count = max(0, math.ceil((last - first) / step))
        if kind.kind in "iu" and count > 1:  # NumPy continues the first two integers
            return _range_of_integers(
                int(first), int(first + step) - int(first), count, chunks, kind
            )
        if count != max(0, math.ceil((float(last) - float(first)) / step)):  # ends beyond 2**53
            apart: float = (first + step) - float(first)
            return (arange(count, chunks=chunks) * apart + float(first)).astype(kind)
    chunking = normalize(chunks, (count,), kind.itemsize)
    made: Array = _core.arange(current(), first, last, step, chunking, kind.name)
    return made


@overload
def linspace(
    start: Any,
    stop: Any,
    num: int = ...,
    endpoint: bool = ...,
    retstep: Literal[False] = ...,
    chunks: Chunks = ...,
    dtype: DTypeLike | None = ...,
    *,
    device: str | None = ...,
) -> Array: ...
@overload
def linspace(
    start: Any,
    stop: Any,
    num: int = ...,
    endpoint: bool = ...,
    retstep: bool = ...,
    chunks: Chunks = ...,
    dtype: DTypeLike | None = ...,
    *,
    device: str | None = ...,
) -> Any: ...
def linspace(
    start: Any,
    stop: Any,
    num: int = 50,
    endpoint: bool = True,
    retstep: bool = False,
    chunks: Chunks = "auto",
    dtype: DTypeLike | None = None,
    *,
    device: str | None = None,
) -> Any:
    """Return a given number of evenly spaced values.

    Parameters
    ----------
    start, stop : number
        The ends of the interval. They may be complex.
    num : int, default 50
        Number of values.
    endpoint : bool, default True
        Whether `stop` is the last value. If false, the values end one step before it.
    retstep : bool, default False
        Also return the step.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    dtype : dtype, optional
        Dtype of the result. The default is float64, or complex128 for complex ends.
    device : str, optional
        Must be "cpu" or None.

    Returns
    -------
    samples : Array
        A one-dimensional array of length `num`.
    step : number
        The difference between consecutive values. Returned only if `retstep` is true.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.linspace(0, 1, 5, chunks=2).compute()
    array([0.  , 0.25, 0.5 , 0.75, 1.  ])
    """
    check_device(device)
    (num,) = sizes_of(num)
    gaps = num - 1 if endpoint else num
    step = (stop - start) / gaps if gaps > 0 else math.nan
    if isinstance(start, complex) or isinstance(stop, complex):
        real, imag = (
            linspace(first, last, num, endpoint, chunks=chunks)
            for first, last in ((start.real, stop.real), (start.imag, stop.imag))
        )
        made = (real + imag * 1j).astype(complex if dtype is None else dtype)
        return (made, step) if retstep else made
    kind = dtype_of(float if dtype is None else dtype)
    chunking = normalize(chunks, (num,), kind.itemsize)
    if kind.kind == "i" and min(start, stop) < 0:  # a cast rounds to 0, NumPy downwards
        lower = FUNCTIONS["floor"](linspace(start, stop, num, endpoint, chunks=chunks))
        made = lower.astype(kind)
    elif endpoint or num < 1:
        made = make.linspace(start, stop, num, chunking, kind.name)
    else:  # all but the last of one more
        more = make.linspace(start, stop, num + 1, (-1,), kind.name)
        made = make.rechunk(make.slice(more, (slice(-1),)), chunking)
    return (made, step) if retstep else made


def meshgrid(
    *xi: Any, indexing: str = "xy", sparse: bool = False, **unknown: Any
) -> tuple[Array, ...]:
    """Return coordinate arrays for the grid that some coordinate vectors span.

    Parameters
    ----------
    *xi : array_like
        The coordinates along each axis of the grid. Each is flattened, and its chunks become those
        of its axis.
    indexing : {"xy", "ij"}, default "xy"
        With "ij", axis i belongs to the i-th vector. With "xy", the first two axes are swapped.
    sparse : bool, default False
        Give each result length 1 on all axes but its own, instead of broadcasting it.
    **unknown
        NumPy's `copy` is ignored, and any other keyword causes a warning.

    Returns
    -------
    tuple of Array
        One array for each vector.

    Examples
    --------
    >>> import tessera.array as da
    >>> x, y = da.meshgrid(da.arange(3), da.arange(2))
    >>> (x + 10 * y).compute()
    array([[ 0,  1,  2],
           [10, 11, 12]])
    """
    warn_unknown("meshgrid", unknown, ("copy",))
    if indexing not in ("xy", "ij"):
        raise ValueError(f"meshgrid: indexing must be 'xy' or 'ij', not {indexing!r}")
    arrays = [asarray(x).reshape(-1) for x in xi]
    order = list(range(len(arrays)))
    if indexing == "xy" and len(arrays) > 1:
        order[:2] = [1, 0]
    found = tuple(
        x[tuple(slice(None) if order[axis] == i else None for axis in range(len(arrays)))]
        for i, x in enumerate(arrays)
    )
    if sparse:
        return found
    shape = tuple(arrays[i].size for i in order)
    chunks = [arrays[i].chunks[0] for i in order]
    return tuple(make.broadcast_to(x, shape).rechunk(chunks) for x in found)


def indices(dimensions: Size, dtype: DTypeLike = int, chunks: Chunks = "auto") -> Array:
    """Return the indices of every element of a grid.

    Parameters
    ----------
    dimensions : sequence of int
        Shape of the grid.
    dtype : dtype, default int
        Dtype of the result.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes along the axes of the grid.

    Returns
    -------
    Array
        An array of shape `(len(dimensions), *dimensions)`, whose i-th entry has the indices along
        axis i.
    """
    sizes = normalize_chunks(chunks, sizes_of(dimensions), dtype=dtype)
    if not sizes:
        return empty(0, dtype)
    return asarray(list(coordinates(sizes, dtype)))


def coordinates(sizes: Sizes, dtype: DTypeLike) -> tuple[Array, ...]:
    """For each axis an array of these chunks, whose elements are their index along it."""
    lines = [arange(sum(axis), chunks=(axis,), dtype=dtype) for axis in sizes]
    return meshgrid(*lines, indexing="ij")
