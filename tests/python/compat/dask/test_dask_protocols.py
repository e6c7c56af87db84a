# SPDX-License-Identifier: Apache-2.0
"""Dask's protocols for collections, schedulers and callbacks.

The file imports only Dask. It runs on Dask itself, which shows that the expectations are Dask's,
and under `python -m tessera`.
"""

import inspect
import io
import operator
import pickle
import sys
import threading
import types

import dask
import dask.array as da
import dask.bag
import dask.local
import dask.threaded
import numpy as np
import pytest
import xarray as xr
import zarr
from dask.array.utils import assert_eq
from dask.base import DaskMethodsMixin, get_scheduler
from dask.cache import Cache
from dask.callbacks import Callback
from dask.diagnostics import CacheProfiler, Profiler, ProgressBar

pytestmark = pytest.mark.any_dask


class Chunks(DaskMethodsMixin):
    """A wrapper whose result is made from the chunks of its array."""

    __dask_scheduler__ = staticmethod(dask.threaded.get)

    def __init__(self, array):
        self.array = array

    def __dask_graph__(self):
        return self.array.__dask_graph__()

    def __dask_keys__(self):
        return self.array.__dask_keys__()

    def __dask_layers__(self):
        return self.array.__dask_layers__()

    def __dask_tokenize__(self):
        return self.array.name

    def __dask_postcompute__(self):
        return lambda chunks: [x for chunk in chunks for x in chunk], ()

    def __dask_postpersist__(self):
        rebuild, args = self.array.__dask_postpersist__()
        return lambda graph, **options: Chunks(rebuild(graph, *args, **options)), ()


def array():
    return da.arange(3, chunks=2) + 1


COLLECTIONS = {
    "array": array,
    "masked": lambda: da.ma.masked_less(array(), 0),
    "objects": lambda: array().astype(object),
    "delayed": lambda: dask.delayed(sorted)([3, 1, dask.delayed(abs)(-2)]),
    "bag": lambda: dask.bag.from_sequence([-1, 2, -3], npartitions=2).map(abs),
    "xarray": lambda: xr.DataArray(array()),
    "wrapper": lambda: Chunks(array()),
}


@pytest.fixture(params=COLLECTIONS)
def collection(request):
    with dask.config.set(scheduler="threads"):
        yield COLLECTIONS[request.param]()


class Recorder(Callback):
    def __init__(self):
        self.totals, self.started, self.results, self.failures = [], [], {}, []

    def _start_state(self, graph, state):
        self.totals.append(len(state["ready"]) + len(state["waiting"]))

    def _pretask(self, key, graph, state):
        self.started.append(key)

    def _posttask(self, key, result, graph, state, worker):
        self.results[key] = result

    def _finish(self, graph, state, has_failed):
        self.failures.append(has_failed)


def test_compute_finds_a_collection_in_a_container(collection):
    found = dask.compute({"key": [collection]})[0]["key"][0]
    assert dask.is_dask_collection(collection) and not dask.is_dask_collection(found)
    assert list(found) == [1, 2, 3]


@pytest.mark.parametrize("function", [dask.persist, dask.optimize])
def test_a_collection_keeps_its_class(collection, function):
    (found,) = function(collection)
    assert type(found) is type(collection) and dask.is_dask_collection(found)
    assert list(found.compute()) == [1, 2, 3]


def test_a_scheduler_function_is_called_once(collection):
    calls = []

    def get(graph, keys, **options):
        calls.append(keys)
        return dask.get(graph, keys, **options)

    assert list(collection.compute(scheduler=get)) == [1, 2, 3] and len(calls) == 1


def test_a_callback_sees_one_compute_and_all_of_its_tasks(collection):
    with Recorder() as seen:
        dask.compute(collection)
    assert seen.totals == [len(seen.started)] and seen.failures == [False]
    assert set(seen.started) == set(seen.results) != set()


def test_a_callback_gets_the_keys_and_results_of_a_graph():
    seen = Recorder()
    dask.get({"a": (abs, -1), "b": (operator.add, "a", 2)}, "b", callbacks=[seen._callback])
    assert seen.results == {"a": 1, "b": 3}


