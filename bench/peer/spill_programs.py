# SPDX-License-Identifier: Apache-2.0
"""Programs whose Python results exceed the memory of two workers (bench/suite_graphs.c).

The results are five times as large as the memory limits together. Besides the time, a program
reports how much the peak memory of the client and the scheduler has grown.
"""

import time

import dask
import numpy as np
import psutil
import traffic
from dask.distributed import Client, wait
from peer import JOB, SIZE, WORKER_THREADS, WORKERS, assert_tasks_run_as_named


def table(seed, rows):
    import pandas as pd

    draw = np.random.default_rng(seed)
    columns = {name: draw.random(rows) for name in "abc"}
    return pd.DataFrame({"k": draw.integers(0, 20_000, rows), **columns})


def shuffle(client, megabytes):
    import dask.dataframe as dd

    count = megabytes // 16
    frame = dd.from_map(table, range(count), rows=500_000, meta=table(0, 0))
    medians = frame.groupby("k").median(split_out=count).compute()
    assert len(medians) == 20_000 and abs(medians.a.mean() - 0.5) < 0.01


def block(seed, size):
    return np.random.default_rng(seed).random(size)


def squares(values, mean):
    return float(((values - mean) ** 2).mean())


def two_passes(megabytes, size):
    """Every block is needed again after the mean of all is known."""
    blocks = [dask.delayed(block)(i, size) for i in range(megabytes * 125_000 // size)]
    mean = dask.delayed(np.mean)([dask.delayed(np.mean)(one) for one in blocks])
    variance = dask.delayed(np.mean)([dask.delayed(squares)(one, mean) for one in blocks])
    assert abs(variance.compute() - 1 / 12) < 0.001


def large(client, megabytes):
    two_passes(megabytes, 2_000_000)


def medium(client, megabytes):
    two_passes(megabytes, 125_000)


def small(client, megabytes):
    wait(blocks := client.map(block, range(megabytes * 10), size=12_500))
    assert abs(np.mean(client.gather(client.map(squares, blocks, mean=0.5))) - 1 / 12) < 0.001


def peaks():
    """Dask's scheduler is in the process of the client."""
    own = psutil.Process()
    found = []
    for process in own, *(one for one in own.children(True) if "scheduler" in one.name()):
        with open(f"/proc/{process.pid}/status") as file:
            found += [int(line.split()[1]) << 10 for line in file if line.startswith("VmHWM")]
    return sum(found)


def main():
    program = {x.__name__: x for x in (shuffle, large, medium, small)}[JOB.rpartition("_")[2]]
    limit = f"{max(SIZE // (5 * WORKERS), 600)}MB"  # the libraries need memory too
    options = {"memory_limit": limit, "dashboard_address": None}
    with Client(n_workers=WORKERS, threads_per_worker=WORKER_THREADS, **options) as client:
        assert_tasks_run_as_named()
        program(client, 32)
        moved = traffic.Count(client)
        before, start = peaks(), time.perf_counter()
        program(client, SIZE)
        seconds, growth = time.perf_counter() - start, peaks() - before
        notes = f"growth={growth}B{moved.note()}"
    print(seconds, notes)


if __name__ == "__main__":
    main()
