# SPDX-License-Identifier: Apache-2.0
"""Masked results in which Dask is wrong. These tests run only under `python -m tessera`."""

import dask.array as da
import numpy as np
import pytest


@pytest.mark.parametrize("mode", ["maximum", "mean", "minimum"])
def test_a_padding_from_only_masked_elements_is_masked(mode):
    a = np.ma.masked_array([[1.0, 2, 3, 5], [4, 5, 6, 8]], [[1, 1, 0, 0], [0, 1, 0, 1]])
    made = da.pad(da.from_array(a, 2), [(0, 0), (2, 1)], mode, stat_length=2).compute()
    left, right = (
        getattr(x, mode[:3] if mode != "mean" else mode)(1, keepdims=True) for x in np.hsplit(a, 2)
    )
    assert made.tolist() == np.ma.hstack([left, left, a, right]).tolist()
