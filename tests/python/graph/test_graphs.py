# SPDX-License-Identifier: Apache-2.0
"""Arrays and delayed values that are made from task graphs in Dask's format."""

import itertools
import operator
import pickle

import dask.array
import numpy as np
import pytest
import tessera
import tessera.array as da
from numpy.testing import assert_array_equal
from tessera.delayed import Delayed

CHUNKS = ((2, 0, 3), (1, 3))
DTYPES = ["?", "i1", "u8", "f2", "f8", "c8", "M8[s]", "U3", "O"]


def graph_of(values, chunks, name="x"):
    regions = dask.array.core.slices_from_chunks(chunks)
    keys = itertools.product([name], *(range(len(sizes)) for sizes in chunks))
    pairs = zip(keys, regions, strict=True)
    return {key: (np.array, values[(*region, ...)]) for key, region in pairs}


def logged(path, text, value):
    with open(path, "a") as file:
        print(text, file=file)
    return value


@pytest.mark.parametrize("dtype", DTYPES)
def test_the_chunks_are_the_results_of_the_tasks(dtype):
    values = np.arange(20).reshape(5, 4).astype(dtype)
    x = da.Array(graph_of(values, CHUNKS), "x", CHUNKS, dtype)
    assert x.chunks == CHUNKS
    assert_array_equal(x.compute(), values, strict=True)
    assert_array_equal(x.T[1:, ::2].compute(), values.T[1:, ::2], strict=True)


@pytest.mark.direct
def test_the_graph_of_an_array_of_dask_gives_its_values():
    theirs = (dask.array.arange(60.0, chunks=7).reshape(6, 10).rechunk((4, 3)) ** 2).cumsum(0)
    for one in (theirs, theirs.sum(), theirs[:0]):
        ours = da.Array(one.dask, one.name, one.chunks, meta=one._meta)
        assert (ours.name, ours.chunks) == (one.name, one.chunks)
        assert_array_equal(ours.compute(), one.compute(), strict=True)


def test_only_needed_tasks_run_and_shared_ones_run_once(tmp_path):
    log = str(tmp_path / "log")
    graph = {"shared": (logged, log, "of both", np.ones(2))}
    for name, i in itertools.product("ab", range(3)):
        graph[name, i] = (logged, log, f"{name}{i}", (operator.mul, "shared", i))
    a, b = (da.Array(graph, name, 2, float, shape=(6,)) for name in "ab")
    assert tessera.compute(a[2:].sum(), b[5], Delayed("shared", graph).sum()) == (6, 2, 2)
    assert sorted((tmp_path / "log").read_text().splitlines()) == ["a1", "a2", "b2", "of both"]


def test_unrelated_graphs_may_have_the_same_keys():
    shared = (operator.add, "y", 1)
    graphs = [{("x", 0): shared, "y": np.array([n])} for n in (10, 20)]
    one, other = (da.Array(graph, "x", ((1,),), int) for graph in graphs)
    assert (one + other).compute() == [32]
    assert tessera.base.tokenize(one) != tessera.base.tokenize(other)


def test_chunks_may_have_masks_or_unknown_sizes():
    masked = np.ma.masked_greater(np.arange(6.0).reshape(2, 3), 3)
    graph = {("m", 0, i): (np.ma.copy, masked[:, i : i + 1]) for i in range(3)}
    x = da.Array(graph, "m", ((2,), (1, 1, 1)), meta=np.ma.zeros((0, 0)))
    assert x.compute().tolist() == masked.tolist()
    graph = {("u", i): (np.arange, i + 1) for i in range(3)}
    assert da.Array(graph, "u", ((np.nan,) * 3,), int).compute().tolist() == [0, 0, 1, 0, 1, 2]


