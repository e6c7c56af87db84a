# SPDX-License-Identifier: Apache-2.0
"""An expression keeps the arguments that it was given, and sees no stale results."""

import chunk_functions as mine
import numpy as np
import pytest
import tessera
import tessera.array as da
from cuts import ALL_DTYPES
from numpy.testing import assert_array_equal as same
from places import Source
from tessera import delayed

# Expressions of a lazy array x and a NumPy array a, for both libraries.
USES = [
    lambda xp, x, a: x * a,
    lambda xp, x, a: a - x,
    lambda xp, x, a: x @ a,
    lambda xp, x, a: np.maximum(x, a[::-1]),
    lambda xp, x, a: x + np.broadcast_to(a, (3, 4)),
    lambda xp, x, a: x + a[1, ...],
    lambda xp, x, a: xp.where(a > 1, x, a),
    lambda xp, x, a: xp.concatenate([x, a]),
    lambda xp, x, a: xp.stack([a, a]),
    lambda xp, x, a: xp.sin(a).round(3),
    lambda xp, x, a: xp.clip(x, a, 9),
    lambda xp, x, a: xp.average(x, weights=a).round(3),
    lambda xp, x, a: xp.isin(x, a),
    lambda xp, x, a: xp.searchsorted(x, a),
    lambda xp, x, a: xp.einsum("i,j", x, a),
    lambda xp, x, a: xp.pad(x, 1, constant_values=a[:2]),
    lambda xp, x, a: xp.array(a),
    lambda xp, x, a: xp.reshape(a, (2, 2)),
    lambda xp, x, a: xp.ma.masked_array(a, a == 2).filled(9),
    lambda xp, x, a: xp.ma.filled(x + np.ma.masked_array(a, [0, 1, 0, 0]), 9),
    lambda xp, x, a: x[a],
]


@pytest.mark.sample(19)
@pytest.mark.parametrize("use", USES)
def test_a_numpy_operand_is_copied(use, anywhere):
    a, data = np.array([3, 1, 2, 0]), np.arange(4)
    want, made = np.array(use(np, data, a)), use(da, da.from_array(data, 3), a)
    a[:] = 1
    same(made.compute(), want)


@pytest.mark.parametrize("dtype", ALL_DTYPES)
def test_memory_is_shared_only_on_request(dtype):
    a = np.zeros((2, 3), dtype, order="F")
    shared = [one(a, copy=False) for one in (da.from_array, da.asarray, da.asanyarray, da.array)]
    copied = [da.from_array(a, 2), da.asarray(a), da.zeros(3, dtype) + a]
    a[...] = 1
    assert [x.compute().all() for x in shared] == [True] * 4
    assert [x.compute().any() for x in copied] == [False] * 3


def test_large_operands_are_not_expanded_or_loaded(tmp_path):
    assert (da.ones(3) + np.broadcast_to(np.arange(3.0), (2**40, 3)))[-1].sum().compute() == 6
    source = Source(np.ones(4))
    mapped = np.lib.format.open_memmap(tmp_path / "a.npy", "w+", float, (2**29, 4))
    total = da.ones(4) + mapped + da.array(source)
    assert source.count == 0 and total[-1].sum().compute() == 8


def test_arguments_of_functions_on_chunks_are_copied(anywhere):
    x, offset = da.zeros(4, chunks=2), np.array([1.0, 2])
    made = [
        x.map_blocks(mine.shifted, offset),
        x.map_blocks(mine.shifted, offset=(items := [1.0, 2])),
        da.blockwise(mine.shifted, "i", x, "i", offset, None, dtype=float),
    ]
    offset[:], items[0], x[:] = 0, 0, 5
    for found in tessera.compute(*made):
        same(found, [1, 2, 1, 2])


def test_arguments_of_delayed_calls_are_copied():
    lazy, plain, settings, row, x, calls = [], [], {"k": [0]}, np.zeros(2), da.zeros(2), []
    for k in (1, 2, 3):
        lazy.append(delayed(k))
        plain.append(k)
        settings["k"][0] = row[:] = x[:] = k
        calls.append([*map(delayed(sum), (lazy, plain, row, x)), delayed(settings)["k"][0]])
    want = [[1, 1, 2, 2, 1], [3, 3, 4, 4, 2], [6, 6, 6, 6, 3]]
    assert tessera.compute(calls) == tessera.compute(calls) == (want,)


