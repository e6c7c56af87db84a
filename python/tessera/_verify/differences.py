# SPDX-License-Identifier: Apache-2.0
"""Compares the summary of an array from Dask with one from Tessera."""

import functools
import math
import re
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from tessera._verify import magnitudes
from tessera._verify.recording import ATTRIBUTE, Summary
from tessera._verify.rounding import Errors, Precision
from tessera._verify.summaries import (
    NoSummaryError,
    cell_counts,
    cell_edges,
    decoded,
    typical_magnitude,
)

RTOL_BY_BITS = {16: 1e-2, 32: 1e-4, 64: 1e-9}
PACKED_ATOL = 2.0  # rounding can move a packed value to the next integer
PACKING, PACKING_RTOL = ("scale_factor", "add_offset"), 1e-9  # programs compute them from the data
INDEX_STEP_SHARE = 0.25  # by which rounding may move the labels of a dimension
OTHER_ORDER = "the same values are in another order"
CANCELLED = "beside the larger elements, that may be rounding; --atol can allow it"
AMPLIFIED = "in a difference of larger numbers, that may be rounding; --atol can allow it"
NEAR_ZERO = "so near zero, that may be rounding; --atol can allow it"
LAST_DIGIT = "rounding may have changed the last digit of the text; --atol can allow it"


class Tolerance(NamedTuple):
    """What the user allows. If `rtol` is None, it depends on the precision."""

    rtol: float | None = None
    atol: float = 0.0
    factor: float = 1.0  # by which the default of `rtol` is multiplied


class Tolerated(NamedTuple):
    """The largest differences that the relative and the absolute tolerance have allowed."""

    relative: float = 0.0
    absolute: float = 0.0


class Difference(NamedTuple):
    """How two arrays differ. The text is empty if they agree within the tolerance."""

    text: str = ""
    tolerated: Tolerated = Tolerated()
    doubt: str = ""  # why the difference need not be an error

    @property
    def is_certain(self) -> bool:
        return bool(self.text) and not self.doubt


def _both(dask: object, tessera: object) -> str:
    return f"{dask} with Dask and {tessera} with Tessera"


def _is_integer(summary: Summary) -> bool:
    return summary.dtype.lstrip("<>").startswith(("i", "u"))


def _is_inexact(summary: Summary) -> bool:
    return summary.dtype.lstrip("<>").startswith(("f", "c"))


def _bits(summary: Summary, is_from_float32: bool) -> int:
    """Return the width of the floating-point numbers whose rounding errors an array has."""
    return min(np.finfo(summary.dtype).bits, 32 if is_from_float32 else 64)


def _bounds(summary: Summary, tolerance: Tolerance, is_from_float32: bool) -> tuple[float, float]:
    """Return the relative and the absolute tolerance for an array."""
    if _is_integer(summary):
        return 0.0, max(tolerance.atol, PACKED_ATOL * ("scale_factor" in summary.labels))
    if not _is_inexact(summary):
        return 0.0, 0.0
    if tolerance.rtol is not None:
        return tolerance.rtol, tolerance.atol
    bits = _bits(summary, is_from_float32)
    return RTOL_BY_BITS[bits] * (tolerance.factor if bits > 16 else 1), tolerance.atol


def _elements(summary: Summary) -> NDArray[Any]:
    if not _is_inexact(summary):
        return np.array(summary.values, object)
    numbers = np.array(summary.values, float)
    return numbers.view(complex) if np.dtype(summary.dtype).kind == "c" else numbers


def _small_errors(
    dask: NDArray[Any], tessera: NDArray[Any], rtol: float, atol: float
) -> tuple[NDArray[np.bool_], Tolerated]:
    """Return which elements differ, and what is tolerated if none does."""
    is_same = (dask == tessera) | ((dask != dask) & (tessera != tessera))
    if not (rtol or atol):
        return ~is_same, Tolerated()
    if dask.dtype == object:
        errors = abs(dask - tessera)
        return errors > atol, Tolerated(absolute=float(errors.max(initial=0)))
    errors = np.where(is_same, 0, abs(dask - tessera))
    sizes = np.where(np.isfinite(dask), np.maximum(typical_magnitude(dask), abs(dask)), 0)
    is_relative = (errors <= rtol * sizes) & (sizes > 0)
    relative = (errors / sizes).max(where=is_relative, initial=0)
    absolute = errors.max(where=~is_relative, initial=0)
    return ~(errors <= atol + rtol * sizes), Tolerated(float(relative), float(absolute))


