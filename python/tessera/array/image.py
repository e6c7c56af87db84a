# SPDX-License-Identifier: Apache-2.0
"""Reading stacks of image files, as in `dask.array.image`."""

from __future__ import annotations

import contextlib
import glob
import importlib
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._graph.delayed import Delayed
from tessera._graph.expressions import choosing_readers, handles_of
from tessera._graph.scheduling import Scheduling
from tessera._runtime.fast_paths import FastPath, require
from tessera._runtime.sessions import current
from tessera._util import shared_files
from tessera._util.thresholds import threshold
from tessera.array import concatenate, from_delayed, moveaxis, stack
from tessera.array._functions.rereading import (
    FileCondition,
    Planning,
    Rereading,
    files_change,
    with_rereading,
)
from tessera.array._functions.watched import innermost
from tessera.array._ops.convert import from_array
from tessera.array._ops.io.readers.tiff import stack_of_files

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["imread"]

SHORT_FILES_MAX = threshold(64)  # their metadata is read in a few hundredths of a second
PART_BYTES_MIN = threshold(2**23)  # fewer can stay in memory between two passes
METADATA_BYTES = 2**18  # as many pixels are read in the time of a file's metadata


def _is_imread_of(module: str, read: Callable[[str], Any]) -> bool:
    is_original = str(getattr(read, "__module__", "")).startswith(module)
    return is_original and read is getattr(sys.modules.get(module), "imread", None)


def _read_by_engine(read: Callable[[str], Any], paths: list[str]) -> Array:
    """Return the stack of TIFF files that `read` would give, or decline."""
    are_plain = not any("*" in path or "?" in path for path in paths)
    require(are_plain, "tifffile takes a name with * or ? for a pattern")
    if _is_imread_of("tifffile", read):
        return stack_of_files(paths)
    require(_is_imread_of("skimage.io", read), "the reader is not tifffile's or scikit-image's")
    are_tiff = all(path.lower().endswith((".tif", ".tiff")) for path in paths)
    require(are_tiff, "the files do not all end in .tif or .tiff")
    x = stack_of_files(paths)
    # scikit-image takes an axis of three or four planes for colours, and puts it last.
    if x.ndim > 3 and x.shape[-1] not in (3, 4) and x.shape[-3] in (3, 4):
        return moveaxis(x, -3, -1)
    return x


def _read_file(read: Callable[[str], Any], paths: list[str], number: Any) -> Any:
    return read(paths[number.item()])[None]


def _read_by_library(
    read: Callable[[str], Any], paths: list[str], dtype: Any, chunks: Any
) -> Array:
    """Return the stack of files with the layout that it had when they were opened."""
    files = from_array(np.arange(len(paths)), chunks=1)
    return files.map_blocks(
        partial(_read_file, read, paths),
        chunks=chunks,
        new_axis=range(1, len(chunks)),
        meta=np.empty((0,) * len(chunks), dtype),
    )


def _short_stack(read: Callable[[str], Any], paths: list[str]) -> Array:
    """Return a stack that the engine reads until a file changes."""
    changes = files_change(paths)
    images = _read_by_engine(read, paths)
    return with_rereading(
        images, Rereading(changes, partial(_read_by_library, read, paths, images.dtype))
    )


