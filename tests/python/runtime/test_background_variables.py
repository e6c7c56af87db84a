# SPDX-License-Identifier: Apache-2.0
"""A compute in the background sees the variables of its functions as they were when it started."""

import threading

import numpy as np
import pytest
import tessera
import tessera.array as da
from daemons import PATIENCE
from test_served import served

# Every compute depends on a persist that ends only after the loop, so each is planned too late.
SWEEP = """
import functools, os, pathlib, time, types
import dask, dask.array as da, dask.bag as db, numpy as np, xarray as xr
from distributed import Client

class Model:
    def predict(self, block):
        return block + self.shift

def held(value):
    while not os.path.exists(GO):
        time.sleep(0.005)
    return value

def of_global(block):
    return block + shift

def sweep(start):
    global shift
    plain = {"meta": np.ones(0)}
    x = da.zeros(4, chunks=2).map_blocks(held, **plain).persist()
    bag = db.from_sequence([0, 0]).map(held).persist()
    series = bag.to_dataframe(meta={0: int})[0]
    model, options, weights, made = Model(), {}, np.zeros(1), []
    settings = types.SimpleNamespace()
    for k in range(3):
        shift = model.shift = settings.shift = options["shift"] = weights[0] = k
        lazy = [
            x.map_blocks(lambda b: b + k, **plain),
            x.map_blocks(lambda b: of_global(b), **plain),
            x.map_blocks(lambda b: b + options["shift"], **plain),
            x.map_blocks(lambda b: b + settings.shift, **plain),
            x.map_blocks(lambda b: b + weights, **plain),
            x.map_blocks(lambda b, w=weights: b + w, **plain),
            x.map_blocks(lambda b, *, o=options: b + o["shift"], **plain),
            x.map_blocks(functools.partial(np.add, weights), **plain),
            x.map_blocks(functools.partial(lambda b, w: b + w, w=weights), **plain),
            x.map_blocks(model.predict, **plain),
            x.astype(object).map_blocks(lambda b: b + k, dtype=object),
            x + da.zeros(4).map_blocks(lambda b: b + k, **plain),
            xr.apply_ufunc(lambda b: b + k, xr.DataArray(x), dask="parallelized"),
            dask.delayed(lambda b: b + k)(x),
            bag.map(lambda item: item + k),
            bag.map(lambda item, o: item + o["shift"], options),
            bag.map(lambda item, o: item + o[0]["shift"], o=[options]),
            series.map_partitions(lambda s, o: s + o["shift"], options, meta=(0, int)),
            series.map_partitions(lambda s, o: s + o["shift"], o=options, meta=(0, int)),
        ]
        made.append([start(one) for one in lazy])
    pathlib.Path(GO).touch()
    return made

def show(rows):
    print([[int(np.mean(one)) for one in row] for row in rows])
    os.remove(GO)

with Client(n_workers=1, threads_per_worker=2) as client:
    for translate in (False, "always"):
        dask.config.set({"persist.wait": False, "optimization.translate": translate})
        show(dask.compute(*sweep(lambda one: one.persist())))
        show(client.gather(sweep(client.compute)))
"""


@pytest.mark.thorough(both_modes=True)
def test_a_loop_may_change_variables_after_it_has_started_a_compute(tmp_path):
    found = served(f"GO = {str(tmp_path / 'go')!r}\n{SWEEP}")
    assert found.splitlines() == [str([[k] * 19 for k in range(3)])] * 4


def test_without_a_cluster_an_assignment_fails_the_persist():
    go, shift, calls = threading.Event(), 1, 0

    def shifted(block):
        nonlocal calls
        go.wait(PATIENCE)
        calls += 1
        return block + shift

    with tessera.config.set({"persist.wait": False}):
        x = da.zeros(2).map_blocks(shifted, meta=np.ones(0)).persist()
        shift = 2
        go.set()
        with pytest.raises(RuntimeError, match="`shift` was assigned"):
            x.compute()
