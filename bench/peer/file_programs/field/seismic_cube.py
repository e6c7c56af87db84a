# SPDX-License-Identifier: Apache-2.0
"""Average a cube, and draw three sections through it, each twice (reflection seismology)."""

from pathlib import Path

import h5netcdf
import numpy as np
import xarray as xr

from ..synthetic import Size
from . import waves


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    lengths = {"iline": size(1200, 12), "xline": size(450, 10), "twt": size(850, 20)}
    with h5netcdf.File(folder / "cube.seisnc", "w") as file:
        file.dimensions = lengths
        for name, count in lengths.items():
            file.create_variable(name, (name,), data=np.arange(count) * (4 if name == "twt" else 1))
        cube = file.create_variable("data", tuple(lengths), "f4")
        for i in range(0, cube.shape[0], 4):
            cube[i : i + 4] = waves(rng, (4, *cube.shape[1:]), 1, 8, 1)


def run(folder: Path, out: Path) -> None:
    with xr.open_dataset(folder / "cube.seisnc", engine="h5netcdf", chunks={"iline": 100}) as cube:
        np.save(out / "mean.npy", cube.data.mean().compute().values)
        along = cube.sel(iline=9).transpose("twt", "xline").data
        across = cube.sel(xline=7).transpose("twt", "iline").data
        level = cube.sel(twt=29, method="nearest").transpose("iline", "xline").data
        np.save(out / "limits.npy", along.quantile([0, 0.001, 0.5, 0.999, 1]).values)
        for number, section in enumerate([along, across, level]):
            np.save(out / f"robust{number}.npy", np.percentile(section.compute(), [2, 98]))
        for number, section in enumerate([along, across, level]):
            np.save(out / f"section{number}.npy", section.values)
