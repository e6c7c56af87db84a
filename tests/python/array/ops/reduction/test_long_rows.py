# SPDX-License-Identifier: Apache-2.0
"""Reductions with many results a task, which are folded in bands."""

import numpy as np
import pytest
import tessera.array as da

CASES = [
    ((2, 70_001), 0),
    ((70_001, 3), 1),
    ((301, 3, 299), 1),
    ((2, 1001, 67), 0),
    ((2, 5, 2, 14_003), (0, 2)),
    ((1, 66_000), 0),
]


@pytest.mark.parametrize("dtype", ["float64", "float32", "int16"])
@pytest.mark.parametrize(("shape", "axis"), CASES)
def test_each_result_is_that_of_numpy(shape, axis, dtype):
    data = np.random.default_rng(2).integers(-9, 9, shape).astype(dtype)
    in_pieces = da.from_array(data, chunks=[-(-size // 2) for size in shape]).persist().rechunk(-1)
    turned = da.from_array(data.T.copy(), chunks=-1).T
    for x in (da.from_array(data, chunks=-1), in_pieces, turned):
        for name in ["sum", "mean", "var", "min", "all"] + ["argmax"] * isinstance(axis, int):
            made = getattr(x, name)(axis=axis).compute()
            assert np.allclose(made, getattr(data, name)(axis=axis), rtol=1e-5), name
