# SPDX-License-Identifier: Apache-2.0
"""The suite `jobs` accepts files that agree to within rounding, and names an array that differs."""

import tempfile
from pathlib import Path

import netCDF4
import numpy as np
import zarr
from file_outputs import compare

VALUES = np.array([[1.0, np.nan], [3.0, 400.0]])
COUNTS = np.array([1, 10**6])


def write(
    folder: Path,
    stored: np.ndarray = VALUES,
    counts: np.ndarray = COUNTS,
    units: str = "K",
    name: str = "map.npy",
) -> Path:
    zarr.create_array(folder / "levels.zarr", name="fine/0", data=stored)
    with netCDF4.Dataset(folder / "series.nc", "w") as file:
        file.createDimension("time", 2)
        variable = file.createVariable("counts", counts.dtype, ["time"])
        variable[:] = counts
        variable.setncatts({"units": units, "limit": np.nan})
    np.save(folder / name, VALUES)
    return folder


def verdict(ours: Path, theirs: Path) -> str:
    try:
        compare(ours, theirs)
    except ValueError as error:
        return str(error)
    return "they agree"


CASES = [
    ({"stored": VALUES + 1e-3}, "they agree"),
    ({"stored": VALUES + 0.1}, "levels.zarr/fine/0 differs"),
    ({"stored": np.nan_to_num(VALUES)}, "levels.zarr/fine/0 differs"),
    ({"stored": VALUES.astype("f4")}, "is float32 (2, 2), not float64 (2, 2)"),
    ({"counts": COUNTS + 1}, "series.nc/counts differs"),
    ({"units": "degC"}, "units of series.nc/counts is 'degC', not 'K'"),
    ({"name": "other.npy"}, "only one side wrote map.npy, other.npy"),
]

with tempfile.TemporaryDirectory() as room:
    reference = write(Path(room, "dask"))
    for i, (change, expected) in enumerate(CASES):
        found = verdict(write(Path(room, str(i)), **change), reference)
        assert expected in found, (change, found)
    (empty := Path(room, "empty")).mkdir()
    assert verdict(empty, empty) == "Dask wrote no arrays"
