# SPDX-License-Identifier: Apache-2.0
"""The methods and options of ufuncs from other libraries."""

from functools import partial

import numpy as np
import pytest
import tessera.array as da
from grids import DTYPES, check
from scipy import special

DATA = np.random.default_rng(1).random((5, 6, 4)) * 9 + 1
CHUNKS = (2, (1, 4, 1), 3)


def same(got, want):
    assert (got.dtype, got.shape) == (want.dtype, want.shape)
    np.testing.assert_array_equal(got.compute(), want, strict=True)


@pytest.mark.sample(4)
@pytest.mark.parametrize("dtype", DTYPES)
def test_elements_are_reduced_and_scanned_in_order(anywhere, dtype):
    data = DATA.astype(dtype)
    x = da.from_array(data, CHUNKS)
    for axis in (0, 1, -1):
        same(special.agm.accumulate(x, axis, float), special.agm.accumulate(data, axis, float))
    for axis in (0, 1, -1, (2, 0), None):
        same(*(special.agm.reduce(one, axis, float, initial=20) for one in (x, data)))


@pytest.mark.parametrize("keepdims", [False, True])
@pytest.mark.parametrize("axis", [None, (), 1, (2, 0), (-1, 1, 0)])
def test_initial_is_used_once(axis, keepdims):
    add = np.frompyfunc(lambda a, b: a + b, 2, 1, identity=0)
    for data in (DATA.astype(int), np.ones((3, 0, 2), int)):
        got = add.reduce(da.from_array(data, 2), axis, keepdims=keepdims, initial=100)
        want = np.sum(data, axis, keepdims=keepdims, initial=100)
        assert got.shape == want.shape
        np.testing.assert_array_equal(got.compute(), want)


def test_outer_pairs_all_elements(anywhere):
    x = da.from_array(DATA, CHUNKS)
    same(special.agm.outer(x[0], x[1, 0]), special.agm.outer(DATA[0], DATA[1, 0]))
    same(special.agm.outer([1, 2], x), special.agm.outer([1, 2], DATA))


@pytest.mark.parametrize("function", [special.dawsn, special.exp2, special.sici])
def test_out_and_where(anywhere, function):
    x = da.from_array(DATA, CHUNKS)
    got = tuple(x * i for i in range(function.nout))
    function(x, out=got, where=x > 5)
    # SciPy 1.17 itself crashes with where=.
    for i, values in enumerate(np.reshape(function(DATA), (-1, *DATA.shape))):
        check(got[i], np.where(DATA > 5, values, DATA * i))


def test_methods_write_to_out():
    x = da.from_array(DATA, CHUNKS)
    for method in (partial(special.agm.reduce, initial=20), special.agm.accumulate):
        out = da.zeros(method(DATA).shape)
        assert method(x, out=out) is out
        same(out, method(DATA))


def test_out_gets_a_mask_only_if_elements_are_masked():
    out = da.zeros(DATA.shape)
    special.dawsn(da.from_array(np.ma.masked_less(DATA, 0), CHUNKS), out=out)
    same(out, special.dawsn(DATA))
    special.dawsn(da.from_array(np.ma.masked_less(DATA, 5), CHUNKS), out=out)
    assert out.compute().tolist() == special.dawsn(np.ma.masked_less(DATA, 5)).tolist()


def test_what_cannot_be_done_is_refused():
    x = da.from_array(DATA, CHUNKS)
    subtract = np.frompyfunc(lambda a, b: a - b, 2, 1)
    with pytest.raises(ValueError, match="not reorderable"):
        subtract.reduce(x, None)
    with pytest.raises(ValueError, match="no identity"):
        subtract.reduce(x[:0])
    with pytest.raises(TypeError, match=r"agm\.reduce: where="):
        special.agm.reduce(x, where=x > 5, initial=1)
    with pytest.raises(TypeError, match=r"agm\.reduceat is not implemented"):
        special.agm.reduceat(x, [0, 2])
    with pytest.raises(TypeError, match="dawsn: out= must be a Tessera array"):
        special.dawsn(x, out=np.empty(DATA.shape))
    with pytest.raises(NotImplementedError, match=r"agm\.reduce: .* masked"):
        special.agm.reduce(da.ma.masked_less(x, 5))


class Dynamic:
    """Like a function of numba.vectorize, it passes itself and cannot resolve dtypes."""

    __name__, nin, nout, signature = "add", 2, 1, None

    def __call__(self, a, b):
        lazy = [x for x in (a, b) if isinstance(x, da.Array)]
        return lazy[0].__array_ufunc__(self, "__call__", a, b) if lazy else a - b


@pytest.mark.parametrize("dtype", ["int8", "float32"])
def test_an_object_like_a_ufunc_takes_python_numbers(dtype):
    data, function = DATA.astype(dtype), Dynamic()
    x = da.from_array(data, CHUNKS)
    same(function(x, 2.5), data - 2.5)
    same(function(3, x), 3 - data)
    same(function(x, x[0]), data - data[0])
