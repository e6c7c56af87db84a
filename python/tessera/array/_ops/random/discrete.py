# SPDX-License-Identifier: Apache-2.0
"""Distributions of counts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from tessera.array._ops.convert import asarray
from tessera.array._ops.random.distributions import Distributions

if TYPE_CHECKING:
    from tessera.array._base.chunks import Chunks, Size
    from tessera.array._classes.array import Array


class DiscreteDistributions(Distributions):
    """The methods of `Generator` for distributions of counts."""

    def binomial(self, n: Any, p: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw the number of successes in `n` independent trials.

        Parameters
        ----------
        n : int or array_like
            The number of trials, below 2**53.
        p : float or array_like
            The probability of success in each trial, from 0 to 1.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The counts, as int64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.

        Examples
        --------
        >>> import tessera.array as da
        >>> rng = da.random.default_rng(0)
        >>> heads = rng.binomial(10, 0.5, size=10_000)
        >>> round(float(heads.mean()))
        5
        """
        return self._draw("binomial", size, chunks, n, p)

    def geometric(self, p: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw the number of trials up to and including the first success.

        Parameters
        ----------
        p : float or array_like
            The probability of success in each trial, above 0 and at most 1.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The counts, as int64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        return self._draw("geometric", size, chunks, p)

    def hypergeometric(
        self, ngood: Any, nbad: Any, nsample: Any, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw the number of good items in a sample taken without replacement.

        Parameters
        ----------
        ngood : int or array_like
            The number of good items.
        nbad : int or array_like
            The number of bad items. The total must be below 2**53.
        nsample : int or array_like
            The number of items in the sample.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The counts, as int64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        return self._draw("hypergeometric", size, chunks, ngood, nbad, nsample)

    def logseries(self, p: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw positive integers k with a probability proportional to `p**k / k`.

        Parameters
        ----------
        p : float or array_like
            The shape parameter, at least 0 and below 1.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The counts, as int64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        return self._draw("logseries", size, chunks, p)

    def negative_binomial(
        self, n: Any, p: Any, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw the number of failures before the `n`-th success.

        Parameters
        ----------
        n : float or array_like
            The number of successes, above 0.
        p : float or array_like
            The probability of success in each trial, above 0 and at most 1.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The counts, as int64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        return self._draw("negative_binomial", size, chunks, n, p)

    def poisson(self, lam: Any = 1.0, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw counts from a Poisson distribution.

        Parameters
        ----------
        lam : float or array_like, default 1.0
            The mean, from 0 to 9.2e18.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The counts, as int64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.

        Examples
        --------
        >>> import tessera.array as da
        >>> rng = da.random.default_rng(0)
        >>> rng.poisson([2, 7], size=(10_000, 2)).mean(axis=0).compute().round()
        array([2., 7.])
        """
        return self._draw("poisson", size, chunks, lam)

    def zipf(self, a: Any, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw positive integers k with a probability proportional to `k**-a`.

        Parameters
        ----------
        a : float or array_like
            The exponent, above 1.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The counts, as int64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        return self._draw("zipf", size, chunks, a)

    def multinomial(
        self, n: int, pvals: Any, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw how often each outcome occurs in `n` independent trials.

        Parameters
        ----------
        n : int
            The number of trials.
        pvals : array_like
            The probabilities of the N outcomes. The last one is taken as what the others leave.
        size : int or tuple of int, optional
            The shape of the result without its last axis. By default one vector is drawn.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The counts, with a last axis of length N.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        return self._make("multinomial", size, chunks, n, asarray(pvals))

    def multivariate_hypergeometric(
        self,
        colors: Any,
        nsample: int,
        size: Size | None = None,
        method: str = "marginals",
        chunks: Chunks = "auto",
    ) -> Array:
        """Draw how many items of each kind are in a sample taken without replacement.

        Parameters
        ----------
        colors : array_like
            The number of items of each of the N kinds.
        nsample : int
            The number of items in the sample.
        size : int or tuple of int, optional
            The shape of the result without its last axis. By default one vector is drawn.
        method : {"marginals", "count"}, default "marginals"
            Accepted for compatibility. Both values use the same algorithm.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The counts, with a last axis of length N.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        if method not in ("marginals", "count"):
            raise ValueError(
                "multivariate_hypergeometric: method must be 'marginals' or 'count', "
                f"not {method!r}"
            )
        return self._make("multivariate_hypergeometric", size, chunks, nsample, asarray(colors))
