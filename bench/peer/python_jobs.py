# SPDX-License-Identifier: Apache-2.0
"""The jobs of bench/suite_python.c: the same functions with another import.

A job is LIBRARY.WORK, or LIBRARY-cluster.WORK on two worker processes. Frisky runs dask-array.
LIBRARY-encrypted.WORK uses TLS and no shared memory, as between hosts. LIBRARY-threads.WORK has
one worker of two threads, and tessera-runners.WORK runs that worker's calls in two processes.
Each function prepares a job and returns what measures it.
"""

import contextlib
import itertools
import os
import subprocess
import sys
import time

import code_paths
from peer import (
    IS_TESSERA,
    JOB,
    SIZE,
    THREADS,
    assert_on_workers,
    assert_same,
    checked,
    find_built_package,
    local_cluster,
    need,
    percentile,
    serve_job,
    timed,
)

PREFIX = JOB.partition(".")[0]
LIBRARY, _, PLACE = PREFIX.partition("-")
MODULE = "dask_array" if LIBRARY == "frisky" else f"{LIBRARY}.array"
CALLS = 100
FRESH = itertools.count(1)  # arguments differ between runs, so that no result can be reused


def normal_mean(random):
    def normal(n):
        return random().normal(size=(n, n), chunks=n // 10)

    x = normal(1000)
    assert_same(x.mean(axis=0).compute(), x.compute().mean(axis=0))
    return lambda: timed(lambda: normal(SIZE).mean(axis=0).compute())


def importing():
    program = f"import numpy; from time import perf_counter as t; s = t(); import {MODULE}; print(t() - s)"
    return lambda: float(subprocess.check_output([sys.executable, "-c", program]))


def tiny(da):
    x = da.ones(10)

    def once(i):
        start = time.perf_counter()
        total = (x + i).sum().compute()
        seconds = time.perf_counter() - start
        if total != 10 * (i + 1):
            raise ValueError(f"the sum is {total}")
        return seconds

    return lambda: percentile([once(next(FRESH)) for _ in range(SIZE)], 0.5)


def wait_for_frisky(x):
    """Frisky's `wait` takes futures, and not an array."""
    frisky = need("frisky")
    futures = [one for one in x.__dask_graph__().values() if isinstance(one, frisky.Future)]
    if len(futures) != x.npartitions:
        raise ValueError("the persisted array does not have a future for each chunk")
    frisky.wait(futures)


def chunks(np, da):
    wait = wait_for_frisky if LIBRARY == "frisky" else need(f"{LIBRARY}.distributed").wait

    def measure():
        i = next(FRESH)
        start = time.perf_counter()
        wait(x := (da.arange(SIZE, chunks=1) + i).persist())
        seconds = time.perf_counter() - start
        if i == 1:
            assert_same(x.compute(), np.arange(SIZE) + i)
        return SIZE / seconds

    return measure


def opaque_increment(block):
    os.getpid()  # a system call prevents translation
    return block + 1


def mapped_blocks(np, da, function, repeats, parts):
    values = np.random.default_rng(1).random((SIZE, SIZE))
    x = (da.from_array(values, SIZE // parts) + 1).persist()
    values = values + 1
    for _ in range(repeats):
        values = function(values)

    def build():
        y = x
        for _ in range(repeats):
            y = y.map_blocks(function, dtype=float)
        return y

    assert_same(build().compute(), values)
    total = values.sum()
    return lambda: checked(lambda: build().sum().compute(), total)


def add(x, y):
    return x + y


def mapped_calls(client):
    options = {} if LIBRARY == "frisky" else {"pure": False}  # Frisky has no such option

    def measure():
        i = next(FRESH)
        return SIZE / checked(
            lambda: client.gather(client.map(add, range(SIZE), [i] * SIZE, **options)),
            range(i, i + SIZE),
        )

    return measure


def sum_of_squares(count):
    total = 0
    for i in range(count):
        total += i * i % 7
    return total


def busy_calls(client):
    def measure():
        counts = [SIZE + next(FRESH) for _ in range(CALLS)]
        sums = [count // 7 * sum_of_squares(7) + sum_of_squares(count % 7) for count in counts]
        return checked(lambda: client.gather(client.map(sum_of_squares, counts)), sums)

    return measure


def passing(np, client):
    def measure():
        value = float(next(FRESH))
        return checked(
            lambda: client.submit(np.sum, client.submit(np.full, SIZE, value)).result(),
            SIZE * value,
        )

    return measure


def persisted_rows(np, da):
    values = np.random.default_rng(0).random((SIZE, SIZE))
    x = (-da.from_array(-values, chunks=(-(-SIZE // 16), -1), name=False)).persist()
    x.sum().compute()
    return values, x


def gathering(np, da):
    values, x = persisted_rows(np, da)
    return lambda: checked(x.compute, values)


def rechunking(np, da):
    values, x = persisted_rows(np, da)

    def measure():
        offset = float(next(FRESH))  # new rows, since a worker may keep those that it has fetched
        rows = (x + offset).persist()
        rows.sum().compute()

        def work():
            columns = rows.rechunk((-1, -(-SIZE // 16)))
            return columns.map_blocks(np.max, axis=0, drop_axis=0, dtype=float).compute()

        return checked(work, values.max(axis=0) + offset)

    return measure


def main():
    if IS_TESSERA:
        find_built_package()
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:THREADS])
    os.environ.pop("TESSERA_SCHEDULER", None)
    np, da = need("numpy", MODULE)
    code_paths.watch_functions()
    if PLACE:
        need("cloudpickle")
    options = {"run_calls": "threads"} if IS_TESSERA else {}
    if PLACE in ("threads", "runners"):
        options |= {"n_workers": 1, "threads_per_worker": 2}
        options |= {"run_calls": PLACE} if IS_TESSERA else {}
    if PLACE == "encrypted":
        os.environ["TESSERA_SHARE_MEMORY"] = "0"
        options |= {"host": "127.0.0.1"} if IS_TESSERA else {"security": True}
        if not IS_TESSERA:
            need("cryptography")
    with local_cluster(LIBRARY, **options) if PLACE else contextlib.nullcontext() as client:
        if PLACE:
            assert_on_workers(da)
        works = {
            "main": lambda: normal_mean(lambda: da.random),
            "generator": lambda: normal_mean(da.random.default_rng),
            "import": importing,
            "tiny": lambda: tiny(da),
            "chunks": lambda: chunks(np, da),
            "chain": lambda: mapped_blocks(np, da, lambda b: b + 1, 5, 10),
            "chain-large": lambda: mapped_blocks(np, da, lambda b: b + 1, 5, 4),
            "chain-called": lambda: mapped_blocks(np, da, opaque_increment, 5, 10),
            "chain-large-called": lambda: mapped_blocks(np, da, opaque_increment, 5, 4),
            "blocks": lambda: mapped_blocks(np, da, lambda b: np.sqrt(b) + np.sin(b), 1, 10),
            "map": lambda: mapped_calls(client),
            "calls": lambda: busy_calls(client),
            "passing": lambda: passing(np, client),
            "gather": lambda: gathering(np, da),
            "rechunk": lambda: rechunking(np, da),
        }
        serve_job({f"{PREFIX}.{name}": work for name, work in works.items()})


if __name__ == "__main__":
    main()
