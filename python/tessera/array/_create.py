# SPDX-License-Identifier: Apache-2.0
"""Arrays that are made from nothing or from a file."""

from __future__ import annotations

import math
import os
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._keywords import warn_unknown
from tessera._session import current
from tessera.array._call import make
from tessera.array._chunks import Sizes, normalize, normalize_chunks, sizes_of
from tessera.array._convert import WEAK, asarray, check_device
from tessera.array._dtypes import dtype_name, dtype_of, is_encoded
from tessera.array._elementwise import FUNCTIONS
from tessera.array._encoded import TIME_SCALARS, encoded, time_scalar
from tessera.array._layout import ordered
from tessera.array._npy import open_encoded

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._array import Array
    from tessera.array._chunks import Chunks, Size

__all__ = [
    "arange",
    "empty",
    "empty_like",
    "eye",
    "from_npy",
    "full",
    "full_like",
    "identity",
    "indices",
    "linspace",
    "meshgrid",
    "ones",
    "ones_like",
    "tri",
    "tril",
    "triu",
    "zeros",
    "zeros_like",
]


def _finished(function: str, made: Array, options: dict[str, Any]) -> Array:
    """Apply the keyword arguments that all functions for new arrays take."""
    warn_unknown(function, options, ("like", "meta", "name", "order"))
    return ordered(function, made, options["order"]) if "order" in options else made


def _is_encoded(value: Any, dtype: DTypeLike | None) -> bool:
    """Whether a value or the dtype that it is to get is a time, a string or a record."""
    is_own = isinstance(value, (str, bytes, np.generic, np.ndarray)) and is_encoded(
        np.asarray(value).dtype
    )
    return is_own or isinstance(value, TIME_SCALARS) or (dtype is not None and is_encoded(dtype))


def _zero(dtype: DTypeLike | None) -> Any:
    """The element whose bytes are zero. For strings that is not what 0 is cast to."""
    return np.zeros((), dtype) if dtype is not None and is_encoded(dtype) else 0


def _full(shape: Size, fill_value: Any, dtype: DTypeLike | None, chunks: Chunks) -> Array:
    if type(fill_value) not in WEAK and np.ndim(fill_value) != 0:
        raise ValueError(
            f"full: the value is an array of shape {np.shape(fill_value)}, not a scalar"
        )
    sizes = sizes_of(shape)
    if isinstance(fill_value, _core.Array) or _is_encoded(fill_value, dtype):
        one = asarray(fill_value, dtype)
        return make.rechunk(make.broadcast_to(one, sizes), normalize(chunks, sizes, one.itemsize))
    kind = dtype_of(dtype if dtype is not None else np.asarray(fill_value).dtype)
    value = fill_value if isinstance(fill_value, (int, float)) else np.asarray(fill_value).item()
    if kind.kind in "iu" and isinstance(value, float) and not math.isfinite(value):
        raise ValueError(f"full: {value} is no value of {kind}")
    cut = normalize(chunks, sizes, kind.itemsize)
    if isinstance(value, complex):
        return full(sizes, asarray(np.array(value, kind)), chunks=chunks)
    made: Array = _core.full(current(), sizes, cut, dtype_name(kind), value)
    return made


def full(
    shape: Size,
    fill_value: Any,
    dtype: DTypeLike | None = None,
    chunks: Chunks = "auto",
    *,
    device: str | None = None,
    **options: Any,
) -> Array:
    """An array of one value; the dtype is that of the value where none is given."""
    check_device(device)
    return _finished("full", _full(shape, fill_value, dtype, chunks), options)


def zeros(
    shape: Size,
    dtype: DTypeLike | None = None,
    chunks: Chunks = "auto",
    *,
    device: str | None = None,
    **options: Any,
) -> Array:
    """An array of zeros."""
    check_device(device)
    return _finished(
        "zeros", _full(shape, _zero(dtype), float if dtype is None else dtype, chunks), options
    )


def ones(
    shape: Size,
    dtype: DTypeLike | None = None,
    chunks: Chunks = "auto",
    *,
    device: str | None = None,
    **options: Any,
) -> Array:
    """An array of ones."""
    check_device(device)
    return _finished("ones", _full(shape, 1, float if dtype is None else dtype, chunks), options)


def empty(
    shape: Size,
    dtype: DTypeLike | None = None,
    chunks: Chunks = "auto",
    *,
    device: str | None = None,
    **options: Any,
) -> Array:
    """An array whose elements do not matter: zeros."""
    check_device(device)
    return _finished(
        "empty", _full(shape, _zero(dtype), float if dtype is None else dtype, chunks), options
    )


