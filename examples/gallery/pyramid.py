# SPDX-License-Identifier: Apache-2.0
"""Join microscope tiles, remove their background, and write a pyramid, from TIFF to Zarr.

usage: python -m tessera pyramid.py DIRECTORY [SIZE]

The input is synthetic: SIZE by SIZE tiles of 512 by 512 pixels, which show cells on an uneven
glow. Each tile takes half a megabyte.
"""

import argparse
from pathlib import Path

import dask
import dask.array as da
import numpy as np
import tifffile
from matplotlib.figure import Figure
from scipy import ndimage

TILE = 512
LEVELS = 3


def make_input(folder: Path, size: int) -> None:
    (folder / "tiles").mkdir(exist_ok=True)
    rng = np.random.default_rng(3)
    for row, column in np.ndindex(size, size):
        y, x = np.ogrid[row * TILE : (row + 1) * TILE, column * TILE : (column + 1) * TILE]
        tissue = np.sin(x / 110 + 2 * np.sin(y / 170)) ** 2
        centres = rng.random((TILE, TILE)) < 0.003 * tissue**3
        cells = ndimage.gaussian_filter(centres * 2e5, 4)
        glow = 2500 + 1500 * np.sin(x / 260) * np.cos(y / 210) + 600 * np.sin((x + y) / 330)
        tile = cells + glow + rng.normal(0, 10, cells.shape)
        tifffile.imwrite(folder / f"tiles/{row}_{column}.tif", tile.astype("uint16"))


def open_tiles(folder: Path, size: int) -> da.Array:
    def open_tile(row: int, column: int) -> da.Array:
        tile = dask.delayed(tifffile.imread)(folder / f"tiles/{row}_{column}.tif")
        return da.from_delayed(tile, (TILE, TILE), "uint16")

    return da.block([[open_tile(row, column) for column in range(size)] for row in range(size)])


def write_pyramid(mosaic: da.Array, store: Path) -> None:
    # The filter takes a minimum and then a maximum, each of which reaches 15 pixels.
    image = mosaic.map_overlap(ndimage.white_tophat, size=31, depth=30, boundary="reflect")
    for level in range(LEVELS):
        image.rechunk(TILE).to_zarr(store, component=str(level), overwrite=True)
        stored = da.from_zarr(store, component=str(level))
        image = da.coarsen(np.mean, stored, {0: 2, 1: 2}).round().astype("uint16")


def draw(mosaic: da.Array, store: Path, picture: Path) -> None:
    side = mosaic.shape[0]
    step = side // 256
    smallest = da.from_zarr(store, component=str(LEVELS - 1))
    thin = max(1, smallest.shape[0] // 256)
    panels = {
        "Tiles (synthetic data)": mosaic[::step, ::step],
        f"Filtered, level {LEVELS - 1}": smallest[::thin, ::thin],
    }
    figure = Figure(figsize=(7.2, 3.5), layout="constrained")
    for axes, (title, image) in zip(figure.subplots(1, 2), panels.items(), strict=True):
        values = image.compute()
        brightest = np.percentile(values, 99.8)
        axes.imshow(values, cmap="magma", vmin=0, vmax=brightest, extent=(0, side, side, 0))
        axes.set(title=title, xlabel="Column", ylabel="Row")
    figure.savefig(picture)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("directory", type=Path, help="where to write all files")
    parser.add_argument("size", type=int, nargs="?", default=2, help="tiles on each side")
    arguments = parser.parse_args()
    arguments.directory.mkdir(parents=True, exist_ok=True)
    make_input(arguments.directory, arguments.size)
    tiles = open_tiles(arguments.directory, arguments.size)
    write_pyramid(tiles, arguments.directory / "pyramid.zarr")
    draw(tiles, arguments.directory / "pyramid.zarr", arguments.directory / "pyramid.png")
