# SPDX-License-Identifier: Apache-2.0
"""Decides whether a stored array is the work of Tessera's run, or may have been there before.

Equal values in a target that existed before prove nothing by themselves. They count if the run has
written every Zarr chunk that Dask's run wrote, or if the target did not start with Dask's result.
Each function returns the reason for a doubt, or "".
"""

import numpy as np

from tessera._verify import regions
from tessera._verify.recording import History, Result, Summary
from tessera._verify.zarr_chunks import numbers_in

ADVICE = "remove or restore it, and repeat --verify"
MAY_BE_OLD = f"the target existed before the run, so its values may be Dask's; {ADVICE}"
OTHER_START = f"the runs did not find the same data in the target; {ADVICE}"


def _chunks(numbers: set[int], history: History) -> str:
    """Name the first of some chunks."""
    first = [int(i) for i in np.unravel_index(min(numbers), history.chunk_counts or [1])]
    return f"the chunk {first}" + (f" and {len(numbers) - 1:,} more" if len(numbers) > 1 else "")


def of_chunks(dask: Summary, tessera: Summary, is_region: bool) -> str:
    """Check that both runs have written the same chunks of a Zarr array that they did not replace."""
    theirs, ours = dask.history, tessera.history
    if dask.shape != tessera.shape or not (ours.is_reused or ours.kept or theirs.kept):
        return ""
    if (theirs.chunk_shape, theirs.chunk_counts) != (ours.chunk_shape, ours.chunk_counts):
        return MAY_BE_OLD if ours.kept or theirs.kept else ""
    written = numbers_in(ours.written)
    if (ours.is_reused or ours.kept) and (skipped := numbers_in(theirs.written) - written):
        return f"only the run on Dask has written {_chunks(skipped, theirs)}; {ADVICE}"
    if not is_region and (extra := numbers_in(theirs.kept) & written):
        return f"only the run on Tessera has written {_chunks(extra, theirs)}"
    return ""


def _has_same_start(dask: Result, tessera: Result) -> bool:
    return bool(dask.start) and dask.start == tessera.start


def _has_started_otherwise(dask: Result, tessera: Result) -> bool:
    """Whether Tessera's run found something else in the target than what Dask's run had left."""
    is_same = _has_same_start(dask, tessera)
    if not tessera.is_region:
        return is_same and dask.start != dask.end
    ends = (regions.fingerprint_of(x.parts) for x in (dask, tessera))
    has_changed = tessera.start not in ends
    if tessera.start.startswith(regions.UNIFORM):
        return is_same or has_changed
    return is_same and has_changed


def of_equal(ours: Summary, dask: Result, tessera: Result) -> str:
    """Check that equal values were written by Tessera's run."""
    history = ours.history
    if not history.is_reused or _has_started_otherwise(dask, tessera):
        return ""
    # A run may rewrite a chunk for some of its elements. Only its calls show for which.
    has_same_calls = bool(dask.writes) and dask.writes == tessera.writes
    is_shown_by_chunks = history.chunk_shape is not None and not history.has_shared_chunks
    return "" if has_same_calls and is_shown_by_chunks else MAY_BE_OLD


def of_different(
    theirs: Summary | None, ours: Summary | None, dask: Result, tessera: Result
) -> str:
    """Check that a difference does not come from what the runs have found in the target."""
    if _has_same_start(dask, tessera):
        return ""
    if theirs is None or ours is None:
        return OTHER_START if any(x and x.history.is_reused for x in (theirs, ours)) else ""
    if not ours.history.is_reused:
        return ""
    is_appended = theirs.shape != ours.shape and not tessera.is_region
    return OTHER_START if dask.is_own_input or tessera.has_regions or is_appended else ""
