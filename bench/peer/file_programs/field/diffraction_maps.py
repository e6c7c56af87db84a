# SPDX-License-Identifier: Apache-2.0
"""Reduce a mapped scan of diffraction patterns in five ways (electron microscopy)."""

from pathlib import Path

import dask
import dask.array as da
import numpy as np

from ..synthetic import Size
from . import waves


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    side, detector = size(64, 4), size(128, 16)
    with (folder / "scan.raw").open("wb") as file:
        for _ in range(side):
            waves(rng, (side, detector, detector), 50, 40, 0.5).tofile(file)
    np.save(folder / "shape.npy", [side, side, detector, detector])


def run(folder: Path, out: Path) -> None:
    rows, columns, height, width = np.load(folder / "shape.npy").tolist()
    shape = rows // 4, columns, height, width
    maps = [
        np.memmap(folder / "scan.raw", "f4", "r", i * 4 * np.prod(shape), shape) for i in range(4)
    ]
    scan = da.concatenate([da.from_delayed(dask.delayed(x), shape, "f4") for x in maps])
    radius = np.hypot(*np.ogrid[-1 : 1 : height * 1j, -1 : 1 : width * 1j])
    ring = ((radius > 0.3) & (radius < 0.7)).astype("f4").ravel()

    def detected(patterns: da.Array) -> da.Array:
        return patterns.reshape(-1, height * width).dot(ring).reshape(rows, columns)

    results = {"sum": scan.sum(axis=0), "spread": scan.std(axis=0), "ring": detected(scan)}
    results["speckle"] = scan.reshape(rows, columns, -1)[:, :, ring == 1].std(axis=2)
    results["fourier"] = detected(da.fft.fftshift(da.fft.fft2(scan)))
    for name, result in results.items():
        np.save(out / f"{name}.npy", result.compute())
