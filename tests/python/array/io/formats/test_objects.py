# SPDX-License-Identifier: Apache-2.0
"""Objects that are read and written by slices, delayed calls, and chunks as users write them."""

import threading

import h5py
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray
from grids import GRIDS, check
from places import Source
from tessera import delayed
from tessera.array._base.chunks import normalize_chunks
from xarray.core import indexing

DATA = np.arange(30).reshape(5, 6)


class Sliced:
    def __init__(self, data):
        self.data, self.shape, self.dtype = data, data.shape, data.dtype
        self.keys, self.lock = [], threading.Lock()

    def __getitem__(self, key):
        assert self.lock.locked()
        self.keys.append(key)
        return self.data[key]


@pytest.mark.parametrize(("shape", "chunks"), GRIDS)
def test_what_is_read_is_stored(shape, chunks):
    source = Sliced(np.random.default_rng(1).random(shape).astype(">f4"))
    target = np.zeros(shape, "float32")
    stored = da.store(da.from_array(source, chunks, lock=source.lock), target, return_stored=True)
    np.testing.assert_array_equal(target, source.data)
    check(stored, target)


def test_only_chunks_that_are_needed_are_read():
    source = Sliced(DATA)
    x = da.from_array(source, (2, 3), lock=source.lock)
    assert source.keys.pop() == (slice(0, 0), slice(0, 0))  # which tells whether it has a mask
    check((x + 1)[4, :2], DATA[4, :2] + 1)
    assert source.keys == [(slice(4, 5), slice(0, 2))]


@pytest.mark.parametrize(
    "key", [5, np.s_[:, -1], np.s_[3:17:4, None, 29:2:-9], np.s_[-2, 7], np.s_[9:11, 8:12]]
)
def test_a_small_slice_reads_only_its_elements(key):
    data = np.arange(600).reshape(20, 30)
    source = Source(data)
    x = da.from_array(source, (10, (7, 0, 13, 10)))
    assert x[key].name == x.copy()[key].name
    check(x[key], data[key])
    assert source.count == data[key].size


class Backend(xarray.backends.BackendArray):
    """Dask's tokenize unpickles it, which would give a local class copies of its closures."""

    def __init__(self, source):
        self.source, self.shape, self.dtype = source, source.shape, source.dtype

    def __getitem__(self, key):
        support = indexing.IndexingSupport.BASIC
        return indexing.explicit_indexing_adapter(key, self.shape, support, self.source.__getitem__)


def test_a_selection_of_xarray_reads_only_its_elements():
    source = Source(np.arange(600).reshape(20, 30))
    data = indexing.LazilyIndexedArray(Backend(source))
    lazy = xarray.DataArray(xarray.Variable(("t", "x"), data))
    column = lazy.chunk({"t": 5}, chunked_array_type="tessera").isel(x=3)
    check(column.data, source.data[:, 3])
    assert source.count == 20


def test_slices_of_slices_and_large_slices():
    data = np.arange(600).reshape(20, 30)
    source = Source(data)
    x = da.from_array(source, 10)
    check(x[2:6][1:2, ::7], data[2:6][1:2, ::7])
    assert source.count == 5
    check(x[1:] - x[:-1], data[1:] - data[:-1])
    assert source.count == 5 + data.size  # the two share their reads
    x[3] = -1
    check(x[3], np.full(30, -1))


def test_regions_are_written_when_asked():
    x, target, want = da.from_array(DATA, 2), np.zeros((2, 12, 8)), np.zeros((2, 12, 8))
    regions = [np.s_[0, 1:11:2, -6:], np.s_[1, :5, :6]]
    later = da.store([x, -x], [target, delayed(target)], regions=regions, compute=False)
    assert not target.any()
    later.compute()
    want[regions[0]], want[regions[1]] = DATA, -DATA
    np.testing.assert_array_equal(target, want)
    with pytest.raises(ValueError, match="does not fit"):
        x.store(target, regions=np.s_[0, :4])


def test_delayed_calls_run_once_and_late():
    log = []

    @delayed(nout=2)
    def load(count):
        log.append(count)
        return np.arange(count), count

    line, count = load(4)
    x = da.from_delayed(1 - line * count, (4,), int)
    assert log == []
    check(x, [1, -3, -7, -11])
    assert tessera.compute({"sum": line.sum()}, [count]) == ({"sum": 6}, [4]) and log == [4, 4]


def test_arrays_and_delayed_calls_read_each_other():
    x = da.from_array(DATA, 3)
    assert delayed(sum)([part.sum() for part in x.to_delayed().flat]).compute() == DATA.sum()
    check(da.from_delayed(delayed(np.flip)(x), x.shape, x.dtype), np.flip(DATA))
    assert sum([1] * 1200, delayed(0)).compute() == 1200
    with pytest.raises(ZeroDivisionError):
        (1 / delayed(0)).compute()


def test_automatic_chunks_are_made_of_those_before():
    assert normalize_chunks("auto", (100, 7), 400, "int8", (12, 7)) == ((48, 52), (7,))
    assert normalize_chunks(("80B", 5), (5, 5), dtype=float) == ((2, 2, 1), (5,))
    for shape in (3000, 3000), (1445, 1450), (500, 7, 500, 500):
        assert normalize_chunks("auto", shape, dtype=float) == da.zeros(shape).chunks
    assert normalize_chunks({0: 2e0}, (3, 0)) == ((2, 1), (0,))
    assert da.ones(220).rechunk(100, balance=True).chunks == ((110, 110),)
    with tessera.config.set({"array.chunk-size": "80B"}, scheduler="threads"):
        assert da.ones(25).chunks == ((10, 10, 5),)
    assert da.ones(25).chunks == ((25,),)
    for wrong in (0, -2, 1.5, ((1, 1),), {1: 1}, "much"):
        with pytest.raises(ValueError):
            normalize_chunks(wrong, (3,), dtype=float)


def test_datasets_of_h5py_are_written_and_read(tmp_path):
    x = da.from_array(DATA, 4)
    x.to_hdf5(tmp_path / "a.h5", "/group/x", compression="gzip")
    da.to_hdf5(tmp_path / "a.h5", {"sum": x.sum(), "none": x[:0]})
    with h5py.File(tmp_path / "a.h5") as file:
        assert file["group/x"].chunks == (4, 4) and file["none"].shape == (0, 6)
        check(da.from_array(file["group/x"], 3) + da.asarray(file["sum"]), DATA + DATA.sum())


@pytest.mark.parametrize("dtype", ["uint8", "float64", "complex64", "complex128"])
def test_a_view_has_the_same_bytes(dtype):
    check(da.from_array(DATA, 3).view(dtype), DATA.view(dtype), exact=True)
