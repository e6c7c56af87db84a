# SPDX-License-Identifier: Apache-2.0
"""Map the brightness and the rotation of a galaxy from a spectral cube, from Zarr to Zarr.

usage: python -m tessera moments.py DIRECTORY [SIZE]

The input is synthetic: 96 velocity channels of SIZE by SIZE pixels, which show the emission line of
a tilted spiral disc in noise. It takes 384 * SIZE**2 bytes before compression.
"""

import argparse
from pathlib import Path

import dask.array as da
import numpy as np
from matplotlib.figure import Figure

CHANNEL_WIDTH = 5.0  # km/s
VELOCITY = CHANNEL_WIDTH * (np.arange(96) - 47.5)[:, None, None]
CHUNK = 128
FIELD = 60  # arcseconds from the centre to an edge


def make_input(folder: Path, size: int) -> None:
    x = da.linspace(-1, 1, size, chunks=CHUNK)
    y = x[:, None]
    major, minor = 0.8 * x + 0.6 * y, (0.8 * y - 0.6 * x) / 0.65
    radius, angle = da.hypot(major, minor), da.arctan2(minor, major)
    arms = 1 + 0.6 * da.cos(2 * angle - 7 * da.log(radius + 0.15))
    brightness = 45 * arms * da.exp(-((radius / 0.65) ** 2))
    rotation = 170 * da.tanh(radius / 0.2) * da.cos(angle)
    cube = brightness * da.exp(-0.5 * ((VELOCITY - rotation) / 14) ** 2)
    cube = cube + da.random.default_rng(4).normal(size=cube.shape, chunks=cube.chunks)
    cube.astype("float32").to_zarr(folder / "cube.zarr", overwrite=True)


def take_moments(folder: Path) -> None:
    cube = da.from_zarr(folder / "cube.zarr")
    noise = cube[:4].std().compute()  # these channels are free of emission
    signal = da.where(cube > 4.5 * noise, cube, 0)
    total = signal.sum(axis=0)
    mean = (signal * VELOCITY).sum(axis=0) / da.where(total > 0, total, np.nan)
    da.stack([total * CHANNEL_WIDTH, mean]).to_zarr(folder / "moments.zarr", overwrite=True)


def draw(folder: Path, size: int) -> None:
    step = 1 + size // 400
    intensity, velocity = da.from_zarr(folder / "moments.zarr")[:, ::step, ::step].compute()
    figure = Figure(figsize=(7.2, 3.0), layout="constrained")
    left, right = figure.subplots(1, 2, sharey=True)
    sky = {"origin": "lower", "extent": (-FIELD, FIELD, -FIELD, FIELD)}
    figure.colorbar(left.imshow(intensity, cmap="inferno", **sky), label="K km/s")
    colours = right.imshow(velocity, cmap="RdYlBu_r", vmin=-180, vmax=180, **sky)
    figure.colorbar(colours, label="km/s")
    left.set(title="Intensity (synthetic data)", xlabel="x (arcsec)", ylabel="y (arcsec)")
    right.set(title="Mean velocity", xlabel="x (arcsec)")
    figure.savefig(folder / "moments.png")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("directory", type=Path, help="where to write all files")
    parser.add_argument("size", type=int, nargs="?", default=256, help="pixels on each side")
    arguments = parser.parse_args()
    arguments.directory.mkdir(parents=True, exist_ok=True)
    make_input(arguments.directory, arguments.size)
    take_moments(arguments.directory)
    draw(arguments.directory, arguments.size)
