# SPDX-License-Identifier: Apache-2.0
"""Turn a store of maps into a store of time series (Coiled)."""

from pathlib import Path

import numpy as np
import xarray as xr

from .synthetic import Size, archive, dates, globe, gridded


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    coords = {"time": dates("2020-01-01", size(240, 4), "h"), **globe(size(361, 9), size(720, 16))}
    archive(gridded(rng, coords, sst=(288, 12)), folder / "maps.zarr", time=1)


def run(folder: Path, out: Path) -> None:
    maps = xr.open_zarr(folder / "maps.zarr").drop_encoding()
    maps.chunk(time=-1, latitude=91, longitude=180).to_zarr(out / "series.zarr")
