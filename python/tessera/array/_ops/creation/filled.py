# SPDX-License-Identifier: Apache-2.0
"""Arrays that are filled with one value."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.layout.order import ordered
from tessera._runtime.errors import DeclinedValueError
from tessera._runtime.sessions import current
from tessera._util.warnings import warn_unknown
from tessera.array._base.calls import make
from tessera.array._base.chunks import normalize, sizes_of
from tessera.array._base.dtypes import dtype_name, dtype_of, is_encoded
from tessera.array._base.encoded import TIME_SCALARS
from tessera.array._ops.convert import WEAK, asarray, check_device, with_chunks_like
from tessera.array._ops.elementwise.table import FUNCTIONS

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._base.chunks import Chunks, Size
    from tessera.array._classes.array import Array


def _finished(function: str, made: Array, options: dict[str, Any]) -> Array:
    """Apply the keyword arguments that all functions for new arrays take."""
    warn_unknown(function, options, ("like", "meta", "name", "order"))
    meta = options.get("like") if options.get("meta") is None else options["meta"]
    made = with_chunks_like(made, meta)
    return ordered(function, made, options["order"]) if "order" in options else made


def _is_encoded(value: Any, dtype: DTypeLike | None) -> bool:
    """Whether a value or the dtype that it is to get is anything but a number."""
    is_own = isinstance(value, (str, bytes, np.generic, np.ndarray)) and is_encoded(
        np.asarray(value).dtype
    )
    return is_own or isinstance(value, TIME_SCALARS) or (dtype is not None and is_encoded(dtype))


def _zero(dtype: DTypeLike | None) -> Any:
    """The element whose bytes are zero. For strings that is not what 0 is cast to."""
    return np.zeros((), dtype) if dtype is not None and is_encoded(dtype) else 0


def _is_object(dtype: DTypeLike | None) -> bool:
    return dtype is not None and dtype_of(dtype).kind == "O"


def _unset(dtype: DTypeLike | None) -> Any:
    return None if _is_object(dtype) else _zero(dtype)


def _full(shape: Size, fill_value: Any, dtype: DTypeLike | None, chunks: Chunks) -> Array:
    if type(fill_value) not in WEAK and np.ndim(fill_value) != 0 and not _is_object(dtype):
        raise ValueError(
            f"full: the value is an array of shape {np.shape(fill_value)}, not a scalar"
        )
    sizes = sizes_of(shape)
    if isinstance(fill_value, _core.Array) or _is_encoded(fill_value, dtype):
        one = asarray(fill_value, dtype)
        return make.rechunk(make.broadcast_to(one, sizes), normalize(chunks, sizes, one.itemsize))
    kind = dtype_of(dtype if dtype is not None else np.asarray(fill_value).dtype)
    if kind.hasobject:
        return _full(shape, fill_value, kind, chunks)
    value = fill_value if isinstance(fill_value, (int, float)) else np.asarray(fill_value).item()
    if value is None:
        value = np.array(None, kind).item()
    if kind.kind in "iu" and isinstance(value, float) and not math.isfinite(value):
        raise DeclinedValueError(f"full: {value} cannot be represented in {kind}")
    chunking = normalize(chunks, sizes, kind.itemsize)
    if isinstance(value, complex):
        return full(sizes, asarray(np.array(value, kind)), chunks=chunks)
    if isinstance(value, float) and kind.kind in "iu":
        value = np.array(value).astype(kind).item()
    made: Array = _core.full(current(), sizes, chunking, dtype_name(kind), value)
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
    """Return an array that is filled with one value.

    Parameters
    ----------
    shape : int or tuple of int
        Shape of the array.
    fill_value : scalar or Array
        The value of every element. An array must have no axes.
    dtype : dtype, optional
        Dtype of the array. The default is that of `fill_value`.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    device : str, optional
        Must be "cpu" or None.
    **options
        `order="F"` makes the array compute to a Fortran-contiguous result. `like` or `meta` gives
        the type of the chunks.
        Dask's `name` is ignored, and any other keyword causes a warning.

    Returns
    -------
    Array
        The new array. It takes no memory until it is computed.

    Notes
    -----
    Automatic chunks are smaller than Dask's, which have 128 MiB.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.full((2, 3), 7, chunks=2).compute()
    array([[7, 7, 7],
           [7, 7, 7]])
    """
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
    """Return an array of zeros.

    Parameters
    ----------
    shape : int or tuple of int
        Shape of the array.
    dtype : dtype, optional
        Dtype of the array. The default is float64.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    device : str, optional
        Must be "cpu" or None.
    **options
        `order="F"` makes the array compute to a Fortran-contiguous result. `like` or `meta` gives
        the type of the chunks.
        Dask's `name` is ignored, and any other keyword causes a warning.

    Returns
    -------
    Array
        The new array. It takes no memory until it is computed.

    Notes
    -----
    Automatic chunks are smaller than Dask's, which have 128 MiB.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.zeros(3, dtype=int).compute()
    array([0, 0, 0])
    """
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
    """Return an array of ones.

    Parameters
    ----------
    shape : int or tuple of int
        Shape of the array.
    dtype : dtype, optional
        Dtype of the array. The default is float64.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    device : str, optional
        Must be "cpu" or None.
    **options
        `order="F"` makes the array compute to a Fortran-contiguous result. `like` or `meta` gives
        the type of the chunks.
        Dask's `name` is ignored, and any other keyword causes a warning.

    Returns
    -------
    Array
        The new array. It takes no memory until it is computed.

    Notes
    -----
    Automatic chunks are smaller than Dask's, which have 128 MiB.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.ones((4, 6), chunks=(2, 4))
    >>> x.chunks
    ((2, 2), (4, 2))
    >>> float(x.sum())
    24.0
    """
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
    """Return an array whose values you intend to overwrite.

    Parameters
    ----------
    shape : int or tuple of int
        Shape of the array.
    dtype : dtype, optional
        Dtype of the array. The default is float64.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    device : str, optional
        Must be "cpu" or None.
    **options
        `order="F"` makes the array compute to a Fortran-contiguous result. `like` or `meta` gives
        the type of the chunks.
        Dask's `name` is ignored, and any other keyword causes a warning.

    Returns
    -------
    Array
        The new array.

    Notes
    -----
    The elements are zeros. In NumPy and Dask they are arbitrary.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.empty(4, chunks=2)
    >>> x[:] = 5
    >>> x.compute()
    array([5., 5., 5., 5.])
    """
    check_device(device)
    return _finished(
        "empty", _full(shape, _unset(dtype), float if dtype is None else dtype, chunks), options
    )


def full_like(
    a: Any,
    fill_value: Any,
    dtype: DTypeLike | None = None,
    order: str = "C",
    chunks: Chunks | None = None,
    name: Any = None,
    shape: Size | None = None,
    *,
    device: str | None = None,
) -> Array:
    """Return an array of one value, with the shape, dtype and chunks of another.

    Parameters
    ----------
    a : array_like
        The array whose shape, dtype and chunks are the defaults. Its elements are not read.
    fill_value : scalar or Array
        The value of every element. An array must have no axes.
    dtype : dtype, optional
        Dtype of the result.
    order : {"C", "F", "A", "K"}, default "C"
        Memory layout of the computed result. "A" and "K" keep that of `a`.
    chunks : int, tuple, dict or str, optional
        Chunk sizes. If you omit them and `shape` differs from that of `a`, they are "auto".
    name : str, optional
        Accepted for compatibility with Dask, and ignored.
    shape : int or tuple of int, optional
        Shape of the result.
    device : str, optional
        Must be "cpu" or None.

    Returns
    -------
    Array
        The new array.

    Notes
    -----
    `dtype` comes before `order`, as in NumPy. Dask has them the other way round.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.full_like(da.arange(3), 9).compute()
    array([9, 9, 9])
    """
    check_device(device)
    x = asarray(a, copy=None)
    if not x._is_counted and shape is None and chunks is None:  # x.shape would compute
        value = full((), fill_value, x.dtype if dtype is None else dtype)
        return ordered("full_like", FUNCTIONS["where"](x.astype(bool), value, value), order, x)
    sizes = x.shape if shape is None else sizes_of(shape)
    if chunks is None:
        chunks = x.chunks if sizes == x.shape else "auto"
    made = full(sizes, fill_value, x.dtype if dtype is None else dtype, chunks)
    return ordered("full_like", made, order, x)


def zeros_like(
    a: Any, dtype: DTypeLike | None = None, *, device: str | None = None, **options: Any
) -> Array:
    """Return an array of zeros with the shape, dtype and chunks of another.

    Parameters
    ----------
    a : array_like
        The array whose shape, dtype and chunks are the defaults. Its elements are not read.
    dtype : dtype, optional
        Dtype of the result.
    device : str, optional
        Must be "cpu" or None.
    **options
        `order`, `chunks`, `name` and `shape`, as in `full_like`.

    Returns
    -------
    Array
        The new array.

    Notes
    -----
    Unlike in Dask, the arguments after `dtype` must be passed by keyword.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.zeros_like(da.arange(5, chunks=2)).chunks
    ((2, 2, 1),)
    """
    x = asarray(a, copy=None)
    return full_like(x, _zero(x.dtype if dtype is None else dtype), dtype, device=device, **options)


def ones_like(
    a: Any, dtype: DTypeLike | None = None, *, device: str | None = None, **options: Any
) -> Array:
    """Return an array of ones with the shape, dtype and chunks of another.

    Parameters
    ----------
    a : array_like
        The array whose shape, dtype and chunks are the defaults. Its elements are not read.
    dtype : dtype, optional
        Dtype of the result.
    device : str, optional
        Must be "cpu" or None.
    **options
        `order`, `chunks`, `name` and `shape`, as in `full_like`.

    Returns
    -------
    Array
        The new array.

    Notes
    -----
    Unlike in Dask, the arguments after `dtype` must be passed by keyword.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.ones_like(da.arange(3), dtype=float).compute()
    array([1., 1., 1.])
    """
    return full_like(a, 1, dtype, device=device, **options)


def empty_like(
    a: Any, dtype: DTypeLike | None = None, *, device: str | None = None, **options: Any
) -> Array:
    """Return an array to overwrite, with the shape, dtype and chunks of another.

    Parameters
    ----------
    a : array_like
        The array whose shape, dtype and chunks are the defaults. Its elements are not read.
    dtype : dtype, optional
        Dtype of the result.
    device : str, optional
        Must be "cpu" or None.
    **options
        `order`, `chunks`, `name` and `shape`, as in `full_like`.

    Returns
    -------
    Array
        The new array.

    Notes
    -----
    The elements are zeros. Unlike in Dask, the arguments after `dtype` must be passed by keyword.
    """
    x = asarray(a, copy=None)
    return full_like(
        x, _unset(x.dtype if dtype is None else dtype), dtype, device=device, **options
    )
