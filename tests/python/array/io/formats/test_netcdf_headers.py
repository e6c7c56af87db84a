# SPDX-License-Identifier: Apache-2.0
"""The root of a NetCDF-4 file is described without libhdf5, which still describes other groups."""

import subprocess
import sys

import h5netcdf.legacyapi
import netCDF4
import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE

DTYPES = ["i1", "u1", "i2", "u2", "i4", "u4", "i8", "u8", "f4", "f8"]
STORAGES = [
    {},
    {"zlib": True, "complevel": 3, "shuffle": True},
    {"fletcher32": True, "fill_value": 7},
    {"fill_value": False},
]
WRITERS = {"netCDF4": netCDF4.Dataset, "h5netcdf": h5netcdf.legacyapi.Dataset}


def add_attributes(node, rng, count):
    for i in range(count):
        dtype = rng.choice(DTYPES)
        choices = [
            rng.integers(100, size=rng.integers(2, 5)).astype(dtype),
            np.dtype(dtype).type(i % 100),
            "text " * int(rng.integers(1, 9)),
            "größer",
            ["one", "", "three"],
            "long " * 1000,  # which does not fit into a block of the heap
        ]
        choice = rng.choice(len(choices), p=[0.3, 0.3, 0.25, 0.05, 0.05, 0.05])
        node.setncattr(f"z{rng.integers(1000)}_{i}", choices[choice])


def fill(group, seed, variable_count, attribute_count):
    """Some variables have fewer records than others, and some are never written."""
    rng = np.random.default_rng(seed)
    sizes = {"time": 5, "y": 3, "x": 4}
    for name, size in sizes.items():
        group.createDimension(name, None if name == "time" else size)
    group.createVariable("time", "f8", ("time",))[:5] = np.arange(5)
    group.createVariable("x", "i4", ("x",))[:] = np.arange(4)
    group.createVariable("y", "f4", ("x",))[:] = np.arange(4)  # which is not the coordinate
    group.createVariable("label", "S1", ("y", "x"))
    add_attributes(group, rng, attribute_count)
    for i in range(variable_count):
        dims = tuple(name for name in sizes if rng.random() < 0.6)
        options = dict(STORAGES[rng.integers(len(STORAGES))]) if dims else {}
        dtype = np.dtype(rng.choice(DTYPES))
        if isinstance(group, netCDF4.Dataset) and dtype.itemsize > 1 and rng.random() < 0.3:
            dtype, options["endian"] = dtype.newbyteorder(">"), "big"
        elif options.get("fill_value") is False and not isinstance(group, netCDF4.Dataset):
            options = {}
        variable = group.createVariable(f"v{rng.integers(1000)}_{i}", dtype, dims, **options)
        add_attributes(variable, rng, rng.integers(12))
        shape = [rng.integers(1, 6) if name == "time" else sizes[name] for name in dims]
        if rng.random() < 0.9 or "fill_value" in options:
            variable[tuple(map(slice, shape))] = rng.integers(100, size=shape)


def fields(entry):
    return {key: repr(x) for key, x in vars(entry).items() if key not in ("name", "_dataset")}


# The numbers of variables and attributes. The larger ones need trees of one and two more levels.
@pytest.mark.parametrize("writer", WRITERS)
@pytest.mark.parametrize(
    "counts",
    [(3, 2), (12, 40), *(pytest.param(x, marks=pytest.mark.thorough) for x in [(0, 0), (60, 900)])],
)
def test_the_root_is_described_like_a_group(tmp_path, writer, counts):
    for name in "root", "group":
        with WRITERS[writer](tmp_path / name, "w") as file:
            fill(file if name == "root" else file.createGroup("g"), counts[0], *counts)
    ours, theirs = da.open_store(tmp_path / "root"), da.open_store(tmp_path / "group", "g")
    assert fields(ours) == fields(theirs)
    with netCDF4.Dataset(tmp_path / "root") as file:
        file.set_auto_maskandscale(False)
        assert ours.ordered_members == tuple(file.variables)
        assert list(ours.attrs) == file.ncattrs()
        for name, variable in file.variables.items():
            entry = ours[name]
            assert fields(entry) == fields(theirs[name])
            assert (entry.dimensions, entry.shape) == (variable.dimensions, variable.shape)
            assert list(entry.attrs) == variable.ncattrs()
            if not entry.refusal:
                np.testing.assert_array_equal(entry.array(), theirs[name].array())


DESCRIBE = """
import sys
import tessera.array as da

for path in sys.argv[1:]:
    root = da.open_store(path)
    count = len([root[name] for name in root])
    print(count, "libhdf5" in open("/proc/self/maps").read())
"""


def test_usual_files_do_not_need_the_library(tmp_path):
    for name, writer in WRITERS.items():
        with writer(tmp_path / name, "w") as file:
            fill(file, 1, 10, 40)
    with netCDF4.Dataset(tmp_path / "other", "w") as file:
        file.createGroup("g")
    paths = [tmp_path / name for name in (*WRITERS, "other")]
    printed = subprocess.check_output([sys.executable, "-c", DESCRIBE, *paths], timeout=PATIENCE)
    assert printed.splitlines() == [b"14 False", b"14 False", b"1 True"]


def description(path):
    try:
        root = da.open_store(path)
        return [fields(root), *(fields(root[name]) for name in root)]
    except ValueError, OSError:
        return None


def contents(entries):
    return {(one["attrs"], one["dtype"], one["chunks"]) for one in entries}


def test_damage_to_a_header_never_changes_its_attributes(tmp_path, rounds):
    with netCDF4.Dataset(path := tmp_path / "a.nc", "w") as file:
        fill(file, 2, 10, 12)
    intact, whole = description(path), path.read_bytes()
    signatures = b"OHDR", b"OCHK", b"FRHP", b"FHDB", b"BTHD", b"BTLF"
    starts = [at for at in range(len(whole)) if whole[at : at + 4] in signatures]
    rng, noticed = np.random.default_rng(0), 0
    for turn in range(rounds(180)):
        damaged = bytearray(whole)
        damaged[rng.choice(starts) + rng.integers(30)] ^= 1 << rng.integers(8)
        (path := tmp_path / f"{turn}.nc").write_bytes(damaged)
        found = description(path)
        noticed += found != intact
        described = [one for one in found or () if one["refusal"] == "None"]
        assert contents(described) <= contents(intact)
    assert noticed > rounds(180) // 4
