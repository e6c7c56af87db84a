# SPDX-License-Identifier: Apache-2.0
"""A take whose rows are only reduced follows the chunks of its source."""

import re

import numpy as np
import pytest
import tessera
import tessera.array as da
from numpy.testing import assert_allclose, assert_array_equal
from test_optimizer import UNITS, passes

STEPS = 300
SHAPE = (STEPS, 130, 140)
DRAWN = np.random.default_rng(0).integers(STEPS, size=STEPS)
OTHER = np.random.default_rng(1).integers(STEPS, size=STEPS)
SKEWED = np.where(np.arange(STEPS) % 3, 7, DRAWN)
WEIGHTS = np.arange(STEPS).reshape(-1, 1, 1)


@pytest.fixture(scope="module")
def values():
    return np.random.default_rng(2).integers(1000, size=SHAPE, dtype="i4")


def computed(values, steps):
    """The values in chunks that exist only once a task has made them."""
    x = da.from_array(values, chunks=(steps, -1, -1))
    return x.map_blocks(lambda block: np.array(memoryview(block)), meta=x._meta)


@pytest.mark.parametrize("steps", [1, 7, (1, 2, 27) * 10])
@pytest.mark.parametrize(
    ("reduce", "is_sorted"),
    [
        (lambda xp, x: x[DRAWN].sum(0), True),
        (lambda xp, x: x[SKEWED].mean(0, keepdims=True), True),
        (lambda xp, x: x[DRAWN].std((0, 2)), True),
        (lambda xp, x: x[DRAWN].T.max(-1), True),
        (lambda xp, x: xp.nanmean(x.astype("f4")[DRAWN], 0), True),
        (lambda xp, x: (x * 1j + 2)[DRAWN].sum(0), True),
        (lambda xp, x: (x[DRAWN] * x[:, ::-1][DRAWN] - x[3]).sum(0), True),
        (lambda xp, x: (x[DRAWN] * x[OTHER]).sum(0), False),
        (lambda xp, x: (x[DRAWN] * WEIGHTS).sum(0), False),
        (lambda xp, x: (x[DRAWN] * x).sum(0), False),
        (lambda xp, x: (x[DRAWN] * x[DRAWN][::-1]).sum(0), False),
        (lambda xp, x: x[DRAWN][:200].sum(0), False),
        (lambda xp, x: x[DRAWN].argmax(0), False),
        (lambda xp, x: x[DRAWN].sum(1), False),
    ],
)
def test_a_sample_is_sorted_only_if_its_order_does_not_matter(values, steps, reduce, is_sorted):
    lazy = reduce(da, computed(values, steps))
    expected = reduce(np, values)
    assert ("samples" in passes(lazy)) == is_sorted
    assert_allclose(lazy.compute(), expected, rtol=0 if expected.dtype.kind == "i" else 1e-5)


def test_the_bits_of_a_sample_do_not_depend_on_other_results(values):
    rows = computed(values / 7, 1)[DRAWN]
    together, taken = tessera.compute(rows.mean(0), rows)
    assert_array_equal(together, rows.mean(0).compute())
    assert_array_equal(taken, values[DRAWN] / 7)


@pytest.mark.parametrize("steps", [2000, 20_000])
def test_a_bootstrap_holds_a_fixed_number_of_maps(steps):
    x = da.zeros((steps, 241, 480), dtype="f4", chunks=(1, -1, -1))
    x = x.map_blocks(memoryview, meta=x._meta)
    random = np.random.default_rng(0)
    means = da.stack([x[random.integers(steps, size=steps)].mean(0) for _ in range(4)])
    number, unit = re.search(r"predicted peak (\S+) (\w+)", means.explain()).groups()
    threads = int(re.search(r"with (\d+) threads", means.explain())[1])
    assert float(number) * UNITS[unit] < (200 + 80 * threads) * x[0].nbytes
