# SPDX-License-Identifier: Apache-2.0
"""Decoded chunks are kept between computes, and are never stale. Contiguous data has long runs."""

import contextlib
import mmap
import os
import subprocess
import sys
import time

import h5py
import numpy as np
import pytest
import tessera.array as da
import tifffile
import xarray as xr
import zarr
from counting import io_of
from daemons import PATIENCE
from tessera import _core
from tessera._runtime import sessions
from test_store_program import in_a_room  # noqa: F401

VALUES = np.random.default_rng(0).integers(999, size=(24, 96, 100)).astype("i4")
SETTLED_SECONDS = 0.05  # a younger file gets no stamp


def write_hdf5(values):
    with h5py.File("a.h5", "w") as file:
        file.create_dataset("x", data=values, chunks=(12, 96, 100), compression=1)
    time.sleep(SETTLED_SECONDS)


def write_zarr(values, **options):
    zarr.create_array("a.zarr", data=values, chunks=(12, 96, 100), overwrite=True, **options)


def write_tiff(values):
    tifffile.imwrite("a.tif", values, compression="zlib", photometric="minisblack")
    time.sleep(SETTLED_SECONDS)


FORMATS = {
    "hdf5": (write_hdf5, lambda: da.from_hdf5("a.h5", "x")),
    "zarr": (write_zarr, lambda: da.from_zarr("a.zarr")),
    "shards": (lambda x: write_zarr(x, shards=(24, 96, 100)), lambda: da.from_zarr("a.zarr")),
    "tiff": (write_tiff, lambda: da.open_store("a.tif").array()),
}


def check_steps(x, values):
    for step in [*range(0, 24, 3), 0, 1, 0, 1]:
        np.testing.assert_array_equal(x[step, 5:9].compute(), values[step, 5:9])


@pytest.mark.parametrize("kind", FORMATS)
def test_a_rewritten_file_gives_its_new_values(anywhere, kind):
    write, opened = FORMATS[kind]
    for values in VALUES, VALUES[::-1], VALUES.astype("u4"), VALUES.view("f4"):
        write(values)
        check_steps(opened(), values)


def test_a_changed_chunk_is_noticed_even_with_its_old_size_and_time(anywhere):
    write_zarr(VALUES)
    x, paths = da.from_zarr("a.zarr"), ["a.zarr/c/0/0/0", "a.zarr/c/1/0/0"]
    check_steps(x, VALUES)
    times = os.stat(paths[0])
    os.replace(paths[1], paths[0])
    os.utime(paths[0], ns=(times.st_atime_ns, times.st_mtime_ns))
    check_steps(x, np.concatenate([VALUES[12:], 0 * VALUES[12:]]))


def test_a_write_through_a_mapping_is_noticed():
    halves = np.stack([np.full((96, 100), 1 + step // 12, "i4") for step in range(24)])
    write_hdf5(halves)
    with h5py.File("a.h5") as file:
        first, second = (file["x"].id.get_chunk_info(i) for i in range(2))
    assert first.size == second.size
    old, new = (slice(one.byte_offset, one.byte_offset + one.size) for one in (first, second))
    with open("a.h5", "r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[old] = memory[old]  # later writes to these pages do not change the file's times
        time.sleep(SETTLED_SECONDS)
        check_steps(da.from_hdf5("a.h5", "x"), halves)
        memory[old] = memory[new]
        check_steps(da.from_hdf5("a.h5", "x"), np.full_like(halves, 2))


LOOP = """
import tessera.array as da
x = da.from_hdf5("a.h5", "x")
x[0].sum().compute()
def read(): return int(open("/proc/self/io").read().split()[1])
before = read()
total = sum(int(x[step].sum().compute()) for step in range(24))
print(total, read() - before)
"""


def run_loop(size):
    variables = os.environ | ({"TESSERA_CHUNK_CACHE": size} if size else {})
    command = [sys.executable, "-c", LOOP]
    return subprocess.run(
        command, env=variables, capture_output=True, text=True, timeout=PATIENCE, check=False
    )


@pytest.mark.parametrize(("size", "low", "high"), [(None, 0, 3), ("0", 11, 14), ("100kB", 11, 14)])
def test_a_loop_reads_a_chunk_once_if_the_cache_can_hold_it(size, low, high):
    write_hdf5(VALUES)
    total, count = map(int, run_loop(size).stdout.split())
    assert total == VALUES.sum() and low < count / os.path.getsize("a.h5") < high


def test_the_cache_follows_the_limit_of_the_session_that_computes():
    values = np.random.default_rng(2).integers(999, size=(12, 1000, 500)).astype("i4")
    with h5py.File("a.h5", "w") as file:
        file.create_dataset("x", data=values, chunks=(1, 1000, 500), compression=1)
    time.sleep(SETTLED_SECONDS)
    assert da.ones(3).sum().compute() == 3  # in the default session, which has no limit
    limited = _core.Session("embedded", memory_limit=80_000_000)
    with contextlib.closing(limited), sessions.using(limited):
        total = da.from_hdf5("a.h5", "x").sum()
        counts = [io_of(total.compute)["rchar"] for _ in range(3)]
    assert min(counts) > 0.9 * os.path.getsize("a.h5")


@pytest.mark.parametrize("index", [np.s_[::2, ::3], np.s_[:, 7], np.s_[:, :50, 1::4]])
def test_explain_counts_the_whole_chunks_that_a_slice_decodes(index):
    write_hdf5(VALUES)
    assert "reads 900.0 KiB from files" in da.from_hdf5("a.h5", "x")[index].sum().explain()


def test_an_invalid_size_is_an_error():
    write_hdf5(VALUES)
    assert "TESSERA_CHUNK_CACHE" in run_loop("plenty").stderr


@pytest.mark.parametrize("dtype", ["u1", "f4", "f8"])
def test_tiles_of_a_contiguous_variable_are_read_and_written_in_long_runs(dtype):
    values = np.random.default_rng(1).integers(99, size=(9, 200, 1001)).astype(dtype)
    xr.Dataset({"v": (("t", "y", "x"), values)}).to_netcdf("in.nc")
    with xr.open_dataset("in.nc", chunks={"y": 45, "x": 47}, chunked_array_type="tessera") as data:
        (data + 1).to_netcdf("warm.nc")
        counts = io_of(lambda: (data + 1).to_netcdf("out.nc"))
    np.testing.assert_array_equal(xr.load_dataset("out.nc").v, values + 1)
    short_runs = 9 * 200 * 22
    assert counts["syscr"] + counts["syscw"] < short_runs / 10
    assert counts["wchar"] < 1.1 * values.nbytes
