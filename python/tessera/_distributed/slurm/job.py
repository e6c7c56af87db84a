# SPDX-License-Identifier: Apache-2.0
"""Runs the workers of one job, and drains them on SIGTERM or before the wall time ends.

    python -m tessera._distributed.slurm.job OPTION... -- FLAG OF THE WORKERS...

It stops them at once if the cluster's connection file is removed.
"""

import argparse
import contextlib
import math
import os
import random
import signal
import subprocess
import sys
import time
from collections.abc import Callable

from tessera._distributed.slurm import commands
from tessera._runtime import clock
from tessera._runtime.programs import path_of
from tessera._util import shared_files

LOOK_SECONDS = 0.2
STOP_SECONDS = 1.0  # between the signals that stop the workers
ASK_SECONDS = 10.0


def drain_seconds(limit: float, given: float | None) -> float:
    """How long before the end of a wall time of `limit` the workers begin to drain."""
    return min(max(15.0, min(limit / 10, 600.0)) if given is None else given, limit / 2)


def working_seconds(limit: float, drain: float | None, lifetime: float) -> float:
    """How long after the start of their job they do."""
    return min(limit - drain_seconds(limit, drain), lifetime) if limit < math.inf else lifetime


class _Deadline:
    """The time at which the workers begin to drain."""

    def __init__(self, walltime: float, drain: float | None, lifetime: float) -> None:
        self._start, self._limit = time.monotonic(), walltime
        self._drain, self._lifetime = drain, lifetime

    def ask(self) -> float:
        """Slurm knows best: the prologue has taken time, and the limit may have been changed."""
        if number := os.environ.get("SLURM_JOB_ID"):
            with contextlib.suppress(commands.CommandError):
                report = commands.reports(number=number, timeout=ASK_SECONDS).get(number)
                if report is not None and report.used < math.inf:
                    self._start = time.monotonic() - report.used
                    self._limit = report.used + report.left
        return self._start + working_seconds(self._limit, self._drain, self._lifetime)


def _tell(text: str) -> None:
    print(f"tessera job: {text}", file=sys.stderr, flush=True)


def _is_gone(path: str) -> bool:
    """Other errors of a network file system may pass."""
    try:
        os.stat(shared_files.fresh(path))
    except OSError as error:
        return isinstance(error, FileNotFoundError)
    return False


def _send(workers: list[subprocess.Popen[bytes]], number: int) -> None:
    for worker in workers:
        worker.send_signal(number)


def _wait(workers: list[subprocess.Popen[bytes]], seconds: float) -> bool:
    """Whether all have ended within the time."""
    end = clock.now() + seconds
    while None in [worker.poll() for worker in workers]:
        if clock.now() >= end:
            return False
        clock.sleep(0.02 if seconds > LOOK_SECONDS else seconds)
    return True


def _supervise(
    workers: list[subprocess.Popen[bytes]],
    file: str,
    deadline: Callable[[], float],
    signals: list[int],
) -> None:
    is_draining = has_seen_file = False
    drain_at = deadline()
    while not _wait(workers, LOOK_SECONDS):
        if not is_draining and time.monotonic() >= drain_at:  # the limit may have been extended
            later = deadline()
            drain_at = later if later > drain_at + ASK_SECONDS else drain_at
        if not is_draining and (signals or time.monotonic() >= drain_at):
            _tell(
                "the workers drain, "
                + ("as asked" if signals else "because the job's wall time is nearly over")
            )
            _send(workers, signal.SIGTERM)
            is_draining = True
        if not _is_gone(file):
            has_seen_file = True
        elif has_seen_file:
            _tell("the cluster has ended")
            for number in (signal.SIGTERM, signal.SIGTERM, signal.SIGKILL):
                _send(workers, number)
                _wait(workers, STOP_SECONDS)
    if not has_seen_file and _is_gone(file):
        _tell(
            f"{file} does not exist on this node; shared_temp_directory must be visible "
            "on all nodes"
        )


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--scheduler-file", required=True)
    parser.add_argument("--name", required=True)
    parser.add_argument("--nworkers", type=int, default=1)
    parser.add_argument("--local-directory")
    parser.add_argument("--walltime", type=float, default=math.inf)
    parser.add_argument("--drain-time", type=float)
    parser.add_argument("--lifetime", type=float, default=math.inf)
    parser.add_argument("--lifetime-stagger", type=float, default=0.0)
    parser.add_argument("flags", nargs="*")
    given = parser.parse_args()
    signals: list[int] = []
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, lambda number, _: signals.append(number))
    words = [path_of("tessera-worker"), "--scheduler-file", given.scheduler_file, *given.flags]
    if given.local_directory:
        os.makedirs(directory := os.path.expanduser(given.local_directory), exist_ok=True)
        words.insert(1, f"--spill-dir={directory}")
    lifetime = given.lifetime + random.uniform(-1, 1) * given.lifetime_stagger
    deadline = _Deadline(given.walltime, given.drain_time, lifetime)
    environment = os.environ | {"TESSERA_PYTHON": sys.executable}
    workers = [
        subprocess.Popen([*words, f"--name={given.name}-{number}"], env=environment)
        for number in range(given.nworkers)
    ]
    _supervise(workers, given.scheduler_file, deadline.ask, signals)
    return int(any(worker.returncode for worker in workers))


if __name__ == "__main__":
    sys.exit(main())
