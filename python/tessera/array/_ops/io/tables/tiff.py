# SPDX-License-Identifier: Apache-2.0
"""Series of tifffile, read by the engine.

tifffile decides which pages make up a series, and its shape. The engine reads exactly these pages if
both libraries decode them alike. Otherwise the functions return None.
"""

from __future__ import annotations

import io
import math
import os
from collections.abc import Sequence
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._runtime.sessions import current
from tessera._util.locations import state_of
from tessera.array._base.chunks import Chunks, normalize, normalize_chunks
from tessera.array._functions.rereading import Rereading, states_of, with_rereading
from tessera.array._ops.convert import from_array
from tessera.array._ops.io.entry import Entry, NativeDataset

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

# The compressions whose pixels do not depend on the decoder, by their numbers in TIFF.
EXACT_COMPRESSIONS = {
    1: "none",
    5: "lzw",
    8: "deflate",
    32773: "packbits",
    32946: "deflate",
    34925: "lzma",
    50000: "zstd",
}
# For other kinds of series, tifffile may correct what the directories say.
PLAIN_KINDS = ("", "generic", "uniform", "shaped", "imagej", "ome")
NAME_BYTES_MAX = 4000
TASK_BYTES_MIN = 2**16


def read_entry(entry: Entry, chunks: Chunks) -> Array:
    """Return the array of an entry in `chunks`, or in larger ones if these are as small as strips."""
    if chunks is not None:
        sizes = normalize_chunks(chunks, entry.shape, dtype=entry.dtype)
        if math.prod(map(max, sizes)) * np.dtype(entry.dtype).itemsize >= TASK_BYTES_MIN:
            return entry.array(sizes)
    return entry.array()


def _is_plain(page: Any) -> bool:
    has_float_differences = page.predictor == 2 and page.dtype.kind == "f"
    is_corrected = page.is_lsm or page.is_ndpi or page.is_scanimage or page.is_philips
    return page.compression in EXACT_COMPRESSIONS and not has_float_differences and not is_corrected


def _directories(series: Any) -> list[int] | None:
    """Return the offsets of the directories that describe all pixels of a series, in order."""
    first = series.keyframe
    if series.kind not in PLAIN_KINDS or series.transform is not None or not _is_plain(first):
        return None
    pages = list(series)
    if any(page is None or page.parent is not first.parent or not page.offset for page in pages):
        return None
    if len(pages) * first.size != series.size:
        return None
    if series.dataoffset is not None:  # tifffile then reads one range, whatever later pages say
        starts = range(series.dataoffset, series.dataoffset + series.nbytes, first.nbytes)
        if [page.dataoffsets[0] for page in pages] != list(starts):
            return None
    return [page.offset for page in pages]


def _are_all_pages(offsets: list[int] | None, file: Any) -> bool:
    """Whether the root of a file has these directories, provided that it has as many."""
    return offsets == [file.pages.first.offset] or offsets == [page.offset for page in file.pages]


def _is_sparse(series: Any) -> bool:
    return not all(all(page.databytecounts) for page in series)


def _stored_shape(series: Any) -> tuple[int, ...]:
    count = series.size // series.keyframe.size
    return (count, *series.keyframe.shape) if count > 1 else tuple(series.keyframe.shape)


def _form_of(path: str) -> tuple[Any, ...] | None:
    with import_module("tifffile").TiffFile(path) as file:
        series = file.series[0]
        if series.keyframe.parent is not file or not _are_all_pages(_directories(series), file):
            return None
        if "GDAL_NODATA" in series.keyframe.tags and _is_sparse(series):
            return None  # tifffile has its own rules for parsing the fill value
        return series.shape, _stored_shape(series), series.dtype


def stack_of_files(paths: Sequence[str]) -> Array | None:
    """Return `tifffile.imread` of each file along a new first axis, with one chunk per file."""
    try:
        form = _form_of(paths[0])
        if form is None or any(_form_of(path) != form for path in paths[1:]):
            return None
        shape, stored, dtype = form
        whole = len(paths), *stored
        chunking = normalize((1, *stored), whole, dtype.itemsize)
        x: Array = _core.open_stack(current(), tuple(map(os.fsencode, paths)), 0, True, chunking)
    except Exception:  # tifffile reads what the engine refuses, and reports damage in its own way
        return None
    if (x.shape, x.dtype) != (whole, dtype):
        return None
    return x.reshape(len(paths), *shape).rechunk((1, *shape))


def _is_at_path(handle: Any) -> bool:
    """Whether tifffile reads, and cannot write, the whole file that is now at the handle's path."""
    state = state_of(handle.path)
    if state is None or handle._offset != 0 or handle.size != state[1]:
        return False
    if handle.closed:  # it is opened again for each read
        return isinstance(handle._file, str) and handle._mode == "rb"
    return type(handle._fh) is io.BufferedReader and os.fstat(handle.fileno()).st_ino == state[0]


def _entry_of(series: Any) -> Entry | None:
    file = series.keyframe.parent
    if not _is_at_path(handle := file.filehandle):
        return None
    with handle.lock:
        was_closed = handle.closed
        handle.open()
        try:
            if (offsets := _directories(series)) is None:
                return None
            name = "@" + ",".join(map(str, offsets))
            if len(name) > NAME_BYTES_MAX and _are_all_pages(offsets, file):
                name = ""
        finally:
            if was_closed:
                handle.close()
    return Entry(NativeDataset(handle.path, None), name)


def _stored_chunks(chunks: Any, shape: tuple[int, ...], series: Any) -> Any:
    """Return chunks of the pages that can be reshaped to `chunks` of `shape`, if that is easy."""
    page, stored = series.keyframe.shape, _stored_shape(series)
    if shape == stored:
        return chunks
    if shape[-len(page) :] != page:
        return None
    return (1,) * (len(stored) - len(page)) + tuple(chunks[-len(page) :])


def array_of_store(array: Any, chunks: Chunks) -> Array | None:
    """Return an array of zarr-python whose store is a `ZarrTiffStore`."""
    try:
        store = array.store
        series = store._data[int(array.path or 0)]
        rereading = Rereading(
            states_of([series.keyframe.parent.filehandle.path]), partial(from_array, array)
        )
        entry = _entry_of(series) if store._transform is None else None
        if entry is None or (entry.shape, entry.dtype) != (_stored_shape(series), array.dtype):
            return None
        fills = [0 if x is None else x for x in (entry.fill_value, array.fill_value)]
        if not np.array_equal(fills[0], fills[1], equal_nan=True):
            return None
        sizes = normalize_chunks(
            array.chunks if chunks is None else chunks,
            array.shape,
            dtype=array.dtype,
            previous_chunks=array.chunks,
        )
        x = read_entry(entry, _stored_chunks(sizes, array.shape, series))
        return with_rereading(x.reshape(array.shape).rechunk(sizes), rereading)
    except Exception:  # the engine refuses the file, or tifffile's internals have changed
        return None
