# SPDX-License-Identifier: Apache-2.0
"""Decompose three regions of a measured flow into modes. NumPy and SciPy do most of the work."""

from pathlib import Path

import dask.array as da
import h5py
import numpy as np
import scipy.linalg

from ..synthetic import Size
from . import noisy

REGIONS = [np.s_[:, :], np.s_[:50, 5:], np.s_[3:, 5:]]


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    with h5py.File(folder / "run.h5", "w") as file:
        for name in "uv":
            velocity = noisy(rng, (size(70, 6), size(420, 12), size(300, 25)), 100, 50)
            velocity[::17, ::13, ::7] = np.nan
            file[name] = velocity


def component(folder: Path, name: str, region: tuple[slice, slice]) -> np.ndarray:
    runs = [da.from_array(h5py.File(path)[name], (400, 400, 500)) for path in folder.glob("*.h5")]
    velocity = np.array(da.concatenate(runs, axis=2), dtype="f4")[:, ::-1]
    is_outside = np.ones(velocity.shape, bool)
    is_outside[region] = False
    velocity[is_outside] = 0
    return velocity


def run(folder: Path, out: Path) -> None:
    for number, region in enumerate(REGIONS):
        velocity = np.nan_to_num(np.vstack([component(folder, name, region) for name in "uv"]))
        steady = da.nanmean(da.from_array(velocity, chunks=1000), axis=2).compute()
        snapshots = (velocity - steady[..., None]).reshape(-1, velocity.shape[2])
        eigenvalues = scipy.linalg.eig(snapshots.T @ snapshots)[0]
        np.save(out / f"spectrum{number}.npy", np.sort(abs(eigenvalues)))
