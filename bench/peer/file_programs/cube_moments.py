# SPDX-License-Identifier: Apache-2.0
"""Mask a spectral cube by its robust noise, and make moment maps (spectral-cube's guide)."""

from pathlib import Path

import dask.array as da
import numpy as np

from .synthetic import Size, field

FITS_HEADER = 2880  # bytes before the big-endian values of a FITS file


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    cube = rng.standard_normal((256, size(512, 2), 512), "f4")
    centres = field(rng, cube.shape[1:], 128, 30)
    with open(folder / "cube.fits", "wb") as file:
        file.write(bytes(FITS_HEADER))
        for channel, plane in enumerate(cube):
            (plane + 9 / (1 + np.square((channel - centres) / 6))).astype(">f4").tofile(file)


def run(folder: Path, out: Path) -> None:
    mapped = np.memmap(folder / "cube.fits", ">f4", "r", FITS_HEADER).reshape(256, -1, 512)
    cube = da.from_array(mapped, chunks=(-1, 128, 128), name=False)
    cube = cube - da.nanmedian(cube, axis=0)
    signal = da.where(cube > 3 * 1.4826 * da.nanmedian(abs(cube), axis=0), cube, np.nan)
    speed = np.linspace(-60, 60, 256)[:, None, None]
    flux = da.nansum(signal, axis=0)
    centre = da.nansum(signal * speed, axis=0) / flux
    width = da.sqrt(da.nansum(signal * (speed - centre) ** 2, axis=0) / flux)
    for order, moment in enumerate(da.compute(flux, centre, width)):
        np.save(out / f"moment{order}.npy", moment.astype("f4"))
