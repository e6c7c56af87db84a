# SPDX-License-Identifier: Apache-2.0
"""Declarations of roots, exponentials, logarithms and trigonometric functions.

`table.py` and `composed.py` create the functions, and `ufunc_types.py` has their types.
"""

from tessera.array._ops.elementwise.ufunc_types import binary, unary

__all__ = [
    "acos",
    "acosh",
    "asin",
    "asinh",
    "atan",
    "atan2",
    "atanh",
    "cbrt",
    "cos",
    "cosh",
    "deg2rad",
    "exp",
    "exp2",
    "expm1",
    "hypot",
    "i0",
    "log",
    "log1p",
    "log2",
    "log10",
    "logaddexp",
    "logaddexp2",
    "rad2deg",
    "sin",
    "sinc",
    "sinh",
    "sqrt",
    "square",
    "tan",
    "tanh",
]


@unary
def sqrt() -> None:
    """Return the square root of each element.

    A negative real number gives NaN.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.sqrt(da.asarray([1, 4, 9])).compute()
    array([1., 2., 3.])
    """


@unary
def cbrt() -> None:
    """Return the real cube root of each element.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.
    """


@unary
def square() -> None:
    """Multiply each element by itself.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.square(da.arange(4)).compute()
    array([0, 1, 4, 9])
    """


@binary
def hypot() -> None:
    """Return `sqrt(x1**2 + x2**2)`, without overflow in the squares.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.hypot(da.asarray([3, 5]), [4, 12]).compute()
    array([ 5., 13.])
    """


@unary
def exp() -> None:
    """Raise e to the power of each element.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.exp(da.arange(3)).round(3).compute()
    array([1.   , 2.718, 7.389])
    """


@unary
def exp2() -> None:
    """Raise 2 to the power of each element.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.
    """


@unary
def expm1() -> None:
    """Return `exp(x) - 1`, accurately even if `x` is near zero.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.
    """


@unary
def log() -> None:
    """Return the natural logarithm of each element.

    Zero gives `-inf`, and a negative real number gives NaN.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.log(da.asarray([1, 10, 100])).round(3).compute()
    array([0.   , 2.303, 4.605])
    """


@unary
def log2() -> None:
    """Return the base-2 logarithm of each element.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.
    """


@unary
def log10() -> None:
    """Return the base-10 logarithm of each element.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.log10(da.asarray([1, 10, 100])).compute()
    array([0., 1., 2.])
    """


@unary
def log1p() -> None:
    """Return `log(1 + x)`, accurately even if `x` is near zero.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.
    """


@binary
def logaddexp() -> None:
    """Return `log(exp(x1) + exp(x2))`, without overflow in the exponentials.

    Use it to add probabilities that are stored as logarithms.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.logaddexp(da.asarray([0.0, 1000.0]), 1000).round(3).compute()
    array([1000.   , 1000.693])
    """


@binary
def logaddexp2() -> None:
    """Return `log2(2**x1 + 2**x2)`, without overflow in the powers."""


@unary
def sin() -> None:
    """Return the sine of angles in radians.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.sin(da.asarray([0, da.pi / 2])).compute()
    array([0., 1.])
    """


@unary
def cos() -> None:
    """Return the cosine of angles in radians.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.cos(da.asarray([0, da.pi])).compute()
    array([ 1., -1.])
    """


@unary
def tan() -> None:
    """Return the tangent of angles in radians.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.
    """


@unary
def asin() -> None:
    """Return the inverse sine, in radians from -pi/2 to pi/2.

    A real number outside [-1, 1] gives NaN. `arcsin` is another name for this function.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits. Dask has this function only as `arcsin`.
    """


@unary
def acos() -> None:
    """Return the inverse cosine, in radians from 0 to pi.

    A real number outside [-1, 1] gives NaN. `arccos` is another name for this function.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits. Dask has this function only as `arccos`.
    """


@unary
def atan() -> None:
    """Return the inverse tangent, in radians from -pi/2 to pi/2.

    `arctan` is another name for this function.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits. Dask has this function only as `arctan`.
    """


@binary
def atan2() -> None:
    """Return the angle of the point with y coordinate `x1` and x coordinate `x2`.

    The angle is in radians, from -pi to pi. `arctan2` is another name for this function.

    Notes
    -----
    Dask has this function only as `arctan2`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.degrees(da.atan2(da.asarray([1, -1]), -1)).compute()
    array([ 135., -135.])
    """


@unary
def sinh() -> None:
    """Return the hyperbolic sine of each element.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.
    """


@unary
def cosh() -> None:
    """Return the hyperbolic cosine of each element.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.
    """


@unary
def tanh() -> None:
    """Return the hyperbolic tangent of each element.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.tanh(da.arange(3)).round(3).compute()
    array([0.   , 0.762, 0.964])
    """


@unary
def asinh() -> None:
    """Return the inverse hyperbolic sine of each element.

    `arcsinh` is another name for this function.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits. Dask has this function only as `arcsinh`.
    """


@unary
def acosh() -> None:
    """Return the inverse hyperbolic cosine of each element.

    A real number below 1 gives NaN. `arccosh` is another name for this function.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits. Dask has this function only as `arccosh`.
    """


@unary
def atanh() -> None:
    """Return the inverse hyperbolic tangent of each element.

    A real number outside [-1, 1] gives NaN. `arctanh` is another name for this function.

    Notes
    -----
    Integers are computed in float64. NumPy and Dask use float16 or float32 for those of 8 or 16
    bits. Dask has this function only as `arctanh`.
    """


@unary
def deg2rad() -> None:
    """Convert angles from degrees to radians.

    `radians` is another name for this function.
    """


@unary
def rad2deg() -> None:
    """Convert angles from radians to degrees.

    `degrees` is another name for this function.
    """


@unary
def sinc() -> None:
    """Return `sin(pi * x) / (pi * x)`, which is 1 where `x` is zero."""


@unary
def i0() -> None:
    """Return the modified Bessel function of the first kind and order 0."""
