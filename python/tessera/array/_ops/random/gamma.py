# SPDX-License-Identifier: Apache-2.0
"""The gamma distribution and the distributions that are derived from it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from tessera.array._ops.convert import asarray
from tessera.array._ops.random.distributions import Distributions, floats

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._base.chunks import Chunks, Size
    from tessera.array._classes.array import Array


class GammaDistributions(Distributions):
    """The methods of `Generator` that are based on gamma samples."""

    def beta(self, a: Any, b: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw samples between 0 and 1 from a beta distribution.

        Parameters
        ----------
        a : float or array_like
            The first shape parameter, above 0.
        b : float or array_like
            The second shape parameter, above 0.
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
        return self._draw("beta", size, chunks, a, b)

    def chisquare(self, df: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw samples from a chi-square distribution.

        Parameters
        ----------
        df : float or array_like
            The degrees of freedom, above 0.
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
        return self._draw("chisquare", size, chunks, df)

    def f(self, dfnum: Any, dfden: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw samples from an F distribution.

        Parameters
        ----------
        dfnum : float or array_like
            The degrees of freedom of the numerator, above 0.
        dfden : float or array_like
            The degrees of freedom of the denominator, above 0.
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
        return self._draw("f", size, chunks, dfnum, dfden)

    def gamma(
        self, shape: Any, scale: Any = 1.0, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a gamma distribution.

        Parameters
        ----------
        shape : float or array_like
            The shape parameter of the distribution, at least 0.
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
        return self._draw("gamma", size, chunks, shape, scale)

    def noncentral_chisquare(
        self, df: Any, nonc: Any, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a noncentral chi-square distribution.

        Parameters
        ----------
        df : float or array_like
            The degrees of freedom, above 0.
        nonc : float or array_like
            The noncentrality, at least 0.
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
        return self._draw("noncentral_chisquare", size, chunks, df, nonc)

    def noncentral_f(
        self, dfnum: Any, dfden: Any, nonc: Any, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw samples from a noncentral F distribution.

        Parameters
        ----------
        dfnum : float or array_like
            The degrees of freedom of the numerator, above 0.
        dfden : float or array_like
            The degrees of freedom of the denominator, above 0.
        nonc : float or array_like
            The noncentrality, at least 0.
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
        return self._draw("noncentral_f", size, chunks, dfnum, dfden, nonc)

    def standard_t(self, df: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw samples from Student's t distribution.

        Parameters
        ----------
        df : float or array_like
            The degrees of freedom, above 0.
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
        return self._draw("standard_t", size, chunks, df)

    def standard_gamma(
        self,
        shape: Any,
        size: Size | None = None,
        dtype: DTypeLike = float,
        chunks: Chunks = "auto",
    ) -> Array:
        """Draw samples from a gamma distribution with scale 1.

        Parameters
        ----------
        shape : float or array_like
            The shape parameter of the distribution, at least 0.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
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
        return self.gamma(shape, 1, size, chunks).astype(floats("standard_gamma", dtype))

    def dirichlet(self, alpha: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw vectors that add up to 1 from a Dirichlet distribution.

        Parameters
        ----------
        alpha : array_like
            The concentration parameters, a vector of length N.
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
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        Dask does not have this function.
        """
        return self._make("dirichlet", size, chunks, asarray(alpha))
