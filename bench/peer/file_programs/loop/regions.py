# SPDX-License-Identifier: Apache-2.0
"""Find the series of 16 regions of a NetCDF file whose chunks are whole maps."""

from pathlib import Path

import numpy as np
import xarray as xr

from . import write_maps

write_inputs = write_maps


def run(folder: Path, out: Path) -> None:
    maps = xr.open_dataset(folder / "maps.nc", chunks={}).t
    rows, columns = (count // 4 for count in maps.shape[1:])
    regions = (
        maps[:, i * rows : (i + 1) * rows, j * columns : (j + 1) * columns]
        for i, j in np.ndindex(4, 4)
    )
    np.save(out / "series.npy", [x.mean(["latitude", "longitude"]).values for x in regions])
