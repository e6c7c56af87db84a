# SPDX-License-Identifier: Apache-2.0
"""Lets zarr-python see the chunks that other hosts have written to a shared file system.

It takes a chunk whose absence the host has cached for one that holds the fill value. Refreshing the
directories of the chunks ends that.
"""

import errno
import functools
import itertools
import os
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from typing import Any

from tessera._util import shared_files
from tessera._util.locations import plain_directory
from tessera.array._base.stored_grids import units_of

_is_shared = functools.lru_cache(256)(shared_files.is_shared)


def _numbers(unit: Any, size: int, key: Any) -> range:
    """Return the numbers of the stored chunks of one axis from the first to the last that `key` has."""
    indices = range(size)[key if isinstance(key, slice) else slice(key, key + 1 or None)]
    if not indices:
        return range(0)
    first, last = sorted((indices[0], indices[-1]))
    if not isinstance(unit, tuple):
        return range(first // unit, last // unit + 1)
    ends = list(itertools.accumulate(unit))
    return range(bisect_right(ends, first), bisect_right(ends, last) + 1)


def _folder_of(array: Any, place: tuple[int, ...]) -> str:
    return str(os.path.dirname(array.metadata.encode_chunk_key(place)))


def _folders(array: Any, key: Sequence[Any]) -> Iterator[str]:
    """Only the last axis does not decide the folder of a chunk."""
    if not array.shape or not _folder_of(array, (0,) * len(array.shape)):
        return
    axes = zip(units_of(array) or (), array.shape[:-1], key, strict=False)
    for place in itertools.product(*itertools.starmap(_numbers, axes)):
        yield _folder_of(array, (*place, 0))


def refresh_chunks(array: Any, key: Sequence[Any] = ()) -> None:
    """Prepare an access to `array[key]`, if it is an array of zarr-python in a shared directory.

    `key` has a slice or an integer for each of the first axes.
    """
    if (root := plain_directory(array)) is not None and _is_shared(root):
        whole = [*key, *[slice(None)] * len(array.shape)]
        shared_files.refresh(root, *(f"{root}/{folder}" for folder in _folders(array, whole)))


def require_directory(array: Any) -> None:
    """Raise on a host that lacks the array, or has lost its mount, and has thus read fill values."""
    if (root := plain_directory(array)) is not None and not os.path.exists(root):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), root)
