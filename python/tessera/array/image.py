# SPDX-License-Identifier: Apache-2.0
"""Stacks of pictures, as dask.array.image."""

from __future__ import annotations

import glob
import importlib
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._delayed import Delayed
from tessera.array import from_delayed, stack

if TYPE_CHECKING:
    from tessera.array._array import Array

__all__ = ["imread"]


def imread(
    filename: str,
    imread: Callable[[str], Any] | None = None,
    preprocess: Callable[[Any], Any] | None = None,
) -> Array:
    """The files that match a pattern along a new first axis, by their names, each a chunk.

    `imread` is by default that of scikit-image. The first file is read now, for shape and dtype.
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
