# SPDX-License-Identifier: Apache-2.0
"""Names and calls whose meaning in Dask is not that of NumPy or of `tessera.array`.

The file imports only Dask. It runs on Dask itself, which shows that the expectations are Dask's,
and under `python -m tessera`.
"""

import importlib
import json
import subprocess
import sys
import warnings

import dask
import dask.array as da
import numpy as np
import pandas as pd
import pytest
import scipy.sparse
import xarray as xr
from numpy.testing import assert_array_equal

pytestmark = pytest.mark.any_dask

VALUES = np.arange(12.0).reshape(3, 4)
KEEP = np.array([False, True, False, True])

MODULES = """blockwise core creation einsumfuncs fft gufunc linalg ma overlap percentile random
    rechunk reductions reshape routines stats ufunc utils wrap"""

# Prints, for each global name of Dask's modules, whether `dask.array` has the same object.
EXPORTS = """
import importlib, json, sys, dask.array
modules = {name: importlib.import_module(f"dask.array.{name}") for name in sys.argv[1:]}
print(json.dumps({
    name: {key: getattr(dask.array, key, None) is value for key, value in vars(module).items()}
    for name, module in modules.items()
}))
"""


@pytest.mark.thorough
def test_a_helper_is_not_the_public_function_of_its_name():
    command = [sys.executable, "-I", "-c", EXPORTS, *MODULES.split()]
    exports = json.loads(subprocess.check_output(command))
    wrong = [
        f"{module}.{name}"
        for module, names in exports.items()
        for name, is_public in names.items()
        if name in vars(da) and callable(public := getattr(da, name)) and name[0] != "_"
        if (getattr(importlib.import_module(f"dask.array.{module}"), name) is public) != is_public
    ]
    # These mean the same, although only one of the two libraries exports them.
    implemented = {"Any", "conjugate", "cumreduction", "persist", "sliding_window_view"}
    assert [one for one in wrong if one.partition(".")[2] not in implemented] == []


def test_helpers_work_on_chunks_and_iterators():
    from dask.array.core import broadcast_shapes, concat
    from dask.array.overlap import constant
    from dask.array.reductions import divide

    assert divide(np.ma.masked_less([1, 4], 2), 2, dtype="f8").tolist() == [None, 2]
    assert list(concat([[1], [2]])) == [1, 2]
    assert np.isnan(broadcast_shapes((np.nan,), (1,))[0])
    assert constant(da.zeros(1), 0, 1, 7).compute().tolist() == [7, 0, 7]


@pytest.mark.parametrize("keep", [KEEP, KEEP.tolist(), da.from_array(KEEP, 3), slice(1, None, 2)])
@pytest.mark.parametrize("take", [da.take, np.take])
def test_take_selects_where_booleans_are_true(take, keep):
    assert_array_equal(take(da.from_array(VALUES, 2), keep, axis=-1).compute(), VALUES[:, KEEP])


def test_a_single_boolean_is_an_index():
    assert_array_equal(da.take(da.from_array(VALUES, 2), True).compute(), VALUES[1], strict=True)


def test_lazy_booleans_are_indices_into_a_numpy_array():
    assert_array_equal(da.take(VALUES[0], da.from_array(KEEP, 3)).compute(), [0, 1, 0, 1])


@pytest.mark.parametrize("convert", [da.from_array, da.asarray, da.asanyarray])
@pytest.mark.parametrize("kind", ["csr_matrix", "csc_array"])
def test_a_sparse_matrix_is_copied(convert, kind):
    matrix = getattr(scipy.sparse, kind)(VALUES)
    x = convert(matrix)
    matrix.data *= 10
    assert_array_equal(x.compute().toarray(), VALUES)


@pytest.mark.parametrize("convert", [da.from_array, da.asarray])
@pytest.mark.parametrize(
    "wrap", [memoryview, np.ma.masked_array, xr.DataArray, lambda a: pd.Series(a, copy=False)]
)
def test_any_array_in_memory_is_copied(convert, wrap):
    a = np.arange(4.0)
    x = convert(wrap(a))
    a += 10
    assert_array_equal(x.compute(), np.arange(4.0))


LISTS = {
    "gap": np.r_[0:6, -1, -1, 6:14],
    "some": [0, 1, 4, 5, 6, 9, 13],
    "range": list(range(1, 12)),
    "all": np.arange(14),
    "mask": np.arange(14) % 3 > 0,
    "shuffled": np.random.default_rng(0).permutation(14),
}


@pytest.mark.parametrize("name", LISTS)
@pytest.mark.parametrize(
    ("sizes", "step"), [((2,) * 7, 2), ((4, 4, 4, 2), 3), ((2, 2, 2, 6, 2), 2)]
)
def test_a_list_selects_regular_chunks_of_the_average_size(name, sizes, step):
    values, index = np.arange(3 * 14 * 5).reshape(3, 14, 5), LISTS[name]
    x = da.from_array(values, (2, sizes, 3))
    selected = values[:, index]
    chunks = x[:, index].chunks[1]
    # Dask may add a short remainder to the last chunk.
    assert chunks == sizes if name == "all" else set(chunks[:-1]) == {step}
    for found in x[:, index], x[..., index, :], da.take(x, index, axis=1):
        assert found.chunks == ((2, 1), chunks, (3, 2))
        assert_array_equal(found, selected)
    assert x[1, index, 1:].chunks == (chunks, (2, 2))


