# SPDX-License-Identifier: Apache-2.0
"""Thin out a mapped TIFF volume along all axes, and save it in small Zarr chunks."""

from pathlib import Path

import dask.array as da
import numpy as np
import tifffile

from ..synthetic import Size
from . import noisy


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    depth, side = size(200, 8), size(1400, 120)
    stack = tifffile.memmap(folder / "stack.tif", shape=(depth, side, side), dtype="u2")
    for plane in range(0, depth, 2):
        stack[plane : plane + 2] = noisy(rng, (side, side), 900, 600).astype("u2")
    stack.flush()


def run(folder: Path, out: Path) -> None:
    voxels = tifffile.memmap(folder / "stack.tif")[::2, ::2, ::2]
    da.from_array(voxels, chunks=50).to_zarr(str(out / "small.zarr"), overwrite=True)
