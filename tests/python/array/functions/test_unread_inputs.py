# SPDX-License-Identifier: Apache-2.0
"""The arrays that a delayed argument takes are not given to tasks that have its result."""

import contextlib
import gc
import os
from pathlib import Path

import numpy as np
import pytest
import tessera
import tessera.array as da
from numpy.testing import assert_array_equal as same
from tessera import _core
from tessera._graph.results import Results
from tessera._graph.reuse import unread
from tessera._runtime import sessions
from tessera.array._functions import boxes

pytestmark = pytest.mark.usefixtures("untranslated")

TABLE = np.arange(2.0**16)
SMALL = np.arange(8.0)


@pytest.fixture
def large_inputs(monkeypatch):
    """A list with an item for each time that a task gets the whole table."""
    found, owned = [], boxes.owned

    def counted(box):
        block = owned(box)
        found.extend([block.shape] * (block.size >= TABLE.size - 1))
        return block

    monkeypatch.setattr(boxes, "owned", counted)
    return found


def table(calls):
    def make(block):
        calls.append(1)
        return block

    return da.map_blocks(make, da.from_array(TABLE, 2**14), meta=TABLE[:0]) + 1


def shifted(argument):
    x = da.from_array(SMALL, 2)
    return da.map_blocks(lambda a, b: a + b, x, argument, meta=SMALL[:0])


def test_tasks_that_share_a_call_do_not_get_its_array(large_inputs):
    total = tessera.delayed(np.sum)(table(calls := []))
    same(shifted(total).compute(), SMALL + (TABLE + 1).sum())
    assert (large_inputs, len(calls)) == ([], 4)


def test_an_array_of_unknown_size_is_removed_too(large_inputs):
    x = da.from_array(TABLE, 2**14)
    same(shifted(tessera.delayed(np.sum)(x[x > 0])).compute(), SMALL + TABLE.sum())
    assert large_inputs == []


def test_a_call_that_is_also_a_result_has_its_array_computed_once(large_inputs):
    total = tessera.delayed(np.sum)(table(calls := []))
    found = tessera.compute(total, da.from_delayed(total, (), float) * 2)
    assert found == ((TABLE + 1).sum(), 2 * (TABLE + 1).sum())
    assert (large_inputs, len(calls)) == ([], 4)


def test_a_step_that_finds_a_size_leaves_no_input_to_the_rest(large_inputs):
    values = tessera.delayed(lambda x: x[:3])(table(calls := []))
    unsized = da.from_delayed(values, (np.nan,), float)
    first = da.from_delayed(values[0], (), float)
    same((unsized + first).compute(), [2, 3, 4])
    assert (large_inputs, len(calls)) == ([], 4)


def test_an_array_that_the_function_reads_itself_stays():
    x = table([])
    total, small = tessera.delayed(np.sum)(x), da.from_array(SMALL, 2)
    y = da.map_blocks(lambda a, b, whole: a + b + whole[-1], small, total, whole=x, meta=SMALL[:0])
    same(y.compute(), SMALL + (TABLE + 1).sum() + TABLE.size)


def test_a_function_with_two_results_still_runs_once_for_each_chunk(large_inputs):
    calls = []

    def both(block, total):
        calls.append(1)
        return block + total, block - total

    total = tessera.delayed(np.sum)(table([]))
    x = da.from_array(SMALL, 2)
    made = da.apply_gufunc(both, "()->(),()", x, output_dtypes=[float] * 2, total=total)
    same(tessera.compute(*made), [SMALL + (TABLE + 1).sum(), SMALL - (TABLE + 1).sum()])
    assert (large_inputs, len(calls)) == ([], 4)


@pytest.mark.parametrize("kind", ["masked", "complex"])
def test_arrays_in_other_forms_give_the_right_result(kind):
    x = da.from_array(TABLE, 2**14)
    x = da.ma.masked_less(x, 10) if kind == "masked" else x * 1j
    total = tessera.delayed(lambda values: abs(values.sum()))(x)
    same(shifted(total).compute(), SMALL + TABLE[10 if kind == "masked" else 0 :].sum())


def test_many_shared_calls_stream_with_their_readers(large_inputs, monkeypatch):
    monkeypatch.setattr(unread, "SHARED_MAX", 1)
    x = da.from_array(TABLE, 2**14)
    y = shifted(tessera.delayed(np.sum)(x)) + shifted(tessera.delayed(np.max)(x))
    same(y.compute(), 2 * SMALL + TABLE.sum() + TABLE.max())
    assert len(large_inputs) == 8


def test_a_task_that_runs_again_computes_the_removed_array(monkeypatch):
    monkeypatch.setattr(Results, "inputs_of_last", lambda *_: None)
    y = shifted(tessera.delayed(np.sum)(da.from_array(TABLE, 2**14)))
    same(y.compute(), SMALL + TABLE.sum())


def lose_spilled_chunks(folder):
    """A spill file has no name, so it is found among the files that this process has open."""
    files = [one for one in Path("/proc/self/fd").iterdir() if one.resolve().parent == folder]
    assert files
    for one in files:
        os.truncate(one, 0)


def test_a_lost_chunk_whose_delayed_argument_was_freed_raises(tmp_path, monkeypatch):
    size, session = 2**22, _core.Session("embedded", 2, 2**24, spill_directory=str(tmp_path))
    monkeypatch.setattr(sessions, "_own", [session])  # so that it counts as local
    with contextlib.closing(session), sessions.using(session):
        total = tessera.delayed(np.max)(da.from_array(TABLE, 2**14))
        ones = da.ones(size, chunks=2**17)
        y = da.map_blocks(lambda a, b: a + b, ones, total, meta=SMALL[:0]).persist()
        assert y.sum().compute() == size * TABLE.size
        del total
        gc.collect()
        lose_spilled_chunks(tmp_path)
        with pytest.raises(RuntimeError, match="its delayed argument was freed"):
            y.max().compute()


def test_later_computes_and_persists_are_right():
    y = shifted(tessera.delayed(np.sum)(da.from_array(TABLE, 2**14)))
    for _ in range(2):
        same(y[:2].compute(), SMALL[:2] + TABLE.sum())
        same(y.persist().compute(), SMALL + TABLE.sum())
        same(y[y > TABLE.sum()].compute_chunk_sizes().compute(), SMALL[1:] + TABLE.sum())


def test_a_shared_call_may_take_a_large_array_of_strings():
    words = TABLE.astype("U3")
    count = tessera.delayed(np.count_nonzero)(da.from_array(words, 2**14))
    same(shifted(count).compute(), SMALL + words.size)
