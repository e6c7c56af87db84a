# SPDX-License-Identifier: Apache-2.0
"""Declarations of comparisons, predicates, and logical and bitwise operations.

`table.py` and `composed.py` create the functions, and `ufunc_types.py` has their types.
"""

from tessera.array._ops.elementwise.ufunc_types import binary, reducing, unary

__all__ = [
    "bitwise_and",
    "bitwise_count",
    "bitwise_invert",
    "bitwise_left_shift",
    "bitwise_or",
    "bitwise_right_shift",
    "bitwise_xor",
    "equal",
    "greater",
    "greater_equal",
    "iscomplex",
    "isfinite",
    "isinf",
    "isnan",
    "isnat",
    "isneginf",
    "isposinf",
    "isreal",
    "less",
    "less_equal",
    "logical_and",
    "logical_not",
    "logical_or",
    "logical_xor",
    "not_equal",
    "signbit",
]


@binary
def equal() -> None:
    """Return True where the elements are equal, as `x1 == x2` does.

    NaN is not equal to anything, including itself.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.equal(da.arange(3), 1).compute()
    array([False,  True, False])
    """


@binary
def not_equal() -> None:
    """Return True where the elements differ, as `x1 != x2` does."""


@binary
def less() -> None:
    """Return True where `x1 < x2`.

    Notes
    -----
    Complex numbers are ordered by their real parts, and then by their imaginary parts.
    """


@binary
def less_equal() -> None:
    """Return True where `x1 <= x2`.

    Notes
    -----
    Complex numbers are ordered by their real parts, and then by their imaginary parts.
    """


@binary
def greater() -> None:
    """Return True where `x1 > x2`.

    Notes
    -----
    Complex numbers are ordered by their real parts, and then by their imaginary parts.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.greater(da.arange(3), 1).compute()
    array([False, False,  True])
    """


@binary
def greater_equal() -> None:
    """Return True where `x1 >= x2`.

    Notes
    -----
    Complex numbers are ordered by their real parts, and then by their imaginary parts.
    """


@unary
def isfinite() -> None:
    """Return True where an element is neither infinite nor NaN.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.isfinite(da.asarray([1, da.inf, da.nan])).compute()
    array([ True, False, False])
    """


@unary
def isinf() -> None:
    """Return True where an element is positive or negative infinity."""


@unary
def isposinf() -> None:
    """Return True where an element is positive infinity."""


@unary
def isneginf() -> None:
    """Return True where an element is negative infinity."""


@unary
def isnan() -> None:
    """Return True where an element is NaN.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.isnan(da.asarray([1, da.inf, da.nan])).compute()
    array([False, False,  True])
    """


@unary
def isnat() -> None:
    """Return True where an element of a datetime64 or timedelta64 array is NaT.

    Other dtypes raise TypeError.

    Notes
    -----
    Dask does not have this function.
    """


@unary
def isreal() -> None:
    """Return True where the imaginary part of an element is zero."""


@unary
def iscomplex() -> None:
    """Return True where the imaginary part of an element is not zero."""


@unary
def signbit() -> None:
    """Return True where the sign bit of an element is set, as it is for -0.0."""


@reducing
def logical_and() -> None:
    """Return True where both elements are nonzero.

    `logical_and.reduce` calls `all`, by default along axis 0.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.logical_and(da.arange(3), [True, True, False]).compute()
    array([False,  True, False])
    """


@reducing
def logical_or() -> None:
    """Return True where at least one of the two elements is nonzero.

    `logical_or.reduce` calls `any`, by default along axis 0.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.logical_or(da.arange(3) == 0, [0, 0, 1]).compute()
    array([ True, False,  True])
    """


@binary
def logical_xor() -> None:
    """Return True where exactly one of the two elements is nonzero."""


@unary
def logical_not() -> None:
    """Return True where an element is zero.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.logical_not(da.arange(3)).compute()
    array([ True, False, False])
    """


@binary
def bitwise_and() -> None:
    """Return the bitwise AND of integers or booleans, as `x1 & x2` does."""


@binary
def bitwise_or() -> None:
    """Return the bitwise OR of integers or booleans, as `x1 | x2` does."""


@binary
def bitwise_xor() -> None:
    """Return the bitwise exclusive OR of integers or booleans, as `x1 ^ x2` does."""


@unary
def bitwise_invert() -> None:
    """Invert the bits of integers, or negate booleans, as `~x` does.

    `bitwise_not` and `invert` are other names for this function.

    Notes
    -----
    Dask has this function only as `bitwise_not` and `invert`.
    """


@binary
def bitwise_left_shift() -> None:
    """Shift the bits of `x1` left by `x2` positions, as `x1 << x2` does.

    `left_shift` is another name for this function.

    Notes
    -----
    Dask has this function only as `left_shift`.
    """


@binary
def bitwise_right_shift() -> None:
    """Shift the bits of `x1` right by `x2` positions, as `x1 >> x2` does.

    A negative integer stays negative. `right_shift` is another name for this function.

    Notes
    -----
    Dask has this function only as `right_shift`.
    """


@unary
def bitwise_count() -> None:
    """Count the set bits in the absolute value of each integer.

    The result has the dtype uint8.

    Notes
    -----
    Dask does not have this function.
    """
