# SPDX-License-Identifier: Apache-2.0
"""Correct the illumination of TIFF tiles, join them, and write a pyramid of resolutions to Zarr.

Modelled on "Load Large Image Data with Dask Array" on Dask's blog. The levels are laid out as in
the guide of stack-to-chunk.
"""

from pathlib import Path

import dask
import dask.array as da
import numpy as np
import tifffile

from .synthetic import Size, field

LEVELS = 4
CHUNKS = (1024, 1024)


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    side, count = size(1200, 16), size(5, 2)
    falloff = 1 - np.linspace(-0.5, 0.5, side, dtype="f4") ** 2
    tifffile.imwrite(folder / "flat.tif", flat := np.outer(falloff, falloff))
    for row in range(count):
        (folder / f"row{row:02}").mkdir()
        for column in range(count):
            tile = (flat * field(rng, flat.shape, 2000, 900)).astype("u2")
            tifffile.imwrite(folder / f"row{row:02}/{column:02}.tif", tile)


def run(folder: Path, out: Path) -> None:
    flat, read = tifffile.imread(folder / "flat.tif"), dask.delayed(tifffile.imread)
    tiles = [
        [da.from_delayed(read(path), flat.shape, "u2") / flat for path in sorted(row.iterdir())]
        for row in sorted(folder.glob("row*"))
    ]
    image, store = da.block(tiles), str(out / "slide.zarr")
    for level in range(LEVELS):
        image.round().astype("u2").rechunk(CHUNKS).to_zarr(store, component=str(level))
        stored = da.from_zarr(store, component=str(level))
        image = da.coarsen(np.mean, stored, {0: 2, 1: 2}, trim_excess=True)
