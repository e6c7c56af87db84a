# SPDX-License-Identifier: Apache-2.0
"""`mgrid` and `ogrid` against NumPy's."""

import numpy as np
import pytest
import tessera.array as da
from grids import same

S = np.s_
KEYS = [S[:5], S[2:9:3], S[0:1:0.3], S[-1:1:5j], S[3:4:1j], S[0:1:0j], S[5:0], S[:3,], S[()]]
KEYS += [S[:3, 1:5], S[5:0:-2, 0:1:0.25], S[0:1:4j, :2, -2:2:3.7j], S[:0, :3], S[2:3:1j, :2]]
KEYS += [S[np.float32(0.1) : np.float32(1) : np.float32(0.2), :2], S[: np.int32(3), :2]]
KEYS += [S[0 : 1 : np.complex64(3j)], S[2**60 : 2**60 + 3, :2]]


@pytest.mark.parametrize("key", KEYS, ids=str)
def test_grids_equal_those_of_numpy(key):
    same(da.mgrid[key], np.mgrid[key])
    if isinstance(key, slice):
        same(da.ogrid[key], np.ogrid[key])
    else:
        for found, expected in zip(da.ogrid[key], np.ogrid[key], strict=True):
            same(found, expected)


@pytest.mark.parametrize("grid", [da.mgrid, da.ogrid])
def test_a_huge_grid_is_lazy_and_has_small_chunks(grid):
    rows, columns = grid[: 10**6, : 10**6]
    assert np.prod((rows - columns).chunksize) <= 2**21
    assert (rows - columns)[-1, 5].compute() == 10**6 - 6


def test_a_bound_may_be_a_lazy_scalar():
    same(da.mgrid[: da.arange(4).max(), :2], np.mgrid[:3, :2])


@pytest.mark.parametrize(
    ("key", "error"),
    [
        (3, TypeError),
        (S[:2, 1:], TypeError),
        (S[3:0, :2], ValueError),
        (S[:2:0,], ZeroDivisionError),
    ],
)
def test_invalid_keys_are_refused(key, error):
    with pytest.raises(error):
        da.mgrid[key]
