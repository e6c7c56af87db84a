# SPDX-License-Identifier: Apache-2.0
"""Make blurs, gradients and Hessians of a series of volumes for a classifier (tomography)."""

import itertools
from pathlib import Path

import dask.array as da
import numpy as np
import xarray as xr
from skimage import filters

from ..synthetic import Size
from . import waves


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    shape = size(32, 10), size(24, 10), size(24, 10), size(12, 10)
    volume = waves(rng, shape, 20000, 9000, 0.5).astype("u2")
    xr.Dataset({"tomo": (["x", "y", "z", "time"], volume)}).to_netcdf(folder / "scans.nc")


def run(folder: Path, out: Path) -> None:
    scans = da.from_array(xr.open_dataset(folder / "scans.nc", chunks="auto").tomo)
    scans = scans.rechunk("20 MiB")
    blurred = scans.map_overlap(filters.gaussian, depth=9, boundary="nearest", sigma=2)
    features = [blurred, blurred - scans]
    for volume in (scans, blurred):
        slopes = list(da.gradient(volume))
        pairs = itertools.combinations_with_replacement(range(4), 2)
        features += slopes + [da.gradient(slopes[a], axis=b) for a, b in pairs]
    for feature in features:
        feature.compute()
    stack = ["x", "y", "z", "time", "feature"], da.stack(features, axis=4)
    xr.Dataset({"features": stack}).to_netcdf(out / "features.nc")
