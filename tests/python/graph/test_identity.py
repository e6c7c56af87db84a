# SPDX-License-Identifier: Apache-2.0
"""Tasks that differ never share a result, and equal pure calls do.

This file also runs under `python -m tessera`. Loops make new objects at the addresses of old ones.
"""

import os
import pickle

import cloudpickle
import numpy as np
import pandas as pd
import pytest
import tessera
import tessera.array as da
import xarray as xr
from calling import LOCAL, Box
from places import Source
from tessera._serialize import identity
from tessera._util import mode
from tessera.delayed import Delayed
from tessera.distributed import Client

TURNS = list(range(12))
VALUES = np.arange(12.0).reshape(4, 3)


@pytest.fixture(scope="module")
def client():
    with Client(n_workers=1, threads_per_worker=2, allow_pickle=True, **LOCAL) as made:
        yield made


def reloaded(value):
    return pickle.loads(cloudpickle.dumps(value))


def negated_by_chunks(x):
    calls = map(tessera.delayed(np.negative), x.to_delayed())
    return da.concatenate([da.from_delayed(call, (2,), x.dtype) for call in calls])


def after_persist(x):
    x.persist()
    return x


@pytest.mark.parametrize("outlive", [after_persist, reloaded])
def test_chunks_of_arrays_that_are_gone(outlive):
    arrays = [outlive(negated_by_chunks(da.full(4, turn, chunks=2))) for turn in TURNS]
    assert da.stack(arrays)[:, 3].compute().tolist() == [-turn for turn in TURNS]


def test_pickled_tasks_of_graphs_that_are_gone():
    values = [reloaded(Delayed("x", {"x": (abs, -turn)})) for turn in TURNS]
    assert list(tessera.compute(*values)) == TURNS


ARGUMENTS = {
    "object": (lambda n: Box([n]), lambda box: box.content[0]),
    "frame": (lambda n: pd.DataFrame({"a": [n]}), lambda frame: int(frame["a"].iloc[0])),
    "large array": (lambda n: np.full(2**18, n), np.max),
    "long integer": (lambda n: 10**5000 + n, lambda number: number % 100),
    "masked": (lambda n: np.ma.masked_greater_equal(np.arange(20), n), np.ma.count),
    "function": (lambda n: lambda: n, lambda function: function()),
}


@pytest.mark.sample(2)
@pytest.mark.parametrize("name", ARGUMENTS)
def test_pure_calls_are_equal_exactly_if_their_arguments_are(client, name):
    make, function = ARGUMENTS[name]
    call = tessera.delayed(function, pure=True)
    assert call(make(1)).key == call(make(1)).key
    held = [call(make(turn)).persist() for turn in TURNS]
    assert list(tessera.compute(*held)) == TURNS
    assert list(tessera.compute(*[reloaded(call(make(turn))) for turn in TURNS])) == TURNS


def test_a_refilled_buffer_is_another_argument(client):
    largest, buffer = tessera.delayed(np.max, pure=True), np.zeros(2**18)
    held = largest(buffer).persist()
    assert held.compute() == 0
    buffer[:] = 5
    assert (largest(buffer).compute(), held.compute()) == (5, 0)


def test_pure_calls_of_functions_that_are_gone(client):
    held = [tessera.delayed(lambda turn=turn: turn)(pure=True).persist() for turn in TURNS]
    assert list(tessera.compute(*held)) == TURNS


def test_readers_of_futures_that_are_gone(client):
    keys = {tessera.delayed(client.submit(abs, turn))._call[1][0]._identity for turn in TURNS}
    assert len(keys) == len(TURNS)


EQUAL_ARRAYS = [
    lambda x: x[x[:, 0] > 2],
    lambda x: da.unique(x),
    lambda x: da.ma.masked_less(x + 1, 3),
    lambda x: x.astype(object),
    lambda x: x.map_blocks(np.sqrt),
    lambda x: xr.DataArray(x + 1),
    lambda x: (x * 2).to_delayed()[1, 0],
]


@pytest.mark.parametrize("make", EQUAL_ARRAYS)
def test_pure_calls_on_equal_arrays_run_once(make, log):
    def call(values):
        return tessera.delayed(log, pure=True)(make(da.asarray(values, chunks=2, copy=True)))

    tessera.compute(call(VALUES.copy()), call(VALUES.copy()), call(VALUES + 1))
    assert log.count() == 2


@pytest.mark.sample(2)
@pytest.mark.parametrize("make", EQUAL_ARRAYS)
def test_memory_that_is_equal_now_may_differ_at_the_compute(make):
    one, other = VALUES.copy(), VALUES.copy()
    arrays = [make(da.from_array(x, 2, copy=False)) for x in (one, other)]
    calls = list(map(tessera.delayed(np.max, pure=True), arrays))
    other *= 4
    first, second = tessera.compute(*calls)
    assert first < second


def test_a_copy_that_dask_mode_makes_counts_by_its_content():
    from_array = __import__("dask.array").array.from_array if mode.is_dask else da.array
    calls = [tessera.delayed(np.max, pure=True)(from_array(VALUES.copy())) for _ in range(2)]
    assert calls[0].key == calls[1].key


def test_sizes_of_other_chunks_that_have_changed_are_refused():
    source = Source(np.arange(6))
    x = da.from_array(source, 3, copy=False).astype(object)
    y = x.map_blocks(lambda block: block[block > 1], chunks=(np.nan,), dtype=object)
    assert y[::-1].compute().tolist() == [5, 4, 3, 2]
    reverse = y[::-1]
    source[:] = 7
    with pytest.raises(ValueError, match="not the size that was found"):
        reverse.compute()


def test_a_forked_process_has_keys_of_its_own():
    x = da.ones(2)
    before = identity.expression_key(x)
    reader, writer = os.pipe()
    if (child := os.fork()) == 0:
        os.write(writer, identity.expression_key(x).encode())
        os._exit(0)
    os.waitpid(child, 0)
    assert os.read(reader, 200).decode() != before == identity.expression_key(x)
    os.close(reader)
    os.close(writer)
