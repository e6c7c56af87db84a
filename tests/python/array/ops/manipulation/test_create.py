# SPDX-License-Identifier: Apache-2.0
"""Sources against NumPy's: the last bit of evenly spaced numbers, and the dtypes of ranges."""

import itertools

import numpy as np
import pytest
import tessera.array as da
from grids import FLOATS, INTEGERS, check


@pytest.mark.parametrize("dtype", [None, "float32", "int64", "uint8", "complex64"])
@pytest.mark.parametrize("endpoint", [False, True])
def test_evenly_spaced_numbers_are_numpys_to_the_last_bit(endpoint, dtype):
    rng = np.random.default_rng(7)
    for _ in range(50):
        start, stop = rng.uniform(0 if dtype == "uint8" else -9, 99, 2)
        for count in (0, 1, 2, int(rng.integers(3, 60))):
            got, step = da.linspace(start, stop, count, endpoint, True, 7, dtype)
            want, apart = np.linspace(start, stop, count, endpoint, True, dtype)
            check(got, want, exact=True)
            assert step == apart or np.isnan(apart)
    check(da.linspace(1, 2 - 4j, 5, endpoint), np.linspace(1, 2 - 4j, 5, endpoint))


def test_ranges_have_numpys_dtypes():
    kinds = [int, float, *(np.dtype(name).type for name in INTEGERS + FLOATS)]
    for start, stop, step in itertools.product(kinds, repeat=3):
        numbers = start(3), stop(12), step(2)
        check(da.arange(*numbers), np.arange(*numbers), exact=True)
        check(da.arange(stop(12)), np.arange(stop(12)), exact=True)


def test_shapes_and_chunks_may_be_arrays():
    x = da.ones(np.array([4, 6]), chunks=np.array([3, 2]))
    assert x.chunks == ((3, 1), (2, 2, 2))


def test_a_diagonal_far_outside_has_no_ones():
    assert not da.eye(2, 3, k=2**70).any() and not da.eye(2, 3, k=-(2**70)).any()


def test_sizes_may_be_whole_floats():
    assert da.ones(1e2, chunks=5e1).chunks == ((50, 50),)
    assert da.random.normal(size=(1e2, np.float32(2)), chunks=(5e1, 1)).numblocks == (2, 2)
    assert da.linspace(0, 1, 5.0).compute().tolist() == [0, 0.25, 0.5, 0.75, 1]
    assert da.eye(3.0).shape == da.tri(3.0).shape == da.ones(9).reshape(3.0, 3.0).shape == (3, 3)
    with pytest.raises(ValueError, match=r"2\.5 is not a whole number"):
        da.ones(2.5)


@pytest.mark.parametrize("ends", [(-3, 9, 0.5), (0, 3, 0.5), (0.5, 9, 1.75), (4, -2.5, -1.5)])
def test_a_range_of_integers_continues_its_first_two_elements(ends):
    got = da.arange(*ends, dtype="i4", chunks=3).compute()
    np.testing.assert_array_equal(got, np.arange(*ends, dtype="i4"), strict=True)
