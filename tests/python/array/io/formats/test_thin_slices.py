# SPDX-License-Identifier: Apache-2.0
"""Slices that need the same stored bytes share one read, in little memory."""

import os
import re
import subprocess
import sys
from pathlib import Path

import h5py
import numpy as np
import pytest
import tessera
import tessera.array as da
import tifffile
import xarray as xr
import zarr
from counting import io_of
from numpy.testing import assert_array_equal

PLANES = 0, 3, 41, 42, 97, 150


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def raw(values, chunks):
    values.astype(values.dtype.newbyteorder(">")).tofile("a.raw")
    return da.from_raw("a.raw", values.dtype.newbyteorder(">"), values.shape, chunks=chunks)


def npy(values, chunks):
    np.save("a.npy", values)
    return da.from_npy("a.npy", chunks)


def fortran(values, chunks):
    np.save("a.npy", values.T)
    return da.from_npy("a.npy", chunks[::-1]).T


def npy_stack(values, chunks):
    da.to_npy_stack("stack", da.from_array(values, (7, -1, -1)))
    return da.from_npy_stack("stack")


def hdf5(values, chunks, stored=None):
    with h5py.File("a.h5", "w") as file:
        file.create_dataset("x", data=values, chunks=stored)
    return da.from_hdf5("a.h5", "x", chunks=chunks)


def chunked_hdf5(values, chunks):
    return hdf5(values, (chunks[0], -1, -1), stored=(5, values.shape[1], 50))


def chunked_zarr(values, chunks):
    zarr.create_array("a.zarr", data=values, chunks=(5, values.shape[1], 50), overwrite=True)
    return da.from_zarr("a.zarr", chunks=(10, -1, -1))


def tiff(values, chunks):
    tifffile.imwrite("a.tif", values, photometric="minisblack")
    return da.open_store("a.tif").array()


def netcdf_files(values, chunks, **options):
    paths = [f"part{i}.nc" for i in range(6)]
    for path, part in zip(paths, np.array_split(values, 6), strict=True):
        xr.Dataset({"x": (("t", "y", "z"), part)}).to_netcdf(path, engine="netcdf4", **options)
    return xr.open_mfdataset(paths, combine="nested", concat_dim="t").x.data


def classic_netcdf_files(values, chunks):
    return netcdf_files(values, chunks, format="NETCDF3_64BIT", unlimited_dims="t")


ANY_DTYPE = raw, npy, fortran, npy_stack, hdf5, chunked_hdf5, chunked_zarr
CASES = [(opened, dtype) for opened in ANY_DTYPE for dtype in ("u1", "f2", "f8", "c8")]
CASES += [(opened, "f4") for opened in (tiff, netcdf_files, classic_netcdf_files)]


def cube(shape, dtype):
    values = np.random.default_rng(0).integers(250, size=shape, dtype="u1").astype(dtype)
    return values * (1 + 2j) if values.dtype.kind == "c" else values


def stored_bytes():
    return sum(path.stat().st_size for path in Path().rglob("*") if path.is_file())


def check_planes(x, values):
    def check():
        for made, plane in zip(tessera.compute(*(x[..., k] for k in PLANES)), PLANES, strict=True):
            assert_array_equal(made, values[..., plane])

    def check_list():
        assert_array_equal(x[..., [150, 3, 97]].compute(), values[..., [150, 3, 97]])

    x[:1, :1].compute()  # imports read files too
    for action in check, check_list:
        assert io_of(action)["rchar"] < 1.2 * stored_bytes()


@pytest.mark.parametrize(("opened", "dtype"), CASES)
def test_planes_across_the_fastest_axis_read_a_file_once(opened, dtype):
    values = cube((150, 200, 151), dtype)
    check_planes(opened(values, (25, 70, -1)), values)


@pytest.mark.parametrize("opened", [raw, npy, fortran, hdf5])
def test_planes_of_a_large_chunk_need_little_memory(opened):
    values = cube((300, 400, 151), "f8")
    x = opened(values, (-1, -1, -1))
    check_planes(x, values)
    with tessera.config.set(num_workers=2):
        plan = (x[..., 150] + x[..., 3] + x[..., 97]).explain()
    assert float(re.search(r"predicted peak (\S+) MiB", plan)[1]) * 2**20 < values.nbytes / 3


def test_distant_slices_do_not_read_what_lies_between():
    values = cube((60, 200, 151), "f8")
    x = raw(values, (-1, -1, -1))
    slices = x[0], x[1], x[59], x[:, 100]
    assert io_of(lambda: tessera.compute(*slices))["rchar"] < values.nbytes / 10


def random_index(rng, size):
    start, stop = sorted(rng.integers(size + 1, size=2).tolist())
    step = int(rng.choice([1, 1, 2, 3, 6, 50]))
    choices = slice(None), start % size, slice(start, stop, step), slice(stop, start, -step)
    return choices[rng.integers(4)]


def check_random_slices():
    rng = np.random.default_rng(0)
    for opened, dtype in CASES:
        values = cube((23, 18, 151), dtype)
        x = opened(values, tuple(int(rng.integers(n // 3, n + 9)) for n in values.shape))
        for _ in range(12):
            keys = [
                tuple(random_index(rng, n) for n in values.shape) for _ in range(rng.integers(2, 7))
            ]
            keys += [(..., int(k)) for k in rng.integers(151, size=rng.integers(4))]
            made = tessera.compute(*(x[key].T for key in keys))
            for one, key in zip(made, keys, strict=True):
                assert_array_equal(one, values[key].T, f"{opened.__name__} {dtype} {keys}")


@pytest.mark.parametrize("divisor", [1, 4096])
@pytest.mark.thorough(both_modes=True)
def test_random_slices_that_are_computed_together_have_their_values(tmp_path, divisor):
    paths = os.pathsep.join([str(Path(__file__).parent), *map(os.path.abspath, sys.path)])
    variables = os.environ | {"TESSERA_THRESHOLD_DIVISOR": str(divisor), "PYTHONPATH": paths}
    program = "import test_thin_slices; test_thin_slices.check_random_slices()"
    command = [sys.executable, "-m", "tessera", "-c", program]
    subprocess.run(command, cwd=tmp_path, env=variables, check=True)
