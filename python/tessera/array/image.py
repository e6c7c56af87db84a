# SPDX-License-Identifier: Apache-2.0
"""Reading stacks of image files, as in `dask.array.image`."""

from __future__ import annotations

import glob
import importlib
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._graph.delayed import Delayed
from tessera.array import from_delayed, stack

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["imread"]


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
    """
    paths = sorted(glob.glob(filename))
    if not paths:
        raise ValueError(f"imread: no file matches {filename!r}")
    read = imread or importlib.import_module("skimage.io").imread
    pictures = [Delayed(read, path) for path in paths]
    if preprocess is not None:
        pictures = [Delayed(preprocess, picture) for picture in pictures]
    first = np.asarray(pictures[0].compute())
    return stack([from_delayed(picture, first.shape, first.dtype) for picture in pictures])
