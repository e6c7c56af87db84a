# SPDX-License-Identifier: Apache-2.0
"""The bytes that the Python side of tessera-bench counts, on Dask and on Tessera."""

import os
import subprocess
import sys

import folders
import pytest

PEERS = folders.SOURCE / "bench/peer"
BYTES = 8_000_000

ON_DASK = f"""
import dask.array as da, numpy as np, traffic
from distributed import Client, wait

with Client(n_workers=2, threads_per_worker=1, dashboard_address=None) as client:
    first, second = client.scheduler_info()["workers"]
    wait(ones := client.submit(np.ones, {BYTES} // 8, workers=first))
    moved = traffic.Count(client)
    client.submit(np.negative, ones, workers=second).result()
    print(moved.note())

    wait(rows := da.random.random((1000, 1000), chunks=(125, -1)).persist(workers=first))
    moved = traffic.Count(client)
    wait(rows.rechunk((-1, 125), method="p2p").persist())
    print(moved.note())
"""

ON_TESSERA = f"""
import numpy as np, tessera.array as da, traffic
from tessera.distributed import Client

with Client(n_workers=1, threads_per_worker=1) as client:
    for value in 1.0, 2.0:
        moved = traffic.Count(client)
        da.from_array(np.full({BYTES} // 8, value), chunks=-1).sum().compute()
        print(moved.note())
"""


def counts_of(source):
    path = os.pathsep.join([*sys.path, str(PEERS)])
    environment = {**os.environ, "PYTHONPATH": path, "PYTHONDONTWRITEBYTECODE": "1"}
    words = [sys.executable, "-c", source]
    output = subprocess.check_output(words, env=environment, text=True, timeout=120)
    return [int(note.removeprefix("moved=").removesuffix("B")) for note in output.split()]


@pytest.mark.direct
def test_dask_counts_fetches_and_shuffles_but_not_results():
    pytest.importorskip("distributed")
    fetched, shuffled = counts_of(ON_DASK)
    assert fetched == BYTES
    # Half of the columns go to the other worker. Dask may move inputs to balance its workers.
    assert 0.45 * BYTES <= shuffled <= 1.6 * BYTES


def test_tessera_counts_each_run_by_itself():
    assert counts_of(ON_TESSERA) == [BYTES, BYTES]
