# SPDX-License-Identifier: Apache-2.0
"""Deconvolve a TIFF stack for each time (Dask's blog on light-sheet microscopy)."""

from pathlib import Path

import dask
import dask.array as da
import numpy as np
import skimage.restoration
import tifffile

from .synthetic import Size, field


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    for i in range(size(8, 2)):
        stack = field(rng, (size(40, 10), size(248, 16), size(248, 16)), 900, 600)
        tifffile.imwrite(folder / f"t{i:03}.tif", stack.astype("u2"))


def sharpened(block: np.ndarray, spread: np.ndarray) -> np.ndarray:
    return skimage.restoration.richardson_lucy(block[0], spread, num_iter=4, clip=False)[None]


def run(folder: Path, out: Path) -> None:
    paths = sorted(folder.glob("*.tif"))
    first, read = tifffile.imread(paths[0]), dask.delayed(tifffile.imread)
    movie = da.stack([da.from_delayed(read(path), first.shape, first.dtype) for path in paths])
    spread = np.exp(-np.square(np.mgrid[-4:5, -4:5, -4:5]).sum(0) / 6).astype("f4")
    sharp = movie.astype("f4").map_blocks(sharpened, spread=spread / spread.sum(), dtype="f4")
    sharp.to_zarr(str(out / "sharp.zarr"))