def full_like(
    a: Any,
    /,
    fill_value: Any,
    dtype: DTypeLike | None = None,
    order: str = "C",
    chunks: Chunks | None = None,
    name: Any = None,
    shape: Size | None = None,
    *,
    device: str | None = None,
) -> Array:
    """An array of one value, otherwise like `a`: in shape, dtype and chunks."""
    check_device(device)
    x = asarray(a, copy=None)
    if not x._is_counted and shape is None and chunks is None:  # x.shape would compute
        value = full((), fill_value, x.dtype if dtype is None else dtype)
        return ordered("full_like", FUNCTIONS["where"](x.astype(bool), value, value), order, x)
    sizes = x.shape if shape is None else sizes_of(shape)
    cut = x.chunks if chunks is None and sizes == x.shape else "auto" if chunks is None else chunks
    made = full(sizes, fill_value, x.dtype if dtype is None else dtype, cut)
    return ordered("full_like", made, order, x)


def zeros_like(
    a: Any, /, dtype: DTypeLike | None = None, *, device: str | None = None, **options: Any
) -> Array:
    """An array of zeros, otherwise like `a`."""
    x = asarray(a, copy=None)
    return full_like(x, _zero(x.dtype if dtype is None else dtype), dtype, device=device, **options)


def ones_like(
    a: Any, /, dtype: DTypeLike | None = None, *, device: str | None = None, **options: Any
) -> Array:
    """An array of ones, otherwise like `a`."""
    return full_like(a, 1, dtype, device=device, **options)


def empty_like(
    a: Any, /, dtype: DTypeLike | None = None, *, device: str | None = None, **options: Any
) -> Array:
    """An array whose elements do not matter, otherwise like `a`: zeros."""
    return zeros_like(a, dtype, device=device, **options)


def _type_of_range(start: Any, stop: Any, step: Any) -> np.dtype[Any]:
    """The dtype of NumPy's range between numbers of these types."""
    none, one = type(start)(0), type(step)(1)
    kind: np.dtype[Any] = np.arange(none, None if stop is None else type(stop)(0), one).dtype
    return kind


def _range_of_times(start: Any, stop: Any, step: Any, chunks: Chunks, dtype: Any) -> Array:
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
    unit = (first + 0 * (last - first) + 0 * step).dtype if dtype is None else np.dtype(dtype)
    if np.datetime_data(unit)[0] == "generic" and dtype is not None and is_dates:
        return _range_of_times(first, last, step, chunks, None)
    kinds = unit, unit, unit.str.replace("M", "m", 1)
    counts = (
        int(np.array(x, kind).view("i8"))
        for x, kind in zip((first, last, step), kinds, strict=True)
    )
    return encoded(arange(*counts, chunks=chunks, dtype="int64"), unit)


