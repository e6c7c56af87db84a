# SPDX-License-Identifier: Apache-2.0
"""Times jobs from files to files on four real workers, one of which is sick.

    python bench/peer/sick_workers.py [--steps 800] [--jobs NAME...] [--faults NAME...]

Each job runs on three healthy workers first. With a fourth, sick one, it must give the same bits in
at most 1.3 times that time, plus 2 seconds. The fault `unreadable` needs mount namespaces.
"""

import argparse
import contextlib
import hashlib
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np
import tessera.array as da
from tessera._runtime.programs import path_of
from tessera.distributed import Client

MAP = (500, 500)
THROTTLE_PERIOD = 0.1  # seconds, as in a control group
THROTTLE_SHARE = 0.05


def mean(x: Any) -> Any:
    return x.mean(axis=0)


def convert(x: Any) -> Any:
    return da.sqrt(x) * 2


def anomalies(x: Any) -> Any:
    return x - x.mean(axis=0)


def stencil(x: Any) -> Any:
    return x[2:] - 2 * x[1:-1] + x[:-2]


def rechunk(x: Any) -> Any:
    return da.median(x.rechunk((-1, 50, 50)), axis=0)


def iterate(state: Any) -> Any:
    state = state.persist()
    for _ in range(100):
        state = (da.sin(state) + 0.5).persist()
        state[:, 0, 0].sum().compute()
    return state


def loop(x: Any) -> Any:
    return iterate(da.ones_like(x[:100]))


def file_loop(x: Any) -> Any:
    return iterate(x[:100])


JOBS = {job.__name__: job for job in (mean, convert, anomalies, stencil, rechunk, loop, file_loop)}
FAULTS = ("stalled", "stalls", "slow", "unreadable")


class Cluster:
    def __init__(self, room: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.file = str(tempfile.mkdtemp(dir=room)) + "/cluster.json"
        self.stack = stack
        self.start("tessera-scheduler", "--host", "127.0.0.1", "--port", "0", "--no-dashboard")

    def start(self, program: str, *flags: str, before: tuple[str, ...] = ()) -> Any:
        words = [*before, path_of(program), *flags, "--scheduler-file", self.file]
        environment = os.environ | {"TESSERA_SHARE_MEMORY": "0"}
        process = subprocess.Popen(words, env=environment, stderr=subprocess.DEVNULL)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        return process

    def start_worker(self, before: tuple[str, ...] = ()) -> Any:
        flags = "--no-nanny", "--nthreads", "1", "--memory-limit", "1GB"
        return self.start("tessera-worker", *flags, before=before)


@contextlib.contextmanager
def in_background(work: Callable[[threading.Event], None]) -> Iterator[None]:
    ended = threading.Event()
    thread = threading.Thread(target=work, args=(ended,))
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def afflict(worker: Any, fault: str, healthy_seconds: float, ended: threading.Event) -> None:
    if fault == "stalls" and not ended.wait(healthy_seconds / 2):
        worker.send_signal(signal.SIGSTOP)
    while fault == "slow" and not ended.wait(THROTTLE_PERIOD * THROTTLE_SHARE):
        worker.send_signal(signal.SIGSTOP)
        time.sleep(THROTTLE_PERIOD * (1 - THROTTLE_SHARE))
        worker.send_signal(signal.SIGCONT)


def digest(store: pathlib.Path) -> str:
    return hashlib.sha256(np.ascontiguousarray(da.from_zarr(str(store))).data).hexdigest()


def run(room: pathlib.Path, job: str, fault: str, healthy_seconds: float = 0) -> tuple[float, str]:
    """Return the time of a job, and a digest of what it has written."""
    shared = room / "shared"
    hide = "unshare", "-rm", "sh", "-c", 'mount -t tmpfs none "$0" && exec "$@"', str(shared)
    with contextlib.ExitStack() as stack:
        cluster = Cluster(room, stack)
        workers = [cluster.start_worker() for _ in range(3)]
        if fault != "none":
            workers.append(cluster.start_worker(hide if fault == "unreadable" else ()))
        client = stack.enter_context(Client(scheduler_file=cluster.file))
        client.wait_for_workers(len(workers))
        if fault == "stalled":
            workers[-1].send_signal(signal.SIGSTOP)
        with in_background(lambda ended: afflict(workers[-1], fault, healthy_seconds, ended)):
            begun = time.perf_counter()
            result = JOBS[job](da.from_zarr(str(shared / "input.zarr")))
            result.to_zarr(str(shared / "output.zarr"), overwrite=True)
            seconds = time.perf_counter() - begun
    return seconds, digest(shared / "output.zarr")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--steps", type=int, default=800, help="maps of 1 MB in the input")
    parser.add_argument("--jobs", nargs="+", choices=JOBS, default=list(JOBS))
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=FAULTS)
    options = parser.parse_args()
    misses = 0
    print(f"{'seconds':10} {'healthy':>8} {'limit':>8}", *(f"{x:>11}" for x in options.faults))
    with tempfile.TemporaryDirectory() as name:
        room = pathlib.Path(name)
        maps = da.random.default_rng(0).random((options.steps, *MAP), chunks=(1, *MAP))
        maps.astype("f4").to_zarr(str(room / "shared/input.zarr"))
        for job in options.jobs:
            healthy, expected = run(room, job, "none")
            limit = 1.3 * healthy + 2
            print(f"{job:10} {healthy:8.2f} {limit:8.2f}", end="", flush=True)
            for fault in options.faults:
                seconds, found = run(room, job, fault, healthy)
                mark = "!" if found != expected else "*" if seconds > limit else " "
                misses += mark != " "
                print(f" {seconds:10.2f}{mark}", end="", flush=True)
            print()
    if misses:
        print("* exceeds the limit; ! has other bits")
    return 1 if misses else 0


if __name__ == "__main__":
    sys.exit(main())
