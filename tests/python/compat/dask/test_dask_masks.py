# SPDX-License-Identifier: Apache-2.0
"""Masked arrays in calls whose dtypes, masks and fill values are peculiar to NumPy or Dask.

The file imports only Dask. It runs on Dask itself, which shows that the expectations are Dask's,
and under `python -m tessera`.
"""

import dask.array as da
import numpy as np
import pytest

pytestmark = pytest.mark.any_dask

GAPS = np.ma.masked_array([[1.5, -2, 3], [4, 5, -6]], [[0, 1, 0], [0, 0, 1]], fill_value=99)


def assert_same(lazy, want):
    got = lazy.compute()
    assert (got.dtype, got.tolist()) == (want.dtype, want.tolist())


def undeclared(a):
    operands = da.from_array(a.data, 2), da.from_array(a.mask, 2)
    return da.map_blocks(np.ma.masked_array, *operands, meta=np.empty((0, 0), a.dtype))


def test_single_precision_is_declared_but_a_python_number_makes_it_double():
    single = GAPS.astype("f4")
    made = 0.1 - da.from_array(single, 2)
    assert made.dtype == "f4"
    assert_same(made, 0.1 - single)


def test_an_integer_beyond_64_bits_gives_objects():
    assert_same(da.from_array(GAPS, 2) * 2**70, GAPS * 2**70)


def test_the_padding_of_edges_has_no_mask():
    made = da.pad(da.from_array(GAPS, 2)[1], (0, 2), mode="edge").compute()
    assert made.tolist() == [4, 5, None, -6, -6]


def test_a_sum_of_products_of_masked_bytes_has_the_dtype_of_numpy():
    x = da.from_array(np.ma.masked_array(np.full(3, 200, "u1"), [0, 1, 0]), 1)
    product = da.tensordot(x, da.ones(3, dtype="u1", chunks=1), 1)
    assert (product.dtype, product.compute()) == ("u1", 400 % 256)


def test_a_fill_value_passes_through_booleans():
    made = (da.isnan(da.from_array(GAPS, -1)) * 2.0).compute()
    assert made.fill_value == (np.isnan(GAPS) * 2.0).fill_value == 1


def test_a_function_of_scalars_keeps_masks():
    made = da.frompyfunc(abs, 1, 1)(da.from_array(GAPS.astype("i2"), 2))
    assert_same(made.astype("i2"), abs(GAPS.astype("i2")))


def test_a_large_integer_boundary_keeps_an_undeclared_mask():
    made = undeclared(GAPS.astype("i8")).map_overlap(np.negative, 1, boundary=2**53 + 1)
    assert_same(made, -GAPS.astype("i8"))


def test_a_small_top_can_be_rechunked():
    made = da.topk(da.from_array(GAPS[:1, ::2], -1), 3, axis=1).rechunk(-1)
    assert made.compute().tolist() == [[3, 1.5]]


@pytest.mark.parametrize(("dtype", "number"), [("u8", -1), ("i1", 300), ("f4", 0.1)])
def test_where_gives_a_python_number_64_bits(dtype, number):
    a = abs(GAPS).astype(dtype)
    x = da.from_array(a, 2)
    assert_same(da.ma.where(x > 3, x, number), np.ma.where(a > 3, a, number))


@pytest.mark.parametrize("select", [np.unique, lambda x: x[x > 0]])
def test_counting_finds_an_undeclared_mask(select):
    made = select(undeclared(GAPS))
    made.compute_chunk_sizes()
    assert made.shape == made.compute().shape


def test_an_overlap_keeps_an_undeclared_mask_that_has_passed_through_where():
    x = undeclared(GAPS)
    made = da.ma.where(x > 1, x, 3).map_overlap(np.negative, 1, boundary="nearest")
    assert_same(made, -np.ma.where(GAPS > 1, GAPS, 3))


def test_a_function_without_a_rule_for_masks_sees_the_chunks_of_dask():
    a = np.arange(20.0).reshape(2, 5, 2)
    masks = da.from_array(a, (2, 1, 2)).map_blocks(np.ma.masked_less, 3, meta=np.ma.array(a[:0]))
    x, y = masks.ravel(), da.from_array(a, (2, 1, 2)).ravel()
    bins = {"bins": 3, "range": [(0, 20), (0, 20)]}
    assert_same(da.histogram2d(x, y, **bins)[0], np.histogram2d(a.ravel(), a.ravel(), **bins)[0])


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_the_result_of_a_whole_reduction_is_a_plain_number_in_arithmetic():
    x = da.from_array(GAPS, 2)
    assert (x.sum() / 0).compute() == GAPS.sum() / 0 == np.inf
    assert np.isnan(da.sqrt(-x.sum()).compute())
    assert np.isnan(da.average(x[0] * np.nan, weights=np.arange(3)).compute())


