# SPDX-License-Identifier: Apache-2.0
"""Arrays in the other byte order, as writers of FITS files make them."""

import h5py
import numpy as np
import pytest
import tessera.array as da
from numpy.testing import assert_allclose, assert_array_equal
from tessera.distributed import Client

DATA = np.arange(1, 25).reshape(6, 4)
CHUNKS = ((1, 5), (3, 1))
DTYPES = ["i2", "u4", "i8", "f2", "f4", "f8", "c8", "c16", "M8[s]", "U3"]


def check(x, expected):
    found = x.compute()
    assert x.dtype == found.dtype == expected.dtype
    assert (found.shape, found.tobytes()) == (expected.shape, expected.tobytes())


def other(dtype):
    return np.dtype(dtype).newbyteorder("S")


@pytest.mark.parametrize("dtype", DTYPES)
def test_astype_and_view_give_the_bytes_of_numpy(dtype):
    values = DATA.astype(dtype)
    x, kind = da.from_array(values, CHUNKS), other(dtype)
    check(x.astype(kind), values.astype(kind))
    check(x.astype(kind)[::-1, 1:].T, values.astype(kind)[::-1, 1:].T)
    check(x.astype(kind).astype(dtype), values)
    check(x.view(kind), values.view(kind))
    check(x.view(kind).view(dtype), values)
    check(x.astype(kind).view("u1"), values.astype(kind).view("u1"))
    check(x.view("u1").view(kind), values.view(kind))
    check(x.astype(kind).view(other("u2")), values.astype(kind).view(other("u2")))


@pytest.mark.parametrize("is_declared", [True, False])
def test_a_function_on_chunks_makes_the_other_order(is_declared):
    kind = other("f4")
    x = da.from_array(DATA, CHUNKS).map_blocks(
        lambda block: block.astype(kind), dtype=kind if is_declared else None
    )
    check(x, DATA.astype(kind))
    check(x.persist().view("u4"), DATA.astype(kind).view("u4"))


def written(x):
    """Store `x` in big-endian memory, by swapping its bytes if it is not in that order."""
    if x.dtype.str[0] == "<":
        x = x.map_blocks(np.ndarray.byteswap).view(other(x.dtype))
    memory = bytearray(x.nbytes)
    x.store(np.ndarray(x.shape, x.dtype, memory), lock=True)
    return bytes(memory)


@pytest.mark.parametrize("dtype", ["<i2", ">i2", "<f4", ">f4", ">f8"])
def test_an_image_is_written_in_big_endian_order(dtype):
    x, big = da.from_array(DATA.astype(dtype), CHUNKS), np.dtype(dtype).newbyteorder(">")
    assert written(x) == written(x.astype(big)) == DATA.astype(big).tobytes()
    assert written(x[1:] * 2) == (DATA[1:] * 2).astype(big).tobytes()


def test_an_image_is_written_from_a_cluster():
    with Client(n_workers=1, threads_per_worker=1, dashboard_address=None):
        assert written(da.from_array(DATA, CHUNKS) / 2) == (DATA / 2).astype(">f8").tobytes()


def test_a_view_of_converted_memory_is_refused():
    with pytest.raises(TypeError, match="other byte order"):
        da.from_array(DATA.astype(other("f8")), CHUNKS)[1:].view(other("f8"))


@pytest.mark.parametrize(
    "work",
    [
        lambda xp, x: x * 2 + x.std(0),
        lambda xp, x: x @ x.T,
        lambda xp, x: x.cumsum(1),
        lambda xp, x: x[x > 7],
        lambda xp, x: x.argmax(1),
        lambda xp, x: xp.concatenate([x, x + 1]),
        lambda xp, x: xp.sort(-x, 0),
        lambda xp, x: xp.sort(x, 0),
        lambda xp, x: xp.median(x, 0),
        lambda xp, x: xp.quantile(x, 0.3, 0),
        lambda xp, x: xp.unique(x),
        lambda xp, x: xp.pad(x, 1, "reflect"),
        lambda xp, x: xp.diff(x),
        lambda xp, x: xp.histogram(x, 3, (0, 30))[0],
        lambda xp, x: xp.fft.rfft(x),
        lambda xp, x: xp.linalg.norm(x),
        lambda xp, x: xp.where(x > 3, x, 0),
        lambda xp, x: xp.zeros_like(x),
        lambda xp, x: xp.asarray(x, "f4"),
        lambda xp, x: xp.ma.masked_less(x, 3).filled(0),
    ],
)
def test_operations_see_the_values(work):
    kind = other("f8")
    assert_allclose(work(da, da.from_array(DATA, (4, 4)).astype(kind)), work(np, DATA.astype(kind)))


def test_files_get_the_values(tmp_path):
    x = da.from_array(DATA, 2).astype(other("f4"))
    x.to_zarr(tmp_path / "a.zarr")
    assert_array_equal(da.from_zarr(tmp_path / "a.zarr"), DATA)
    da.to_npy_stack(tmp_path / "stack", x)
    assert_array_equal(da.from_npy_stack(tmp_path / "stack"), DATA)
    x.to_npy(tmp_path / "a.npy")
    assert_array_equal(np.load(tmp_path / "a.npy"), DATA)
    x.to_hdf5(tmp_path / "a.h5", "/x")
    with h5py.File(tmp_path / "a.h5") as file:
        assert_array_equal(file["x"], DATA)


@pytest.mark.parametrize("how", ["memory", "mapped", "function", "cast"])
def test_subarrays_of_records_may_be_big_endian(anywhere, tmp_path, how):
    dtype = np.dtype([("flag", "u1"), ("wind", ">f4", (3,)), ("lines", [("count", ">u2")], (2,))])
    records = np.memmap(tmp_path / "records", dtype, "w+", shape=5)
    records["wind"], records["lines"]["count"] = [280, 280.5, 281], 7
    x = da.from_array(records if how == "mapped" else np.array(records), 2)
    if how == "function":
        x = x.map_blocks(np.asarray, dtype, dtype=dtype)
    elif how == "cast":
        x = x.astype(dtype)
    assert x["wind"].mean().compute() == 280.5
    assert x["lines"]["count"].sum().compute() == 70
