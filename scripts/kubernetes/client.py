# SPDX-License-Identifier: Apache-2.0
"""The client's side of check.py. It prints the name of each event that it waits for."""

import os
import subprocess
import time
from pathlib import Path

import numpy as np
import tessera.array as da
from tessera.distributed import Client


def wait_for(event: str) -> None:
    print(event, flush=True)
    input()


def orphan_is_reaped() -> bool:
    orphan = Path(
        "/proc", subprocess.check_output("sleep 0.2 & echo $!", shell=True, text=True).strip()
    )
    deadline = time.monotonic() + 30
    while orphan.exists() and time.monotonic() < deadline:
        time.sleep(0.1)
    return not orphan.exists()


def slowly(block: np.ndarray) -> np.ndarray:
    time.sleep(1)
    return block + 1


with Client(os.environ["TESSERA_SCHEDULER"]) as client:
    client.wait_for_workers(2, timeout=60)
    for worker in client.scheduler_info()["workers"].values():
        assert worker["nthreads"] == 1 and 2**29 < worker["memory_limit"] <= 2**30, worker
    values = np.random.default_rng(0).random((600, 600))
    x = da.from_array(values, chunks=200)
    np.testing.assert_allclose((x @ x.T).compute(), values @ values.T)
    assert client.submit(orphan_is_reaped).result(60)

    # These chunks would differ if they were computed again.
    noise = (
        da.zeros(80_000, chunks=10_000).map_blocks(lambda b: np.random.random(b.shape)).persist()
    )
    before = noise.compute()
    wait_for("stop a worker")
    np.testing.assert_array_equal(noise.compute(), before)

    total = client.compute(da.arange(12, chunks=1).map_blocks(slowly, dtype=int).sum())
    time.sleep(2)
    wait_for("replace the scheduler")
    assert total.result(100) == 78
