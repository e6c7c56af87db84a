# SPDX-License-Identifier: Apache-2.0
"""The base of random generators, and the most common continuous distributions."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._base.chunks import normalize, sizes_of
from tessera.array._base.dtypes import dtype_of, kind_of
from tessera.array._ops.convert import asarray

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._base.chunks import Chunks, Size
    from tessera.array._classes.array import Array

NUMBERS = (int, float, np.integer, np.floating)


def floats(name: str, dtype: DTypeLike) -> np.dtype[Any]:
    """`dtype`, which has to be one of real floats."""
    found = dtype_of(dtype)
    if kind_of(found) != "f":
        raise TypeError(f"{name}: not defined for {found}")
    return found


class Distributions:
    """Creates random arrays, each from the next stream of one seed."""

    _seed: int
    _streams: Iterator[int]

    def _make(
        self, name: str, size: Size | None, chunks: Chunks, *rest: Any, itemsize: int = 8
    ) -> Array:
        shape = sizes_of(size)
        chunking = normalize(chunks, shape, itemsize)
        made: Array = getattr(make, f"random_{name}")(
            (self._seed, next(self._streams)), shape, chunking, *rest
        )
        return made

    def _draw(self, distribution: str, size: Size | None, chunks: Chunks, *given: Any) -> Array:
        if distribution in ("normal", "uniform") and all(isinstance(x, NUMBERS) for x in given):
            return self._make(distribution, size, chunks, *given)
        arrays = [make.scalar(x) if isinstance(x, NUMBERS) else asarray(x) for x in given]
        shape = np.broadcast_shapes(sizes_of(size), *(x.shape for x in arrays))
        return self._make("draw", shape, chunks, distribution, arrays)

    def exponential(
        self, scale: Any = 1.0, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from an exponential distribution.

        Parameters
        ----------
        scale : float or array_like, default 1.0
            The mean, which is the inverse of the rate. It must be at least 0.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The samples, as float64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        return self._draw("exponential", size, chunks, scale)

    def lognormal(
        self, mean: Any = 0.0, sigma: Any = 1.0, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples whose logarithm has a normal distribution.

        Parameters
        ----------
        mean : float or array_like, default 0.0
            The mean of the logarithm.
        sigma : float or array_like, default 1.0
            The standard deviation of the logarithm, at least 0.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The samples, as float64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        return self._draw("lognormal", size, chunks, mean, sigma)

    def normal(
        self, loc: Any = 0.0, scale: Any = 1.0, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a normal distribution.

        Parameters
        ----------
        loc : float or array_like, default 0.0
            The mean.
        scale : float or array_like, default 1.0
            The standard deviation, at least 0.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The samples, as float64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.

        Examples
        --------
        >>> import tessera.array as da
        >>> rng = da.random.default_rng(0)
        >>> x = rng.normal(10, 2, size=(100, 100), chunks=50)
        >>> round(float(x.mean())), round(float(x.std()))
        (10, 2)
        """
        return self._draw("normal", size, chunks, loc, scale)

    def uniform(
        self, low: Any = 0.0, high: Any = 1.0, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a uniform distribution on the interval [low, high).

        Parameters
        ----------
        low : float or array_like, default 0.0
            The lower bound, which is included.
        high : float or array_like, default 1.0
            The upper bound, which is excluded. It must not be below `low`.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The samples, as float64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.

        Examples
        --------
        >>> import tessera.array as da
        >>> rng = da.random.default_rng(0)
        >>> x = rng.uniform(-1, 1, size=1000, chunks=250)
        >>> bool(((x >= -1) & (x < 1)).all())
        True
        """
        return self._draw("uniform", size, chunks, low, high)

    def standard_exponential(
        self, size: Size | None = None, dtype: DTypeLike = float, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from an exponential distribution with mean 1.

        Parameters
        ----------
        size : int or tuple of int, optional
            The shape of the result. By default it has no axes.
        dtype : dtype, default float
            A real floating-point dtype for the result.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The samples.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.

        In `RandomState` and the module's function, the positional argument after `size` is
        `chunks`.
        """
        return self.exponential(1, size, chunks).astype(floats("standard_exponential", dtype))

    def standard_normal(
        self, size: Size | None = None, dtype: DTypeLike = float, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a normal distribution with mean 0 and standard deviation 1.

        Parameters
        ----------
        size : int or tuple of int, optional
            The shape of the result. By default it has no axes.
        dtype : dtype, default float
            A real floating-point dtype for the result.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The samples.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.

        In `RandomState` and the module's function, the positional argument after `size` is
        `chunks`.

        Examples
        --------
        >>> import tessera.array as da
        >>> rng = da.random.default_rng(0)
        >>> x = rng.standard_normal((4, 6), dtype="float32", chunks=(2, 3))
        >>> x.dtype, x.chunks
        (dtype('float32'), ((2, 2), (3, 3)))
        """
        kind = dtype_of(dtype)
        return self._make("standard_normal", size, chunks, kind.name, itemsize=kind.itemsize)

    def multivariate_normal(
        self, mean: Any, cov: Any, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw vectors from a multivariate normal distribution.

        Parameters
        ----------
        mean : array_like
            The mean, a vector of length N.
        cov : array_like
            The covariance matrix, of shape (N, N). Only its lower triangle is read. It may be
            singular, but a clearly negative eigenvalue makes the computation fail.
        size : int or tuple of int, optional
            The shape of the result without its last axis. By default one vector is drawn.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The samples, with a last axis of length N.

        Notes
        -----
        For a given seed, the values differ from NumPy's, and their last bits depend on `chunks`.
        Dask does not have this function.
        """
        return self._make("multivariate_normal", size, chunks, asarray(mean), asarray(cov))