def arange(
    start: float,
    /,
    stop: float | None = None,
    step: float = 1,
    *,
    chunks: Chunks = "auto",
    dtype: DTypeLike | None = None,
    device: str | None = None,
    **options: Any,
) -> Array:
    """The numbers from `start` (or 0) to below `stop`, `step` apart."""
    check_device(device)
    warn_unknown("arange", options, ("like",))
    if any(_is_encoded(one, dtype) for one in (start, stop, step)):
        return _range_of_times(start, stop, step, chunks, dtype)
    first, last = (0, start) if stop is None else (start, stop)
    kind = dtype_of(dtype) if dtype is not None else _type_of_range(start, stop, step)
    whole = all(isinstance(number, (int, np.integer)) for number in (first, last, step))
    if step == 0:
        count = 0
    elif whole:
        count = max(0, -((int(first) - int(last)) // int(step)))
    else:
        count = max(0, math.ceil((last - first) / step))
        if count != max(0, math.ceil((float(last) - float(first)) / step)):  # ends beyond 2**53
            apart = (first + step) - float(first)
            return (arange(count, chunks=chunks) * apart + float(first)).astype(kind)
    cut = normalize(chunks, (count,), kind.itemsize)
    made: Array = _core.arange(current(), first, last, step, cut, kind.name)
    return made


def linspace(
    start: complex,
    stop: complex,
    /,
    num: int = 50,
    endpoint: bool = True,
    retstep: bool = False,
    chunks: Chunks = "auto",
    dtype: DTypeLike | None = None,
    *,
    device: str | None = None,
) -> Any:
    """`num` numbers evenly spaced from `start` to `stop`; without that itself if not `endpoint`."""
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
    cut = normalize(chunks, (num,), kind.itemsize)
    if kind.kind == "i" and min(start, stop) < 0:  # a cast rounds to 0, NumPy downwards
        lower = FUNCTIONS["floor"](linspace(start, stop, num, endpoint, chunks=chunks))
        made = lower.astype(kind)
    elif endpoint or num < 1:
        made = make.linspace(start, stop, num, cut, kind.name)
    else:  # all but the last of one more
        more = make.linspace(start, stop, num + 1, (-1,), kind.name)
        made = make.rechunk(make.slice(more, (slice(-1),)), cut)
    return (made, step) if retstep else made


def eye(
    N: int,
    M: int | str | None = None,
    k: int = 0,
    dtype: DTypeLike | None = None,
    chunks: Chunks = "auto",
    *,
    device: str | None = None,
) -> Array:
    """A matrix of N rows and M columns (or N) with ones on diagonal `k`."""
    check_device(device)
    kind = dtype_of(float if dtype is None else dtype)
    if isinstance(M, str):  # Dask has the chunks here
        return eye(N, None, k, dtype, M)
    N, columns = sizes_of((N, N if M is None else M))
    cut = normalize(chunks, (N, columns), kind.itemsize)
    made: Array = make.eye(N, columns, max(-N, min(k, columns)), cut, kind.name)
    return made


def identity(
    N: int,
    M: Any = None,
    k: int = 0,
    dtype: DTypeLike | None = None,
    chunks: Chunks = "auto",
    *,
    device: str | None = None,
) -> Array:
    """Return the identity matrix with `N` rows. As in NumPy, the second argument may be the dtype.

    It also accepts the arguments of `eye`.
    """
    if M is not None and not isinstance(M, (int, np.integer)) and M != "auto":
        M, dtype = None, M
    return eye(N, M, k, dtype, chunks, device=device)


def from_npy(path: str | os.PathLike[str], chunks: Chunks = "auto") -> Array:
    """The array in an NPY file, which is read in parts when they are needed."""
    path = os.path.expanduser(path)
    data = np.load(path, mmap_mode="r")
    if is_encoded(data.dtype):
        return open_encoded(path, data, chunks)
    made: Array = make.load_npy(path, normalize(chunks, data.shape, data.itemsize))
    return made


def meshgrid(
    *xi: Any, indexing: str = "xy", sparse: bool = False, **unknown: Any
) -> tuple[Array, ...]:
    """A grid over the product of some axes: the coordinate of each point on each of them."""
    warn_unknown("meshgrid", unknown, ("copy",))
    if indexing not in ("xy", "ij"):
        raise ValueError(f"meshgrid: indexing is 'xy' or 'ij', not {indexing!r}")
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
    """The indices of all elements of a shape: entry i of the first axis has those along axis i."""
    sizes = normalize_chunks(chunks, sizes_of(dimensions), dtype=dtype)
    if not sizes:
        return empty(0, dtype)
    return asarray(list(coordinates(sizes, dtype)))


def coordinates(sizes: Sizes, dtype: DTypeLike) -> tuple[Array, ...]:
    """For each axis an array of these chunks, whose elements are their index along it."""
    lines = [arange(sum(axis), chunks=(axis,), dtype=dtype) for axis in sizes]
    return meshgrid(*lines, indexing="ij")


def tri(
    N: int,
    M: int | None = None,
    k: int = 0,
    dtype: DTypeLike = float,
    chunks: Chunks = "auto",
    *,
    like: Any = None,
) -> Array:
    """A matrix with ones on diagonal `k` and below."""
    shape, kind = sizes_of((N, N if M is None else M)), dtype_of(dtype)
    return make.tri(*shape, k, normalize(chunks, shape, kind.itemsize), kind.name)


def _matrices(m: Any) -> Array:
    """A vector stands for the square that has it in each row."""
    x = asarray(m)
    return make.broadcast_to(x, x.shape * 2) if x.ndim == 1 else x


def tril(m: Any, /, k: int = 0) -> Array:
    """`m` with zeros above diagonal `k`."""
    return make.tril(_matrices(m), k)


def triu(m: Any, /, k: int = 0) -> Array:
    """`m` with zeros below diagonal `k`."""
    return make.triu(_matrices(m), k)
