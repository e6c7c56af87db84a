# SPDX-License-Identifier: Apache-2.0
"""What the Python array API asks of a namespace beside functions on arrays: types and their rules,
which are NumPy's."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.collections import ARRAYS
from tessera.array._base.dtypes import kind_of, limits_of
from tessera.array._ops.convert import asarray, check_device

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = [
    "__array_namespace_info__",
    "astype",
    "can_cast",
    "finfo",
    "iinfo",
    "isdtype",
    "result_type",
]

KINDS = {
    "bool": "b",
    "signed integer": "i",
    "unsigned integer": "u",
    "integral": "iu",
    "real floating": "f",
    "complex floating": "c",
    "numeric": "iufc",
}


def _plain(value: Any) -> Any:
    return value.dtype if isinstance(value, ARRAYS) else value  # type: ignore[attr-defined]


def astype(x: Any, dtype: DTypeLike, /, *, copy: bool = True, device: str | None = None) -> Array:
    """Cast an array to a dtype. This is the array API's form of `Array.astype`.

    Parameters
    ----------
    x : array_like
        Input array.
    dtype : dtype
        Dtype of the result.
    copy : bool, default True
        If false and `x` already has the dtype, return `x` itself.
    device : str, optional
        Must be "cpu" or None.

    Returns
    -------
    Array
        The cast array.

    Notes
    -----
    Dask does not have this function.
    """
    check_device(device)
    array: Any = asarray(x)
    made: Array = array.astype(dtype, copy=copy)
    return made


def result_type(*arrays_and_dtypes: Any) -> np.dtype[Any]:
    """Return the dtype that NumPy's promotion rules give for some operands.

    Parameters
    ----------
    *arrays_and_dtypes : array, dtype or scalar
        The operands. No array is computed.

    Returns
    -------
    numpy.dtype
        The common dtype.
    """
    return np.result_type(*map(_plain, arrays_and_dtypes))


def can_cast(source: Any, to: DTypeLike, /) -> bool:
    """Return whether one dtype can be cast to another by NumPy's rule "safe".

    Parameters
    ----------
    source : dtype or Array
        The dtype to cast from, or an array that has it.
    to : dtype
        The dtype to cast to.

    Returns
    -------
    bool
        Whether the cast is safe.

    Notes
    -----
    Dask does not have this function.
    """
    return bool(np.can_cast(_plain(source), to))


def isdtype(dtype: DTypeLike, kind: Any) -> bool:
    """Return whether a dtype is of a given kind.

    Parameters
    ----------
    dtype : dtype
        The dtype to test.
    kind : str, dtype or tuple
        A dtype, one of the kinds "bool", "signed integer", "unsigned integer", "integral", "real
        floating", "complex floating" and "numeric", or a tuple of these.

    Returns
    -------
    bool
        Whether the dtype matches `kind`, or any entry of a tuple.

    Notes
    -----
    Dask does not have this function.
    """
    if isinstance(kind, tuple):
        return any(isdtype(dtype, one) for one in kind)
    if isinstance(kind, str) and kind in KINDS:
        return kind_of(dtype) in KINDS[kind]
    if isinstance(kind, str):
        raise ValueError(
            f"isdtype: {kind!r} is not a kind of dtype; the kinds are {', '.join(KINDS)}"
        )
    return bool(np.dtype(dtype) == np.dtype(kind))


class FloatInfo(NamedTuple):
    """The limits of a floating-point dtype, as Python numbers.

    Attributes
    ----------
    bits : int
        Number of bits in a value.
    eps : float
        The difference between 1.0 and the next larger value.
    max, min : float
        The largest and the most negative finite values.
    smallest_normal : float
        The smallest positive value that has full precision.
    dtype : numpy.dtype
        The real dtype that is described.
    """

    bits: int
    eps: float
    max: float
    min: float
    smallest_normal: float
    dtype: np.dtype[Any]


def finfo(type: Any, /) -> FloatInfo:
    """Return the limits of a floating-point dtype.

    Parameters
    ----------
    type : dtype or Array
        A real or complex floating-point dtype, or an array that has one.

    Returns
    -------
    FloatInfo
        A named tuple of `bits`, `eps`, `max`, `min`, `smallest_normal` and `dtype`. The limits are
        Python floats, not NumPy scalars.

    Notes
    -----
    Dask does not have this function.
    """
    found = limits_of(_plain(type))
    return FloatInfo(
        bits=int(found.bits),
        eps=float(found.eps),
        max=float(found.max),
        min=float(found.min),
        smallest_normal=float(found.smallest_normal),
        dtype=np.dtype(found.dtype),
    )


def iinfo(type: Any, /) -> Any:
    """Return the limits of an integer dtype.

    Parameters
    ----------
    type : dtype or Array
        An integer dtype, or an array that has one.

    Returns
    -------
    numpy.iinfo
        An object with the attributes `bits`, `min`, `max` and `dtype`.

    Notes
    -----
    Dask does not have this function.
    """
    return np.iinfo(_plain(type))


class Info:
    """The inspection interface of the array API standard."""

    def capabilities(self) -> dict[str, Any]:
        """Return which optional parts of the standard are supported.

        Returns
        -------
        dict
            The entries "boolean indexing", "data-dependent shapes" and "max dimensions".
        """
        return {"boolean indexing": True, "data-dependent shapes": True, "max dimensions": 16}

    def default_device(self) -> str:
        """Return the device on which arrays are created.

        Returns
        -------
        str
            Always "cpu".
        """
        return "cpu"

    def devices(self) -> tuple[str, ...]:
        """Return the supported devices.

        Returns
        -------
        tuple of str
            Only "cpu".
        """
        return ("cpu",)

    def default_dtypes(self, *, device: str | None = None) -> dict[str, np.dtype[Any]]:
        """Return the dtypes that are used when you give none.

        Parameters
        ----------
        device : str, optional
            Accepted for compatibility with the array API, and ignored.

        Returns
        -------
        dict
            The dtypes for "real floating", "complex floating", "integral" and "indexing".
        """
        names = {
            "real floating": "float64",
            "complex floating": "complex128",
            "integral": "int64",
            "indexing": "int64",
        }
        return {kind: np.dtype(name) for kind, name in names.items()}

    def dtypes(self, *, device: str | None = None, kind: Any = None) -> dict[str, np.dtype[Any]]:
        """Return the supported dtypes of the standard.

        Parameters
        ----------
        device : str, optional
            Accepted for compatibility with the array API, and ignored.
        kind : str or tuple of str, optional
            Return only the dtypes of these kinds, as in `isdtype`.

        Returns
        -------
        dict
            The dtypes by name.
        """
        return {
            name: np.dtype(name) for name in _core.DTYPES if kind is None or isdtype(name, kind)
        }


def __array_namespace_info__() -> Info:
    """Return the inspection interface of the array API standard.

    Returns
    -------
    Info
        An object that lists the capabilities, devices and dtypes.
    """
    return Info()
