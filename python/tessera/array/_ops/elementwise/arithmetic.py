# SPDX-License-Identifier: Apache-2.0
"""Declarations of arithmetic, rounding and the parts of numbers.

`table.py` and `composed.py` create the functions, and `ufunc_types.py` has their types.
"""

from tessera.array._ops.elementwise.ufunc_types import (
    accumulating,
    binary,
    binary_pair,
    reducing,
    unary,
    unary_pair,
)

__all__ = [
    "abs",
    "add",
    "ceil",
    "conj",
    "copysign",
    "divide",
    "divmod",
    "fabs",
    "float_power",
    "floor",
    "floor_divide",
    "fmax",
    "fmin",
    "fmod",
    "frexp",
    "gcd",
    "heaviside",
    "imag",
    "lcm",
    "ldexp",
    "maximum",
    "minimum",
    "modf",
    "multiply",
    "negative",
    "nextafter",
    "positive",
    "power",
    "real",
    "reciprocal",
    "remainder",
    "rint",
    "sign",
    "spacing",
    "subtract",
    "trunc",
]


@accumulating
def add() -> None:
    """Add two arrays, as `x1 + x2` does.

    `add.reduce` calls `sum` and `add.accumulate` calls `cumsum`, by default along axis 0.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.add(da.arange(3), 10).compute()
    array([10, 11, 12])
    """


@binary
def subtract() -> None:
    """Subtract the second array from the first, as `x1 - x2` does.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.subtract(da.arange(3), 1).compute()
    array([-1,  0,  1])
    """


@accumulating
def multiply() -> None:
    """Multiply two arrays element by element, as `x1 * x2` does.

    `multiply.reduce` calls `prod` and `multiply.accumulate` calls `cumprod`, by default along axis
    0.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.multiply(da.arange(3), [1, 10, 100]).compute()
    array([  0,  10, 200])
    """


@binary
def divide() -> None:
    """Divide the first array by the second, as `x1 / x2` does.

    Integers give a floating-point result. Division by zero gives an infinity or NaN, without a
    warning. `true_divide` is another name for this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.divide(da.arange(3), 2).compute()
    array([0. , 0.5, 1. ])
    """


@binary
def floor_divide() -> None:
    """Divide and round down, as `x1 // x2` does.

    Integer division by zero gives 0.
    """


@binary
def remainder() -> None:
    """Return the remainder of floor division, as `x1 % x2` does.

    The result has the sign of `x2`. For integers, a divisor of zero gives 0. `mod` is another name
    for this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.remainder(da.asarray([-4, 4]), 3).compute()
    array([2, 1])
    """


@binary
def fmod() -> None:
    """Return the remainder of a division that rounds towards zero.

    The result has the sign of `x1`, as in C.
    """


@binary_pair
def divmod() -> None:
    """Return the quotient `x1 // x2` and the remainder `x1 % x2`."""


@binary
def power() -> None:
    """Raise `x1` to the power `x2`, as `x1 ** x2` does.

    For integers, a negative exponent raises ValueError. If the exponents are an array, the compute
    raises it. `pow` is another name for this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.power(da.arange(4), 3).compute()
    array([ 0,  1,  8, 27])
    """


@binary
def float_power() -> None:
    """Raise `x1` to the power `x2`, in at least double precision."""


@unary
def reciprocal() -> None:
    """Return `1 / x` in the dtype of `x`.

    For integers, the result is rounded towards zero.
    """


@unary
def negative() -> None:
    """Change the sign of each element, as `-x` does."""


@unary
def positive() -> None:
    """Return the elements unchanged, as `+x` does."""


@unary
def abs() -> None:
    """Return the absolute value of each element.

    For complex numbers, this is the magnitude, which is real. `absolute` is another name for this
    function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.abs(da.asarray([-2, 0, 3])).compute()
    array([2, 0, 3])
    """


@unary
def fabs() -> None:
    """Return the absolute value of real numbers, as floating-point numbers."""


