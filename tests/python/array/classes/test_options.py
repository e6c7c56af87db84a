# SPDX-License-Identifier: Apache-2.0
"""NumPy's options of functions: where to compute, in which dtype, and into which array."""

import numpy as np
import pytest
import tessera.array as da
from grids import check

DATA = np.arange(12).reshape(3, 4)


def make():
    return da.from_array(DATA, chunks=(2, 3))


@pytest.mark.parametrize("function", [np.add, da.add])
def test_operation_with_options_is_numpys(function):
    mask = np.array([True, False, True, True])
    for dtype in (None, "float32", "int64"):
        x, out, want = make(), da.full((3, 4), 7.5, chunks=2), np.full((3, 4), 7.5)
        same = function(x, 2, out=out, where=mask, dtype=dtype)
        np.add(DATA, 2, out=want, where=mask, dtype=dtype)
        assert same is out
        check(out, want, exact=True)
    check(function(make(), 1, dtype="float32"), np.add(DATA, 1, dtype="float32"), exact=True)
    got = function(make(), 1, where=mask).compute()
    np.testing.assert_array_equal(got[:, mask], DATA[:, mask] + 1)


def test_result_goes_into_an_array():
    out = da.zeros(4)
    assert da.sum(make(), axis=0, out=out) is out
    check(out, DATA.sum(0).astype(float), exact=True)
    total = da.clip(make(), 2, 5, out=make())
    check(total, DATA.clip(2, 5), exact=True)


def test_what_does_not_fit_is_an_error():
    with pytest.raises(ValueError, match=r"add: .* shape \(3, 4\), but out= .* \(4,\)"):
        da.add(make(), 1, out=da.zeros(4))
    with pytest.raises(TypeError, match="from float64 to int64"):
        da.sqrt(make(), out=make())
    with pytest.raises(TypeError, match="not ndarray"):
        np.add(make(), 1, out=np.zeros((3, 4)))


def test_average_returns_its_weights():
    for weights in (None, [1, 2, 3, 4]):
        got = da.average(make(), 1, weights, returned=True)
        want = np.average(DATA, 1, weights, returned=True)
        for found, wanted in zip(got, want, strict=True):
            check(found, wanted)
