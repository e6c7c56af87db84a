# SPDX-License-Identifier: Apache-2.0
"""Filter and decimate acoustic records across files, and remove their common mode (DASPy)."""

from pathlib import Path

import dask
import dask.array as da
import h5py
import numpy as np
import scipy.signal

from .synthetic import Size


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    for i in range(size(20, 2)):
        with h5py.File(folder / f"{i:03}.h5", "w") as file:
            file["strain"] = rng.integers(-900, 900, (size(10_000, 1000), size(512, 4)), "i2")


def read_record(path: Path) -> np.ndarray:
    with h5py.File(path) as file:
        return file["strain"][...]


def band_passed(block: np.ndarray) -> np.ndarray:
    sections = scipy.signal.butter(4, [5, 80], "bandpass", fs=1000, output="sos")
    return scipy.signal.sosfiltfilt(sections, block, axis=0).astype("f4")


def run(folder: Path, out: Path) -> None:
    paths = sorted(folder.glob("*.h5"))
    shape, read = read_record(paths[0]).shape, dask.delayed(read_record)
    strain = da.concatenate([da.from_delayed(read(path), shape, "i2") for path in paths])
    band = strain.astype("f4").map_overlap(band_passed, {0: 500}, "reflect", dtype="f4")[::5]
    (band - da.median(band, axis=1, keepdims=True)).to_zarr(str(out / "band.zarr"))
