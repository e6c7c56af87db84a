# SPDX-License-Identifier: Apache-2.0
"""Uniformly distributed integers."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import where
from tessera.array._ops.random.distributions import NUMBERS, Distributions

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._base.chunks import Chunks, Size
    from tessera.array._classes.array import Array


class IntegerDistributions(Distributions):
    """The methods of `Generator` for uniformly distributed integers."""

    def _below(self, count: int, size: Size | None, chunks: Chunks) -> Array:
        """uint64 below any `count` that it can have, 2**64 included."""
        if count == 2**64:
            upper, lower = (self._below(2**32, size, chunks) for _ in range(2))
            return asarray(upper * 2**32 + lower)
        signed = self._make("integers", size, chunks, "int64", -(2**63), count - 2**63)
        return asarray(signed.astype("uint64") + np.uint64(2**63))

    def integers(
        self,
        low: Any,
        high: Any = None,
        size: Size | None = None,
        dtype: DTypeLike = np.int64,
        endpoint: bool = False,
        chunks: Chunks = "auto",
    ) -> Array:
        """Draw integers from a range, each with the same probability.

        Parameters
        ----------
        low : int or array_like
            The smallest value. If `high` is omitted, this is the upper bound, and the smallest is
            0.
        high : int or array_like, optional
            The upper bound, which is excluded.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        dtype : dtype, default int64
            An integer or boolean dtype for the result.
        endpoint : bool, default False
            Whether to include the upper bound.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The integers.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        Bounds that are arrays must be within ±2**53.

        Examples
        --------
        >>> import tessera.array as da
        >>> rng = da.random.default_rng(0)
        >>> dice = rng.integers(1, 6, size=1000, endpoint=True, chunks=250)
        >>> int(dice.min()), int(dice.max())
        (1, 6)
        """
        low, high = (0, low) if high is None else (low, high)
        kind: np.dtype[Any] = np.dtype(dtype)
        if kind.kind not in "biu":
            raise TypeError(f"integers: {kind} is not an integer type")
        least, most = (0, 1) if kind.kind == "b" else (np.iinfo(kind).min, np.iinfo(kind).max)
        if not isinstance(low, NUMBERS) or not isinstance(high, NUMBERS):
            ends = asarray(high, float) + int(endpoint)
            fits = where(asarray(low) >= least, ends <= most + 1, False)
            ends = where(fits, ends, np.nan)  # which fails the compute
            return self._draw("integers", size, chunks, low, ends).astype(kind)
        first, end = int(low), int(high) + int(endpoint)
        if not least <= first < end <= most + 1:
            raise ValueError(
                f"integers: the range [{first}, {end}) is empty or does not fit in {kind}"
            )
        if end >= 2**63:
            return asarray(self._below(end - first, size, chunks) + np.uint64(first % 2**64), kind)
        name = "uint8" if kind.kind == "b" else kind.name
        return asarray(
            self._make("integers", size, chunks, name, first, end, itemsize=kind.itemsize), kind
        )

    def randint(
        self,
        low: Any,
        high: Any = None,
        size: Size | None = None,
        chunks: Chunks = "auto",
        dtype: DTypeLike = np.int64,
    ) -> Array:
        """Draw integers from the range [low, high), as `integers` does.

        Parameters
        ----------
        low : int or array_like
            The smallest value. If `high` is omitted, this is the upper bound, and the smallest is
            0.
        high : int or array_like, optional
            The upper bound, which is excluded.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.
        dtype : dtype, default int64
            An integer or boolean dtype for the result.

        Returns
        -------
        Array
            The integers.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        As in Dask, `chunks` comes before `dtype`.

        Examples
        --------
        >>> import tessera.array as da
        >>> da.random.randint(0, 10, size=(4, 4), chunks=2).chunks
        ((2, 2), (2, 2))
        """
        return self.integers(low, high, size, dtype, chunks=chunks)

    def random_integers(
        self, low: Any, high: Any = None, size: Size | None = None, chunks: Chunks = "auto"
    ) -> Array:
        """Draw integers from the range [low, high], including both bounds.

        Parameters
        ----------
        low : int or array_like
            The smallest value. If `high` is omitted, this is the largest, and the smallest is 1.
        high : int or array_like, optional
            The largest value.
        size : int or tuple of int, optional
            The shape of the result. It is broadcast with the shapes of the parameters.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The integers, as int64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        low, high = (1, low) if high is None else (low, high)
        return self.integers(low, high, size, endpoint=True, chunks=chunks)

    def tomaxint(self, size: Size | None = None, chunks: Chunks = "auto") -> Array:
        """Draw integers from 0 to the largest int64.

        Parameters
        ----------
        size : int or tuple of int, optional
            The shape of the result. By default it has no axes.
        chunks : int, tuple or str, default "auto"
            The chunk sizes of the result.

        Returns
        -------
        Array
            The integers, as int64.

        Notes
        -----
        For a given seed, the values differ from NumPy's and Dask's, and do not depend on `chunks`.
        """
        return self.integers(2**63, size=size, chunks=chunks)
