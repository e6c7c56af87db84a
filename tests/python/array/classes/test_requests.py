# SPDX-License-Identifier: Apache-2.0
"""One call of compute, persist or store is one plan, and finds everything that it is given."""

import collections
import copy
import dataclasses
import io
import itertools
import pickle
import weakref

import chunk_functions as mine
import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from numpy.testing import assert_array_equal as same
from places import Source
from tessera import delayed
from tessera._graph.reuse import result_log
from tessera.distributed import Client

Pair = collections.namedtuple("Pair", "first second")


@dataclasses.dataclass(frozen=True)
class Box:
    value: object
    label: str = dataclasses.field(default="kept", init=False)


def random_blocks(size=12, chunks=5):
    """An array that has other elements each time that it is computed."""
    return da.zeros(size, chunks=chunks).map_blocks(mine.noise, dtype=float)


WRAPPERS = {
    "list": (lambda x: [1, [x]], lambda found: found[1][0]),
    "named tuple": (lambda x: Pair(0, x), lambda found: found.second),
    "ordered dict": (lambda x: collections.OrderedDict(a=x), lambda found: found["a"]),
    "default dict": (lambda x: collections.defaultdict(list, a=x), lambda found: found["a"]),
    "deque": (lambda x: collections.deque([x]), lambda found: found.pop()),
    "slice": (lambda x: slice(0, x), lambda found: found.stop),
    "dataclass": (lambda x: Box([x]), lambda found: found.label == "kept" and found.value[0]),
    "iterator": (lambda x: iter([x]), lambda found: next(iter(found))),
}


@pytest.mark.parametrize("kind", WRAPPERS)
def test_containers_are_searched(kind):
    wrap, unwrap = WRAPPERS[kind]
    for make in (lambda: da.arange(4).sum(), lambda: delayed(sum)([1, 5])):
        found = unwrap(tessera.compute(wrap(make()))[0])
        assert np.isscalar(found) and found == 6
        assert delayed(lambda given: np.isscalar(unwrap(given)))(wrap(make())).compute()
        assert unwrap(tessera.persist(wrap(make()))[0]).compute() == 6


def test_other_values_come_back_as_they_are():
    loop, file, inner = [], io.StringIO("a line"), [delayed(1)]
    loop.append(loop)
    given = (loop, file, "text", Box(1))
    assert all(one is other for one, other in zip(tessera.compute(*given), given, strict=True))
    assert delayed(len)(loop).compute() == 1 and file.tell() == 0
    found = tessera.compute(inner, delayed(2), traverse=False)
    assert found[0] is inner and found[1] == 2
    assert delayed(inner, traverse=False).compute() is inner
    assert tessera.compute({delayed("key"): 1}) == ({"key": 1},)


@pytest.mark.sample(4)
@pytest.mark.parametrize(
    "run",
    [
        lambda writes: tessera.compute(write for write in writes),
        lambda writes: tessera.compute(map(delayed(lambda x: x), writes)),
        lambda writes: tessera.persist(*writes),
        lambda writes: [write.persist() for write in writes],
    ],
)
def test_deferred_writes_are_performed(run, anywhere, tmp_path):
    x, target = da.arange(7, chunks=3), np.zeros(7)
    writes = [x.store(target, compute=False), x.to_zarr(tmp_path / "a.zarr", compute=False)]
    assert not target.any()
    run(writes)
    same(target, np.arange(7))
    same(zarr.open_array(tmp_path / "a.zarr"), np.arange(7))


def test_a_persisted_call_does_not_run_again():
    counter = itertools.count(5)
    kept = delayed(lambda: [next(counter)] * 2, nout=2)().persist()
    assert tessera.compute(*kept) == (5, 5) and (kept[0] + 1).compute() == 6


def test_everything_in_a_request_shares_its_input(anywhere, tmp_path):
    x, targets = random_blocks(), np.zeros((2, 12))
    writes = [
        da.store([x, -x], list(targets), compute=False),
        *((x * k).to_zarr(tmp_path / f"{k}.zarr", compute=False) for k in (2, 4)),
    ]
    values, total, _ = tessera.compute(x, delayed(np.copy)(x), writes)
    same(total, values)
    same(targets, [values, -values])
    for k in (2, 4):
        same(zarr.open_array(tmp_path / f"{k}.zarr"), values * k)


def test_everything_that_is_persisted_shares_its_input(anywhere):
    x, target = random_blocks(), np.zeros(12)
    hidden = da.ma.masked_greater(x, 0.5)
    twice, both, copied, _ = tessera.persist(
        2 * x, {"masked": hidden}, delayed(np.copy)(x), x.store(target, compute=False)
    )
    same(twice.compute(), 2 * target)
    same(copied.compute(), target)
    same(both["masked"].compute().mask, target > 0.5)
    assert not np.array_equal(x.compute(), target)