class _LongStack:
    """Lets the engine read the part of a long stack that a plan needs, if that part is large.

    Tasks of Python open only their own files, but cannot read them again for a second pass. The
    engine can, but it first reads the metadata of all files in the part.
    """

    def __init__(self, read: Callable[[str], Any], paths: list[str]) -> None:
        self._read, self._paths = read, paths
        first = _read_by_engine(read, paths[:1])
        self._dtype, self._shape, self._image_bytes = first.dtype, first.shape[1:], first.nbytes
        self.opened = FileCondition((), lambda _: False)  # the files of the part
        self._span = range(0)  # of the part in the running plan
        self._last: tuple[Any, Array | None] = None, None  # a part, after what it was made from

    @contextlib.contextmanager
    def reading(self, numbers: Sequence[int]) -> Iterator[None]:
        """Surround a plan that needs these files. The stack is right for other plans too."""
        span = range(min(numbers, default=0), max(numbers, default=-1) + 1)
        cost = len(span) * min(METADATA_BYTES, self._image_bytes // 2)
        is_large = len(numbers) * self._image_bytes >= max(cost, PART_BYTES_MIN)
        self._span = span if is_large else range(0)
        try:
            yield
        finally:
            self._span = range(0)
            self.opened.follow(())

    def by_library(self, paths: list[str]) -> Array:
        """Return a new array, since a plan cannot use those of the session that it has locked."""
        chunks = (1,) * len(paths), *zip(self._shape)
        return _read_by_library(self._read, paths, self._dtype, chunks)

    def by_engine(self, planning: Planning, chunks: Any) -> Array | None:
        """Return the stack with the part that the engine reads, or None if there is none."""
        span = self._span if planning.can_run_python() else range(len(self._paths))
        if not span:
            return None
        paths = self._paths[span.start : span.stop]
        made_from, part = self._last
        if made_from != (now := (span, self.opened.follow(paths), current())):
            part = FastPath.READ_TIFF.attempt(_read_by_engine, self._read, paths)
            self._last = now, part
        if part is None or (part.dtype, part.shape[1:]) != (self._dtype, self._shape):
            return None
        ends = self._paths[: span.start], self._paths[span.stop :]
        before, after = ([self.by_library(some)] if some else [] for some in ends)
        return concatenate([*before, part, *after])


def _long_stack(read: Callable[[str], Any], paths: list[str]) -> Array:
    """Return a stack of which a compute opens only the files that it needs."""
    files = _LongStack(read, paths)
    images = files.by_library(paths)
    (handle,) = handles_of([images], Scheduling(current()))
    vars(innermost(handle.kernel)).update(is_read_again=True, files=paths)
    choosing_readers[handle.token] = files
    rereading = Rereading(files.opened, lambda _: files.by_library(paths), files.by_engine)
    return with_rereading(images, rereading)


def imread(
    filename: str,
    imread: Callable[[str], Any] | None = None,
    preprocess: Callable[[Any], Any] | None = None,
) -> Array:
    """Read the images that match a pattern as one lazy array.

    Parameters
    ----------
    filename : str
        A glob pattern. The matching files are sorted by name.
    imread : callable, optional
        A function that takes a path and returns an array. The default is that of scikit-image.
    preprocess : callable, optional
        A function that is applied to each image after it is read.

    Returns
    -------
    Array
        The images along a new first axis, with one chunk per file.

    Raises
    ------
    ValueError
        If no file matches.

    Notes
    -----
    The first file is read immediately to find the shape and dtype, which all images must share.

    With the `imread` of tifffile or scikit-image and without `preprocess`, Tessera reads most TIFF
    files itself, and can read them again for a second pass. The metadata of up to 64 files is read
    immediately. In a longer stack, a compute opens only the range of files that it needs.
    """
    paths = sorted(glob.glob(shared_files.fresh(filename)))
    if not paths:
        raise ValueError(f"imread: no file matches {filename!r}")
    read = imread or importlib.import_module("skimage.io").imread
    if preprocess is None:
        stacked = _short_stack if len(paths) <= SHORT_FILES_MAX else _long_stack
        absolute = list(map(shared_files.absolute, paths))
        if (images := FastPath.READ_TIFF.attempt(stacked, read, absolute)) is not None:
            return images
    pictures = [Delayed(read, path) for path in paths]
    if preprocess is not None:
        pictures = [Delayed(preprocess, picture) for picture in pictures]
    first = np.asarray(pictures[0].compute())
    return stack([from_delayed(picture, first.shape, first.dtype) for picture in pictures])
