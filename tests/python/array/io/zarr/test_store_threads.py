# SPDX-License-Identifier: Apache-2.0
"""Stored chunks that threads share, and cached indexes of HDF5, against h5py and zarr-python."""

import contextlib
import fcntl
import os
import re
import time

import h5py
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from tessera import _core
from tessera._runtime import sessions
from test_zarr import equal

A = np.random.default_rng(0).integers(1, 1000, size=(150, 90, 101)).astype("f8")
CHUNKS, SHARDS = (4, 32, 50), (64, 64, 100)
KEYS = [np.s_[:], np.s_[3:141, 31:, 7:], np.s_[1::3, 5::2], np.s_[2::9, 1::32, 49::7]]


@contextlib.contextmanager
def threads(count):
    with contextlib.closing(_core.Session("embedded", count)) as session, sessions.using(session):
        yield


@pytest.fixture(autouse=True)
def idle_threads():
    with threads(7):
        yield


@contextlib.contextmanager
def writing(path, mode="w", **options):
    with h5py.File(path, mode, **options) as file:
        yield file
    time.sleep(0.02)  # the index of a newer file is not cached


def read(path, name="a", chunks=-1):
    return da.from_hdf5(path, name, chunks=chunks)


def files_of(path):
    return {x.relative_to(path): x.read_bytes() for x in path.rglob("*") if x.is_file()}


@pytest.mark.parametrize("libver", ["earliest", "v110"])
@pytest.mark.parametrize(
    "settings",
    [{}, {"dtype": ">f8"}, {"chunks": CHUNKS}, {"chunks": CHUNKS, "compression": "lzf"}],
)
def test_datasets_of_one_file_are_read_repeatedly(tmp_path, libver, settings):
    holed = np.where(np.arange(150)[:, None, None] < 70, -A, 5)
    with writing(tmp_path / "f.h5", libver=libver) as file:
        file.create_dataset("a", data=A, **settings)
        file.create_dataset("b", A.shape, fillvalue=5, **{"dtype": "f8"} | settings)[:70] = -A[:70]
    a, b = read(tmp_path / "f.h5"), read(tmp_path / "f.h5", "b", (8, -1, -1))
    for key in reversed(KEYS):
        assert np.array_equal(a[key].compute(), A[key])
        assert np.array_equal(b[key].compute(), holed[key])


def test_an_index_may_be_larger_than_the_cache(tmp_path):
    a = np.arange(140_000, dtype="i4")
    with writing(tmp_path / "f.h5") as file:
        dataset = file.create_dataset("a", a.shape, a.dtype, chunks=(1,))
        for start in range(0, a.size, 1000):
            dataset[start : start + 1000] = a[start : start + 1000]
    x = read(tmp_path / "f.h5", chunks=10_000)
    equal(x, a)
    equal(x[::61], a[::61])


def test_a_cached_index_neither_blocks_nor_hides_a_writer(tmp_path):
    path = tmp_path / "f.h5"
    with writing(path) as file:
        file.create_dataset("a", data=A, chunks=CHUNKS)
    x, before = read(path), path.stat()
    equal(x, A)

    with path.open("rb") as locked, pytest.raises(OSError, match="open for writing"):
        fcntl.flock(locked, fcntl.LOCK_EX | fcntl.LOCK_NB)
        x.compute()
    with h5py.File(path, "w") as file:  # the same values at other offsets
        dataset = file.create_dataset("a", A.shape, A.dtype, chunks=CHUNKS)
        dataset[80:], dataset[:80] = A[80:], A[:80]
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

    with pytest.raises(ValueError, match="has changed"):
        x.compute()
    equal(read(path), A)


def test_a_damaged_node_of_an_index_fails_only_its_own_chunks(tmp_path):
    path, a = tmp_path / "f.h5", np.arange(100.0)
    with writing(path) as file:
        file.create_dataset("a", data=a, chunks=(1,))
    data = bytearray(path.read_bytes())
    leaves = [at.start() for at in re.finditer(b"TREE\x01\x00", data)]
    last = max(leaves, key=lambda at: data[at + 32])  # by the offset in its first key
    data[last + 6 : last + 8] = b"\xff\xff"  # the number of children
    path.write_bytes(data)
    time.sleep(0.02)
    x, first_lost = read(path, chunks=1), data[last + 32]

    for _ in range(2):
        equal(x[:first_lost], a[:first_lost])
        with pytest.raises(ValueError, match="damaged"):
            x[first_lost].compute()


def test_the_first_damaged_chunk_of_a_task_is_reported(tmp_path):
    with writing(tmp_path / "f.h5") as file:
        dataset = file.create_dataset("a", data=A, chunks=(4, 90, 101), compression=1)
        for start in (80, 148):
            dataset.id.write_direct_chunk((start, 0, 0), b"damage")
    zarr.create_array(tmp_path / "z", data=A, chunks=(4, 90, 101))
    for number in (20, 37):
        (tmp_path / f"z/c/{number}/0/0").write_bytes(b"damage")

    for x in read(tmp_path / "f.h5"), da.from_zarr(tmp_path / "z", chunks=-1):
        with pytest.raises(ValueError, match=r"20.0.0: damaged"):
            x.compute()


@pytest.mark.parametrize("shards", [None, SHARDS])
def test_one_task_reads_many_chunks_of_zarr(tmp_path, shards):
    a = A.copy()
    a[60:130, :70] = 0  # missing chunks and a missing shard
    zarr.create_array(tmp_path, data=a, chunks=CHUNKS, shards=shards)
    for key in KEYS:
        equal(da.from_zarr(tmp_path, chunks=-1)[key], a[key])


def test_a_shard_has_the_same_bytes_for_any_number_of_threads(tmp_path):
    a, region = A.copy(), np.s_[9:117, 40:70, 55:90]
    a[20:30] = 0
    expected = a.copy()
    expected[region] = -A[region]
    for count in (1, 2, 7):
        path = tmp_path / str(count)
        target = zarr.create_array(path, shape=a.shape, dtype=a.dtype, chunks=CHUNKS, shards=SHARDS)
        with threads(count):
            da.from_array(a).to_zarr(target)
            da.from_array(-A[region]).to_zarr(target, region=region)
        assert np.array_equal(target[:], expected)
        assert files_of(path) == files_of(tmp_path / "1")


def save(path, size, **options):
    ds = xr.Dataset({"a": (("x", "y"), da.ones((size, 6), chunks=1))})
    ds.to_zarr(path, consolidated=False, **{"mode": "w"} | options)


def test_xarray_overwrites_only_its_group_and_follows_no_link(tmp_path):
    store = tmp_path / "store"
    save(store, 8, group="old")
    save(store, 3, group="kept")
    (store / "old/a/c/link").symlink_to(store / "kept")
    (store / "link").symlink_to(store / "kept")
    kept = files_of(store / "kept")

    save(store, 3, group="old")
    with pytest.raises(OSError):
        save(store, 1, group="link")
    with pytest.raises(ValueError, match="read-only"):
        save(zarr.storage.LocalStore(store, read_only=True), 1)

    assert files_of(store / "old") == files_of(store / "kept") == kept
