# SPDX-License-Identifier: Apache-2.0
"""Evaluates the workloads that tessera-bench sends (bench/suite_workloads.c).

The data are k * k chunks of n * n uniform numbers, where n is SIZE and k is 16. Each row gets a new
cluster whose workers may together use a fifth of that. The time is that of computing the mean
of the result. Afterwards the source is evaluated with a small n and k, and all elements are
compared with those that NumPy computes from the same random numbers.

Tessera can generate random numbers again, even in other chunks, instead of storing or moving them.
Workloads that are meant to move data therefore read it through a Python function (`stored`), which
is not translated. A worker tolerates 32 MiB for what such a function imports and allocates, so these
rows can exceed the memory limit by a few percent.
"""

import os
import re
import time
import warnings
from pathlib import Path

import code_paths
import traffic
from peer import (
    IS_TESSERA,
    JOB,
    SIZE,
    WORKERS,
    assert_on_workers,
    assert_same,
    find_built_package,
    local_cluster,
    need,
    serve_sources,
)

LIBRARY = JOB.partition("-")[0]
SMALL_N, SMALL_K = 32, 4
N = -(-SIZE // 32) * 32
K = 16 if SIZE > 64 else SMALL_K
# Smaller limits leave no room for a worker's own needs.
WORKER_BYTES = max(K * K * N * N * 8 // (5 * WORKERS), 200_000_000)
# Dask counts the interpreter in each worker against the limit, so it gets this much more.
INTERPRETER_BYTES = 0 if IS_TESSERA else 150_000_000


def evaluate(source, np, xp, uniform, n, k):
    """Return the result of `source`, whose random arrays come from `uniform(shape, chunks)`."""

    def same(block):
        return block

    def stored(shape, chunks):
        """Behind a function, numbers come in their own chunks, as they do from a file."""
        x = uniform(shape, chunks)
        return x if xp is np else x.map_blocks(same, dtype=float)

    def tiles(rows, columns):
        return uniform((rows * n, columns * n), n)

    def months(x):
        return np.arange(len(x)) // min(30, len(x) // 12) % 12

    def monthly_means(x):
        return xp.stack([x[np.flatnonzero(months(x) == month)].mean(0) for month in range(12)])

    def periodic_slope(axis):
        field = uniform((k * k // 2, n, n), (1, n, n))
        padded = xp.pad(field, [(0, int(a == axis)) for a in range(3)], "wrap")
        return xp.diff(padded if xp is np else padded.rechunk({axis: -1}), axis=axis) * tiles(1, 1)

    scope = {"np": np, "xp": xp, "n": n, "k": k, "uniform": uniform}
    scope |= {f.__name__: f for f in (same, stored, tiles, months, monthly_means, periodic_slope)}
    *statements, last = source.split("; ")
    exec("\n".join(statements), scope)
    return eval(last, scope)


def check(source, np, xp):
    class Whole(np.ndarray):
        """A NumPy array that accepts the methods for chunks."""

        def rechunk(self, chunks):
            return self

        def map_overlap(self, function, **options):
            return function(self)

        def __array_function__(self, *arguments):
            return np.asarray(super().__array_function__(*arguments)).view(Whole)

    drawn, rng = [], xp.random.default_rng(1)

    def draw(shape, chunks):
        drawn.append(rng.random(shape, chunks=chunks))
        return drawn[-1]

    def fetch(shape, chunks):
        return drawn.pop(0).compute().view(Whole)

    found = evaluate(source, np, xp, draw, SMALL_N, SMALL_K).compute()
    assert_same(found, evaluate(source, np, np, fetch, SMALL_N, SMALL_K))


def peak_below(pid):
    """Return the largest peak of resident memory among the descendants of a process."""
    peak = 0
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        for child in children.read_text().split():
            found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{child}/status").read_text())
            peak = max(peak, int(found[1]) * 1024 if found else 0, peak_below(child))
    return peak


def measure(source, np, xp):
    rng = xp.random.default_rng(1)

    def uniform(shape, chunks):
        return rng.random(shape, chunks=chunks)

    with local_cluster(LIBRARY, memory_limit=WORKER_BYTES + INTERPRETER_BYTES) as client:
        assert_on_workers(xp)
        moved = traffic.Count(client)
        start = time.perf_counter()
        evaluate(source, np, xp, uniform, N, K).mean().compute()
        seconds = time.perf_counter() - start
        notes = f"memory={peak_below(os.getpid())}B{moved.note()}"
        check(source, np, xp)
    return f"{seconds} {notes}"


def main():
    os.environ.pop("TESSERA_SCHEDULER", None)
    warnings.simplefilter("ignore")
    if IS_TESSERA:
        find_built_package()
        # A translated `same` would disappear, and `stored` data would not have to move.
        need("tessera.config").set({"optimization.translate": False})
    else:  # chunks that Dask chooses are as large as the given ones; its default is for larger workers
        need("dask").config.set({"array.chunk-size": 8 * N * N})
    np, xp, _ = need("numpy", f"{LIBRARY}.array", "cloudpickle")
    code_paths.watch_functions()
    serve_sources(lambda source: measure(source, np, xp))


if __name__ == "__main__":
    main()
