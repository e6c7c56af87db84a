# SPDX-License-Identifier: Apache-2.0
"""Reads back just the elements that one call writes: an array object, or a region of a target."""

import dataclasses
import hashlib
from collections.abc import Iterator, Mapping
from typing import Any

from tessera._verify import locations
from tessera._verify.earlier import Earlier
from tessera._verify.recording import History, Summary
from tessera._verify.targets import Target

UNIFORM = "uniform "  # starts the fingerprint of elements that are all equal, as in a new array


def _text_of(key: Any) -> str:
    if not isinstance(key, slice):
        return "..." if key is ... else str(key)
    bounds = [key.start, key.stop] if key.step is None else [key.start, key.stop, key.step]
    return ":".join("" if x is None else str(x) for x in bounds)


def description(target: Target) -> str:
    """Describe a target with its region."""
    region = target.region
    if isinstance(region, Mapping):
        keys = [f"{name}={_text_of(key)}" for name, key in region.items()]
    else:
        keys = list(map(_text_of, region if isinstance(region, (tuple, list)) else [region]))
    return f"[{', '.join(keys)}] of {target.description}" if region else target.description


def fingerprint_of(summaries: Mapping[str, Summary]) -> str:
    """Return a hash of the values that some summaries describe."""
    plain = [dataclasses.replace(x, history=History()) for x in summaries.values()]
    is_uniform = all(map(_is_uniform, plain))
    return UNIFORM * is_uniform + hashlib.sha256(repr(plain).encode()).hexdigest()[:32]


def _is_uniform(summary: Summary) -> bool:
    if summary.values is not None:
        return len(set(map(repr, summary.values))) <= 1
    if summary.limits:
        return summary.limits[0] == summary.limits[1] and not summary.not_finite
    return bool(summary.not_finite) or not summary.unordered_digest


def fingerprint(target: Target) -> str:
    """Return a hash of the elements that a call is about to write, if no other evidence exists."""
    from tessera._verify.files import ranges_of, stored_array
    from tessera._verify.summaries import summarize

    array = target.array
    if locations.of_array(array) == locations.MEMORY or locations.is_zarr_folder(array):
        return ""
    try:
        found = stored_array("", array, ranges_of(array.shape, target.region), History())
        return fingerprint_of({name: summarize(source) for name, source in found})
    except Exception:  # the target may be any object, and the result will report the error
        return ""


def parts(target: Target, earlier: Earlier, since_ns: int, is_deferred: bool) -> Iterator[Any]:
    """Yield the parts of a call that began at `since_ns`."""
    from tessera._verify import zarr_chunks
    from tessera._verify.files import ranges_of, stored_array, zarr_regions

    if target.path:
        found = list(zarr_regions(target.path, target.contents, target.region))
    else:
        found = [("", target.array, ranges_of(target.array.shape, target.region))]
    for name, array, ranges in found:
        if locations.is_zarr_folder(array):
            history = zarr_chunks.history_of(array, ranges, earlier, since_ns)
            is_aligned = zarr_chunks.covers_whole_chunks(array, ranges)
            history.has_shared_chunks = is_deferred and not is_aligned
        else:
            location = locations.of_array(array)
            history = History(not location or earlier.is_reused(location))
        yield from stored_array(name, array, ranges, history)