def _chunks_of(summary: Summary, box: list[tuple[int, int]]) -> str:
    """Return a clause with the stored chunks that hold a box, if those are known."""
    sizes, origin = summary.history.chunk_shape, summary.history.origin
    if not sizes or not len(sizes) == len(origin) == len(box):
        return ""
    axes = list(zip(box, origin, sizes, strict=True))
    first = [(offset + start) // size for (start, _), offset, size in axes]
    last = [(offset + stop - 1) // size for (_, stop), offset, size in axes]
    return f" (chunk {first})" if first == last else f" (chunks {first} to {last})"


def _of_small(dask: Summary, tessera: Summary, rtol: float, atol: float) -> Difference:
    theirs, ours = _elements(dask), _elements(tessera)
    differs, tolerated = _small_errors(theirs, ours, rtol, atol)
    if not differs.any():
        return Difference(tolerated=tolerated)
    if not _small_errors(np.sort(theirs), np.sort(ours), rtol, atol)[0].any():
        return Difference(OTHER_ORDER)
    first = int(differs.argmax())
    values = _both(theirs[first], ours[first])
    if not dask.shape:
        return Difference(f"the value is {values}")
    index = [int(i) for i in np.unravel_index(first, dask.shape)]
    count = f"{differs.sum()} of {differs.size} elements differ"
    chunk = _chunks_of(tessera, [(i, i + 1) for i in index])
    return Difference(f"{count}; the one at {index}{chunk} is {values}")


def _edges(shape: list[int]) -> list[list[int]]:
    return [cell_edges(*pair) for pair in zip(shape, cell_counts(shape), strict=True)]


def _place(summary: Summary, differs: NDArray[np.bool_]) -> str:
    """Describe the first of the cells that differ."""
    cell = np.unravel_index(int(differs.argmax()), cell_counts(summary.shape))
    box = [(e[i], e[i + 1]) for e, i in zip(_edges(summary.shape), cell, strict=True)]
    text = f"within [{', '.join(f'{a}:{b}' for a, b in box)}]{_chunks_of(summary, box)}"
    return (
        text
        if differs.sum() == 1
        else f"in {differs.sum()} of {differs.size} regions, first {text}"
    )


def _ranges(dask: Summary, tessera: Summary) -> str:
    """Return a clause with the ranges, unless they look the same."""
    ranges = [" to ".join(f"{x:.7g}" for x in one.limits) or "empty" for one in (dask, tessera)]
    return "" if ranges[0] == ranges[1] else f"; the range is {_both(*ranges)}"


def _without_common_scale(dask: Summary, tessera: Summary, atol: float) -> Difference:
    largest = max(map(abs, dask.limits + tessera.limits), default=0)
    if largest * 2 <= atol:
        return Difference(tolerated=Tolerated(absolute=largest))
    if dask.limits == tessera.limits and dask.digests == tessera.digests:
        raise NoSummaryError("the samples of its magnitudes differ, although its range is the same")
    return Difference(f"the magnitudes differ{_ranges(dask, tessera)}")


def _of_sums(dask: Summary, tessera: Summary, rtol: float, atol: float) -> Difference:
    scale = min(dask.sums.keys() & tessera.sums.keys(), key=int, default=None)
    if scale is None:
        return _without_common_scale(dask, tessera, atol)
    sizes = functools.reduce(np.multiply.outer, map(np.diff, _edges(dask.shape))).ravel()
    errors = abs(decoded(dask.sums[scale], "<f8") - decoded(tessera.sums[scale], "<f8"))
    errors /= np.sqrt(sizes)
    largest, unit = float(errors.max()), 2.0 ** int(scale)
    allowed = rtol + atol / unit
    if largest <= rtol:
        return Difference(tolerated=Tolerated(relative=largest))
    if largest <= allowed:
        return Difference(tolerated=Tolerated(absolute=largest * unit))
    # A change of order leaves the total as it was, apart from rounding.
    change = abs(dask.totals[scale] - tessera.totals[scale]) / math.sqrt(sizes.sum())
    if change < largest * 1e-6 and dask.unordered_digest == tessera.unordered_digest:
        return Difference(f"{OTHER_ORDER} {_place(tessera, errors > allowed)}")
    place, size = _place(tessera, errors > allowed), f"by about {largest:.1g} (relative)"
    return Difference(f"the values differ {size} {place}{_ranges(dask, tessera)}")


def _have_close_limits(dask: Summary, tessera: Summary, atol: float) -> bool:
    """Whether the smallest and the largest integers agree, apart from their rounding to floats."""
    pairs = zip(dask.limits, tessera.limits, strict=True)
    return all(abs(a - b) <= atol + math.ulp(max(abs(a), abs(b))) for a, b in pairs)


def _of_large(dask: Summary, tessera: Summary, rtol: float, atol: float) -> Difference:
    differs = decoded(dask.digests, "<u8") != decoded(tessera.digests, "<u8")
    if not differs.any():
        return _of_sums(dask, tessera, rtol, atol) if _is_inexact(dask) else Difference()
    if _is_integer(dask) and atol and _have_close_limits(dask, tessera, atol):
        return _of_sums(dask, tessera, rtol, atol)
    place = _place(tessera, differs)
    if _is_inexact(dask) and dask.not_finite == tessera.not_finite:
        return Difference(f"NaN or infinite values are in other places {place}")
    if _is_inexact(dask):
        counts = _both(f"{dask.not_finite:,}", f"{tessera.not_finite:,}")
        return Difference(f"NaN or infinite values differ {place}; there are {counts}")
    if dask.unordered_digest == tessera.unordered_digest:
        return Difference(f"{OTHER_ORDER} {place}")
    return Difference(f"the values differ {place}{_ranges(dask, tessera)}")


def _errors(dask: Summary, tessera: Summary, precision: Precision) -> Errors | None:
    """Compare each element with its own size, unless NaN or infinite values differ."""
    if dask.values is not None:
        theirs, ours = _elements(dask), _elements(tessera)
        is_finite = np.isfinite(theirs) & np.isfinite(ours)
        if not np.array_equal(theirs[~is_finite], ours[~is_finite], equal_nan=True):
            return None
        changed = magnitudes.quadrants(theirs[is_finite]) != magnitudes.quadrants(ours[is_finite])
        return Errors(magnitudes.of_elements(theirs, ours), bool(changed.any()), precision)
    if dask.bands is None or tessera.bands is None or dask.digests != tessera.digests:
        return None
    groups = magnitudes.of_bands(dask.bands, tessera.bands)
    return Errors(groups, dask.signs != tessera.signs, precision)


def _of_small_elements(dask: Summary, tessera: Summary, errors: Errors) -> str:
    """Describe errors that are small beside the typical element."""
    if dask.values is None:
        low, high = (f"{x:.0e}" for x in (errors.off.sizes.min(), errors.off.sizes.max()))
        sizes = low if low == high else f"{low} to {high}"
        return f"the elements of about {sizes} differ by up to about {errors.worst:.0e}"
    theirs, ours = _elements(dask), _elements(tessera)
    worst = errors.off.errors[np.argmax(errors.off.errors / errors.off.sizes)]
    first = int(np.argmax(abs(theirs - ours) == worst))
    index = [int(i) for i in np.unravel_index(first, dask.shape)]
    return f"the element at {index} is {_both(theirs[first], ours[first])}"


def _by_magnitude(
    dask: Summary, tessera: Summary, found: Difference, precision: Precision
) -> Difference:
    """Revise what the comparison with the typical magnitude has found.

    That misses errors of much smaller elements, and finds some if most elements are only noise.
    """
    errors = _errors(dask, tessera, precision)
    if errors is None:
        return found
    if found.text and dask.sums and np.dtype(dask.dtype).kind == "c":
        # The sums of regions judge a part of a complex number without regard to the other part.
        typical = 2.0 ** min(map(int, dask.sums))
        if errors.worst <= precision.rtol * typical:
            found = Difference(tolerated=Tolerated(relative=errors.tolerated))
    if not errors.worst:
        return found
    if not found.text:
        text = "" if errors.are_noise() else _of_small_elements(dask, tessera, errors)
        return Difference(text, doubt=CANCELLED) if text else found
    if errors.may_be_noise():
        is_noise = errors.are_noise() and not found.text.startswith(OTHER_ORDER)
        allowed = Difference(tolerated=Tolerated(absolute=errors.worst))
        return allowed if is_noise else found._replace(doubt=CANCELLED)
    if errors.may_be_amplified():
        return found._replace(doubt=AMPLIFIED)
    return found._replace(doubt=NEAR_ZERO) if errors.may_be_all_noise() else found


def _are_close(theirs: str, ours: str) -> bool:
    try:
        return math.isclose(float(theirs), float(ours), rel_tol=PACKING_RTOL)
    except ValueError:
        return False


def of_types(dask: Summary, tessera: Summary) -> str:
    """Describe a difference that does not depend on the values, if there is one."""
    if dask.dtype != tessera.dtype:
        return f"the dtype is {_both(dask.dtype, tessera.dtype)}"
    names = dask.labels.keys() | tessera.labels.keys()
    for name in sorted(names, key=lambda x: (x.startswith(ATTRIBUTE), x)):
        theirs, ours = (one.labels.get(name, "missing") for one in (dask, tessera))
        if theirs != ours and not (name in PACKING and _are_close(theirs, ours)):
            return f"{name} is {_both(theirs, ours)}"
    return ""


def _ends(summary: Summary) -> list[float]:
    if summary.values is None:
        return summary.limits
    finite = [x for x in summary.values if math.isfinite(x)]
    return [min(finite), max(finite)] if finite else []


def of_index(name: str, dask: Summary, tessera: Summary) -> str:
    """Describe a shift of a dimension's labels, which may be small beside their values."""
    dimension = re.search(r"([^/'\[\]]+)('\])?$", name)
    is_index = dimension is not None and dask.labels.get("dims") == str((dimension[1],))
    if not is_index or not dask.dtype.lstrip("<>").startswith("f") or not _ends(dask):
        return ""
    theirs, ours = _ends(dask), _ends(tessera)
    step = (theirs[1] - theirs[0]) / max(dask.shape[0] - 1, 1)
    shift = max(abs(a - b) for a, b in zip(theirs, ours, strict=True))
    return f"the labels are shifted by {shift:.3g}" if 0 < step * INDEX_STEP_SHARE < shift else ""


def have_same_elements(dask: Summary, tessera: Summary) -> bool:
    """Whether the dtypes are equal, apart from the byte order of numbers."""
    if all(_is_integer(one) or _is_inexact(one) for one in (dask, tessera)):
        return np.dtype(dask.dtype).name == np.dtype(tessera.dtype).name
    return dask.dtype == tessera.dtype


def of_values(
    dask: Summary, tessera: Summary, tolerance: Tolerance, is_from_float32: bool
) -> Difference:
    """Compare two arrays of the same dtype. Raise NoSummaryError if the summaries cannot tell."""
    if dask.shape != tessera.shape:
        return Difference(f"the shape is {_both(tuple(dask.shape), tuple(tessera.shape))}")
    if dask == tessera:
        return Difference()
    compare = _of_large if dask.values is None else _of_small
    rtol, atol = _bounds(dask, tolerance, is_from_float32)
    with np.errstate(all="ignore"):
        found = compare(dask, tessera, rtol, atol)
        if _is_inexact(dask):
            bits = _bits(dask, is_from_float32)
            least = atol + float(np.finfo(dask.dtype).smallest_normal)  # below it, digits are lost
            epsilon = float(np.finfo(f"float{bits}").eps)
            precision = Precision(rtol, least, epsilon, RTOL_BY_BITS[bits])
            found = _by_magnitude(dask, tessera, found, precision)
        digit = max(dask.last_digit, tessera.last_digit)
        if found.is_certain and digit and not compare(dask, tessera, rtol, atol + digit).text:
            return found._replace(doubt=LAST_DIGIT)
    return found