def test_sizes_are_declared_later_without_running_a_task(tmp_path):
    graph = {("u", i): (logged, str(tmp_path / "log"), i, np.arange(i + 1)) for i in range(2)}
    x = da.Array(graph, "u", ((np.nan, np.nan),), int)
    assert np.isnan(x._chunks).all()
    x._chunks = ((1, 2),)
    assert x.shape == (3,) and not (tmp_path / "log").exists()
    assert x.compute().tolist() == [0, 0, 1]
    x._chunks = ((2, 2),)
    assert x.sum().compute() == 1
    with pytest.raises(ValueError, match=r"sort: .* \(3,\) where \(4,\) was declared"):
        da.sort(x).compute()
    with pytest.raises(ValueError, match="other numbers of chunks"):
        x._chunks = ((3,),)


@pytest.mark.parametrize("dtype", ["f8", "M8[s]", "U3"])
def test_a_subclass_has_its_own_attributes(dtype):
    class Labelled(da.Array):
        def __new__(cls, label, *args):
            made = super().__new__(cls, *args)
            made.label = label
            return made

    values = np.arange(20).reshape(5, 4).astype(dtype)
    x = Labelled("mine", graph_of(values, CHUNKS), "x", CHUNKS, dtype)
    assert (type(x), x.label, type(x[1:])) == (Labelled, "mine", da.Array)
    assert_array_equal(pickle.loads(pickle.dumps(x[1:])).compute(), values[1:], strict=True)
    x = Labelled("mine", graph_of(values.astype(object), CHUNKS), "x", CHUNKS, object)
    assert type(x) is Labelled
    assert_array_equal(x[1:].compute(), values[1:].astype(object), strict=True)


def test_a_delayed_value_stands_for_a_task():
    pair = Delayed(("pair", 0), {"a": 7, ("pair", 0): (divmod, "a", 2)}, 2)
    assert pair.key == ("pair", 0)
    assert tessera.compute(*pair) == (3, 1)


@pytest.mark.parametrize(
    ("graph", "options", "error", "text"),
    [
        ({}, {"dtype": int}, KeyError, r"Array: \('x', 0\) is not a key"),
        ({("x", 0): (abs, "a"), "a": (abs, ("x", 0))}, {"dtype": int}, RuntimeError, "cycle"),
    ],
)
def test_a_wrong_graph_is_refused(graph, options, error, text):
    with pytest.raises(error, match=text):
        da.Array(graph, "x", ((1,),), **options)


def test_a_target_that_is_no_array_gets_masked_chunks():
    class Writer:
        def __setitem__(self, key, block):
            written[key] = block.filled(-1)

    written = np.zeros(4)
    da.store(da.ma.masked_greater(da.arange(4.0, chunks=2), 2), Writer())
    assert written.tolist() == [0, 1, 2, -1]


def test_the_keys_of_delayed_values_have_the_form_that_dask_expects():
    calls = [tessera.delayed(lambda: 1, pure=pure)() for pure in (False, True)]
    assert all(one._key == one.key for one in calls)
    arrays = da.ones((2, 2)), da.Array({("x", 0): (np.ones, 1)}, "x", ((1,),), float)
    for one in (*calls, *(x.to_delayed().flat[0] for x in arrays)):
        label, token = one.key.split("-")
        assert label.isidentifier() and token.isalnum()


def test_a_task_may_name_a_chunk_of_an_array_that_is_not_in_its_graph():
    x = da.arange(6, chunks=2) + 1
    assert Delayed("k", {"k": (sum, (x.name, 1))}).compute() == 7
    with pytest.raises(KeyError, match="not a key of the graph"):
        Delayed("k", {"k": (sum, (x.name, 3))})


def test_a_mask_that_a_graph_has_not_declared_is_kept(anywhere):
    graph = {("x", 0): np.arange(2), ("x", 1): (np.ma.masked_equal, np.arange(2, 4), 3)}
    x = da.Array(graph, "x", ((2, 2),), int)
    assert x[::-1].compute().tolist() == [None, 2, 1, 0]
    assert da.compute(x.sum(), da.ma.count(x)) == (3, 3)
    assert da.compute({"sums": x.cumsum()})[0]["sums"].tolist() == [0, 1, 3, None]
    with pytest.raises(NotImplementedError, match="does not support masked arrays"):
        da.ma.count(da.partition(x, 1)).compute()
