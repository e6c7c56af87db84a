# SPDX-License-Identifier: Apache-2.0
"""A written file is read back in each format, so that one changed element is a difference."""

import gzip
import json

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


def verdict(folder, name, write, first, second):
    runs = []
    for number, value in enumerate((first, second)):
        earlier, path = Earlier(), folder / f"{number}-{name}"
        write(path, value)
        runs.append({key: summarize(source) for key, source in file_parts(str(path), earlier)})
    theirs, ours = runs
    if theirs.keys() != ours.keys() or any(of_types(theirs[key], ours[key]) for key in ours):
        return "different"
    found = [of_values(theirs[key], ours[key], Tolerance(), False) for key in ours]
    if any(x.is_certain for x in found):
        return "different"
    return "not compared" if any(x.text for x in found) else "equal"


def table(**options):
    return lambda path, values: pd.DataFrame(values).rename(columns=str).to_csv(path, **options)


TEXTS = {
    "no-header.csv": lambda path, values: np.savetxt(path, values, delimiter=","),
    "comments.dat": lambda path, values: np.savetxt(path, values, "%25.16g", header="a\nb 1.5"),
    "one-line.txt": lambda path, values: values.tofile(path, " "),
    "semicolons.csv": table(sep=";"),
    "decimal-commas.csv": table(sep=";", decimal=",", index=False),
    "tabs.tsv": table(sep="\t", header=False),
    "quoted.csv": table(sep="|", quoting=1, lineterminator="\r\n"),
    "packed.csv.gz": table(),
    "complex.txt": lambda path, values: np.savetxt(path, values * (1 - 2j)),
    "nested.json": lambda path, values: path.write_text(json.dumps({"v": values.tolist()})),
}


@pytest.mark.parametrize("rows", [5, 300])
@pytest.mark.parametrize("name", TEXTS)
def test_a_text_may_differ_by_rounding_whatever_its_layout(tmp_path, name, rows):
    values = np.random.default_rng(rows).normal(size=(rows, 3)) * [1, 1e-7, 1e5]
    changed = values.copy()
    changed[-2, 0] *= 1.01
    assert verdict(tmp_path, name, TEXTS[name], values, np.nextafter(values, np.inf)) == "equal"
    assert verdict(tmp_path, f"b-{name}", TEXTS[name], values, changed) != "equal"


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ("007", "7", "different"),
        ("7", "7.0", "different"),
        ("1.5;10000000000001", "1.5;10000000000002", "different"),
        ("1,100000000000001", "1,100000000000002", "different"),
        ("NA", "nan", "different"),
        ("True", "TRUE", "different"),
        ("a,1.5", "a;1.5", "different"),
        ("1.5,", ",1.5", "different"),
        ("v1.10", "v1.1", "different"),
        ("10.1.0", "10.10.0", "different"),
        ("12e0300", "12e300", "different"),
        ("1e999", "2e999", "different"),
        ("K\xf6ln,2.5", "K\xf8ln,2.5", "different"),
        ("0.5", "0.6", "different"),
        ("12.345", "12.347", "different"),
        ("12.345", "12.346", "not compared"),
        ("a  -0.000 b", "a   0.000 b", "equal"),
        ("The mean is 0.30000000000000004.", "The mean is 0.3.", "equal"),
        ("1e-05,2.5km", "1.0000000000000001e-05,2.5000000000000004km", "equal"),
    ],
)
@pytest.mark.parametrize("name", ["plain.csv", "packed"])
def test_only_numbers_with_a_fraction_or_an_exponent_have_a_tolerance(
    tmp_path, name, first, second, expected
):
    def write(path, line):
        data = f"code\n{line}\n".encode("latin-1")
        path.write_bytes(gzip.compress(data) if name == "packed" else data)

    assert verdict(tmp_path, name, write, first, second) == expected


def tagged_hdf5(path, value):
    with h5py.File(path, "w") as file:
        file.create_group("run").attrs["note"] = value
        file["x"], file["v"] = np.arange(3), np.ones(3)
        file["x"].make_scale()
        file["v"].dims[0].attach_scale(file["x"])


def tagged_raster(path, value):
    geotiff(path, VALUES)
    with rasterio.open(path, "r+") as file:
        file.update_tags(2, note=value)


@pytest.mark.parametrize(("name", "write"), [("a.h5", tagged_hdf5), ("a.tif", tagged_raster)])
def test_the_attributes_of_groups_and_bands_are_compared(tmp_path, name, write):
    assert verdict(tmp_path, name, write, 0.1 + 0.2, 0.3) == "equal"
    assert verdict(tmp_path, f"b{name}", write, 0.31, 0.3) == "different"
    assert verdict(tmp_path, f"c{name}", write, "up", "down") == "different"
