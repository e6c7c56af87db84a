# SPDX-License-Identifier: Apache-2.0
"""A pickle of a lazy array holds its expression, and gives the same elements in another process."""

import gc
import pickle
import subprocess
import sys
import zlib

import numpy as np
import pytest
import tessera
import tessera.array as da
from grids import check
from tessera.distributed import Client

DATA = np.arange(1.0, 25.0).reshape(6, 4)
CHUNKS = ((1, 5), (3, 0, 1))


def expressions(room):
    """Arrays of all kinds of steps, each with its elements."""
    np.save(room / "a.npy", DATA)
    x = da.from_array(DATA, CHUNKS)
    da.to_zarr(x.rechunk(3), room / "a.zarr")
    random = da.random.default_rng(1).normal(size=(5, 3), chunks=2)
    offset = np.arange(4.0)
    yield from (
        (x.astype(dtype)[::-1, 1:], DATA.astype(dtype)[::-1, 1:])
        for dtype in ("?", "i1", "u8", "f2", "c8", "m8[s]")
    )
    yield from (
        (da.from_array(DATA.astype(dtype), 3), DATA.astype(dtype))
        for dtype in ("?", "f2", "c16", "U5", "M8[D]")
    )
    yield da.from_array(np.array(2.0)) + da.full(3, 7) + da.arange(3), np.arange(9.0, 12.0)
    yield (x @ x.T).var(0), (DATA @ DATA.T).var(0)
    yield random * 2, random.compute() * 2
    yield da.from_npy(room / "a.npy") + da.from_zarr(room / "a.zarr"), 2 * DATA
    yield da.sort(x.ravel()[::-1]).cumsum(), DATA.cumsum()
    yield x[x > 20], DATA[DATA > 20]
    yield (x * 1j).persist().imag + x.persist(), 2 * DATA
    yield x.rechunk((2, 4)).map_blocks(lambda block: block + offset), DATA + offset
    yield da.from_delayed(tessera.delayed(np.arange)(3), (np.nan,), int), np.arange(3)
    yield da.ma.masked_less(x, 3).sum(0), DATA.sum(0) - [1, 2, 0, 0]


def test_another_process_computes_the_same(tmp_path):
    arrays, want = zip(*expressions(tmp_path), strict=True)
    code = "import pickle, sys, tessera; x = pickle.load(sys.stdin.buffer); "
    code += "pickle.dump(tessera.compute(*x), sys.stdout.buffer)"
    got = subprocess.check_output(
        [sys.executable, "-c", code], input=pickle.dumps(arrays), timeout=120
    )
    for one, other in zip(pickle.loads(got), want, strict=True):
        assert one.dtype == other.dtype
        np.testing.assert_array_equal(
            one, other
        ) if one.dtype.kind != "f" else np.testing.assert_allclose(one, other, rtol=1e-14)


@pytest.mark.direct
def test_nothing_runs_and_the_copy_outlives_the_original():
    state = {"factor": 2, "calls": 0}

    def scaled(block):
        state["calls"] += 1
        return block * state["factor"]

    x = da.from_array(DATA, CHUNKS).map_blocks(scaled, meta=DATA[:0])
    copy = pickle.loads(pickle.dumps(x))
    assert state["calls"] == 0 and copy.chunks == CHUNKS
    state["factor"] = 3
    check(copy + x, 5 * DATA)
    del x
    gc.collect()
    check(copy, 2 * DATA)


def test_the_size_does_not_depend_on_the_shape():
    x = da.random.random((10**6, 10**6), chunks=1000)
    assert len(pickle.dumps((x - x.mean(0)).std())) < 2000


def test_a_long_chain():
    x = da.zeros(2)
    for _ in range(20000):
        x = x + 1
    check(pickle.loads(pickle.dumps(x)), np.full(2, 20000.0))


def test_damage_is_refused():
    rebuild, (packed, *rest) = da.ones(3).sum().__reduce_ex__(5)
    words = bytearray(zlib.decompress(packed))
    words[100] ^= 1
    with pytest.raises(ValueError, match="damaged"):
        rebuild(zlib.compress(words), *rest)


def test_on_a_cluster():
    outside = da.ones(3, chunks=1)
    with Client(dashboard_address=None, timeout=120):
        x = da.from_array(DATA, CHUNKS).map_blocks(lambda block: block * outside.shape[0])
        check(pickle.loads(pickle.dumps(x + x.persist())), 6 * DATA)
        with pytest.raises(ValueError, match="persisted on a cluster"):
            pickle.dumps(da.zeros(2**28 + 1, dtype="u1").persist())
