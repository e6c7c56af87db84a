# SPDX-License-Identifier: Apache-2.0
"""A written file is read back in each format, so that one changed element is a difference."""

import h5py
import numpy as np
import pandas as pd
import pytest
import rasterio
import tifffile
import xarray as xr
from tessera._verify.differences import Tolerance, of_types, of_values
from tessera._verify.earlier import Earlier
from tessera._verify.files import file_parts
from tessera._verify.summaries import summarize

pytestmark = pytest.mark.filterwarnings("ignore::rasterio.errors.NotGeoreferencedWarning")
VALUES = np.arange(2 * 40 * 48, dtype="i4").reshape(2, 40, 48)


def hdf5(path, values):
    with h5py.File(path, "w") as file:
        file["first"] = 1.5
        file.create_dataset("group/second", data=values, chunks=(1, 16, 16))


def geotiff(path, values):
    layout = {"count": 2, "height": 40, "width": 48, "blockxsize": 16, "blockysize": 16}
    with rasterio.open(path, "w", driver="GTiff", dtype="int32", tiled=True, **layout) as file:
        file.write(values)


def pages(path, values):
    tifffile.imwrite(path, values, photometric="minisblack")


def netcdf3(path, values):
    xr.Dataset({"t": (("z", "y", "x"), values)}).to_netcdf(path, format="NETCDF3_64BIT")


def frame(values):
    return pd.DataFrame({"value": values.ravel()})


WRITERS = {
    "out.h5": hdf5,
    "bands.tif": geotiff,
    "pages.tif": pages,
    "out.nc": netcdf3,
    "out.npz": lambda path, values: np.savez(path, first=1.5, second=values),
    "out.csv": lambda path, values: frame(values).to_csv(path),
    "out.parquet": lambda path, values: frame(values).to_parquet(path),
    "out.bin": lambda path, values: values.tofile(path),
}


def summaries_of(folder, name, values):
    folder.mkdir()
    earlier = Earlier()
    WRITERS[name](folder / name, values)
    return {key: summarize(source) for key, source in file_parts(str(folder / name), earlier)}


def different(first, second):
    assert first.keys() == second.keys()
    return [
        key
        for key in first
        if of_types(first[key], second[key])
        or of_values(first[key], second[key], Tolerance(), False).text
    ]


@pytest.mark.parametrize("name", WRITERS)
def test_only_the_array_with_a_changed_element_differs(tmp_path, name):
    changed = VALUES.copy()
    changed[-1, -1, -2] += 1
    first = summaries_of(tmp_path / "first", name, VALUES)
    assert different(first, summaries_of(tmp_path / "same", name, VALUES)) == []
    assert len(different(first, summaries_of(tmp_path / "changed", name, changed))) == 1
