# SPDX-License-Identifier: Apache-2.0
"""Products of matrices, vectors and tensors."""

from __future__ import annotations

import operator
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from tessera.array._base.calls import make
from tessera.array._base.chunks import shape_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.manipulation.shape import moveaxis

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = [
    "cross",
    "dot",
    "inner",
    "matmul",
    "matvec",
    "outer",
    "tensordot",
    "trace",
    "vecdot",
    "vecmat",
]


def matmul(x1: Any, x2: Any, /) -> Array:
    """Return the matrix product of two arrays, as `x1 @ x2` does.

    Parameters
    ----------
    x1, x2 : array_like
        Matrices, or stacks of matrices whose leading axes are broadcast. A vector counts as a row
        if it comes first, and as a column if it comes second.

    Returns
    -------
    Array
        The sums of products over the last axis of `x1` and the second-to-last axis of `x2`.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.asarray([[1, 2], [3, 4]], chunks=1)
    >>> da.matmul(x, x).compute()
    array([[ 7, 10],
           [15, 22]])
    """
    return make.matmul(asarray(x1), asarray(x2))


def matvec(x1: Any, x2: Any, /) -> Array:
    """Multiply matrices by vectors.

    Parameters
    ----------
    x1 : array_like
        Matrices along the last two axes.
    x2 : array_like
        Vectors along the last axis. The leading axes of both arrays are broadcast.

    Returns
    -------
    Array
        The products, as vectors along the last axis.

    Notes
    -----
    Dask does not have this function.
    """
    return matmul(x1, asarray(x2)[..., None])[..., 0]


def vecmat(x1: Any, x2: Any, /) -> Array:
    """Multiply the complex conjugates of vectors by matrices.

    Parameters
    ----------
    x1 : array_like
        Vectors along the last axis.
    x2 : array_like
        Matrices along the last two axes. The leading axes of both arrays are broadcast.

    Returns
    -------
    Array
        The products, as vectors along the last axis.

    Notes
    -----
    Dask does not have this function.
    """
    return vecdot(asarray(x1)[..., None], x2, axis=-2)


def dot(a: Any, b: Any) -> Array:
    """Return the dot product of two arrays.

    The products are summed over the last axis of the first array and the second-to-last axis of
    `b`, or its only axis. If either is a scalar, they are simply multiplied.

    Parameters
    ----------
    a : array_like
        The first factor.
    b : array_like
        The second factor.

    Returns
    -------
    Array
        An array with the remaining axes of the first factor, followed by those of the second.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[1, 2], [3, 4]]).dot([10, 1]).compute()
    array([12, 34])
    """
    return make.dot(asarray(a), asarray(b))


def inner(a: Any, b: Any, /) -> Array:
    """Return the sums of products over the last axes of two arrays.

    Parameters
    ----------
    a, b : array_like
        Arrays whose last axes have the same length.

    Returns
    -------
    Array
        An array with the remaining axes of `a`, followed by those of `b`.

    Notes
    -----
    Dask does not have this function.
    """
    return make.inner(asarray(a), asarray(b))


def vecdot(x1: Any, x2: Any, /, *, axis: int = -1) -> Array:
    """Return the dot products of vectors along one axis.

    Parameters
    ----------
    x1, x2 : array_like
        The vectors. Those of `x1` are conjugated, and the other axes are broadcast.
    axis : int, default -1
        The axis along which the vectors lie.

    Returns
    -------
    Array
        An array with the broadcast shape, without `axis`.

    Notes
    -----
    Dask does not have this function.
    """
    return make.vecdot(asarray(x1), asarray(x2), axis)


def outer(a: Any, b: Any) -> Array:
    """Return the product of each element of one array with each element of another.

    Parameters
    ----------
    a, b : array_like
        The factors, which are flattened.

    Returns
    -------
    Array
        A matrix of shape `(a.size, b.size)`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.outer(da.asarray([1, 2]), [1, 10, 100]).compute()
    array([[  1,  10, 100],
           [  2,  20, 200]])
    """
    return make.outer(asarray(a), asarray(b))


def tensordot(a: Any, b: Any, /, axes: Any = 2) -> Array:
    """Return the sums of products over the given axes of two arrays.

    Parameters
    ----------
    a, b : array_like
        The factors. Dask's names `lhs` and `rhs` are accepted too.
    axes : int or pair of sequences, default 2
        A number n pairs the last n axes of `a` with the first n axes of `b`. A pair lists the axes
        of `a` and the matching axes of `b`.

    Returns
    -------
    Array
        An array with the remaining axes of `a`, followed by those of `b`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.tensordot(da.ones((2, 3, 4)), da.ones((3, 5)), axes=([1], [0])).shape
    (2, 4, 5)
    """
    if not isinstance(axes, Iterable):
        if operator.index(axes) > asarray(a).ndim:
            raise ValueError(f"tensordot: {asarray(a).shape} has fewer than {axes} axes")
        axes = range(-operator.index(axes), 0), range(axes)
    first, second = axes
    return make.tensordot(asarray(a), asarray(b), shape_of(first), shape_of(second))


def cross(
    a: Any, b: Any, axisa: int = -1, axisb: int = -1, axisc: int = -1, axis: int | None = None
) -> Array:
    """Return the cross products of vectors with three elements.

    Parameters
    ----------
    a, b : array_like
        The vectors. The other axes are broadcast.
    axisa, axisb, axisc : int, default -1
        The axis along which the vectors lie in `a`, in `b` and in the result.
    axis : int, optional
        One axis for all three arrays. It overrides the three other parameters.

    Returns
    -------
    Array
        The cross products.

    Notes
    -----
    Dask does not have this function. Vectors with two elements are not supported.
    """
    if axis is not None:
        return make.cross(asarray(a), asarray(b), axis)
    return moveaxis(make.cross(moveaxis(a, axisa, -1), moveaxis(b, axisb, -1), -1), -1, axisc)


def trace(
    a: Any, offset: int = 0, axis1: int = 0, axis2: int = 1, dtype: DTypeLike | None = None
) -> Array:
    """Return the sum along a diagonal of a matrix, or of each matrix in a stack.

    Parameters
    ----------
    a : array_like
        Input array.
    offset : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.
    axis1 : int, default 0
        The axis that counts the rows of each matrix.
    axis2 : int, default 1
        The axis that counts the columns of each matrix.
    dtype : dtype, optional
        Dtype to which the elements are cast first, and of the result.

    Returns
    -------
    Array
        An array without the two axes.

    Examples
    --------
    >>> import tessera.array as da
    >>> int(da.arange(9).reshape(3, 3).trace())
    12
    """
    return asarray(make.trace(asarray(a, dtype), offset, axis1, axis2), dtype)
