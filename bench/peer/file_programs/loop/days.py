# SPDX-License-Identifier: Apache-2.0
"""Average each day of a NetCDF file that has 20 days in each chunk."""

from pathlib import Path

import numpy as np
import xarray as xr

from . import write_maps

write_inputs = write_maps


def run(folder: Path, out: Path) -> None:
    maps = xr.open_dataset(folder / "maps.nc", chunks={}).t
    np.save(out / "means.npy", [float(day.mean()) for day in maps])
