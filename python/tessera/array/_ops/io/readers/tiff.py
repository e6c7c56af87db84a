# SPDX-License-Identifier: Apache-2.0
"""Series of tifffile, read by the engine.

tifffile decides which pages make up a series, and its shape. The engine reads exactly these pages if
both libraries decode them alike. Otherwise the functions decline.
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
from tessera._runtime.fast_paths import declining, engine_may_refuse, require
from tessera._runtime.sessions import current
from tessera._util.file_version import version_of
from tessera.array._base.chunks import Chunks, normalize, normalize_chunks
from tessera.array._functions.rereading import Rereading, files_change
from tessera.array._ops.convert import from_array
from tessera.array._ops.io.entry import Entry, NativeDataset
from tessera.array._ops.io.file_systems import class_of
from tessera.array._ops.io.readers.reader import Reading, require_numbers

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
        is_large = math.prod(map(max, sizes)) * np.dtype(entry.dtype).itemsize >= TASK_BYTES_MIN
        chunks = sizes if is_large else None
    with engine_may_refuse():
        return entry.array(chunks)


def _is_plain(page: Any) -> bool:
    has_float_differences = page.predictor == 2 and page.dtype.kind == "f"
    is_corrected = page.is_lsm or page.is_ndpi or page.is_scanimage or page.is_philips
    return page.compression in EXACT_COMPRESSIONS and not has_float_differences and not is_corrected


def _directories(series: Any) -> list[int]:
    """Return the offsets of the directories that describe all pixels of a series, in order."""
    first = series.keyframe
    is_plain = series.kind in PLAIN_KINDS and series.transform is None
    require(is_plain, f"tifffile may correct a series of the kind {series.kind!r}")
    require(_is_plain(first), "its compression or its vendor's format needs tifffile")
    pages = list(series)
    are_own = all(
        page is not None and page.parent is first.parent and page.offset for page in pages
    )
    require(are_own, "its series has pages that are missing or in other files")
    require(len(pages) * first.size == series.size, "its series has pixels without a directory")
    if series.dataoffset is not None:  # tifffile then reads one range, whatever later pages say
        starts = range(series.dataoffset, series.dataoffset + series.nbytes, first.nbytes)
        are_in_order = [page.dataoffsets[0] for page in pages] == list(starts)
        require(are_in_order, "its pages are not where tifffile reads them")
    return [page.offset for page in pages]


def _are_all_pages(offsets: list[int], file: Any) -> bool:
    """Whether the root of a file has these directories, provided that it has as many."""
    return offsets == [file.pages.first.offset] or offsets == [page.offset for page in file.pages]


def _is_sparse(series: Any) -> bool:
    return not all(all(page.databytecounts) for page in series)


def _stored_shape(series: Any) -> tuple[int, ...]:
    count = series.size // series.keyframe.size
    return (count, *series.keyframe.shape) if count > 1 else tuple(series.keyframe.shape)


def _form_of(path: str) -> tuple[Any, ...]:
    # tifffile reports damage with exceptions of many kinds.
    with declining("tifffile", Exception), import_module("tifffile").TiffFile(path) as file:
        series = file.series[0]
        is_whole = series.keyframe.parent is file and _are_all_pages(_directories(series), file)
        require(is_whole, "its first series does not consist of all pages of the file")
        has_fill = "GDAL_NODATA" in series.keyframe.tags and _is_sparse(series)
        require(not has_fill, "tifffile has its own rules for the fill value of sparse tiles")
        return series.shape, _stored_shape(series), series.dtype


def stack_of_files(paths: Sequence[str]) -> Array:
    """Return `tifffile.imread` of each file along a new first axis, with one chunk per file."""
    shape, stored, dtype = form = _form_of(paths[0])
    require(all(_form_of(path) == form for path in paths[1:]), "the files differ in shape or dtype")
    whole = len(paths), *stored
    chunking = normalize((1, *stored), whole, dtype.itemsize)
    with engine_may_refuse():
        x: Array = _core.open_stack(current(), tuple(map(os.fsencode, paths)), 0, True, chunking)
    require((x.shape, x.dtype) == (whole, dtype), "the engine finds another shape or dtype")
    return x.reshape(len(paths), *shape).rechunk((1, *shape))


def _is_at_path(handle: Any) -> bool:
    """Whether tifffile reads, and cannot write, the whole file that is now at the handle's path."""
    version = version_of(handle.path)
    if version is None or handle._offset != 0 or handle.size != version.size:
        return False
    if handle.closed:  # it is opened again for each read
        return isinstance(handle._file, str) and handle._mode == "rb"
    is_read_only = type(handle._fh) is io.BufferedReader
    return is_read_only and version.is_same_file(version_of(handle.fileno()))


def _entry_of(series: Any) -> Entry:
    file = series.keyframe.parent
    handle = file.filehandle
    require(_is_at_path(handle), "it is not a whole local file that is open only for reading")
    with handle.lock, declining("tifffile", Exception):
        was_closed = handle.closed
        handle.open()
        try:
            name = "@" + ",".join(map(str, offsets := _directories(series)))
            if len(name) > NAME_BYTES_MAX and _are_all_pages(offsets, file):
                name = ""
        finally:
            if was_closed:
                handle.close()
    with engine_may_refuse():
        return Entry(NativeDataset(handle.path, None), name)


def _stored_chunks(chunks: Any, shape: tuple[int, ...], series: Any) -> Any:
    """Return chunks of the pages that can be reshaped to `chunks` of `shape`, if that is easy."""
    page, stored = series.keyframe.shape, _stored_shape(series)
    if shape == stored:
        return chunks
    if shape[-len(page) :] != page:
        return None
    return (1,) * (len(stored) - len(page)) + tuple(chunks[-len(page) :])


def is_store_array(source: Any) -> bool:
    """Whether `source` is an array of zarr-python whose store is a `ZarrTiffStore`."""
    is_array = class_of(source) == ("zarr", "Array")
    return is_array and class_of(source.store) == ("tifffile", "ZarrTiffStore")


def read_store_array(array: Any, chunks: Chunks) -> Reading:
    require_numbers(array)
    store = array.store
    require(store._transform is None, "its store transforms the pixels")
    series = store._data[int(array.path or 0)]
    changes = files_change([series.keyframe.parent.filehandle.path])
    entry = _entry_of(series)
    require(not entry.refusal, f"the engine refuses it: {entry.refusal}")
    is_alike = (entry.shape, entry.dtype) == (_stored_shape(series), array.dtype)
    require(is_alike, "the engine finds another shape or dtype")
    ours, theirs = (0 if x is None else x for x in (entry.fill_value, array.fill_value))
    require(np.array_equal(ours, theirs, equal_nan=True), "the engine finds another fill value")
    sizes = normalize_chunks(
        array.chunks if chunks is None else chunks,
        array.shape,
        dtype=array.dtype,
        previous_chunks=array.chunks,
    )
    x = read_entry(entry, _stored_chunks(sizes, array.shape, series))
    rereading = Rereading(changes, partial(from_array, array))
    return Reading(x.reshape(array.shape).rechunk(sizes), rereading)
