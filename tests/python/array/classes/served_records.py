# SPDX-License-Identifier: Apache-2.0
"""The rules for masks and casts that hold only under `python -m tessera`."""

import numpy as np
import pytest
import tessera.array as da
from numpy.testing import assert_allclose, assert_array_equal
from test_records import DATA, assert_same, masked  # noqa: F401


@pytest.mark.parametrize(
    "call",
    [
        lambda xp, x: xp.histogram(x[0], bins=[0, 2, 5])[0],
        lambda xp, x: xp.digitize(x[0], np.array([0.0, 3.0])),
        lambda xp, x: xp.where(x > 1, x, 0),
        lambda xp, x: xp.broadcast_to(x, (2, 2, 4)),
    ],
)
def test_a_function_that_ignores_masks_does_so_whatever_their_origin(masked, call):  # noqa: F811
    with np.errstate(all="ignore"):
        assert_same(call(da, masked).compute(), call(np, DATA))


@pytest.mark.parametrize(
    ("name", "operands"),
    [
        ("iscomplex", [np.array([1, 2], "M8[s]")]),
        ("logical_xor", [np.array(["a", ""]), True]),
        ("nextafter", [np.array([1, 2], "i2"), np.int16(0)]),
    ],
)
def test_dtypes_that_the_engine_refuses_or_widens_give_numpys_result(name, operands):
    lazy = [da.from_array(operands[0], 1), *operands[1:]]
    expected = getattr(np, name)(*operands)
    assert_array_equal(getattr(da, name)(*lazy).compute(), expected, strict=True)


def test_a_selection_can_be_counted_whatever_the_origin_of_its_mask(masked):  # noqa: F811
    filled = da.ma.filled(masked, 9.0)
    assert filled[filled > 1].compute_chunk_sizes().shape == (5,)
    chosen = masked[masked.real < 3].compute_chunk_sizes()
    assert_same(chosen.compute(), DATA[DATA.data < 3])


@pytest.mark.parametrize("dtype", ["u1", "i2", "f2"])
def test_arithmetic_of_masked_arrays_with_numbers_does_not_overflow(dtype):
    data = np.ma.masked_array(np.array([10, 200, 1, 90], dtype), [0, 0, 1, 0])
    for call in (lambda x: x * 1000, lambda x: x - 50, lambda x: x**3, lambda x: 7 - x):
        found = call(da.from_array(data, 3)).compute()
        assert found.dtype == call(data).dtype
        assert_same(found, call(data))


@pytest.mark.filterwarnings("ignore::numpy.exceptions.ComplexWarning")
def test_a_variance_in_a_real_dtype_keeps_the_imaginary_parts():
    data = np.array([1j, -1j, 3j, -3j])
    assert_allclose(da.from_array(data, 2).std(dtype="f8").compute(), data.std())


@pytest.mark.parametrize("name", ["mean", "nanmean"])
def test_a_mean_in_short_integers_divides_the_wrapped_sum(name):
    data = np.array([[3, -5], [-2, 1]], "i4")
    found = getattr(da, name)(da.from_array(data, 1), dtype="u1")
    assert_array_equal(found.compute(), getattr(np, name)(data, dtype="u1"), strict=True)