@unary
def sign() -> None:
    """Return -1, 0 or 1 for negative, zero and positive elements.

    NaN stays NaN. A nonzero complex number is divided by its magnitude.
    """


@binary
def copysign() -> None:
    """Return the magnitude of `x1` with the sign of `x2`."""


@binary
def heaviside() -> None:
    """Return 0 where `x1` is negative, 1 where it is positive, and `x2` where it is zero.

    Notes
    -----
    Dask does not have this function.
    """


@accumulating
def minimum() -> None:
    """Return the smaller of each pair of elements, or NaN if either is NaN.

    `minimum.reduce` calls `min` and `minimum.accumulate` calls `cummin`, by default along axis 0.

    Notes
    -----
    Complex numbers are ordered by their real parts, and then by their imaginary parts.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.minimum(da.arange(4), 2).compute()
    array([0, 1, 2, 2])
    """


@accumulating
def maximum() -> None:
    """Return the larger of each pair of elements, or NaN if either is NaN.

    `maximum.reduce` calls `max` and `maximum.accumulate` calls `cummax`, by default along axis 0.

    Notes
    -----
    Complex numbers are ordered by their real parts, and then by their imaginary parts.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.maximum(da.arange(4), 2).compute()
    array([2, 2, 2, 3])
    """


@reducing
def fmin() -> None:
    """Return the smaller of each pair of elements, ignoring a NaN in one of them.

    `fmin.reduce` calls `nanmin`, by default along axis 0.

    Notes
    -----
    Complex numbers are ordered by their real parts, and then by their imaginary parts.
    """


@reducing
def fmax() -> None:
    """Return the larger of each pair of elements, ignoring a NaN in one of them.

    `fmax.reduce` calls `nanmax`, by default along axis 0.

    Notes
    -----
    Complex numbers are ordered by their real parts, and then by their imaginary parts.
    """


@binary
def gcd() -> None:
    """Return the greatest common divisor of each pair of integers.

    Notes
    -----
    Dask does not have this function.
    """


@binary
def lcm() -> None:
    """Return the least common multiple of each pair of integers.

    Notes
    -----
    Dask does not have this function.
    """


@unary
def floor() -> None:
    """Round each element down to a whole number.

    The result has the dtype of the input.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.floor(da.asarray([-1.5, 1.5])).compute()
    array([-2.,  1.])
    """


@unary
def ceil() -> None:
    """Round each element up to a whole number.

    The result has the dtype of the input.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.ceil(da.asarray([-1.5, 1.5])).compute()
    array([-1.,  2.])
    """


@unary
def trunc() -> None:
    """Round each element towards zero.

    The result has the dtype of the input. `fix` is another name for this function.
    """


@unary
def rint() -> None:
    """Round each element to the nearest whole number, and ties to the even one.

    The result has a floating-point dtype.
    """


@unary_pair
def modf() -> None:
    """Return the fractional part and the whole part of each element.

    Both have the sign of `x`.
    """


@unary_pair
def frexp() -> None:
    """Return a mantissa and an exponent such that `x == mantissa * 2**exponent`.

    For a finite, nonzero element, the magnitude of the mantissa is at least 0.5 and below 1. The
    exponent has the dtype int32.
    """


@binary
def ldexp() -> None:
    """Return `x1 * 2**x2` for integer exponents `x2`."""


@binary
def nextafter() -> None:
    """Return the floating-point number that follows `x1` in the direction of `x2`."""


@unary
def spacing() -> None:
    """Return the step from each element to the next floating-point number away from zero.

    For float16, the step is towards plus infinity, as in NumPy.
    """


@unary
def real() -> None:
    """Return the real part of each element."""


@unary
def imag() -> None:
    """Return the imaginary part of each element, which is zero for real numbers."""


@unary
def conj() -> None:
    """Return the complex conjugate of each element.

    `conjugate` is another name for this function.
    """
