# SPDX-License-Identifier: Apache-2.0
"""Summarizes an array of any size in a few kilobytes, reading one block at a time.

The array is divided into a grid of cells. Each cell gets a sum of its elements, with pseudo-random
weights that depend on their positions. If two arrays have different values, or the same values in
another order, then their sums differ by about the norm of the cell's difference.

Numbers are summed as `asinh(x / scale)`, where the scale is a typical magnitude. This measures
absolute errors below the scale and relative errors above it, so that a fill value such as 1e36 does
not hide its neighbours. The scale is rounded both down and up to a power of four. Two arrays that
are nearly equal therefore always have a scale in common. The elements below the scale are compared
through the sums of magnitudes.py.
"""

import base64
import hashlib
import itertools
import math
import random
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np
from numpy.typing import NDArray

from tessera._verify.magnitudes import Bands, mixed, weights_of
from tessera._verify.recording import History, Summary

CELLS = 256  # an array with no more elements than this is stored whole
READ_ELEMENTS = 2**22
BLOCK_ELEMENTS = 2**17
SAMPLED_READS = 4
SAMPLE_ELEMENTS = 2**14
TEXT_CHARACTERS = 80
NUMBER_KINDS = "iufc"

Box = tuple[slice, ...]
# A name, with an array, a scalar, or the reason why the part cannot be compared.
Part = tuple[str, Any]


class NoSummaryError(Exception):
    """A value cannot be compared between two runs. The message says why."""


@dataclass
class Source:
    """An array in memory or in a file. `read` returns the elements of a box."""

    shape: tuple[int, ...]
    dtype: np.dtype[Any]
    read: Callable[[Box], Any]
    chunks: Sequence[int] | None = None
    labels: dict[str, str] = field(default_factory=dict)
    history: History = field(default_factory=History)
    last_digit: float = 0.0  # its unit, if the numbers were read from text


def source_of(array: NDArray[Any]) -> Source:
    """Return the source for an array in memory."""
    return Source(array.shape, array.dtype, lambda box: array[box or ...])


def cell_counts(shape: Sequence[int]) -> list[int]:
    """Return the number of cells along each axis."""
    counts = [1] * len(shape)
    while shape and math.prod(counts) * 2 <= CELLS:
        axis = max(range(len(shape)), key=lambda i: shape[i] / counts[i])
        if counts[axis] * 2 > shape[axis]:
            break
        counts[axis] *= 2
    return counts


