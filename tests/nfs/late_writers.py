# SPDX-License-Identifier: Apache-2.0
"""Writers on several hosts: suspended workers, independent programs, deletions and overwrites."""

import os
import shutil
import tempfile
import threading

import numpy as np
import zarr
from hosts import (
    Client,
    check,
    da,
    finish,
    folders,
    on,
    on_disk,
    outcome,
    start,
    start_scheduler,
)

SHAPE, ROW = (6, 100_000), (1, 100_000)
SUSPEND = """
import os, signal, sys
pid, folder = int(sys.argv[1]), sys.argv[2]
def is_writing():
    for number in os.listdir(f"/proc/{pid}/fd"):
        try:
            link = f"/proc/{pid}/fd/{number}"
            if os.readlink(link).startswith(folder) and os.lstat(link).st_mode & 0o200:
                return True
        except OSError:
            pass
while True:
    if is_writing():
        os.kill(pid, signal.SIGSTOP)
        while ") T " not in open(f"/proc/{pid}/stat").read():
            pass
        if is_writing():
            break
        os.kill(pid, signal.SIGCONT)
"""
ADD_ROWS = """
import sys, numpy as np, tessera.array as da
for row in range(int(sys.argv[2]), 60, 3):
    da.full((1, 10), row).to_zarr(sys.argv[1], region=np.s_[row : row + 1, :])
"""


def script(folder, name, text):
    with open(f"{folder}/{name}", "w") as file:
        file.write(text)
    return f"python {folder}/{name}"


def left_behind(folder):
    return on("host3", f"find {on_disk(folder)} -mindepth 1 -name '.*' ! -name .tessera-finished")


def digest(folder):
    return on("host3", f"find {on_disk(folder)} -type f ! -name '.nfs*' | sort | xargs cat | cksum")


def noise(offset):
    return da.random.default_rng(0).random(SHAPE, chunks=ROW) + offset


def suspended(client, host, folder, what, write, read):
    """Suspend the worker of a host in one write, and wake it after another."""
    pid = on(host, "cat /tmp/worker.pid")
    command = f"{script(os.path.dirname(folder), 'suspend.py', SUSPEND)} {pid} {folder}/"
    (watcher := threading.Thread(target=on, args=(host, command))).start()
    while watcher.is_alive():
        write(noise(10))
    write(noise(20))
    before = digest(folder)
    on(host, f"kill -CONT {pid}")
    client.wait_for_workers(2)
    on(host, f"while ls -l /proc/{pid}/fd | grep -q {folder}; do sleep 0.2; done")
    check(f"{what} on {host}", [20], sorted(set(read().astype(int).ravel().tolist())))
    check("files after the worker woke up", before, digest(folder))
    check("left behind", "", left_behind(folder))


def late_writers(client, host, top):
    folder = tempfile.mkdtemp(dir=top)
    for name, chunks in ("whole chunks", ROW), ("shared chunks", (7, 50_000)):
        path = f"{folder}/{chunks[0]}.zarr"
        target = zarr.create_array(path, shape=(7, SHAPE[1]), chunks=chunks, dtype="f8")
        region = np.s_[:6, :]
        suspended(
            client,
            host,
            folder,
            name,
            lambda x: x.to_zarr(path, region=region),  # noqa: B023
            lambda: target[region],  # noqa: B023
        )
    path = f"{folder}/a.npy"
    suspended(client, host, folder, "NPY", lambda x: x.to_npy(path), lambda: np.load(path))


def new_directories(client, top):
    """A worker on the client's host is suspended with a file in directories that it has made."""
    folder = tempfile.mkdtemp(dir=top)
    path = f"{folder}/a.zarr"
    target = zarr.create_array(path, shape=SHAPE, chunks=ROW, dtype="f8")

    def write(x):
        shutil.rmtree(f"{path}/c", ignore_errors=True)
        x.to_zarr(path, region=np.s_[:, :])

    suspended(client, "host1", folder, "new directories", write, lambda: target[:])


def deletions_and_overwrites(folder):
    path, x = f"{folder}/a.zarr", da.ones((8, 20), chunks=(1, 10))
    target = zarr.create_array(path, shape=x.shape, chunks=(1, 10), dtype="f8")
    sums = []
    for value in 0, 1, 0, 2, 0:
        (x * value).to_zarr(path, region=np.s_[:, :])
        sums.append(int(target[:].sum()))
    check("sums that zarr-python reads", [0, 160, 0, 320, 0], sums)
    for value in 3, 4, 5:
        check("error", None, outcome((x * value).to_zarr, path, overwrite=True, resume=True))
        check("a resumable overwrite", 160 * value, int(da.from_zarr(path).sum()))
    x.to_zarr(path, append_axis=0)
    check("an append", 960, int(zarr.open_array(path)[:].sum()))
    check("left behind", "", left_behind(folder))


def independent_programs(folder):
    path, command = f"{folder}/a.zarr", script(folder, "add.py", ADD_ROWS)
    zarr.create_array(path, shape=(60, 10), chunks=(60, 10), dtype="i8", fill_value=-1)
    on("host1", "".join(f"on host{i + 1} {command} {path} {i} & " for i in range(3)) + "wait")
    check("rows of three programs", 60, int((da.from_zarr(path)[:, 0] == np.arange(60)).sum()))
    check("left behind", "", left_behind(folder))


file = f"{tempfile.mkdtemp(dir='/nfs4')}/cluster.json"
start_scheduler("host3", file, "--worker-ttl 8s")
for host in "host1", "host2":
    worker = f"tessera-worker --no-nanny --nthreads 1 --scheduler-file {file}"
    start(host, f"sh -c 'echo $$ >/tmp/worker.pid; exec {worker}'")
with Client(scheduler_file=file, timeout=120) as client:
    client.wait_for_workers(2)
    for top in folders():
        deletions_and_overwrites(tempfile.mkdtemp(dir=top))
        independent_programs(tempfile.mkdtemp(dir=top))
        new_directories(client, top)
        for host in "host1", "host2":  # the first is also that of the client
            late_writers(client, host, top)
finish()
