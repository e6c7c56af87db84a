# SPDX-License-Identifier: Apache-2.0
"""Functions that return masked arrays in which nothing is masked, without declaring them."""

import netCDF4
import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from tessera._graph.reuse import result_log
from tessera._util import mode

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")

VALUES = np.array([[4.0, 0, -1], [9, 2, np.nan], [0, 1, 3], [5, -2, 6]])
CLEAR = np.ma.masked_array(VALUES, False, fill_value=-7)
PLAIN = np.empty((0, 0))


def in_blocks(data, calls):
    def read(block_id=None):
        calls.append(block_id[0])
        return data[block_id[0] : block_id[0] + 1].copy()

    return da.map_blocks(read, chunks=((1,) * 4, (3,)), meta=PLAIN.astype(data.dtype))


def rows_of(data, calls):
    def read(row):
        calls.append(row)
        return data[row : row + 1].copy()

    rows = map(tessera.delayed(read), range(len(data)))
    return [da.from_delayed(row, (1, 3), data.dtype) for row in rows]


def in_delayed_calls(data, calls):
    return da.concatenate(rows_of(data, calls))


def check(found, expected):
    assert (type(found), found.dtype) == (type(expected), expected.dtype)
    np.testing.assert_array_equal(np.ma.getmaskarray(found), np.ma.getmaskarray(expected))
    np.testing.assert_allclose(np.ma.filled(found, 0), np.ma.filled(expected, 0))


SOURCES = [in_blocks, in_delayed_calls]
WORK = {
    "itself": lambda x: x[::2].T,
    "logarithm": np.log,
    "quotient": lambda x: x / x,
    "quotient of NaN": lambda x: x / -1,
    "power": lambda x: x**0.5,
    "sum of logarithms": lambda x: np.log(x[:, :2]).sum(),
    "mean": lambda x: x.mean(0),
    "maximum": lambda x: (x[:, :2] * x[:, :2]).max(1),
    "position": lambda x: x[:, :2].argmin(0),
}


@pytest.mark.parametrize("work", WORK)
@pytest.mark.parametrize("source", SOURCES)
def test_later_steps_follow_numpy_ma_and_each_chunk_is_made_once(source, work):
    found = WORK[work](source(CLEAR, calls := [])).compute()
    check(found, WORK[work](CLEAR))
    assert len(calls) == len(set(calls))


@pytest.mark.parametrize("source", SOURCES)
def test_the_result_has_the_fill_value_and_no_array_for_its_mask(source):
    found = source(CLEAR, []).compute()
    assert found.fill_value == -7 and found.mask is np.ma.nomask


@pytest.mark.parametrize("source", SOURCES)
def test_a_gap_in_a_late_chunk_is_still_found(source):
    data = np.ma.masked_equal(VALUES, 6)
    check(source(data, calls := [])[:, ::2].min(1).compute(), data[:, ::2].min(1))
    assert sorted(calls) == [0, 1, 2, 3]
    check(da.ma.getmaskarray(source(data, [])).compute(), data.mask)
    assert da.ma.count(source(data, []).T + 1).compute() == data.count()


@pytest.mark.parametrize("source", SOURCES)
def test_a_persisted_result_stays_masked(source):
    kept = source(CLEAR, []).persist()
    check(np.log(kept).compute(), np.log(CLEAR))
    kept[0, 0] = np.ma.masked
    assert kept[:, 0].sum().compute() == VALUES[1:, 0].sum()


@pytest.mark.parametrize("function", [np.negative, lambda block: np.ma.filled(block, 0)])
def test_a_later_function_may_keep_or_drop_the_mask(function):
    x = in_blocks(CLEAR, calls := []).map_blocks(function, meta=PLAIN)
    check(np.sqrt(x).compute(), np.sqrt(function(CLEAR)))
    assert len(calls) == 4


def test_other_uses_of_a_function_may_return_plain_arrays():
    found = tessera.compute(*(np.log(rows_of(data, [])[0]) for data in [CLEAR, VALUES] * 6))
    for one, data in zip(found, [CLEAR, VALUES] * 6, strict=True):
        check(one, np.log(data[:1]))


