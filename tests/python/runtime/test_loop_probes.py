# SPDX-License-Identifier: Apache-2.0
"""Loops that collect a small array in each step, and read all of them at the end."""

import numpy as np
import pytest
import tessera.array as da

PROBES = {
    "point": lambda x: x[2, 3],
    "row": lambda x: x[-1],
    "total": lambda x: abs(x + x).max(),
}


@pytest.mark.parametrize("dtype", ["i4", "f2", "f8", "c8"])
@pytest.mark.parametrize("probe", PROBES.values(), ids=PROBES)
def test_small_arrays_that_a_loop_collects_are_kept_with_its_state(probe, dtype):
    calls = []

    def step(block):
        calls.append(block.shape)
        return block + 1

    x = da.zeros((90, 80), chunks=(50, 30), dtype=dtype)
    series = []
    for number in range(40):
        x = x.map_blocks(step, meta=x._meta)
        series.append(probe(x))
        if number % 5 == 4:
            float(abs(x).max())
    calls.clear()

    found = da.stack(series).compute()

    expected = np.stack([probe(np.full((90, 80), n, dtype)) for n in range(1, 41)])
    np.testing.assert_array_equal(found, expected, strict=True)
    assert calls == []


@pytest.mark.parametrize("probe", PROBES.values(), ids=PROBES)
def test_collected_arrays_follow_a_change_of_the_source(probe, anywhere):
    def series_of(x):
        series = []
        for number in range(20):
            x = (3 * x + number) % 1009
            series.append(probe(x))
            int(x.sum())
        return series

    start = np.arange(90 * 80).reshape(90, 80)
    lazy = da.stack(series_of(da.from_array(start, (50, 30), copy=False)))
    np.testing.assert_array_equal(lazy.compute(), series_of(start))

    start += 5

    np.testing.assert_array_equal(lazy.compute(), series_of(start))
