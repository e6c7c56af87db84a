# SPDX-License-Identifier: Apache-2.0
"""SLURMCluster on a real Slurm, across the end of a wall time. It takes about 80 seconds:

sh scripts/with-slurm.sh python tests/python/real_slurm.py
"""

import os
import pathlib
import subprocess
import sys
import tempfile
import time

import tessera.array as da
from daemons import until
from tessera.distributed import Client, SLURMCluster


def queued():
    return subprocess.check_output(["squeue", "-h"], text=True)


def note(path, seconds):
    with open(path, "a") as file:
        file.write("x")
    time.sleep(seconds)
    return os.environ["SLURM_JOB_ID"]


def made(block, path):
    note(path, 0)
    return block


def check_failures():
    for options, reason in (
        ({"queue": "absent"}, "invalid partition"),
        ({"job_script_prologue": ["echo no such module >&2; exit 1"]}, "no such module"),
    ):
        with (
            SLURMCluster(1, cores=1, memory="1GB", **options) as cluster,
            Client(cluster) as client,
        ):
            assert reason in str(client.compute(da.ones(4).sum()).exception())
    print("failures: ok", flush=True)


def check_killed_client():
    code = """if True:
        import os, time
        from tessera.distributed import SLURMCluster
        cluster = SLURMCluster(2, cores=8, processes=1, memory="1GB")
        cluster.wait_for_workers(1)
        assert len(cluster.job_ids) == 2
        os.kill(os.getpid(), 9)
    """
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == -9
    until(lambda: not queued() and not list(pathlib.Path().glob(".tessera-*")))
    print("killed client: ok", flush=True)


def check_wall_time(room):
    options = {"log_directory": room / "it's 100% #1", "job_name": "a b", "walltime": "1:00"}
    cluster = SLURMCluster(cores=2, processes=2, memory="1GB", **options)
    with cluster, Client(cluster) as client:
        cluster.adapt(maximum_jobs=1)
        kept = da.ones(8 * 10**6, chunks=10**6).map_blocks(made, room / "chunks", dtype=float)
        kept = kept.persist()
        (first,) = cluster.job_ids
        jobs = []
        while first in cluster.job_ids:
            jobs += client.gather(client.map(note, 4 * [room / "calls"], 4 * [1.5]))
        assert kept.sum().compute() == kept.size
        assert (room / "chunks").read_text() == 8 * "x", "chunks were made again"
        assert (room / "calls").read_text() == len(jobs) * "x", "calls ran again"
        assert len(set(jobs)) == 2
        log = (options["log_directory"] / f"a b-{first}.err").read_text()
        assert "wall time is nearly over" in log
        assert "TIME LIMIT" not in log
        cluster.scale(jobs=2)
        client.wait_for_workers(4)
        cluster.scale(jobs=1)
        until(lambda: len(cluster.job_ids) == 1)
        assert kept.sum().compute() == kept.size
        assert (room / "chunks").read_text() == 8 * "x"
    until(lambda: not queued())
    print(f"wall time: ok, with {len(jobs)} calls", flush=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        check_failures()
        check_killed_client()
        check_wall_time(pathlib.Path(directory))
