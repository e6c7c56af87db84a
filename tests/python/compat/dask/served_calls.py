# SPDX-License-Identifier: Apache-2.0
"""Calls under a client stay apart. These tests run only under `python -m tessera`."""

import collections
import functools
import os
import sys
import time
import warnings

import cloudpickle
import dask
import dask.array as da
import dask.bag as db
import h5py
import numpy as np
import pandas as pd
import pint
import pytest
import xarray as xr
from calling import LARGE, LOCAL
from dask.base import get_scheduler, tokenize
from dask.utils import SerializableLock, get_scheduler_lock
from distributed import Client, fire_and_forget, get_worker

cloudpickle.register_pickle_by_value(sys.modules[__name__])


@pytest.fixture(scope="module")
def client():
    with Client(n_workers=2, threads_per_worker=1, **LOCAL) as opened:
        yield opened


class Accumulator:
    def __init__(self, size):
        self.totals = np.zeros(size)

    def add(self, amount):
        self.totals += amount
        return self.totals[0]

    __call__ = add


CALLS = {
    "method": lambda state: (state.add,),
    "object": lambda state: (state,),
    "closure": lambda state: (lambda amount: state.add(amount) + 0,),
    "partial": lambda state: (functools.partial(Accumulator.add, state),),
    "argument": lambda state: (Accumulator.add, state),
}


@pytest.mark.parametrize("size", [1000, LARGE])
@pytest.mark.parametrize("form", CALLS)
def test_equal_objects_do_not_share_their_state(client, form, size):
    amounts = [1, 2, 3, 4, 5]
    calls = [(*CALLS[form](Accumulator(size)), amount) for amount in amounts]
    assert [client.submit(*call).result() for call in calls] == amounts
    assert dask.compute([dask.delayed(f)(*args) for f, *args in calls]) == (amounts,)


class Length(np.ndarray):
    __slots__ = ("unit",)


class Reading:
    def __dask_tokenize__(self):
        return 1


class Forecast(Reading):
    pass


class Row(list):
    pass


def with_attribute(value, name, content):
    setattr(value, name, content)
    return value


def in_unit(unit):
    return np.dtype("f8", metadata={"unit": unit})


# Each makes one of two arguments that differ in a single respect.
ARRAYS = {
    "fields": lambda i: np.ones(1, [("xy"[i], "f8"), ("yx"[i], "f8")]),
    "field types": lambda i: np.zeros(1, [("x", ("f8", "i8")[i])]),
    "byte order": lambda i: np.zeros(2, "<>"[i] + "f8"),
    "time unit": lambda i: np.zeros(2, f"m8[{'sD'[i]}]"),
    "metadata": lambda i: np.ones(2, in_unit(i)),
    "metadata of a field": lambda i: np.ones(2, [("x", in_unit(i), 2)]),
    "mask": lambda i: np.ma.array([1, 1], mask=[i, 1 - i]),
    "fill value": lambda i: np.ma.array([1], mask=True, fill_value=i),
    "subclass": lambda i: np.ones(2).view((np.ndarray, Length)[i]),
    "slot": lambda i: with_attribute(np.ones(2).view(Length), "unit", i),
}
ARGUMENTS = ARRAYS | {
    "hard mask": lambda i: np.ma.array([1], mask=True, hard_mask=bool(i)),
    "record": lambda i: ARRAYS["fields"](i)[0],
    "memory order": lambda i: np.ones((2, 2), order="CF"[i]),
    "dtype": in_unit,
    "name of a function": lambda i: (os.path.join, "posixpath:join")[i],
    "sign of NaN": lambda i: (np.nan, -np.nan)[i],
    "order of a dict": lambda i: dict.fromkeys(("ab", "ba")[i]),
    "default factory": lambda i: collections.defaultdict((int, list)[i]),
    "attribute of a list": lambda i: with_attribute(Row(), "label", i),
    "attribute of a dict": lambda i: with_attribute(collections.OrderedDict(), "label", i),
    "inherited token": lambda i: (Reading, Forecast)[i](),
    "lock": lambda i: SerializableLock("ab"[i]),
    "quantity": lambda i: pint.Quantity(np.ones(2), "ms"[i]),
    "attrs of a series": lambda i: with_attribute(pd.Series([1]), "attrs", {"unit": i}),
    "encoding": lambda i: with_attribute(xr.DataArray([1]), "encoding", {"scale_factor": i}),
}


@pytest.mark.parametrize("name", ARGUMENTS)
def test_calls_are_merged_only_if_their_arguments_are_the_same(client, name):
    values = [ARGUMENTS[name](i) for i in (0, 1, 0)]
    futures = client.map(callable, values)
    for first, other, same in futures, map(dask.delayed(callable, pure=True), values):
        assert first.key == same.key != other.key
    client.gather(futures)


@pytest.mark.parametrize("name", ARRAYS)
def test_tokens_of_dask_tell_arrays_apart(name):
    first, other, same = (tokenize(ARRAYS[name](i)) for i in (0, 1, 0))
    assert first == same != other


