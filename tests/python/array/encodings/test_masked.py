# SPDX-License-Identifier: Apache-2.0
"""Masked arrays against numpy.ma."""

import numpy as np
import pytest
import tessera.array as da
from cuts import cases, cut

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")


def pairs(ndim=(1, 3)):
    for rng, data, x in cases(8, ndim, 1, ("float64", "int32", "float32", "uint64")):
        mask = rng.random(data.shape) < rng.choice([0.2, 0.8])
        yield da.ma.masked_array(x, cut(rng, mask)), np.ma.masked_array(data, mask)


def alike(got, want):
    found = got.compute()
    assert got.shape == np.shape(want)
    np.testing.assert_array_equal(np.ma.getmaskarray(found), np.ma.getmaskarray(want))
    np.testing.assert_allclose(np.ma.filled(found, 0), np.ma.filled(want, 0), rtol=1e-5)


EXPRESSIONS = [
    lambda ma, x: ma.masked_greater(x, 50) + ma.masked_less_equal(x[0:1], 20),
    lambda ma, x: ma.masked_equal(x % 3, 1).filled(),
    lambda ma, x: ma.masked_not_equal(x % 3, 1),
    lambda ma, x: ma.masked_values(ma.getdata(x) % 3 + 1e-9, 1),
    lambda ma, x: ma.masked_inside(x, 60, 30),
    lambda ma, x: ma.masked_outside(x, 30, 60),
    lambda ma, x: ma.masked_where(x > 40, ma.getdata(x)),
    lambda ma, x: ma.masked_invalid(1 / (ma.getdata(x) % 2)),
    lambda ma, x: ma.getdata(ma.fix_invalid(1 / (ma.getdata(x) % 2), fill_value=7)),
    lambda ma, x: ma.filled(x),
    lambda ma, x: ma.count(x, -1),
    lambda ma, x: ma.average(x, 0, np.arange(1, len(x) + 1)),
    lambda ma, x: ma.nonzero(x % 2)[0],
    lambda ma, x: ma.where(x[::-1] > 50, x, 3),
    lambda ma, x: ma.where(x > 50, ma.masked, x),
    lambda ma, x: ma.ones_like(x) - ma.zeros_like(x),
    lambda ma, x: 100 // (x % 3) + np.ones(x.shape) * x,
    lambda ma, x: np.sqrt(x - 50.0) * ma.getdata(x),
    lambda ma, x: x.T.reshape(-1)[[0, -1]].astype(float).round(1),
    lambda ma, x: np.roll(x, 1, 0).clip(20, 70),
    lambda ma, x: x.compressed(),
    lambda ma, x: x.cumsum(),
    lambda ma, x: x.reshape(len(x), -1).dot(x.reshape(-1, len(x))),
    lambda ma, x: ma.getdata(x) + ma.masked,
]


@pytest.mark.parametrize("expression", EXPRESSIONS)
def test_expressions_are_numpys(expression):
    for x, data in pairs():
        alike(expression(da.ma, x), expression(np.ma, data))


@pytest.mark.parametrize(
    "name", ["sum", "mean", "std", "min", "max", "any", "all", "argmin", "ptp", "median"]
)
def test_reductions_leave_out_what_is_missing(name):
    for x, data in pairs():
        for axis in (None, -1):
            alike(getattr(da, name)(x, axis), getattr(np.ma, name)(data, axis))
        alike(x.var(0, ddof=1, keepdims=True), data.var(0, ddof=1, keepdims=True))


def test_numpys_masks_come_in_and_go_out():
    data = np.ma.masked_array([1, 2, 3, 4], [0, 1, 0, 0], fill_value=-1)
    x = da.from_array(data, 3)
    assert x.chunks == x.mask.chunks == ((3, 1),)
    alike(da.concatenate([x, x.data]), np.ma.concatenate([data, data.data]))
    for each in (x, data := data.copy()):
        each[0], each[1] = np.ma.masked, 9
    (found,) = da.compute({"x": da.persist(x)[0], "first": x[0], "none": x[:0].max()})
    assert found["x"].filled().tolist() == data.filled().tolist() == [-1, 9, 3, 4]
    assert found["first"] is found["none"] is np.ma.masked
    assert (float(x.mean()), int(x.sum()), bool(x[0])) == (16 / 3, 16, False)


@pytest.mark.direct
def test_no_mask_is_lost_in_silence():
    x = da.ma.masked_less(da.arange(4), 1)
    for function in (
        da.sort,
        da.fft.fft,
        da.histogram,
        da.stats.chisquare,
    ):
        with pytest.raises(NotImplementedError, match="does not support masked arrays"):
            function(x)
    with pytest.raises(np.ma.MaskError, match=r"the mask has the shape \(3,\)"):
        da.ma.masked_array(x, [1, 0, 0])
    with pytest.raises(IndexError, match="masked_where"):
        da.ma.masked_where([1, 0], x)
    with pytest.raises(TypeError, match="not a valid fill value"):
        da.ma.set_fill_value(x, 1e30)
    da.add(x, x.data, out=(out := da.zeros(4, int)))
    for total in (out, da.apply_gufunc(np.add, "(),()->()", x.data, x)):
        assert total.compute().tolist() == [None, 2, 4, 6]


def test_unique_has_one_nan_and_one_masked_element():
    a = np.ma.masked_array([np.nan, 1, 7, np.nan, 8, 1], [0, 0, 1, 0, 1, 0])
    assert str(da.unique(da.from_array(a, 2)).compute().tolist()) == "[1.0, nan, None]"
    truths = np.ma.masked_array([True, True, True, False] * 9, [0, 1, 0, 0] * 9)
    assert da.unique(da.from_array(truths, 7)).compute().tolist() == [False, True, None]


def test_the_extreme_of_only_nat_and_masked_times_is_nat():
    a = np.ma.masked_array(np.array([["NaT", 4], [2, 1]], "m8[s]"), [[0, 1], [0, 1]])
    got = da.nanmin(da.from_array(a, 1), axis=1).compute()
    np.testing.assert_array_equal(got.data, np.array(["NaT", 2], "m8[s]"))


def test_an_empty_mask_hides_nothing():
    empty = da.ma.masked_less(da.ones((2, 3)), 2)[:, :0]
    assert da.linalg.norm(empty, axis=1).compute().tolist() == [0, 0]
    assert da.vdot(empty, da.ones((2, 0))).compute() == 0


def test_an_empty_trace_is_zero():
    data = np.ma.masked_equal([[1, 2], [3, 4]], 2)
    assert da.trace(da.from_array(data), 2).compute() == np.trace(data, 2) == 0


def test_the_dot_product_of_masked_booleans_is_a_boolean():
    data = np.ma.masked_array([True, True], [False, True])
    assert da.vdot(da.from_array(data), data.data).dtype == np.vdot(data, data.data).dtype


@pytest.mark.parametrize("ddof", [2, 3, 9])
def test_a_single_variance_is_masked_only_if_its_divisor_is_zero(ddof):
    data = np.ma.masked_equal([1.0, 2, 4, 8], 2)
    found = da.from_array(data, 2).var(ddof=ddof).compute()
    assert (found is np.ma.masked) == (data.var(ddof=ddof) is np.ma.masked)


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_the_bessel_function_masks_what_is_not_finite():
    data = np.ma.masked_equal([1, 2, np.nan, np.inf], 2)
    assert da.i0(da.from_array(data)).compute().mask.tolist() == np.i0(data).mask.tolist()
