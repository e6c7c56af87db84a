# SPDX-License-Identifier: Apache-2.0
"""Equal calls of a function on chunks are one operation."""

import gc
import weakref

import dask.array
import numpy as np
import pytest
import tessera
import tessera.array as da
from numpy.testing import assert_array_equal as same

pytestmark = pytest.mark.usefixtures("untranslated")

DATA = np.arange(6.0)
META = DATA[:0]
CALLS = []


@pytest.fixture(autouse=True)
def _no_calls_yet():
    CALLS.clear()


def scaled(block, factor=2):
    CALLS.append(block)
    return block * factor


def reversed_block(block):
    CALLS.append(block)
    return block[::-1]


def noisy(block, rng):
    return block + rng.random(block.shape)


def fill(block, out):
    out[block.astype(int)] = block
    return block


def chain(module, x):
    first = module.map_blocks(scaled, x, 3, meta=META)
    return module.blockwise(scaled, "i", first[2:], "i", factor=np.float32(2), meta=META).sum()


@pytest.mark.direct
def test_equal_chains_run_as_often_as_in_dask():
    counts = []
    for module, compute in (dask.array, dask.compute), (da, tessera.compute):
        x = module.from_array(DATA, 2)
        sums = [chain(module, x) + i for i in range(3)]
        CALLS.clear()
        assert compute(*sums) == tuple(6 * DATA[2:].sum() + np.arange(3))
        counts.append(len(CALLS))
    assert counts == [4, 4]


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ({"factor": 2}, {"factor": 3}),
        ({"factor": 0.0}, {"factor": -0.0}),
        ({"factor": 1}, {"factor": True}),
        ({"name": "a"}, {"name": "b"}),
        ({"dtype": "f8"}, {"dtype": "c16"}),
    ],
)
def test_different_calls_stay_apart(one, other):
    x = da.from_array(DATA, 2)
    tessera.compute(*(da.map_blocks(scaled, x, meta=META, **own) for own in (one, other)))
    assert len(CALLS) == 6


def test_each_of_two_equal_arrays_is_written_to():
    x, outs = da.from_array(DATA, 2), (np.zeros(6), np.zeros(6))
    tessera.compute(*(da.map_blocks(fill, x, out=out, meta=META) for out in outs))
    same(outs, [DATA, DATA])


def test_calls_that_may_hide_a_state_stay_apart():
    x, rng = da.from_array(DATA, 2), np.random.default_rng(0)

    def local(block):
        return noisy(block, rng)

    for function, *args in (noisy, rng), (local,):
        one, other = (da.map_blocks(function, x, *args, meta=META) for _ in range(2))
        assert (one != other).all().compute()


def test_an_argument_that_has_changed_makes_another_call():
    x, factor = da.from_array(DATA, 2), np.array(2.0)
    first = da.map_blocks(scaled, x, factor=factor, meta=META)
    factor[...] = 3
    second = da.map_blocks(scaled, x, factor=factor, meta=META)
    same(tessera.compute(first, second), [2 * DATA, 3 * DATA])


def test_changing_or_persisting_one_result_leaves_the_other():
    x = da.from_array(DATA, 2)
    first = da.map_blocks(scaled, x, meta=META)
    kept = first.persist()
    second = da.map_blocks(scaled, x, meta=META)
    first[0] = 7
    same(tessera.compute(kept, second), [2 * DATA] * 2)
    assert len(CALLS) == 6


def test_inputs_that_differ_only_after_a_correction_stay_apart():
    halves = da.map_blocks(np.divide, da.arange(6, chunks=2), 2, dtype=int)
    made = [da.map_blocks(scaled, x, meta=META) for x in (halves, halves.astype(int))]
    found = tessera.compute(*made)
    same(found[0], DATA)
    same(found[1], da.map_blocks(scaled, halves.astype(int), name="b", meta=META).compute())


def test_merged_calls_are_corrected_together():
    x = da.arange(6, chunks=2)
    made = [da.map_blocks(scaled, x, 0.5, meta=np.empty(0, int)) + i for i in range(2)]
    same(tessera.compute(*made), [DATA / 2, DATA / 2 + 1])


def test_the_arguments_of_a_freed_call_are_freed():
    factor = np.ones(2**18)
    made, alive = da.map_blocks(scaled, da.ones(2), factor, meta=META), weakref.ref(factor)
    del made, factor
    gc.collect()
    da.ones(1).compute()
    assert alive() is None


@pytest.mark.parametrize("dtype", ["c8", "c16", "f2", "M8[s]", "U3", "?"])
def test_the_second_of_two_equal_calls_has_the_dtype_of_the_first(dtype):
    data = np.arange(6).astype(dtype)
    x = da.from_array(data, 2)

    made = [da.map_blocks(reversed_block, x, meta=data[:0]) for _ in range(2)]
    CALLS.clear()

    for found in tessera.compute(*made):
        same(found, data[[1, 0, 3, 2, 5, 4]], strict=True)
    assert len(CALLS) == 3
