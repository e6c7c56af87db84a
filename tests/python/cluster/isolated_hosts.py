# SPDX-License-Identifier: Apache-2.0
"""Jobs on four hosts give the same bits if a worker is killed and a link is cut meanwhile.

run.sh --isolated gives this process the network namespace in which it makes the hosts.
"""

import sys
import threading

import cloudpickle
import folders
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from daemons import until

sys.path.append(str(folders.SOURCE / "bench/peer"))
import hosts

cloudpickle.register_pickle_by_value(sys.modules[__name__])
pytestmark = pytest.mark.usefixtures("untranslated")

DAYS, SIDE = 730, 256


def smooth(block):
    return (block + np.roll(block, 1, 0) + np.roll(block, -1, 1)) / 3


def stencil(x):
    for _ in range(3):
        x = x.map_overlap(smooth, 1, "periodic", dtype=x.dtype)
    return x


def anomalies(x):
    maps = xr.DataArray(x, {"time": xr.date_range("2001-01-01", periods=DAYS)}, ["time", "y", "x"])
    months = maps.groupby("time.month")
    return (months - months.mean()).data.rechunk(x.chunksize)


def rechunk(x):
    return x.rechunk((-1, 32, 32))


def count_tasks(client):
    return client.scheduler_info()["tasks_done"]


@pytest.mark.parametrize(
    ("job", "chunks"),
    [
        pytest.param(stencil, (73, 64, 64), marks=pytest.mark.thorough),
        (anomalies, (1, SIDE, SIDE)),
        pytest.param(rechunk, (1, SIDE, SIDE), marks=pytest.mark.thorough),
    ],
)
def test_losses_change_no_bit(job, chunks, tmp_path, monkeypatch):
    def fail():
        until(lambda: count_tasks(client) > start + 100)
        network.kill_worker(0)
        network.cut_link(1)

    monkeypatch.setenv("TESSERA_SHARE_MEMORY", "0")
    source, result = str(tmp_path / "source.zarr"), str(tmp_path / "result.zarr")
    x = da.random.default_rng(0).standard_normal((DAYS, SIDE, SIDE), dtype="f4", chunks=chunks)
    x.to_zarr(source)
    expected = job(da.from_zarr(source)).compute()
    with hosts.cluster("tessera", 10**9, "--worker-ttl", "5s") as (client, network):
        start, saboteur = count_tasks(client), threading.Thread(target=fail)
        saboteur.start()
        job(da.from_zarr(source)).to_zarr(result)
        saboteur.join()
        # The job need not wait until the worker behind the cut link counts as lost.
        until(lambda: client.scheduler_info()["workers_lost"] >= 2)
        status = client.scheduler_info()
    assert status["workers_lost"] == 2
    assert status["chunks_lost"] > 0
    assert zarr.open(result, mode="r")[...].tobytes() == expected.tobytes()
