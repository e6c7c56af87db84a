# SPDX-License-Identifier: Apache-2.0
"""The Python work in tests/cluster/stored/4888374.tar.gz, and the program that recorded it:

    python journaled_work.py DIRECTORY

Each piece of work ends by saving its result in the directory that RESULTS names. Without that
variable it waits instead, so the work is unfinished when the recording ends.
"""

import functools
import json
import os
import pathlib
import pickle
import subprocess
import sys
import threading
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


def record_jobs(client):
    for x in arrays():
        last = x.rechunk(-1).map_blocks(saved, "job", dtype=x.dtype)
        threading.Thread(target=last.compute, kwargs={"scheduler": client}, daemon=True).start()
    return len(arrays())


def record(room):
    from daemons import PATIENCE, Daemons, until
    from journaled_work import open_missing, record_jobs, save, saved
    from tessera import tasks
    from tessera.distributed import Client, fire_and_forget

    try:
        open_missing(room)
    except FileNotFoundError as error:
        values = {"error": error, "function": functools.partial(da.sort, axis=0)}
    values["delayed"] = lazy = tessera.delayed(sum)([tessera.delayed(abs)(-1), 2])
    values["generator"] = da.random.default_rng(5)
    values["draw"] = da.random.default_rng(5).integers(0, 100, 4).compute()
    (room / "values.pickle").write_bytes(pickle.dumps(values))

    with Daemons(room) as daemons:
        daemons.scheduler("--journal", room)
        daemons.worker("--python-module", __file__, "--allow-pickle", "--no-nanny")
        client = Client(daemons.file, timeout=PATIENCE)
        failed = tasks.send_task("journaled_work.open_missing", (str(room),))
        until(failed.ready)
        (room / "ids.json").write_text(json.dumps({"failed": failed.id}))
        count = record_jobs(client)
        until(lambda: len(daemons.status()["jobs"]) >= count)
        count += record_jobs(Client(daemons.file, allow_pickle=False))
        until(lambda: len(daemons.status()["jobs"]) >= count)
        futures = [
            client.submit(lambda: saved(int(da.arange(5).sum()), "lambda")),
            client.submit(lambda join: saved(join([np.ones(1)] * 2).compute(), "join"), da.stack),
            client.compute(tessera.delayed(saved)(lazy, "graph")),
            client.get({"a": 4, "b": (saved, "a", "dict")}, "b", sync=False),
        ]
        fire_and_forget(futures)
        save.delay([1, 2], "celery")
        time.sleep(1)
        os.kill(daemons.started[0].pid, 9)

    words = [sys.executable, "-m", "tessera.celery", "-A", "journaled_work", "beat", "-s"]
    beat = subprocess.Popen([*words, room / "celerybeat-schedule"])
    until((room / "celerybeat-schedule.json").exists)
    beat.kill()
    os._exit(0)


if __name__ == "__main__":
    record(pathlib.Path(sys.argv[1]))