def test_a_long_mask_selects_regular_chunks():
    mask = np.random.default_rng(0).random(2**20 + 4) < 0.7
    found = da.arange(mask.size, chunks=2**18 + 1)[mask]
    assert set(found.chunks[0][:-1]) == {2**18 + 1}
    assert_array_equal(found, mask.nonzero()[0])


@pytest.mark.parametrize("dtype", ["f4", "M8[s]", "U3"])
def test_selected_and_reindexed_variables_can_be_saved(tmp_path, dtype):
    values = np.arange(63).reshape(21, 3).astype(dtype)
    data = xr.Dataset({"a": (("t", "x"), values), "b": ("t", np.arange(21.0))}, {"t": range(21)})
    changes = [
        lambda x: x.isel(t=x.t % 3 > 0),
        lambda x: x.drop_sel(t=[5, 6, 7]).reindex(t=range(21), method="ffill"),
        lambda x: x.reindex(t=np.sort(np.r_[0:21, np.linspace(0.1, 9.1, 50)]), method="ffill"),
    ]
    for change in changes:
        change(data.chunk(t=3)).to_zarr(tmp_path, mode="w", zarr_format=2)
        xr.testing.assert_equal(xr.open_zarr(tmp_path).load(), change(data))


@pytest.mark.parametrize("dtype", ["?", "u1", "i2"])
@pytest.mark.parametrize("module", [da, np])
def test_functions_of_short_integers_have_short_floats(module, dtype):
    a = VALUES.astype(dtype)
    for name, more in ("sqrt", ()), ("rint", ()), ("hypot", (2,)), ("hypot", (0.5,)):
        made, want = (
            getattr(module, name)(da.from_array(a, 2), *more),
            getattr(np, name)(a, *more),
        )
        assert made.dtype == want.dtype
        np.testing.assert_allclose(made.compute(), want, 1e-3, strict=True)


def test_quantiles_of_strings_declare_their_width():
    made = da.quantile(da.from_array(np.array([["abc", "d"]])), [0, 1], axis=1, method="lower")
    assert (made.dtype, made.compute().tolist()) == ("U3", [["abc"], ["d"]])


def test_push_with_a_limit_turns_integers_into_floats():
    pytest.importorskip("bottleneck")
    assert_array_equal(da.push(da.arange(6, chunks=3), 2, 0).compute(), np.arange(6.0), strict=True)


def test_a_method_of_no_strings_has_the_least_width():
    empty = xr.DataArray(np.array(["abc"])).chunk()[:0]
    assert empty.str.get(1).compute().dtype == "U1"


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_a_fill_is_cast_as_in_numpy():
    made = da.full_like(da.zeros(3, dtype="u1"), -2.5)
    assert_array_equal(made.compute(), np.full(3, -2.5, "u1"), strict=True)


def test_a_parallel_scan_takes_the_totals_of_chunks_from_preop():
    def twice(block, axis, keepdims):
        return 2 * block.sum(axis, keepdims=keepdims)

    x = da.ones(6, chunks=2)
    made = da.reductions.cumreduction(np.cumsum, np.add, 0, x, 0, float, None, "blelloch", twice)
    assert made.compute().tolist() == [1, 2, 5, 6, 9, 10]


def test_a_forward_fill_carries_complex_numbers_into_the_next_chunk():
    pytest.importorskip("bottleneck")
    x = xr.DataArray(da.from_array(np.array([1 + 2j, np.nan, np.nan, 3j]), ((2, 2),)), dims="t")
    with xr.set_options(use_bottleneck=True), warnings.catch_warnings(action="ignore"):
        assert x.ffill("t").values[2:].tolist() == [1 + 2j, 3j]


@pytest.mark.parametrize(
    ("places", "sizes"), [(2, (2, 2, 5)), ([-1, 0, 7], (4, 2, 1)), (slice(4, 9, 2), (4, 1, 1, 1))]
)
def test_a_chunk_ends_at_each_deleted_element(places, sizes):
    made = da.delete(da.arange(10, chunks=5), places, 0)
    assert made.chunks == (sizes,)
    assert_array_equal(made.compute(), np.delete(np.arange(10), places))


def test_a_percentile_of_booleans_is_a_boolean():
    made = da.percentile(da.from_array(KEEP), [0, 100]).compute()
    assert_array_equal(made, np.array([False, True]), strict=True)


def test_extract_has_the_chunks_of_the_flattened_array():
    a = np.arange(28.0).reshape(7, 4, 1)
    x = da.from_array(a, (3, 1, 1))
    made, flat = da.extract(x > -1, x), x.ravel()
    assert made.compute_chunk_sizes().chunks == flat.chunks
    assert_array_equal(made.compute(), a.ravel())


def test_einsum_divides_its_operands_if_the_chunks_of_the_result_would_grow():
    a = np.arange(18.0).reshape(2, 9)
    made = da.einsum("...i,...j", da.from_array(a, (1, 9)), da.from_array(a, 2))
    assert made.chunks == ((1, 1), (3, 3, 3), (1, 1, 1, 1, 1, 1, 1, 1, 1))
    assert_array_equal(made, np.einsum("...i,...j", a, a))


def test_a_large_operand_in_memory_does_not_divide_the_chunks():
    x, a = da.ones(9, chunks=-1), np.arange(9.0)
    with dask.config.set({"array.chunk-size": "64B"}):
        results = x + a, x[0] * a, da.where(a > 1, x, a), da.clip(x, a, 5)
    assert [made.chunks for made in results] == [((9,),)] * 4
