# SPDX-License-Identifier: Apache-2.0
"""The functions that the Python work in the archives of tests/cluster/stored calls.

Each piece of work ends by saving its result in the directory that RESULTS names. Without that
variable it waits instead, so the work is unfinished when the recording ends.
"""

import os
import pathlib
import pickle
import time

import numpy as np
import tessera
import tessera.array as da
from tessera.celery import Celery

app = Celery("journaled_work")
app.conf.beat_schedule = {"hourly": {"task": "journaled_work.save", "schedule": 3600}}


def saved(value, name):
    while "RESULTS" not in os.environ:
        time.sleep(1)
    path = pathlib.Path(os.environ["RESULTS"], name)
    path.with_suffix(".part").write_bytes(pickle.dumps(value))
    path.with_suffix(".part").rename(path)
    return value


@app.task(name="journaled_work.save")
def save(value, name):
    saved(value, name)


def rolled(block):
    return np.roll(block, 1)


def numbered(block, block_id=None, block_info=None):
    return block * 0 + block_id[0] + block_info[0]["array-location"][0][0]


def spread(line):
    return line.max() - line.min()


def open_missing(path):
    return da.from_zarr(path)


def arrays():
    """Expressions that call functions of the package by name."""
    x = da.arange(12.0, chunks=4)
    grid = x.reshape(3, 4)
    return [
        x.map_overlap(rolled, 1, "periodic"),
        x.map_blocks(numbered, dtype=float),
        x.map_blocks(np.add, tessera.delayed(2), dtype=float),
        da.blockwise(np.transpose, "ji", grid, "ij"),
        da.apply_gufunc(spread, "(i)->()", grid, vectorize=True),
        da.apply_along_axis(spread, 0, grid),
        x.astype("i8").astype("U2").astype("i8"),
    ]
