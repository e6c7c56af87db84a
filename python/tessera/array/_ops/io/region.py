# SPDX-License-Identifier: Apache-2.0
"""Where in a target `store` puts the chunks of an array."""

import math
import operator
from collections.abc import Sequence
from typing import Any

import numpy as np

FIXED = ("h5py", "zarr")  # libraries whose arrays do not grow when they are written


def _growing_axes(target: Any, ndim: int) -> list[bool]:
    if hasattr(target, "get_dims"):  # a variable of netCDF4
        return [dimension.isunlimited() for dimension in target.get_dims()]
    library = type(target).__module__.partition(".")[0]
    return [not isinstance(target, np.ndarray) and library not in FIXED] * ndim


def _entries(region: Any, ndim: int, target_ndim: int | None) -> list[Any]:
    """Return a slice or an integer for each axis of the target."""
    if region is None:
        region = ()
    given = list(region) if isinstance(region, tuple) else [region]
    entries = []
    for entry in given:
        if not isinstance(entry, slice) and entry is not Ellipsis and np.ndim(entry) > 0:
            raise NotImplementedError(
                f"store: a region must consist of slices and integers, not {entry!r}"
            )
        is_number = not isinstance(entry, slice) and entry is not Ellipsis
        entries.append(operator.index(entry) if is_number else entry)
    at = entries.index(Ellipsis) if Ellipsis in entries else len(entries)
    before, after = entries[:at], entries[at + 1 :]
    named = sum(isinstance(entry, slice) for entry in (*before, *after))
    entries = [*before, *[slice(None)] * (ndim - named), *after]
    is_scalar = ndim == 0 and Ellipsis not in after  # which fills its whole region
    if not is_scalar and (
        named > ndim or Ellipsis in after or len(entries) != (target_ndim or len(entries))
    ):
        raise ValueError(
            f"store: the region {region} of a target with {target_ndim} axes does not fit "
            f"an array with {ndim} axes"
        )
    return entries


def _span(entry: slice, size: int | None, grows: bool) -> tuple[int, int, float]:
    """Return the first index of a slice, its step, and how many elements it has room for."""
    start, step = operator.index(entry.start or 0), operator.index(entry.step or 1)
    if step < 0 or entry.step == 0:
        raise ValueError(f"store: the region {entry} must have a positive step")
    if size is None and min(start, entry.stop or 0) < 0:
        raise ValueError(f"store: the region {entry} counts from the end of a target without shape")
    if not grows or (entry.stop or 0) < 0:
        chosen = range(size or 0)[entry]
        return chosen.start, step, len(chosen)
    start = max(0, start + (size or 0)) if start < 0 else start
    return start, step, math.inf if entry.stop is None else len(range(start, entry.stop, step))


class Region:
    """A region of a target that was checked to have room for an array of `shape`."""

    def __init__(self, region: Any, shape: tuple[int, ...], target: Any) -> None:
        known = getattr(target, "shape", None)
        self._entries = _entries(region, len(shape), None if known is None else len(known))
        self.spans: dict[int, tuple[int, int]] = {}  # start and step, by the target's axis
        if not shape:
            return
        sizes: Any = [None] * len(self._entries) if known is None else known
        grows, needs = _growing_axes(target, len(sizes)), iter(shape)
        for axis, (entry, size) in enumerate(zip(self._entries, sizes, strict=False)):
            if isinstance(entry, slice):
                start, step, capacity = _span(entry, size, grows[axis])
                self.spans[axis], fits = (start, step), capacity >= next(needs)
            else:
                fits = grows[axis] or -size <= entry < size
            if not fits:
                where = "" if region is None else f"the region {region} of "
                raise ValueError(f"store: {shape} does not fit {where}a target of shape {known}")
        if len(self.spans) != len(shape):
            raise ValueError(f"store: {shape} does not fit a target of shape {known}")

    def key(self, part: Sequence[slice]) -> tuple[Any, ...]:
        """Return the index into the target for a part of the array."""
        key = list(self._entries)
        for (axis, (start, step)), own in zip(self.spans.items(), part, strict=True):
            stop = start + (own.stop - 1) * step + 1 if own.stop > own.start else start
            key[axis] = slice(start + own.start * step, stop, key[axis].step)
        return tuple(key)
