# SPDX-License-Identifier: Apache-2.0
"""The records of operations, and the rules for masks and casts that they select."""

import importlib
import inspect

import netCDF4
import numpy as np
import pytest
import tessera.array as da
from numpy.testing import assert_allclose, assert_array_equal
from tessera.array._base.adapt import MaskError
from tessera.array._base.catalog import CATALOG
from tessera.array._base.traits import Masks
from tessera.array._chunking.table import named_rule

DATA = np.ma.masked_equal([[1.0, 2.0, -999.0, 4.0], [np.nan, -999.0, 0.5, 3.0]], -999.0)


def hide(block):
    return np.ma.masked_equal(block, -999.0).view(np.ma.MaskedArray)


@pytest.fixture(params=["numpy", "declared", "undeclared", "netcdf"])
def masked(request, tmp_path):
    """DATA as a lazy array, with each origin that a mask can have."""
    if request.param == "numpy":
        yield da.from_array(DATA, (1, 3))
    elif request.param == "netcdf":
        with netCDF4.Dataset(tmp_path / "gaps.nc", "w") as file:
            dims = [file.createDimension(*pair).name for pair in zip("yx", DATA.shape, strict=True)]
            file.createVariable("v", "f8", dims, fill_value=-999.0)[:] = DATA
            yield da.from_array(file["v"], (1, 3), lock=True)
    else:
        meta = DATA[:0] if request.param == "declared" else DATA.data[:0]
        yield da.from_array(DATA.data, (1, 3)).map_blocks(hide, meta=meta)


def assert_same(found, expected):
    assert_array_equal(np.ma.getmaskarray(found), np.ma.getmaskarray(expected))
    assert_allclose(np.ma.filled(found, 0), np.ma.filled(expected, 0))


@pytest.mark.parametrize("module", ["", "fft", "linalg", "ma", "overlap", "stats"])
def test_every_public_function_has_a_record(module):
    namespace = importlib.import_module(f"tessera.array.{module}".rstrip("."))
    dispatched = [
        inspect.getclosurevars(function).nonlocals.get("name")
        for function in vars(namespace).values()
        if inspect.isfunction(function) and function.__code__.co_name == "call"
    ]
    assert dispatched
    assert not {name for name in dispatched if name and name not in CATALOG}


def test_every_record_names_a_rule_for_chunks_that_exists():
    assert all(callable(named_rule(name)) for name, traits in CATALOG.items() if traits.chunks)


@pytest.mark.direct
def test_an_operation_without_a_rule_never_gets_a_masked_array():
    assert CATALOG["sort"].masks is Masks.NONE
    with pytest.raises(MaskError, match="sort: this function does not support masked arrays"):
        da.sort(da.from_array(DATA))


@pytest.mark.parametrize(("name", "neutral"), [("nancumsum", 0), ("nancumprod", 1)])
def test_scans_that_skip_nan_leave_out_masked_elements(masked, name, neutral):
    expected = np.ma.masked_array(getattr(np, name)(DATA.filled(neutral), axis=1), DATA.mask)
    assert_same(getattr(da, name)(masked, axis=1).compute(), expected)


@pytest.mark.parametrize(
    "call",
    [
        lambda xp, x: xp.isin(x, [1.0, 4.0]),
        lambda xp, x: xp.ma.where(x > 1, x, x + 1).argmax(axis=1),
        lambda xp, x: xp.ma.masked_greater(x, 3)[0].sum(),
        lambda xp, x: xp.log(x - 1.5),
        lambda xp, x: x % 2,
    ],
)
def test_the_origin_of_a_mask_does_not_change_a_result(masked, call):
    with np.errstate(all="ignore"):
        assert_same(call(da, masked).compute(), call(np, DATA))


@pytest.mark.parametrize("target", ["u1", "i2", "u4", "i8", "f4"])
@pytest.mark.parametrize("source", ["f8", "c16", "i8"])
@pytest.mark.filterwarnings("ignore::numpy.exceptions.ComplexWarning")
def test_assignment_and_dtype_cast_like_astype(source, target):
    values = da.from_array(np.array([-1, 300, 70000, 5]).astype(source), 3)
    expected = values.astype(target).compute()
    by_slice, by_list = da.zeros(4, target, 2), da.zeros(4, target, 2)

    by_slice[:], by_list[[0, 1, 2, 3]] = values, values

    assert_array_equal(by_slice.compute(), expected, strict=True)
    assert_array_equal(by_list.compute(), expected, strict=True)
    found = da.cumsum(values, 0, dtype=target).compute()
    assert_array_equal(found, np.cumsum(expected, dtype=target), strict=True)


@pytest.mark.parametrize(
    ("name", "operands"),
    [
        ("isin", [np.array([1, 2], "M8[s]"), [0.0, 1.5]]),
        ("outer", [np.array([1, 2], "m8[s]"), np.array([3, 4])]),
        ("sum", [np.array([1, 2], "m8[s]"), None, "u1"]),
        ("nanvar", [np.array([1, 2], "i4"), None, None]),
    ],
)
def test_dtypes_that_the_engine_refuses_or_treats_otherwise_give_numpys_result(name, operands):
    lazy = [da.from_array(operands[0], 1), *operands[1:]]
    expected = getattr(np, name)(*operands)
    assert_array_equal(getattr(da, name)(*lazy).compute(), expected, strict=True)


def test_a_missing_element_on_an_uneven_axis_has_no_derivative():
    values, places = np.array([0, 1, np.nan, 3, 4, 6]), np.array([0.0, 1, 2, 3, 4, 6])
    found = da.gradient(da.from_array(values, 4), places, axis=0)
    assert_allclose(found.compute(), np.gradient(values, places))


def test_an_assignment_through_a_masked_condition_leaves_the_mask(masked):
    expected = DATA.copy()
    expected[expected < 3], masked[masked < 3] = 7, 7
    assert_same(masked.compute(), expected)


def test_the_sum_of_weights_leaves_out_masked_elements(masked):
    total = da.ma.average(masked[0], 0, np.array([1.0, 2, 3, 4]), returned=True)[1]
    assert total.compute() == 7
