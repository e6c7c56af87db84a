# SPDX-License-Identifier: Apache-2.0
"""What libraries expect of Dask's arrays. These tests pass on Dask, and run under `python -m tessera`."""

import dask.array as da
import dask.dataframe as dd
import numpy as np
import pandas as pd
import pytest
import scipy.sparse
import xarray as xr
from dask.base import tokenize
from dask.highlevelgraph import HighLevelGraph
from numpy.testing import assert_allclose, assert_array_equal

VALUES = np.arange(24.0).reshape(6, 4) % 7


def test_the_type_of_chunks_is_found_although_a_dtype_is_given():
    x = da.from_array(VALUES, 2).map_blocks(scipy.sparse.csr_matrix, dtype=float)
    assert type(x._meta) is type(x[1:].compute()) is scipy.sparse.csr_matrix


def test_the_sizes_of_a_frame_stay_unknown():
    x = dd.from_pandas(pd.DataFrame(VALUES), 3).values
    assert np.isnan((x * 2)[:, 1:].shape[0]) and x.rechunk({1: 2}).numblocks == (3, 2)
    assert_allclose(x.std(0), VALUES.std(0))
    assert_allclose(x.T.dot(x), VALUES.T @ VALUES)
    with pytest.raises(ValueError, match="compute_chunk_sizes"):
        x[1:3]
    with pytest.raises(ValueError, match="compute_chunk_sizes"):
        x + x.blocks[:2]
    assert_array_equal(x.compute_chunk_sizes()[1:3], VALUES[1:3])


def test_functions_without_a_rule_for_unknown_sizes_come_from_dask():
    x = dd.from_pandas(pd.DataFrame(VALUES), 3).values
    moment = da.moment(x, 2, 0).compute()
    assert type(moment) is np.ndarray
    assert_allclose(moment, VALUES.var(0))
    assert_array_equal(da.apply_along_axis(np.sum, 1, x), VALUES.sum(1))
    assert_array_equal(
        da.histogram(x[:, 0], 2, (0, 6))[0], np.histogram(VALUES[:, 0], 2, (0, 6))[0]
    )


def test_a_selection_becomes_a_frame():
    x = da.arange(8, chunks=3)
    assert x[x > 1].to_dask_dataframe().compute().tolist() == [2, 3, 4, 5, 6, 7]


def test_an_array_has_the_graph_that_it_was_made_from():
    x = da.arange(4, chunks=2)
    tasks = {("twice", i): (np.multiply, (x.name, i), 2) for i in range(2)}
    made = da.Array(HighLevelGraph.from_collections("twice", tasks, [x]), "twice", x.chunks, int)
    assert set(made.dask.layers) == {"twice", x.name}


def test_tasks_pass_on_values_that_are_no_arrays():
    x = da.arange(6, chunks=2)
    parts = x.map_blocks(lambda chunk: {"twice": chunk * 2}, meta=x._meta)
    assert (parts.map_blocks(lambda part: part["twice"], meta=x._meta) + 1).sum().compute() == 36


def test_an_overlap_gets_chunks_as_long_as_its_depth():
    x = da.ones(10, chunks=2).map_overlap(lambda chunk: chunk * len(chunk), {0: (5, 0)}, "none")
    assert x.min().compute() >= 5


def test_a_token_depends_on_the_mask():
    assert tokenize(np.ma.array([1, 2], mask=[0, 1])) != tokenize(np.ma.array([1, 2], mask=[1, 0]))


def test_surplus_arguments_are_dropped():
    x = da.arange(6, chunks=2)
    assert x.rechunk((None, 6)).chunks == x.chunks
    assert_array_equal(da.blockwise(np.negative, "i", x, "i", "i", dtype=int), -np.arange(6))


def test_a_loop_of_rolls_ends_with_a_chunk_for_each_row():
    values = np.arange(60).reshape(12, 5)
    x = start = da.from_array(values, (4, 3))
    expected = values
    for _ in range(6):
        x, expected = x + da.roll(x, 1, 0) - start, expected + np.roll(expected, 1, 0) - values
    assert x.chunks == ((1,) * 12, (3, 2))
    assert da.roll(x, 1, 1)[2:].chunks == ((1,) * 10, (1, 3, 1))
    np.testing.assert_array_equal(x.compute(), expected)


@pytest.mark.parametrize("name", ["max", "min", "nanmax", "nanmin"])
@pytest.mark.parametrize("axis", [None, 0, 1])
def test_the_extremes_of_complex_numbers_skip_empty_chunks(name, axis):
    a = np.arange(8).reshape(2, 2, 2) % 3 + 1j * np.arange(8).reshape(2, 2, 2)
    x = da.from_array(a, (2, (1, 0, 1), 2))
    assert_array_equal(getattr(da, name)(x, axis).compute(), getattr(np, name)(a, axis))


@pytest.mark.filterwarnings("ignore:Unable to decode time axis", "ignore:compute")
@pytest.mark.parametrize("chunks", [-1, 1])
def test_dates_beyond_the_range_of_nanoseconds_are_decoded(chunks):
    pytest.importorskip("cftime")
    days = xr.DataArray([[45, 247860], [864, 1]], attrs={"units": "days since 2000-01-01"})
    found = xr.decode_cf(xr.Dataset({"when": days.chunk(chunks)})).when.values
    expected = np.datetime64("2000-01-01") + days.values
    assert [str(x)[:10] for x in found.flat] == list(map(str, expected.flat))


@pytest.mark.filterwarnings("ignore::numpy.exceptions.ComplexWarning")
@pytest.mark.parametrize("axis", [0, 1])
def test_the_statistics_that_dask_computes_skip_empty_chunks(axis):
    a = np.array([[2, 4], [6, 12]])
    x = da.from_array(a, (2, (1, 0, 1)))
    assert_allclose(da.moment(x * 1j, 2, axis=axis).compute(), np.var(a * 1j, axis))
    assert_array_equal(x.mean(axis, "i2").compute(), a.mean(axis, "i2"))


def test_the_gradient_of_durations_in_short_chunks_is_refused():
    x = da.from_array(np.array([1, "NaT", 4], "m8[s]"), 1)
    with pytest.raises((TypeError, ValueError)):
        da.gradient(x, axis=0)
