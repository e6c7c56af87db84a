# SPDX-License-Identifier: Apache-2.0
"""Reading stacks of image files, as in `dask.array.image`."""

from __future__ import annotations

import glob
import importlib
import sys
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._graph.delayed import Delayed
from tessera.array import from_delayed, moveaxis, stack
from tessera.array._functions.rereading import Rereading, states_of, with_rereading
from tessera.array._ops.convert import from_array
from tessera.array._ops.io.tables.tiff import stack_of_files

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["imread"]


def _is_imread_of(module: str, read: Callable[[str], Any]) -> bool:
    is_original = str(getattr(read, "__module__", "")).startswith(module)
    return is_original and read is getattr(sys.modules.get(module), "imread", None)


def _read_by_engine(read: Callable[[str], Any], paths: list[str]) -> Array | None:
    """Return the stack of TIFF files that `read` would give, or None if `read` has to be called."""
    if any("*" in path or "?" in path for path in paths):  # tifffile takes these for patterns
        return None
    if _is_imread_of("tifffile", read):
        return stack_of_files(paths)
    are_tiff = all(path.lower().endswith((".tif", ".tiff")) for path in paths)
    if not are_tiff or not _is_imread_of("skimage.io", read):
        return None
    x = stack_of_files(paths)
    # scikit-image takes an axis of three or four planes for colours, and puts it last.
    if x is not None and x.ndim > 3 and x.shape[-1] not in (3, 4) and x.shape[-3] in (3, 4):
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
    files itself. It then reads the metadata of all files immediately.
    """
    paths = sorted(glob.glob(filename))
    if not paths:
        raise ValueError(f"imread: no file matches {filename!r}")
    read = imread or importlib.import_module("skimage.io").imread
    states = states_of(paths)
    if preprocess is None and (images := _read_by_engine(read, paths)) is not None:
        reread = partial(_read_by_library, read, list(states), images.dtype)
        return with_rereading(images, Rereading(states, reread))
    pictures = [Delayed(read, path) for path in paths]
    if preprocess is not None:
        pictures = [Delayed(preprocess, picture) for picture in pictures]
    first = np.asarray(pictures[0].compute())
    return stack([from_delayed(picture, first.shape, first.dtype) for picture in pictures])