@pytest.mark.direct
def test_a_function_may_write_to_its_arguments():
    log, out = [], np.zeros(3)

    def note(k, log, out):
        log.append(k)
        out[k] = k + 1

    for call in [delayed(note)(k, log, out=out) for k in range(3)]:
        call.compute()
    assert (log, out.tolist()) == ([0, 1, 2], [1, 2, 3])
    sizes = []
    da.ones(50, chunks=1).map_blocks(
        lambda x, to: to.append(1) or x, sizes, meta=np.ones(0)
    ).compute()
    assert len(sizes) == 50


def test_a_write_to_a_copy_is_reported():
    out = np.ones(2)
    call = delayed(np.copyto)(out, 7)
    out[:] = 0
    with pytest.raises(RuntimeError, match="wrote to a copy"):
        call.compute()


def test_deferred_writes_keep_their_array(anywhere):
    x, hidden, targets = da.ones(3), da.ma.masked_equal(da.arange(3), 1), np.ma.zeros((2, 3))
    targets.mask = False
    write = da.store([x, hidden], list(targets), compute=False)
    x[:], hidden[:] = 9, 9
    write.compute()
    assert targets.tolist() == [[1, 1, 1], [0, None, 2]]


@pytest.mark.parametrize(
    "use",
    [
        lambda xp, x: x[x > 0],
        lambda xp, x: xp.flatnonzero(x),
        lambda xp, x: xp.argwhere(x),
        lambda xp, x: xp.unique(x),
        lambda xp, x: xp.unique(x, return_counts=True)[1],
        lambda xp, x: xp.union1d(x, x + 1),
        lambda xp, x: xp.repeat(x, x),
        lambda xp, x: xp.bincount(x),
        lambda xp, x: xp.bincount(x, minlength=9),
    ],
)
def test_a_new_expression_sees_a_changed_source(use, anywhere):
    a = np.array([1, 1, 0, 0, 0, 2])
    x = da.from_array(a, 2, copy=False)
    older = use(da, x)
    same(older.compute(), use(np, a))
    assert older.shape == use(np, a).shape
    a[:] = [0, 0, 3, 4, 5, 2]
    same(use(da, x).compute(), use(np, a))


def test_a_selection_is_counted_by_each_compute(anywhere):
    a = np.array([1, 1, 0, 0])
    x = da.from_array(a, 2, copy=False)
    chosen = x[x > 0]
    same(chosen.compute(), [1, 1])
    a[2] = 5
    same(chosen.compute(), [1, 1, 5])


def test_a_large_buffer_that_is_filled_again_is_refused(anywhere):
    buffer, calls, arrays = np.zeros(2**18), [], []
    for step in range(3):
        buffer[:] = step
        calls.append(delayed(np.mean)(buffer))
        arrays.append(da.ones(2).map_blocks(lambda x, more: x * more[0], buffer, meta=buffer[:0]))
    for stale in (calls[0], arrays[1]):
        with pytest.raises(RuntimeError, match="too large to be copied"):
            stale.compute()
    assert (calls[2].compute(), arrays[2].sum().compute()) == (2, 4)


def test_calls_may_fill_the_parts_of_a_large_buffer():
    def fill(buffer, row):
        buffer[row] = row + 1

    buffer = np.zeros((4, 2**16))
    delayed(list)([delayed(fill)(buffer, row) for row in range(4)]).compute()
    assert buffer.mean(axis=1).tolist() == [1, 2, 3, 4]


@pytest.mark.parametrize("order", "CF")
def test_a_large_buffer_with_one_other_element_is_refused(order):
    buffer, calls = np.zeros((2**9, 2**9), order=order), []
    for step in range(3):
        buffer[1, 1] = step
        calls.append(delayed(np.max)(buffer))
    with pytest.raises(RuntimeError, match="too large to be copied"):
        calls[1].compute()
    assert calls[2].compute() == 2
