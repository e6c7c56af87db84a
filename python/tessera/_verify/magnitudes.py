# SPDX-License-Identifier: Apache-2.0
"""Sums the elements of a large array by magnitude, so that large ones do not hide small ones.

Each power of 16 has a band. An element is shared between the two bands around it in proportion to
its distance from them, so rounding never makes it jump from one sum to another. Each band has a
sum for each of 16 stretches of the array, with pseudo-random weights that depend on the position.
"""

import base64
import math
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

BAND_BITS = 4
BAND_RATIO = 2**BAND_BITS
STRETCHES = 16
# The sum and the squares are in units of the band's power of 16.
TOTALS = np.dtype([("sum", "<f8"), ("squares", "<f4"), ("count", "<f4")])


class Groups(NamedTuple):
    """Sets of elements with similar magnitudes. In a small array, each element is one."""

    sizes: NDArray[Any]  # the root mean square of the elements, in the run where it is larger
    errors: NDArray[Any]  # the root mean square of the differences between the runs
    counts: NDArray[Any]

    def where(self, selection: NDArray[Any]) -> Groups:
        return Groups(*(field[selection] for field in self))


def mixed(words: NDArray[np.uint64]) -> NDArray[np.uint64]:
    """Scramble 64-bit words one to one. Zero stays zero."""
    words = words * np.uint64(0x9E3779B97F4A7C15)
    words ^= words >> np.uint64(32)
    words *= np.uint64(0xBF58476D1CE4E5B9)
    words ^= words >> np.uint64(29)
    return words


def weights_of(words: NDArray[np.uint64]) -> NDArray[Any]:
    """Return a number near 1 or -1 for each scrambled word."""
    uniform = words.view(np.int64) * 2.0**-65  # between -0.25 and 0.25
    weights: NDArray[Any] = uniform + np.copysign(0.875, uniform)
    return weights


def quadrants(numbers: NDArray[Any]) -> NDArray[np.uint64]:
    """Return a number for the signs of each element, which is 0 only for zero."""
    return np.where(numbers != 0, 1 + (numbers.real < 0) + 2 * (numbers.imag < 0), 0).astype(
        np.uint64
    )


class Bands:
    """The totals of one array, while its blocks are read."""

    def __init__(self, shape: Sequence[int]) -> None:
        self._shape, self._stretch = shape, -(-math.prod(shape) // STRETCHES)
        self._totals: dict[int, NDArray[Any]] = {}
        self.signs = 0  # a hash of which elements are positive, negative or zero

    def _positions(self, offsets: Sequence[int], shape: Sequence[int]) -> NDArray[np.int64]:
        positions = np.zeros((), np.int64)
        for start, count, length in zip(offsets, shape, self._shape, strict=True):
            positions = np.add.outer(positions * length, np.arange(start, start + count))
        return positions

    def _add_terms(self, bands: NDArray[Any], stretches: NDArray[Any], *terms: Any) -> None:
        first = int(bands.min())
        bins, count = (bands - first) * STRETCHES + stretches, int(bands.max()) - first + 1
        totals = [np.bincount(bins, x, count * STRETCHES) for x in (*terms, None)]
        for i, rows in enumerate(np.reshape(totals, (3, count, STRETCHES)).swapaxes(0, 1)):
            if rows.any():
                self._totals[first + i] = self._totals.get(first + i, 0) + rows

    def add(self, offsets: Sequence[int], block: NDArray[Any]) -> None:
        numbers = block.astype(complex if block.dtype.kind == "c" else float)
        is_counted = np.isfinite(abs(numbers)) & (numbers != 0)
        numbers, positions = numbers[is_counted], self._positions(offsets, block.shape)[is_counted]
        if not numbers.size:
            return
        words = mixed(positions.view(np.uint64) + np.uint64(1))
        self.signs = (self.signs + int((words * quadrants(numbers)).sum())) % 2**64
        bands = (np.frexp(abs(numbers))[1] - 1) // BAND_BITS
        sizes = np.ldexp(abs(numbers), -BAND_BITS * bands)
        terms = np.ldexp(numbers.real, -BAND_BITS * bands) * weights_of(words)
        if block.dtype.kind == "c":
            terms += np.ldexp(numbers.imag, -BAND_BITS * bands) * weights_of(mixed(words))
        upper = terms * (sizes - 1) / (BAND_RATIO - 1)
        stretches = positions // self._stretch
        self._add_terms(bands, stretches, terms - upper, sizes**2)
        self._add_terms(bands + 1, stretches, upper / BAND_RATIO, (sizes / BAND_RATIO) ** 2)

    def encoded(self) -> dict[str, str]:
        """Return the totals by the exponents of the bands."""
        records = {x: np.rec.fromarrays(rows, TOTALS) for x, rows in sorted(self._totals.items())}
        return {str(x): base64.b64encode(rows.tobytes()).decode() for x, rows in records.items()}


def _decoded(bands: Mapping[str, str], names: list[str]) -> NDArray[Any]:
    empty = bytes(TOTALS.itemsize * STRETCHES)
    rows = (base64.b64decode(bands[name]) if name in bands else empty for name in names)
    return np.frombuffer(b"".join(rows), TOTALS)


def of_bands(dask: Mapping[str, str], tessera: Mapping[str, str]) -> Groups:
    """Return the groups of two large arrays."""
    names = sorted(dask.keys() | tessera.keys())
    exponents = np.repeat(np.array(names, int) * BAND_BITS, STRETCHES)
    theirs, ours = _decoded(dask, names), _decoded(tessera, names)
    counts = np.maximum(theirs["count"], ours["count"], dtype=float)
    squares = np.maximum(theirs["squares"], ours["squares"], dtype=float)
    sizes = np.ldexp(np.sqrt(squares / counts), exponents)
    errors = np.ldexp(abs(theirs["sum"] - ours["sum"]) / np.sqrt(counts), exponents)
    return Groups(sizes, errors, counts).where(counts > 0)


def of_elements(dask: NDArray[Any], tessera: NDArray[Any]) -> Groups:
    """Return the groups of two small arrays, which have their NaN in the same places."""
    sizes = np.maximum(abs(dask), abs(tessera))
    groups = Groups(sizes, abs(dask - tessera), np.ones(sizes.size))
    return groups.where(np.isfinite(sizes) & (sizes > 0))
