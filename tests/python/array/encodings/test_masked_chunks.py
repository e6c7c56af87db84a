# SPDX-License-Identifier: Apache-2.0
"""Masked arrays as sources, as the chunks of functions, and in targets."""

import pickle

import netCDF4
import numpy as np
import pytest
import tessera
import tessera.array as da
from chunk_functions import copied, hardened, masked_below, smooth
from places import Source

DATA = np.ma.masked_array(np.arange(35.0).reshape(5, 7), fill_value=-1)
DATA[DATA % 4 == 1] = np.ma.masked


def check(got, want):
    made = got.compute()
    assert isinstance(made, np.ma.MaskedArray)
    assert (made.dtype, made.tolist()) == (want.dtype, want.tolist())


def test_functions_take_and_return_masked_chunks(anywhere):
    x = da.from_array(DATA, (2, 3))
    check(x.map_blocks(copied), DATA)
    assert x.map_blocks(copied, dtype=float).fill_value == -1
    check(da.blockwise(masked_below, "ij", x, "ij", 20, None), masked_below(DATA, 20))
    check(x.data.map_blocks(masked_below, 20), masked_below(DATA.data, 20))
    check(x.map_overlap(smooth, 1, boundary="periodic"), smooth(DATA))
    check(da.overlap.overlap(x[:1, :3], (0, 1), 7), np.ma.hstack([[[7]], DATA[:1, :3], [[7]]]))
    later = tessera.delayed(masked_below)(DATA.data, 9)
    check(da.from_delayed(later, (5, 7), meta=DATA[:0]), masked_below(DATA.data, 9))


def test_a_function_may_drop_the_mask():
    filled = da.from_array(DATA, 2).map_blocks(np.ma.filled, dtype=float)
    assert type(filled) is da.Array
    np.testing.assert_array_equal(filled.compute(), DATA.filled())


def test_masked_times_and_strings():
    for data in (
        DATA.astype(int).astype("M8[D]"),
        np.ma.masked_array(DATA.data.astype("U4"), DATA.mask),
    ):
        check(da.from_array(data, 3)[1:].map_blocks(copied), data[1:])


def test_a_source_with_masked_chunks_is_read_once():
    source = Source(DATA)
    x = da.from_array(source, 3)
    assert isinstance(x, da.Array) and x.name != (x + 1).name
    assert source.count == 0
    check(x, DATA)
    check(x[2], DATA[2])
    assert source.count == DATA.size + 7


def test_variables_of_netcdf(tmp_path, anywhere):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        for name, size in zip("yx", DATA.shape, strict=True):
            file.createDimension(name, size)
        packed = file.createVariable("packed", "i2", ("y", "x"), fill_value=-99)
        packed.scale_factor = 0.5
        da.from_array(DATA, 2).map_blocks(copied).store(packed)
        assert packed[...].tolist() == DATA.tolist()
        x = da.from_array(packed, 3, lock=True)
        check(x.sum(0).persist(scheduler="threads"), DATA.sum(0))
        np.testing.assert_array_equal(x.filled().compute(scheduler="threads"), packed[...].filled())


def test_a_function_without_masks_takes_a_source_until_something_is_masked():
    x = da.from_array(Source(DATA), 3)
    np.testing.assert_array_equal(da.partition(-x[0, 2:5], 1).compute(), [-4, -3, -2])
    with pytest.raises(NotImplementedError, match="does not support masked arrays"):
        da.partition(x, 1).compute()


@pytest.mark.direct
def test_a_plain_target_takes_a_source_until_something_is_masked():
    with pytest.raises(ValueError, match="cannot hold masked elements"):
        da.from_array(Source(DATA), 3).store(np.zeros(DATA.shape))


def test_functions_of_masks_find_a_mask_that_was_not_declared():
    a = np.ma.masked_greater(np.arange(6.0), 3)
    x = da.arange(6.0, chunks=4).map_blocks(np.ma.masked_greater, 3, dtype=float)
    for name in ("count", "getmaskarray", "getdata", "filled"):
        found = getattr(da.ma, name)(x).compute()
        assert not np.ma.is_masked(found)
        np.testing.assert_array_equal(found, getattr(np.ma, name)(a))


def later(data):
    return da.from_delayed(tessera.delayed(hardened)(data), data.shape, meta=data[:0, :0])


HARD_ARRAYS = {
    "source": lambda: da.from_array(hardened(DATA), (2, 3)),
    "sliced source": lambda: da.from_array(Source(hardened(DATA)), (2, 3)),
    "keyword": lambda: da.ma.masked_array(da.from_array(DATA.data, 3), DATA.mask, hard_mask=True),
    "function": lambda: da.from_array(DATA, (2, 3)).map_blocks(hardened),
    "declared function": lambda: da.from_array(DATA, 3).map_blocks(hardened, meta=DATA[:0]),
    "passed on": lambda: da.from_array(hardened(DATA), 3).map_blocks(copied, meta=DATA[:0]),
    "task": lambda: later(DATA),
    "objects": lambda: da.from_array(hardened(DATA.astype(object)), (2, 3)),
}


@pytest.mark.parametrize("make", HARD_ARRAYS.values(), ids=HARD_ARRAYS)
def test_assignments_leave_a_hard_mask(make):
    x, want = make(), hardened(DATA)
    row = np.ma.masked_array(np.arange(7.0), np.arange(7) == 2)
    for key, value in [
        ((0, 0), np.ma.masked),
        (slice(None, 2), 50),
        (3, row),
        ((slice(None), [1, 2]), 60),
        (DATA.data > 25, 70),
        (([0, 4], [1, 0]), 80),
    ]:
        x[key] = want[key] = value
    got = x.compute()
    assert got.tolist() == want.tolist()
    assert got.data[DATA.mask].tolist() == DATA.data[DATA.mask].tolist()