def test_a_store_of_many_chunks_is_one_compute(anywhere):
    x, targets = random_blocks(300, 1), np.zeros((2, 300))
    da.store([x, x - x.max()], list(targets))
    same(targets[1], targets[0] - targets[0].max())


def test_a_delayed_call_runs_once_for_all_tasks_and_arrays():
    counter = itertools.count(1)
    first, second = delayed(lambda: [np.full(3, next(counter))] * 2, nout=2)()
    arrays = [da.from_delayed(part, (3,), int) for part in (first, second)]
    moved = da.map_blocks(np.add, da.zeros(6, chunks=2), first[0], dtype=float)
    for turn in (1, 2):
        for found in tessera.compute(*arrays, moved, second):
            same(found, turn)
    same(moved.persist().compute(), 3)


def test_results_of_delayed_calls_are_dropped_when_they_were_read(monkeypatch):
    monkeypatch.setattr(result_log, "SMALL_BYTES", 0)
    alive, counts = weakref.WeakValueDictionary(), []

    def load(number):
        counts.append(len(alive))
        alive[number] = block = np.ones(4)
        return block, None

    pairs = [delayed(load, nout=2)(number) for number in range(30)]
    total = da.stack([da.from_delayed(next(iter(pair)), (4,), float) for pair in pairs]).sum()
    assert total.compute(scheduler="synchronous") == 120 and max(counts) <= 1


def test_a_closed_cluster_refuses_to_repeat_a_delayed_call(cluster):
    with Client(cluster, allow_pickle=False):
        with pytest.raises(PermissionError, match="run that call again"):
            da.zeros(4, chunks=2).map_blocks(mine.shifted, mine.load(2), dtype=float).compute()
        same(da.zeros(2).map_blocks(mine.shifted, mine.load(2), dtype=float).compute(), [0, 1])


def test_a_delayed_target_is_the_one_that_later_calls_get():
    target = delayed(np.zeros)(4)
    first = da.ones(2).store(target, regions=slice(2), compute=False)
    again = delayed(lambda _, out: out)(first, target)
    second = da.full(2, 7).store(again, regions=slice(2, 4), compute=False)
    same(delayed(lambda _, out: out)(second, target).compute(), [1, 1, 7, 7])


def test_a_selection_by_a_varying_function_is_consistent(anywhere):
    x = random_blocks(500, 50)
    for chosen in (x[x > 0.5], x[x > 0.5][::-1], x[x > 0.5].persist()):
        assert chosen.compute().min() > 0.5


def test_a_selection_shares_its_input_with_the_rest_of_a_request(anywhere):
    x, target = random_blocks(), np.zeros(12)
    for run in (tessera.compute, lambda *given: tessera.compute(*tessera.persist(*given))):
        whole, large, places, _ = run(
            x, x[x > 0.5], da.flatnonzero(x < 0.5), x.store(target, compute=False)
        )
        same(large, whole[whole > 0.5])
        same(places, np.flatnonzero(whole < 0.5))
        same(target, whole)


def test_a_delayed_value_can_be_copied_and_pickled():
    call = delayed(np.dot, pure=True)([1, 2], np.array([3, 4]))
    assert tessera.compute(copy.deepcopy(call), pickle.loads(pickle.dumps(call))) == (11, 11)


def test_bincount_reads_once_if_minlength_is_enough():
    source = Source(np.arange(30) % 6)
    x = da.from_array(source, 7)
    same(da.bincount(x, minlength=8).compute(), np.bincount(source.data, minlength=8))
    assert source.count == 30
    same(da.bincount(x, x, 2).compute(), np.bincount(source.data, source.data, 2))
    with pytest.raises(ValueError, match="negative"):
        da.bincount(x - 1, minlength=8).compute()


def test_coarsen_gives_chunks_to_a_function_that_needs_numpy():
    source = Source(np.arange(24).reshape(4, 6))
    y = da.coarsen(lambda a, axis: np.asarray(a).max(axis), da.from_array(source, 3), {0: 2, 1: 2})
    assert source.count == 0
    same(y.compute(), source.data.reshape(2, 2, 3, 2).max((1, 3)))


def test_a_delayed_method_gets_its_object():
    class Account:
        constant = delayed(3)

        def __init__(self):
            self.balance = 10

        @delayed
        def plus(self, amount=0):
            return self.balance + amount

    assert tessera.compute(Account().plus(5), Account().constant) == (15, 3)