@pytest.mark.filterwarnings("error::UserWarning")
def test_a_large_compute_with_a_late_function_repeats_nothing(monkeypatch):
    monkeypatch.setattr(result_log, "SMALL_BYTES", 0)
    data = np.ma.masked_array(np.arange(1.0, 601).reshape(200, 3))
    means = in_delayed_calls(data, calls := []).mean(0)
    found = means.map_blocks(lambda block: np.ma.log(block), meta=np.empty(0)) + 1
    check(found.compute(), np.log(data.mean(0)) + 1)
    assert len(calls) == 200


def test_the_slices_of_a_netcdf_variable_without_gaps(tmp_path):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        file.createDimension("x", 3)
        (variable := file.createVariable("v", "f8", "x"))[:] = VALUES[0]
        x = da.from_delayed(tessera.delayed(lambda: variable[:])(), (3,), float)
        check((1 / x).compute(), 1 / variable[:])
        check(da.fft.fft(x).compute(), np.fft.fft(VALUES[0]))


def test_a_write_takes_the_elements(tmp_path):
    x = in_blocks(CLEAR, calls := []) + 1
    da.store(x, target := np.zeros(VALUES.shape))
    x.to_npy(tmp_path / "a.npy")
    np.testing.assert_array_equal([target, np.load(tmp_path / "a.npy")], [VALUES + 1] * 2)
    assert len(calls) == 8


def test_an_npy_file_gets_an_undeclared_mask(tmp_path):
    data = np.ma.masked_equal(VALUES, 6)
    da.ma.getmaskarray(in_blocks(data, [])).to_npy(tmp_path / "a.npy")
    np.testing.assert_array_equal(np.load(tmp_path / "a.npy"), data.mask)


@pytest.mark.parametrize("step", [np.log, lambda x: np.log(x).sum(0), lambda x: x / x])
def test_a_file_gets_the_computed_values_with_nan_for_invalid_ones(tmp_path, step):
    with np.errstate(all="ignore"):
        expected = step(CLEAR).filled(np.nan)
    step(in_blocks(CLEAR, [])).to_npy(tmp_path / "a.npy")
    step(in_blocks(CLEAR, [])).to_zarr(tmp_path / "a.zarr")
    np.testing.assert_allclose(np.load(tmp_path / "a.npy"), expected)
    np.testing.assert_allclose(zarr.open_array(tmp_path / "a.zarr")[...], expected)


def test_a_target_without_a_mask_takes_invalid_results():
    with np.errstate(all="ignore"):
        logarithms = np.log(CLEAR)
    da.store(np.log(in_blocks(CLEAR, [])), target := np.zeros(VALUES.shape))
    np.testing.assert_allclose(target, logarithms.filled(np.nan))


@pytest.mark.parametrize("make", [da.from_array, lambda data: in_blocks(data, [])])
def test_a_function_without_a_rule_never_uses_what_a_division_has_masked(make):
    x = make(CLEAR)[:, :2]
    with pytest.raises(NotImplementedError, match="masked"):
        da.argpartition(1 / x, 1).compute()


@pytest.mark.skipif(not mode.is_dask, reason="needs the functions of Dask")
@pytest.mark.parametrize("make", [da.from_array, lambda data: in_blocks(data, [])])
def test_a_function_that_divides_masks_its_invalid_results(make):
    pytest.importorskip("dask.array.routines")
    x = make(CLEAR)
    check(da.gradient(x, axis=1).compute(), np.gradient(CLEAR, axis=1))
    check(da.average(x, 1, [1, 2, 3]).compute(), np.average(CLEAR, 1, [1, 2, 3]))


def test_a_corrected_array_keeps_the_chunks_for_which_its_readers_were_built():
    y = da.stack([in_blocks(CLEAR, []), da.from_array(VALUES, 2)])
    found = y.astype(object).compute()
    np.testing.assert_array_equal(found.astype(float), [VALUES] * 2)
    assert not (y == None).compute().any()  # noqa: E711