def cell_edges(length: int, count: int) -> list[int]:
    """Return where each cell starts along an axis, followed by the length."""
    return [length * i // count for i in range(count + 1)]


def typical_magnitude(values: NDArray[Any]) -> float:
    """Return the 90th percentile of the distinct magnitudes, without zero, NaN and infinity."""
    distinct = np.unique(_magnitudes(values))
    return float(distinct[(distinct.size - 1) * 9 // 10]) if distinct.size else 0.0


def decoded(text: str, dtype: str) -> NDArray[Any]:
    """Return the numbers of the cells, from a field of a summary."""
    return np.frombuffer(base64.b64decode(text), dtype)


def _encoded(cells: NDArray[Any]) -> str:
    return base64.b64encode(cells.astype(cells.dtype.newbyteorder("<")).tobytes()).decode()


def _boxes(shape: Sequence[int], unit: Sequence[int] | None, elements: int) -> list[Box]:
    """Divide a shape into boxes of whole units, each with about that many elements."""
    steps = [min(pair) for pair in zip(unit or [1] * len(shape), shape, strict=True)]
    for axis in reversed(range(len(shape))):
        steps[axis] = min(shape[axis], steps[axis] * max(1, elements // math.prod(steps)))
    slices = [
        [slice(start, min(start + step, length)) for start in range(0, length, step)]
        for step, length in zip(steps, shape, strict=True)
    ]
    return list(itertools.product(*slices))


def _blocks(source: Source) -> Iterator[tuple[list[int], NDArray[Any]]]:
    """Yield small blocks with their offsets. Each stored chunk is read once."""
    for box in _boxes(source.shape, source.chunks, READ_ELEMENTS):
        values = np.asarray(source.read(box))
        for inner in _boxes(values.shape, None, BLOCK_ELEMENTS):
            yield [a.start + b.start for a, b in zip(box, inner, strict=True)], values[inner]


def _magnitudes(values: NDArray[Any]) -> NDArray[Any]:
    usable = values[np.isfinite(values) & (values != 0)]
    magnitudes: NDArray[Any] = abs(usable.astype(float) if usable.dtype.kind in "iu" else usable)
    return magnitudes


def _scale_exponents(source: Source) -> list[int]:
    """Return the two even powers of two between which the typical magnitude lies."""
    boxes = _boxes(source.shape, source.chunks, BLOCK_ELEMENTS)
    random.Random(0).shuffle(boxes)
    found = (_magnitudes(np.asarray(source.read(box))) for box in boxes)
    samples = [
        values[:: 1 + values.size // SAMPLE_ELEMENTS].copy()
        for values in itertools.islice((x for x in found if x.size), SAMPLED_READS)
    ]
    magnitude = typical_magnitude(np.concatenate(samples)) if samples else 1.0
    lower = min(max((math.frexp(magnitude)[1] - 1) // 2 * 2, -1000), 1000)
    return [lower, lower + 2]


def shortened(text: str, limit: int) -> str:
    """Return a text, or its start and its hash if it has more characters than the limit."""
    return text if len(text) <= limit else f"{text[: limit // 2]}... (hash {_hash_of(text):016x})"


def _text_of(element: Any) -> str:
    text = repr(element)
    is_vague = " at 0x" in text or "..." in text  # NumPy and pandas abbreviate long arrays
    if is_vague and not isinstance(element, (str, bytes)):
        raise NoSummaryError(f"it contains objects of the type {type(element).__name__}")
    return shortened(text, TEXT_CHARACTERS)


def _hash_of(text: str) -> int:
    data = text.encode(errors="backslashreplace")
    return int.from_bytes(hashlib.blake2b(data, digest_size=8).digest(), "little")


def _exact_words(block: NDArray[Any]) -> NDArray[np.uint64]:
    """Return a word for each element of a block that is not of floating-point numbers."""
    if block.dtype.kind in "biumM":
        return block.astype(np.int64).view(np.uint64)
    hashes = [_hash_of(_text_of(element)) for element in block.ravel().tolist()]
    return np.array(hashes, np.uint64).reshape(block.shape)


class _Cells:
    """Adds blocks to the weighted sums of the cells that they overlap."""

    def __init__(self, shape: Sequence[int]) -> None:
        self.counts = cell_counts(shape)
        self._edges = [np.array(cell_edges(*pair)) for pair in zip(shape, self.counts, strict=True)]

    def add(self, sums: NDArray[Any], offsets: Sequence[int], block: NDArray[Any]) -> None:
        """An element's weight is the product of one weight for each of its coordinates."""
        cells: list[slice] = []
        for axis, start in enumerate(offsets):
            stop, edges = start + block.shape[axis], self._edges[axis]
            first, last = np.searchsorted(edges, [start, stop - 1], "right") - 1
            cells.append(slice(first, last + 1))
            words = mixed(np.arange(start, stop, dtype=np.uint64) + np.uint64(axis + 1 << 48))
            weights = words | np.uint64(1) if block.dtype == np.uint64 else weights_of(words)
            weighted = block * weights.reshape(-1, *[1] * (block.ndim - axis - 1))
            block = np.add.reduceat(weighted, np.maximum(edges[cells[-1]] - start, 0), axis)
        sums[tuple(cells)] += block


class _Accumulator:
    """The summary of a large array, while its blocks are read."""

    def __init__(self, source: Source) -> None:
        self._cells = _Cells(source.shape)
        self._digests = np.zeros(self._cells.counts, np.uint64)
        self._unordered_digest = self._not_finite = 0
        exponents = _scale_exponents(source) if source.dtype.kind in NUMBER_KINDS else []
        self._sums = {exponent: np.zeros(self._cells.counts) for exponent in exponents}
        self._totals = dict.fromkeys(exponents, 0.0)
        self._limits = [math.inf, -math.inf]
        self._bands = Bands(source.shape)

    def _add_words(self, offsets: Sequence[int], words: NDArray[np.uint64]) -> None:
        words = mixed(words)
        self._cells.add(self._digests, offsets, words)
        self._unordered_digest = (self._unordered_digest + int(words.sum())) % 2**64

    def _add_numbers(self, offsets: Sequence[int], block: NDArray[Any], factor: float) -> None:
        numbers = block.astype(float)
        is_finite = np.isfinite(numbers)
        low = numbers.min(where=is_finite, initial=self._limits[0])
        self._limits = [float(low), float(numbers.max(where=is_finite, initial=self._limits[1]))]
        if not is_finite.all():
            self._not_finite += is_finite.size - int(np.count_nonzero(is_finite))
            classes = np.where(is_finite, 0, 1 + (numbers > 0) + 2 * (numbers < 0))
            self._add_words(offsets, classes.astype(np.uint64))
            numbers[~is_finite] = 0
        for exponent, sums in self._sums.items():
            terms = np.arcsinh(np.clip(numbers * 2.0**-exponent, -1e300, 1e300)) * factor
            self._cells.add(sums, offsets, terms)
            self._totals[exponent] += float(terms.sum())

    def add(self, offsets: Sequence[int], block: NDArray[Any]) -> None:
        if block.dtype.kind in "fc":
            self._bands.add(offsets, block)
        else:
            self._add_words(offsets, _exact_words(block))
        if self._sums:
            self._add_numbers(offsets, block.real, 1.0)
        if block.dtype.kind == "c":
            self._add_numbers(offsets, block.imag, math.sqrt(0.5))  # so that a swap is noticed

    def store(self, summary: Summary) -> None:
        summary.digests, summary.unordered_digest = _encoded(self._digests), self._unordered_digest
        summary.sums = {str(exponent): _encoded(sums) for exponent, sums in self._sums.items()}
        summary.totals = {str(exponent): total for exponent, total in self._totals.items()}
        summary.limits = self._limits if self._limits[0] <= self._limits[1] else []
        summary.not_finite = self._not_finite
        summary.bands, summary.signs = self._bands.encoded(), self._bands.signs


def _listed(values: NDArray[Any]) -> list[Any]:
    """Return the elements in a form that JSON can hold. A complex number takes two places."""
    if values.dtype.kind in "fc":
        wide = values.ravel().astype(complex if values.dtype.kind == "c" else float)
        return list(wide.view(float).tolist())
    if values.dtype.kind in "mM":
        return [str(element) for element in values.ravel()]
    elements = values.ravel().tolist()
    return list(elements if values.dtype.kind in "biu" else map(_text_of, elements))


def summarize(source: Source) -> Summary:
    """Return the summary of an array, or raise NoSummaryError."""
    summary = Summary(list(source.shape), str(source.dtype), source.labels, history=source.history)
    size, summary.last_digit = math.prod(source.shape), source.last_digit
    with np.errstate(all="ignore"):
        if size > CELLS:
            accumulator = _Accumulator(source)
            for offsets, block in _blocks(source):
                accumulator.add(offsets, block)
            accumulator.store(summary)
        elif size:
            whole = tuple(slice(0, length) for length in source.shape)
            summary.values = _listed(np.asarray(source.read(whole)))
        else:
            summary.values = []
    return summary
