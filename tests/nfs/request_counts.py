# SPDX-License-Identifier: Apache-2.0
"""Counts the requests of a worker that reads files which it has read before."""

import collections
import re

import numpy as np
import zarr
from hosts import check, cluster, da, finish, folders, note, on

ROWS, COLUMNS = 8, 32
CHUNKS = ROWS * COLUMNS


def requests_until_now(mount):
    statistics = on("host2", "cat /proc/self/mountstats")
    own = statistics.partition(f" mounted on {mount} ")[2].partition("\ndevice ")[0]
    found = re.findall(r"^\s+([A-Z_]+): (\d+) ", own, re.MULTILINE)
    return collections.Counter({name: int(count) for name, count in found})


def check_requests(what, x, mount, most):
    x.sum().compute()
    before = requests_until_now(mount)
    x.max().compute()
    made = requests_until_now(mount) - before
    note(what, dict(made))
    check(f"{what}, at most {most} requests", True, made.total() <= most)


with cluster("host2"):
    for folder in folders():
        mount = folder.rpartition("/")[0]
        for name in "full", "empty":
            path = f"{folder}/{name}.zarr"
            array = zarr.create_array(path, shape=(ROWS, COLUMNS), chunks=(1, 1), dtype="f8")
            array[:, : COLUMNS if name == "full" else 1] = 1
            x = da.from_zarr(path, chunks=(1, COLUMNS))
            most = CHUNKS * 2 * (name == "full") + 10 * ROWS
            check_requests(f"{name} Zarr, {CHUNKS} chunks in {ROWS} tasks", x, mount, most)
        np.save(f"{folder}/a.npy", np.ones((ROWS, 2**17)))
        x = da.from_npy(f"{folder}/a.npy", chunks=(1, -1))
        check_requests(f"NPY in {ROWS} tasks", x, mount, ROWS + 10)
finish()
