# SPDX-License-Identifier: Apache-2.0
"""Find the moments of each pixel of dark frames, and its products with its neighbours."""

from pathlib import Path

import dask
import dask.array as da
import dask_image.imread
import numpy as np
import tifffile

from ..synthetic import Size


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    side = size(1024, 16)
    for number in range(size(40, 3)):
        tifffile.imwrite(folder / f"{number:04}.tif", rng.integers(90, 115, (side, side), "u2"))


def run(folder: Path, out: Path) -> None:
    dark = dask_image.imread.imread(f"{folder}/*.tif")

    def products(axis: int) -> da.Array:
        return dark.astype(float) * da.roll(dark, 1, axis).astype(float)

    stacks = [dark.astype(float) ** 1, dark.astype(float) ** 2, products(2), products(1)]
    means = dask.compute(*(x.mean(0) for x in [*stacks, products(0)[1:]]))
    for number, mean in enumerate(means):
        np.save(out / f"mean{number}.npy", mean)