@pytest.mark.parametrize(
    "change",
    [
        lambda x: (2 * x.T[1:] + np.ones((3, 1, 1))).astype("f4"),
        lambda x: x.rechunk(4).reshape(-1)[[5, 2, 1]],
        lambda x: da.ma.masked_greater(x, 30),
        lambda x: x.persist(),
    ],
)
def test_derived_arrays_keep_a_hard_mask(anywhere, change):
    x = change(da.from_array(DATA, (2, 3)).map_blocks(hardened))
    before = x.compute().mask
    x[...] = 9
    np.testing.assert_array_equal(x.compute().mask, before)


def test_each_part_of_an_array_has_its_own_hardness():
    hard = pickle.loads(pickle.dumps(da.from_array(hardened(DATA), 3)))
    x = da.concatenate([hard, hard.map_blocks(hardened, False), DATA])
    assert [one.compute().hardmask for one in x.to_delayed()[::2, 0]] == [True, False, False]
    x[...] = 9
    np.testing.assert_array_equal(x.compute().mask, np.vstack([DATA.mask, np.zeros((10, 7))]))


def test_put_leaves_a_hard_mask():
    for dtype in float, object:
        x = da.from_array(hardened(DATA.astype(dtype)), 3)
        x.put([0, 1], [-5, -6])
        assert x.compute()[0, :3].tolist() == [-5, None, 2]


def test_a_persisted_array_keeps_its_hardness_without_its_source():
    source = Source(hardened(DATA))
    x = da.from_array(source, 3).persist()
    x[...] = 9
    assert x.count().compute() == DATA.count() and source.count == DATA.size


def test_the_truth_of_a_missing_element_is_numpys():
    a = np.ma.masked_array([3], [True])
    assert (bool(da.from_array(a)), bool(da.from_array(a)[0])) == (bool(a), bool(a[0]))


class LazyPart:
    """Slices of it stay lazy, and only its conversion shows that elements are missing."""

    def __init__(self, data):
        self._data, self.shape, self.dtype, self.ndim = data, data.shape, data.dtype, data.ndim
        self._meta = np.empty((0,) * data.ndim, data.dtype)

    def __getitem__(self, key):
        return LazyPart(self._data[key])

    def __array__(self, dtype=None, copy=None):
        return self._data

    def __array_function__(self, *unused):
        return NotImplemented


def test_a_source_with_lazy_slices_keeps_a_mask_that_was_not_declared():
    source = LazyPart(DATA)
    x = da.from_array(source, 3, meta=source._meta)
    check(x.map_blocks(np.asanyarray, dtype=float), DATA)


def undeclared():
    operands = da.from_array(DATA.data, 3), da.from_array(DATA.mask, 3)
    return da.map_blocks(np.ma.masked_array, *operands, meta=np.empty((0, 0)))


def test_the_sizes_of_a_selection_with_an_undeclared_mask(untranslated):
    x, want = undeclared()[0], DATA[0, 2:]
    keep = da.arange(7, chunks=3) >= 2
    assert x[keep].shape == want.shape
    assert sum(x[keep].chunks[0]) == want.size
    assert [one.compute() is np.ma.masked for one in da.unstack(x[keep])] == want.mask.tolist()


def test_the_sizes_of_unique_elements_with_an_undeclared_mask(untranslated):
    made = da.unique(undeclared())
    assert made.shape == np.unique(DATA).shape
    check(made, np.unique(DATA))


def test_undeclared_masked_times_keep_their_fill_value():
    times = np.ma.masked_array(
        DATA.data.astype("m8[s]"), DATA.mask, fill_value=np.timedelta64(7, "s")
    )
    made = da.from_delayed(tessera.delayed(times), times.shape, times.dtype).compute()
    np.testing.assert_array_equal(made.filled(), times.filled())


def test_a_mean_of_masked_durations_is_masked_where_it_is_nat():
    times = np.ma.masked_array(
        np.array([[1, "NaT"], [3, 4], [5, 6]], "m8[s]"), [[0, 0], [0, 0], [1, 0]]
    )
    assert da.from_array(times, 2).mean(0).compute().mask.tolist() == times.mean(0).mask.tolist()


def masked_by_function(data, chunks):
    operands = da.from_array(data.data, chunks), da.from_array(data.mask, chunks)
    meta = np.empty((0,) * data.ndim, data.dtype)
    return da.map_blocks(lambda x, mask: np.ma.masked_array(x, mask), *operands, meta=meta)


def test_a_variance_along_many_chunks_leaves_out_an_undeclared_mask():
    data = DATA.ravel()[:, None]
    found = da.nanvar(masked_by_function(data, 1), axis=0).compute()
    np.testing.assert_allclose(found, data.var(0))


def test_a_comparison_that_is_never_true_keeps_an_undeclared_mask():
    data = DATA.astype("u1")
    check(masked_by_function(data, 3) >= 300, data >= 300)


def test_masked_strings_are_left_out_of_any():
    data = np.ma.masked_array([["a", ""], ["", "b"]], [[1, 0], [0, 0]])
    assert da.from_array(data, 1).any(1).compute().tolist() == data.astype(bool).any(1).tolist()
