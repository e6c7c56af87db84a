# SPDX-License-Identifier: Apache-2.0
"""The error, gamma and logistic functions of `scipy.special`, for real arrays.

The functions are lazy, and fuse with other element-wise operations. SciPy's ufuncs of the same
names use them when they are called on a Tessera array. Dask does not have this module.

Notes
-----
As in SciPy 1.17, a result is float32 if all operands except Python numbers are, and otherwise float64.
`erfinv`, `erfcinv` and `ndtri` also give float32 for the smaller dtypes. SciPy's own ufuncs keep the dtypes
of their release.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from tessera.array._base.calls import make, named
from tessera.array._classes.dispatch import dispatch
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.special import apply_special

if TYPE_CHECKING:
    from collections.abc import Callable

    from tessera.array._classes.array import Array

__all__ = [
    "beta",
    "betaln",
    "digamma",
    "erf",
    "erfc",
    "erfcinv",
    "erfcx",
    "erfinv",
    "expit",
    "gamma",
    "gammaln",
    "log_expit",
    "log_ndtr",
    "log_softmax",
    "logit",
    "logsumexp",
    "ndtr",
    "ndtri",
    "psi",
    "rgamma",
    "softmax",
    "softplus",
    "xlog1py",
    "xlogy",
]

_DOCSTRING = """{}

    Parameters
    ----------
    {} : array_like
        Real numbers.

    Returns
    -------
    Array
        The value of the function for each element.
    """


def _of_one(name: str, summary: str) -> Callable[..., Array]:
    def function(x: Any, /) -> Array:
        made: Array = dispatch("ufunc", partial(apply_special, name), (x,), {})
        return made

    return named(function, name, _DOCSTRING.format(summary, "x"))


def _of_two(name: str, summary: str) -> Callable[..., Array]:
    def function(x: Any, y: Any, /) -> Array:
        made: Array = dispatch("ufunc", partial(apply_special, name), (x, y), {})
        return made

    return named(function, name, _DOCSTRING.format(summary, "x, y"))


erf = _of_one("erf", "Return the error function.")
erfc = _of_one("erfc", "Return `1 - erf(x)`, accurately for large `x` too.")
erfcx = _of_one("erfcx", "Return `exp(x**2) * erfc(x)`.")
erfinv = _of_one("erfinv", "Return the inverse of `erf`.")
erfcinv = _of_one("erfcinv", "Return the inverse of `erfc`.")
ndtr = _of_one("ndtr", "Return the distribution function of the standard normal distribution.")
ndtri = _of_one("ndtri", "Return the inverse of `ndtr`.")
log_ndtr = _of_one("log_ndtr", "Return the logarithm of `ndtr`, accurately in both tails.")
gamma = _of_one("gamma", "Return the gamma function.")
gammaln = _of_one("gammaln", "Return the logarithm of the magnitude of `gamma`.")
rgamma = _of_one("rgamma", "Return `1 / gamma(x)`, which is 0 at the poles.")
psi = digamma = _of_one("psi", "Return the digamma function, the derivative of `gammaln`.")
beta = _of_two("beta", "Return the beta function, `gamma(x) * gamma(y) / gamma(x + y)`.")
betaln = _of_two("betaln", "Return the logarithm of the magnitude of `beta`.")
expit = _of_one("expit", "Return the logistic function, `1 / (1 + exp(-x))`.")
logit = _of_one("logit", "Return `log(x / (1 - x))`, the inverse of `expit`.")
log_expit = _of_one("log_expit", "Return the logarithm of `expit`, accurately in both tails.")
xlogy = _of_two("xlogy", "Return `x * log(y)`, or 0 where `x` is 0 and `y` is not NaN.")
xlog1py = _of_two("xlog1py", "Return `x * log1p(y)`, or 0 where `x` is 0 and `y` is not NaN.")


def softplus(x: Any) -> Array:
    """Return `log(1 + exp(x))` without overflow.

    Parameters
    ----------
    x : array_like
        Real numbers.

    Returns
    -------
    Array
        The same as `logaddexp(0, x)`.
    """
    made: Array = dispatch("ufunc", lambda one: make.softplus(asarray(one)), (x,), {})
    return made


def softmax(x: Any, axis: Any = None) -> Array:
    """Return `exp(x)` divided by its sum, without overflow.

    Parameters
    ----------
    x : array_like
        Real numbers.
    axis : int or tuple of int, optional
        The axes of the sum. By default, it is over all axes.

    Returns
    -------
    Array
        An array of the shape of `x`. Floats keep their dtype, and integers give float64.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.special.softmax(da.asarray([1000.0, 1000.0])).compute()
    array([0.5, 0.5])
    """
    return make.softmax(asarray(x), axis)


def log_softmax(x: Any, axis: Any = None) -> Array:
    """Return the logarithm of `softmax`, without underflow.

    Parameters
    ----------
    x, axis
        See `softmax`.

    Returns
    -------
    Array
        An array of the shape of `x`. Floats keep their dtype, and integers give float64.
    """
    return make.log_softmax(asarray(x), axis)


def logsumexp(a: Any, axis: Any = None, *, keepdims: bool = False) -> Array:
    """Return `log(sum(exp(a)))` without overflow.

    Parameters
    ----------
    a : array_like
        Real numbers.
    axis : int or tuple of int, optional
        The axes of the sum. By default, it is over all axes.
    keepdims : bool, default False
        Whether the reduced axes remain, with size 1.

    Returns
    -------
    Array
        The logarithms. Floats keep their dtype, and integers give float64.

    Notes
    -----
    SciPy's `b` and `return_sign` are not supported. For positive factors, add `log(b)` to `a`.
    """
    return make.logsumexp(asarray(a), (axis, keepdims))
