# SPDX-License-Identifier: Apache-2.0
"""Dask programs that consist of Python tasks. graph_jobs.py runs them on Dask and on Tessera.

A program returns its result and a function that computes the expected one. It first runs at a small
size, so that all processes have imported their modules. The time includes building the graph. The
memory is the sum of the peaks of all processes.
"""

import contextlib
import os
import time

import dask
import dask.array as da
import dask.threaded
import numpy as np
import traffic
from peer import (
    JOB,
    SIZE,
    THREADS,
    assert_same,
    assert_tasks_run_as_named,
    local_cluster,
)
from process_memory import total_peak_bytes

PARTS = 64
COLUMNS, ROW_ENTRIES = 2000, 100  # of the sparse matrix, so that a row has 1,200 bytes


def hand_built(count):
    return {("x", i): (np.full, 10, float(i)) for i in range(count)}


def as_array(count):
    return da.Array(hand_built(count), "x", ((10,) * count,), dtype=float)


def graph_sum(count, get):
    return as_array(count).sum().compute(), lambda: 10.0 * sum(range(count))


def graph_array(count, get):
    return as_array(count).compute(), lambda: np.arange(float(count)).repeat(10)


def graph_get(count, get):
    graph = hand_built(count)
    keys = list(graph)
    while len(keys) > 1:
        sums = {(f"sum{len(keys)}", i): (sum, keys[i : i + 32]) for i in range(0, len(keys), 32)}
        graph, keys = graph | sums, list(sums)
    return get(graph, keys[0]), lambda: np.full(10, float(sum(range(count))))


def frame_part(seed, rows):
    import pandas as pd

    rng = np.random.default_rng(seed)
    return pd.DataFrame({"key": rng.integers(0, 1000, rows), "value": rng.random(rows)})


def groups(rows, get):
    import dask.dataframe as dd

    def expected():
        parts = (frame_part(seed, rows // PARTS).groupby("key").value for seed in range(PARTS))
        totals = sum(x.agg(["sum", "count"]).reindex(range(1000), fill_value=0) for x in parts)
        return (totals["sum"] / totals["count"]).dropna()

    frame = dd.from_map(frame_part, range(PARTS), rows=rows // PARTS, meta=frame_part(0, 0))
    return frame.groupby("key").value.mean().compute().sort_index(), expected


def sparse_part(rows, block_id=(0, 0)):
    import scipy.sparse

    rng, width = np.random.default_rng(block_id[0]), COLUMNS // ROW_ENTRIES
    columns = rng.integers(0, width, (rows, ROW_ENTRIES), np.int32)
    columns += np.arange(0, COLUMNS, width, np.int32)
    starts = np.arange(rows + 1, dtype=np.int32) * ROW_ENTRIES
    entries = rng.random(columns.size), columns.ravel(), starts
    return scipy.sparse.csr_matrix(entries, shape=(rows, COLUMNS))


def sums_along(block, axis):
    return np.asarray(block.sum(axis))


def scaled(block, factors):
    made = block.copy()
    made.data *= np.repeat(factors[:, 0], np.diff(block.indptr))
    return made


def sparse(rows, get):
    """Scale each row to the same total, and sum the columns."""

    def expected():
        parts = (sparse_part(rows // PARTS, (i, 0)) for i in range(PARTS))
        return sum(x.T @ (1e4 / (x @ np.ones(COLUMNS))) for x in parts)

    meta, dense, sizes = sparse_part(0), np.empty((0, 0)), (rows // PARTS,) * PARTS
    x = da.map_blocks(sparse_part, sizes[0], chunks=(sizes, (COLUMNS,)), meta=meta)
    totals = x.map_blocks(sums_along, 1, chunks=(sizes, (1,)), meta=dense)
    x = da.map_blocks(scaled, x, 1e4 / totals, chunks=x.chunks, meta=meta)
    return x.map_blocks(sums_along, 0, chunks=(1, COLUMNS), meta=dense).sum(0).compute(), expected


def main():
    _, place, name = JOB.split("-")
    program = {x.__name__: x for x in (graph_sum, graph_array, graph_get, groups, sparse)}[name]
    with contextlib.ExitStack() as stack:
        if place == "workers":
            client = stack.enter_context(local_cluster("dask"))
            get = client.get
        else:
            client, get = None, dask.threaded.get
            stack.enter_context(dask.config.set(num_workers=THREADS))
        assert_tasks_run_as_named()
        program(2 * PARTS, get)
        moved = traffic.Count(client)
        start = time.perf_counter()
        found, expected = program(SIZE, get)
        seconds, peak = time.perf_counter() - start, total_peak_bytes(os.getpid())
        notes = f"peak={peak}B{moved.note()}"
    assert_same(found, expected())
    print(f"{seconds} {notes}")


if __name__ == "__main__":
    main()