def test_bags_of_arrays_with_other_masks_are_other_bags(client):
    bags = [db.from_sequence([np.ma.masked_equal([1, 2], n)]).map(np.sum) for n in (1, 2)]
    assert dask.compute(*bags) == ([2], [1])


def test_a_call_sees_a_changed_class_or_buffer(client, tmp_path):
    class Settings:
        pass

    mapped = np.memmap(tmp_path / "data", "u1", "w+", shape=1)
    view, futures = memoryview(bytearray(1)), []
    for value in (1, 2, 3):
        Settings.gain = mapped[0] = view[0] = value
        futures += [client.submit(lambda: Settings.gain), *client.map(max, [mapped, view])]
        assert client.gather(futures[-3:]) == [value] * 3


def increment(block, lock, path):
    with lock:
        count = int(path.read_text())
        time.sleep(0.02)
        path.write_text(str(count + 1))
    return block


@pytest.mark.parametrize("scheduler", [None, pytest.param("processes", marks=pytest.mark.thorough)])
def test_the_lock_for_a_scheduler_excludes_its_other_processes(client, scheduler, tmp_path):
    lock, path = get_scheduler_lock(scheduler=scheduler), tmp_path / "count"
    path.write_text("0")
    calls = [dask.delayed(increment)(i, lock, path) for i in range(8)]
    x = da.ones(8, chunks=1).map_blocks(increment, lock, path, meta=np.empty(0))
    dask.compute(calls, x, scheduler=scheduler)
    assert path.read_text() == "16"


def test_libraries_recognize_the_scheduler(client):
    for scheduler in (None, "distributed", client, client.get):
        assert get_scheduler(scheduler=scheduler) == client.get
    assert get_scheduler(scheduler="processes") is dask.multiprocessing.get
    assert isinstance(get_scheduler_lock(scheduler="threads"), SerializableLock)


@pytest.mark.parametrize("engine", ["scipy", "netcdf4"])
def test_xarray_still_writes_in_this_process(client, engine, tmp_path):
    xr.DataArray(da.arange(6.0, chunks=2)).to_netcdf(tmp_path / "x.nc", engine=engine)
    np.testing.assert_array_equal(xr.load_dataarray(tmp_path / "x.nc"), range(6))


@pytest.mark.parametrize("sync", [True, False])
def test_a_graph_runs_on_the_workers_that_were_asked_for(client, sync):
    for address in client.nthreads():
        graph = {name: (lambda: get_worker().address,) for name in "abcd"}
        found = client.get(graph, list(graph), workers=[address], sync=sync)
        assert set(client.gather(found)) == {address}


def test_replacing_an_input_in_a_graph_is_refused():
    call, x = dask.delayed(abs)(-1), da.ones(2, chunks=1)
    for key, result in (call.key, call + 1), ((x.name, 0), x + 1):
        with pytest.raises(ValueError, match="replacing the task"):
            dask.get(dict(result.dask) | {key: np.zeros(1)}, result.__dask_keys__())


def test_replacing_a_source_in_a_graph_is_refused(tmp_path):
    da.ones(2, chunks=1).to_zarr(tmp_path / "a.zarr")
    with h5py.File(tmp_path / "a.h5", "w") as file:
        sources = da.from_array(file.create_dataset("x", data=np.ones(2)), chunks=1)
        for x in (da.from_zarr(tmp_path / "a.zarr") + 1, sources + 1):
            graph = dict(x.dask)
            (key,) = (key for key in graph if str(key).startswith("original-"))
            with warnings.catch_warnings(action="error", category=UserWarning):
                dask.get(graph | dict((x * 2).dask), x.__dask_keys__())
            with pytest.raises(ValueError, match="replacing the task 'original-"):
                dask.get(graph | {key: np.zeros(2)}, x.__dask_keys__())


def test_closing_a_cluster_before_a_forgotten_call_has_ended_warns():
    with pytest.warns(UserWarning, match="1 unfinished"), Client(n_workers=1, **LOCAL) as own:
        fire_and_forget(own.submit(time.sleep, 600))


def test_threads_read_the_blocks_of_one_avro_file_independently(tmp_path):
    records = [{"a": i} for i in range(5000)]
    schema = {"name": "Row", "type": "record", "fields": [{"name": "a", "type": "int"}]}
    paths = db.from_sequence(records, npartitions=1).to_avro(
        f"{tmp_path}/*.avro", schema, sync_interval=20
    )
    assert db.read_avro(paths, blocksize=100).compute(scheduler="threads", num_workers=8) == records


def test_scatter_splits_a_named_tuple_and_keeps_a_subclass_of_dict(client):
    point = collections.namedtuple("Point", "x y")(1, [2])
    futures = client.scatter(point)
    assert futures.y.result() == [2] and client.gather(futures) == point
    counts = client.scatter(collections.Counter("aab"))
    assert client.submit(lambda one: one.most_common(1), counts).result() == [("a", 2)]