@pytest.mark.parametrize("name", ["real", "imag"])
def test_a_part_of_complex_numbers_has_the_default_fill_value(name):
    a = GAPS.astype(complex)
    assert_same(da.ma.filled(getattr(da.from_array(a, -1), name)), getattr(a, name).filled())


def test_true_as_a_fill_value_passes_on_to_numbers():
    a, ones = np.ma.masked_array(GAPS.data > 0, GAPS.mask, fill_value=True), np.ones(3, "u1")
    assert_same(da.ma.filled(da.from_array(a, -1) + ones), (a + ones).filled())


def test_a_union_of_strings_ignores_masks():
    words = np.ma.masked_array(["b", "a", "c"], [0, 1, 0])
    assert_same(
        da.union1d(da.from_array(words, 2), da.from_array(words.data[:1])), np.sort(words.data)
    )


def test_a_function_of_masked_lines_sees_the_chunks_of_dask():
    # The first line of a chunk decides whether NumPy keeps the masks of the results.
    a = np.ma.masked_array(np.ones((2, 4)), [[0, 1, 0, 1]] * 2)
    x = da.from_array(a, (2, 1)).reshape(2, 2, 2).reshape(2, 4)
    want = np.ma.concatenate(
        [np.apply_along_axis(np.ma.sum, 0, one.compute()) for one in x.blocks.ravel()]
    )
    assert_same(da.apply_along_axis(np.ma.sum, 0, x, dtype=float, shape=()), want)


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_the_moment_of_no_elements_is_masked():
    assert da.moment(da.from_array(GAPS, -1)[:0], 3).compute() is np.ma.masked


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_a_mean_in_integers_casts_nan_as_numpy_does():
    data = np.array([np.nan, 1, np.nan, 3])
    assert da.from_array(data).mean(dtype="i8").compute() == data.mean(dtype="i8")


def test_an_average_of_only_undeclared_gaps_is_masked():
    assert_same(da.ma.average(undeclared(GAPS[:1]), axis=0), np.ma.average(GAPS[:1], axis=0))


def test_a_histogram_of_an_undeclared_mask_counts_the_elements_under_it():
    x, y = undeclared(GAPS).ravel(), da.from_array(GAPS.data[::-1], 2).ravel()
    options = {"bins": 2, "range": [(-9, 9)] * 2}
    expected = np.histogram2d(GAPS.data.ravel(), GAPS.data[::-1].ravel(), **options)[0]
    assert_same(da.histogram2d(x, y, **options)[0], expected)


def test_short_integers_are_declared_but_a_python_number_widens_them():
    short = GAPS.astype("i1")
    made = da.from_array(short, 2) * 100
    assert made.dtype == "i1"
    assert_same(made, short * 100)


@pytest.mark.parametrize("source", [lambda: da.from_array(GAPS, 2), lambda: undeclared(GAPS)])
def test_a_plain_target_gets_the_elements_under_the_mask(source):
    target = np.zeros(GAPS.shape)
    da.store(source(), target)
    assert target.tolist() == GAPS.data.tolist()


def test_a_netcdf_variable_keeps_its_fill_value_whatever_meta_has(tmp_path):
    netcdf = pytest.importorskip("netCDF4")
    with netcdf.Dataset(tmp_path / "a.nc", "w") as file:
        file.createDimension("x", 3)
        variable = file.createVariable("v", "i2", ["x"], fill_value=-9)
        variable[:] = np.ma.masked_equal([1, 2, 3], 2)
        x = da.from_array(variable, 2, lock=True, meta=np.ma.array(np.empty(0, "i2"), mask=True))
        assert da.ma.filled(x).compute().tolist() == [1, -9, 3]


def test_a_comparison_with_none_keeps_an_undeclared_mask():
    made = undeclared(GAPS) != None  # noqa: E711
    assert made.compute().tolist() == [[True, None, True], [True, True, None]]
    assert da.argwhere(made).compute()[0].tolist() == [0, 0]
