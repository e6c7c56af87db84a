# SPDX-License-Identifier: Apache-2.0
"""Compare an instrument's covariance with its point spread function (radio interferometry)."""

from pathlib import Path

import dask.array as da
import numpy as np

from ..synthetic import Size


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    count = size(1501, 41)
    np.save(folder / "lengths.npy", np.sort(rng.uniform(0.1, 10, (count, 1)), axis=0))
    np.save(folder / "sky.npy", rng.random((count, 1)) ** 200)


def run(folder: Path, out: Path) -> None:
    lengths, sky = np.load(folder / "lengths.npy"), np.load(folder / "sky.npy")
    count, step = len(lengths), 0.5 / lengths.max()
    pixels = da.linspace(-step * (count // 2), step * (count // 2), count, chunks=count)
    pixels, lengths = pixels.reshape(count, 1), da.from_array(lengths, chunks=(count // 8, 1))
    weights = da.ones_like(lengths, chunks=count // 8)
    grid = da.fft.fftshift(da.fft.fftfreq(count, step, chunks=count)).reshape(count, 1)
    regular = da.exp(-2j * np.pi * grid.dot(pixels.T)) / np.sqrt(count)
    observe = da.exp(-2j * np.pi * lengths.dot(pixels.T))
    adjoint = observe.conj().T
    inner = adjoint.dot(weights * observe)
    covariance = regular.dot(adjoint.dot(weights * observe.dot(regular.conj().T)))
    inner, covariance, weights, adjoint, observe = da.compute(
        inner, covariance, weights, adjoint, observe
    )
    response = abs(regular.dot(adjoint.dot(weights.ravel())))
    gridded = regular.dot(adjoint.dot(weights.ravel() * observe.dot(sky).ravel()).real)
    white = gridded / np.sqrt(response)
    curves = [inner[0].real, np.diagonal(covariance).real, response, 1 / np.sqrt(response)]
    for number, curve in enumerate([*curves, gridded.real, gridded.imag, white.real, white.imag]):
        np.save(out / f"curve{number}.npy", np.asarray(curve))