def test_a_callback_is_told_of_a_failure():
    with Recorder() as seen:
        for lazy in (dask.delayed(divmod)(1, 0), array().map_blocks(lambda x: 1 // 0, dtype=int)):
            with pytest.raises(ZeroDivisionError):
                lazy.compute()
    assert seen.failures == [True, True]


def test_the_error_of_a_callback_ends_the_compute(collection):
    with Callback(posttask=lambda *args: 1 // 0), pytest.raises(ZeroDivisionError):
        collection.compute()


def test_the_profilers_and_the_progress_bar(collection):
    text = io.StringIO()
    with Profiler() as times, CacheProfiler() as cache, ProgressBar(dt=0.01, out=text):
        collection.compute()
    assert len(times.results) == len(cache.results) > 0
    assert "100% Completed" in text.getvalue() and text.getvalue().count("\n") == 1


def test_the_choice_of_a_scheduler():
    assert get_scheduler() is get_scheduler(collections=[None]) is None
    assert get_scheduler(cls=da.Array) is get_scheduler(collections=[array()]) is dask.threaded.get
    assert get_scheduler(scheduler="sync") is dask.local.get_sync is dask.get
    assert dask.get({"a": (threading.get_ident,)}, "a") == threading.get_ident()
    for wrong, error in ("unknown", ValueError), (3, ValueError), ("distributed", RuntimeError):
        with pytest.raises(error):
            get_scheduler(scheduler=wrong)


@pytest.mark.parametrize("dtype", [int, object])
def test_assert_eq_compares_values_and_dtypes(dtype):
    da.assert_eq(array().astype(dtype), np.array([1, 2, 3], dtype))
    for other in (np.array([1, 2, 4], dtype), np.array([1.0, 2, 3])):
        with pytest.raises(AssertionError):
            da.assert_eq(array().astype(dtype), other)


@pytest.mark.parametrize(
    "change", [lambda x: x, lambda x: x[[0, 2]] * 2, lambda x: np.concatenate([x, x])[1:]]
)
def test_values_that_the_declared_dtype_cannot_hold_are_kept(change):
    x = array().map_blocks(lambda chunk: np.where(chunk == 3, np.nan, chunk), dtype="i4")
    np.testing.assert_array_equal(change(x).compute(), change(np.array([1, 2, np.nan])))


READERS = {
    "arithmetic": lambda x: x + 1,
    "slice": lambda x: x[1:],
    "reduction": lambda x: x.sum(0),
    "rechunk": lambda x: x.rechunk(3),
    "map_blocks": lambda x: x.map_blocks(np.negative, dtype=x.dtype),
    "blockwise": lambda x: da.blockwise(np.transpose, "ji", x, "ij", dtype=x.dtype),
    "objects": lambda x: x.map_blocks(lambda block: block.astype(object), dtype=object),
}


@pytest.mark.parametrize("name", READERS)
@pytest.mark.parametrize("dtype", ["f8", "c8"])
def test_a_graph_has_the_layers_of_the_inputs(name, dtype):
    values = np.arange(16).reshape(4, 4).astype(dtype)
    first = da.from_array(values, 2, name="first")
    second = first * 2
    result = READERS[name](second)
    graph = result.__dask_graph__()

    def upstream(layer):
        found = graph.dependencies[layer]
        return set(found).union(*map(upstream, found))

    assert second.name in upstream(result.name) and "first" in upstream(second.name)
    assert graph.dependencies.keys() == graph.layers.keys() >= upstream(result.name)
    np.testing.assert_array_equal(dask.get(dict(graph), (second.name, 1, 0)), 2 * values[2:, :2])
    rebuilt = da.Array(graph, result.name, result.chunks, result.dtype)
    np.testing.assert_array_equal(rebuilt.compute(), result.compute())
    assert_eq(rebuilt, result)  # which validates the dependencies of both graphs


def test_the_graph_of_a_delayed_value_has_the_layers_of_the_inputs():
    first = dask.delayed(np.ones)(3)
    second = dask.delayed(np.negative)(first)
    assert second.dask.dependencies[second.key] == {first.key}
    x = da.from_delayed(second, (3,), float)
    assert x.dask.dependencies[x.name] == {second.key} and first.key in x.dask.layers


@pytest.mark.parametrize("zarr_format", [2, 3])
def test_a_graph_names_the_zarr_array_that_it_reads(tmp_path, zarr_format):
    path = str(tmp_path.resolve() / "a.zarr")
    zarr.open_array(path, mode="w", shape=(4,), chunks=(2,), dtype="i4", zarr_format=zarr_format)[
        :
    ] = 7
    graph = (da.from_zarr(path) + 1).dask
    (found,) = (x for key, x in graph.items() if str(key).startswith("original-from-zarr"))
    assert str(found.store.root) == path


def test_positional_arguments_are_in_the_order_of_dask():
    values = np.arange(24.0).reshape(6, 4) ** 2
    x = da.from_array(values, (3, 4), None, False, True)
    assert da.ones_like(x, "i2", "C", (2, 2)).chunks == ((2, 2, 2), (2, 2))
    assert da.full_like(x, 7, "C", "i2").dtype == da.asarray(x, False, "i2").dtype == "i2"
    assert da.reshape(x, (24,), False).chunks == ((4,) * 6,)
    assert da.random.default_rng(0).standard_normal(4, 2).chunks == ((2, 2),)
    assert da.random.default_rng(0).random(4, "f4", None, 2).chunks == ((2, 2),)
    assert [part.shape for part in da.linalg.svd(x, True)] == [(6, 4), (4,), (4, 4)]
    assert dask.threaded.get({"a": (abs, -1)}, "a", None, 1) == 1


def test_settings_go_to_the_dict_that_is_given():
    own = {}
    with dask.config.set({"a.b": 1}, config=own):
        assert own == {"a": {"b": 1}} and dask.config.get("a.b", None) is None


def test_to_zarr_takes_the_arguments_of_the_installed_release(tmp_path):
    x, path = da.arange(6, chunks=3), str(tmp_path / "a.zarr")
    parameters = inspect.signature(da.to_zarr).parameters.values()
    names = [one.name for one in parameters if one.kind == one.POSITIONAL_OR_KEYWORD]
    given = {"overwrite": True, "region": None, "compute": False}
    settings = {"fill_value": 9}
    settings = {"zarr_array_kwargs": settings} if "zarr_array_kwargs" in names else settings
    write = x.to_zarr(
        path, "x", None, *(given[name] for name in names if name in given), **settings
    )
    np.testing.assert_array_equal(da.from_zarr(path, "x", mode="r"), [9] * 6)
    write.compute()
    np.testing.assert_array_equal(da.from_zarr(path, "x"), range(6))


@pytest.mark.parametrize("is_pickled", [False, True])
def test_a_function_on_chunks_rebuilds_an_array_from_its_graph(is_pickled):
    x = (da.arange(6, chunks=2) * 2).persist()
    graph = pickle.loads(pickle.dumps(x.dask)) if is_pickled else x.dask
    rebuilt = dask.delayed(da.Array)(graph, x.name, x.chunks, x.dtype)
    found = da.map_blocks(
        lambda x, at: x[at].compute(), rebuilt, da.arange(6, chunks=3)[::-1], dtype=x.dtype
    )
    np.testing.assert_array_equal(found, [10, 8, 6, 4, 2, 0])


@pytest.mark.parametrize(
    ("sizes", "depth", "seen"),
    [
        ((3, 1, 3), 2, (4, 3)),
        ((5, 1, 5), 2, (4, 2, 5)),
        ((10, 10, 1), 2, (10, 9, 2)),
        ((6, 2, 2, 6), 3, (5, 3, 8)),
        ((1, 1, 1, 1, 1), 2, (2, 3)),
    ],
)
def test_map_overlap_lengthens_short_chunks(sizes, depth, seen):
    x = da.ones(sum(sizes), chunks=(sizes,))
    made = x.map_overlap(lambda block: block * len(block), depth, boundary=0, dtype=float)
    np.testing.assert_array_equal(made, np.repeat(seen, seen) + 2 * depth)


class Store:
    """What Dask's cache needs of the package cachey."""

    def __init__(self):
        self.data = {}

    def put(self, key, value, cost, nbytes):
        self.data[key] = value


@pytest.fixture
def cache(monkeypatch):
    monkeypatch.setitem(sys.modules, "cachey", types.SimpleNamespace(nbytes=sys.getsizeof))
    with Cache(Store()) as made, dask.config.set({"optimization.fuse.active": False}):
        yield made


def test_changing_a_result_does_not_change_the_cache(cache):
    call = dask.delayed(np.zeros)(3)
    for _ in range(3):
        result = call.compute()
        assert not result.any()
        result += 1


VOLUMES = np.arange(4 * 3 * 5.0).reshape(4, 3, 5)


def volumes_by_calls(load):
    return da.stack([da.from_delayed(dask.delayed(load)(i), (3, 5), float) for i in range(4)])


def volumes_by_chunks(load):
    options = {"new_axis": (1, 2), "chunks": (1, 3, 5), "meta": VOLUMES[:0]}
    return da.arange(4, chunks=1).map_blocks(lambda i: load(int(i[0]))[None], **options)


@pytest.mark.parametrize("make", [volumes_by_calls, volumes_by_chunks])
def test_the_cache_keeps_a_volume_while_its_planes_are_viewed(cache, make):
    loads = []
    movie = make(lambda number: loads.append(number) or VOLUMES[number].copy())
    for volume, plane in (2, 0), (2, 1), (1, 1), (2, 2), (1, 0):
        np.testing.assert_array_equal(movie[volume, plane], VOLUMES[volume, plane])
    np.testing.assert_array_equal(movie, VOLUMES)
    assert loads[:2] == [2, 1] and sorted(loads) == [0, 1, 2, 3]


def test_a_cached_result_spares_the_tasks_behind_it(cache):
    calls = []
    step = dask.delayed(lambda x: calls.append(x) or x + 1)
    first = step(1)
    second = step(first)
    assert second.compute() == 3
    del cache.cache.data[first.key]
    with Recorder() as seen:
        assert step(second).compute() == 4 and second.compute() == 3
    assert calls == [1, 2, 3] and seen.failures == [False, False] and len(seen.totals) == 2


def test_the_cache_knows_the_tasks_of_a_graph_by_their_keys(cache):
    assert dask.get({"x": (abs, -1)}, "x") == cache.cache.data["x"] == 1
    assert dask.get({"x": (divmod, 1, 0), "y": (operator.add, "x", 2)}, "y") == 3
