# SPDX-License-Identifier: Apache-2.0
"""The sizes of many regular chunks, as tuples that are shared and whose closed form is known.

Dask and xarray expect a plain tuple with the size of each chunk along an axis. In an archive, it
has a million entries and is the same for hundreds of variables. The latest of these tuples are
kept, and recognized by identity when they come back. Other sequences give the same results, but
are read in full.
"""

from array import array
from collections.abc import Sequence
from itertools import accumulate
from typing import Any, NamedTuple

from tessera._runtime.limits import check_chunk_objects

SHARED_MIN = 1024  # sizes in a shared tuple
TUPLES_MAX = 16
SIZES_MAX = 2**23  # in all tuples that are kept


class Regular(NamedTuple):
    """An axis whose chunks have the size `step`, except that the first and last may be smaller."""

    length: int
    first: int
    step: int


# These are replaced as a whole, so threads need no lock. The latest entry is first.
_shared: tuple[tuple[Regular, tuple[int, ...]], ...] = ()
_summed: tuple[tuple[tuple[int, ...], Any], ...] = ()  # other long tuples, and their running sums


def _latest(*entries: tuple[Any, Any]) -> tuple[tuple[Any, Any], ...]:
    """Return as many of the first entries as may be kept."""
    kept = list(entries[:TUPLES_MAX])
    while sum(len(entry[1]) for entry in kept) > SIZES_MAX:
        kept.pop()
    return tuple(kept)


def regular_sizes(length: int, first: int, step: int) -> tuple[int, ...]:
    """Return the sizes of the chunks of a `Regular` axis."""
    global _shared  # noqa: PLW0603
    if length <= first:
        return (length,)
    count, rest = divmod(length - first, step)
    check_chunk_objects("chunks", 1 + count + bool(rest), "sizes along an axis")
    form = Regular(length, first, step)
    sizes = next((sizes for known, sizes in _shared if known == form), None)
    if sizes is None:
        sizes = (first,) + (step,) * count + ((rest,) if rest else ())
    if SHARED_MIN <= len(sizes) <= SIZES_MAX:
        _shared = _latest((form, sizes), *(entry for entry in _shared if entry[0] != form))
    return sizes


def closed_form(sizes: Sequence[object]) -> Regular | None:
    """Return the axis that a shared tuple stands for, or None for any other sequence."""
    if len(sizes) < SHARED_MIN:
        return None
    return next((form for form, known in _shared if known is sizes), None)


def total(sizes: Sequence[int]) -> int:
    """Return the length of the axis."""
    return form.length if (form := closed_form(sizes)) else sum(sizes)


def largest(sizes: Sequence[int]) -> int:
    """Return the size of the largest chunk, or 0 if there is none."""
    return form.step if (form := closed_form(sizes)) else max(sizes, default=0)


def chunk_slice(sizes: tuple[int, ...], index: int) -> slice:
    """Return the elements of the chunk `index`, without adding up a long tuple at every call."""
    global _summed  # noqa: PLW0603
    if form := closed_form(sizes):
        stop = min(form.first + index * form.step, form.length)
    elif index < SHARED_MIN:
        stop = sum(sizes[: index + 1])
    else:
        stops = next((stops for known, stops in _summed if known is sizes), None)
        if stops is None:
            stops = array("q", accumulate(sizes))
            _summed = _latest((sizes, stops), *_summed)
        stop = stops[index]
    return slice(stop - sizes[index], stop)


def packed_sizes(sizes: Sequence[int]) -> bytes:
    """Return the sizes as int64."""
    if (form := closed_form(sizes)) is None:
        return array("q", sizes).tobytes()
    words = array("q", [form.step]) * len(sizes)
    words[0], words[-1] = sizes[0], sizes[-1]
    return words.tobytes()


def axis_for_engine(sizes: Sequence[int], length: int) -> int | bytes:
    """Return the chunks of an axis as the extension takes them: a step, or the packed sizes."""
    form = closed_form(sizes)
    if form is not None and form.length == length and form.first == form.step:
        return form.step
    return packed_sizes(sizes)
