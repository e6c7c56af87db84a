#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs an encrypted cluster of many real workers on this machine, each in a network namespace.

    python scripts/many-workers.py [--workers 100] [--side 10000] [--files 1024]

It computes the main job and an all-to-all rechunk, compares them with an embedded session, and
fails if a result differs or a worker was dropped. Workers and client get a hard limit of open files.
It needs root, iproute2, and an installed Tessera. Beyond 32 workers, the sysctl settings
net.ipv4.neigh.default.gc_thresh2 and gc_thresh3 must exceed the square of their number.
"""

import argparse
import os
import pathlib
import resource
import signal
import subprocess
import sys
import tempfile
import time
from typing import Any

HUB = "10.78.0.1"


def join_hosts(count: int) -> None:
    """Give each worker a namespace with a cable to a bridge in this one."""
    lines = ["link set lo up", "link add hub type bridge", f"address add {HUB}/16 dev hub"]
    lines.append("link set hub up")
    for i in range(count):
        lines += [f"netns add w{i}", f"link add to{i} type veth peer name net netns w{i}"]
        lines.append(f"link set to{i} master hub up")
    subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)
    for i in range(count):
        own = f"address add 10.78.{1 + i // 250}.{1 + i % 250}/16 dev net"
        words = ["ip", "-netns", f"w{i}", "-batch", "-"]
        subprocess.run(
            words, input=f"{own}\nlink set net up\nlink set lo up", text=True, check=True
        )


def programs(side: int, workers: int) -> dict[str, Any]:
    import tessera.array as da

    step = -(-side // workers)

    def main_job() -> Any:
        x = da.random.default_rng(0).normal(size=(10000, 10000), chunks=1000)
        return x.mean(axis=0).compute()

    def rechunk() -> Any:
        x = da.random.default_rng(1).random((side, side), chunks=(step, -1)).persist()
        return x.rechunk((-1, step)).persist().sum(axis=0).compute()

    return {"main job": main_job, "rechunk": rechunk}


def compute(file: str, options: argparse.Namespace) -> bool:
    from tessera.distributed import Client

    works = programs(options.side, options.workers)
    expected = {name: work() for name, work in works.items()}
    is_right = True
    with Client(file, timeout=60) as client:
        client.wait_for_workers(options.workers, timeout=120)
        for name, work in works.items():
            start = time.monotonic()
            is_same = bool((work() == expected[name]).all())
            print(f"{name}: {'right' if is_same else 'WRONG'}, {time.monotonic() - start:.1f} s")
            is_right = is_right and is_same
        lost = client.scheduler_info()["workers_lost"]
    print(f"{lost} of {options.workers} workers were dropped")
    return is_right and lost == 0


def run(options: argparse.Namespace, room: str) -> bool:
    file = f"{room}/cluster.json"
    quiet = ["--scheduler-file", file, "--log-level", "warning"]
    small = ["--nthreads", "1", "--memory-limit", options.memory_limit, "--no-nanny"]
    join_hosts(options.workers)
    daemons = [subprocess.Popen(["tessera-scheduler", "--host", HUB, "--no-dashboard", *quiet])]
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (options.files, options.files))
        for i in range(options.workers):
            words = ["ip", "netns", "exec", f"w{i}", "tessera-worker", "--name", f"w{i}"]
            daemons.append(subprocess.Popen([*words, *small, *quiet, "--spill-dir", room]))
        return compute(file, options)
    finally:
        for daemon in daemons:
            daemon.send_signal(signal.SIGSTOP)  # so that nobody logs the end of the others
        for daemon in daemons:
            daemon.kill()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--workers", type=int, default=100)
    parser.add_argument("--side", type=int, default=10000, help="of the array that is rechunked")
    parser.add_argument("--files", type=int, default=1024, help="the limit of open files")
    parser.add_argument("--memory-limit", default="150MB", help="of each worker")
    parser.add_argument("--seconds", default="600", help="after which everything is killed")
    options = parser.parse_args()
    if os.getpid() != 1:
        # The namespaces and all their processes end with the first process in them.
        own = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        limit = ["timeout", "--signal", "KILL", options.seconds]
        return subprocess.run(
            [*limit, *own, sys.executable, "-u", *sys.argv], check=False
        ).returncode
    pathlib.Path("/run/netns").mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "none", "/run/netns"], check=True)
    with tempfile.TemporaryDirectory() as room:
        return 0 if run(options, room) else 1


if __name__ == "__main__":
    sys.exit(main())
