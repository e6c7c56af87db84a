# SPDX-License-Identifier: Apache-2.0
"""The less common continuous distributions."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from tessera.array._ops.random.distributions import Distributions

if TYPE_CHECKING:
    from tessera.array._base.chunks import Chunks, Size
    from tessera.array._classes.array import Array


class ContinuousDistributions(Distributions):
    """The methods of `Generator` for the less common continuous distributions."""

    def gumbel(
        self, loc: Any = 0.0, scale: Any = 1.0, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a Gumbel distribution of maxima.

        Parameters
        ----------
        loc : float or array_like, default 0.0
            The location of the peak.
        scale : float or array_like, default 1.0
            The scale, at least 0.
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
        return self._draw("gumbel", size, chunks, loc, scale)

    def laplace(
        self, loc: Any = 0.0, scale: Any = 1.0, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a Laplace, or double exponential, distribution.

        Parameters
        ----------
        loc : float or array_like, default 0.0
            The location of the peak.
        scale : float or array_like, default 1.0
            The scale, at least 0.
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
        return self._draw("laplace", size, chunks, loc, scale)

    def logistic(
        self, loc: Any = 0.0, scale: Any = 1.0, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a logistic distribution.

        Parameters
        ----------
        loc : float or array_like, default 0.0
            The location of the peak.
        scale : float or array_like, default 1.0
            The scale, at least 0.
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
        return self._draw("logistic", size, chunks, loc, scale)

    def pareto(self, a: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw samples from a Pareto distribution that starts at 0 (Lomax).

        Parameters
        ----------
        a : float or array_like
            The shape parameter, above 0.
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
        return self._draw("pareto", size, chunks, a)

    def power(self, a: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw samples between 0 and 1 with the density `a * x**(a - 1)`.

        Parameters
        ----------
        a : float or array_like
            The shape parameter, above 0.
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
        return self._draw("power", size, chunks, a)

    def rayleigh(
        self, scale: Any = 1.0, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a Rayleigh distribution.

        Parameters
        ----------
        scale : float or array_like, default 1.0
            The scale, at least 0.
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
        return self._draw("rayleigh", size, chunks, scale)

    def triangular(
        self, left: Any, mode: Any, right: Any, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a triangular distribution.

        Parameters
        ----------
        left : float or array_like
            The lower bound.
        mode : float or array_like
            The location of the peak, between the bounds.
        right : float or array_like
            The upper bound, above `left`.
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
        return self._draw("triangular", size, chunks, left, mode, right)

    def vonmises(
        self, mu: Any, kappa: Any, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw angles between -pi and pi from a von Mises distribution.

        Parameters
        ----------
        mu : float or array_like
            The mean angle in radians.
        kappa : float or array_like
            The concentration around `mu`, at least 0.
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
        return self._draw("vonmises", size, chunks, mu, kappa)

    def wald(
        self, mean: Any, scale: Any, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a Wald, or inverse Gaussian, distribution.

        Parameters
        ----------
        mean : float or array_like
            The mean, above 0.
        scale : float or array_like
            The scale, above 0.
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
        return self._draw("wald", size, chunks, mean, scale)

    def weibull(self, a: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw samples from a Weibull distribution with scale 1.

        Parameters
        ----------
        a : float or array_like
            The shape parameter, at least 0.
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
        return self._draw("weibull", size, chunks, a)

    def standard_cauchy(self, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw samples from a Cauchy distribution with location 0 and scale 1.

        Parameters
        ----------
        size : int or tuple of int, optional
            The shape of the result. By default it has no axes.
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
        return self._draw("cauchy", size, chunks, 0, 1)
