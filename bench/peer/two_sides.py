# SPDX-License-Identifier: Apache-2.0
"""Serves a suite whose programs run unchanged on Dask and with `python -m tessera`.

Each run is a new process. The two contestants share a directory for inputs and results, and
Tessera's results are compared with Dask's in the second run of a row.
"""

import os
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

import suite_packages
from peer import IS_TESSERA, THREADS, find_built_package, serve_sources, shared_room, tell

HERE = Path(__file__).parent
PREFIXES = {"dask": [], "tessera": ["-m", "tessera"]}
TOLERANCE = 1e-4  # relative to the largest element of each result

Run = Callable[[Path, str, str], str]
Compare = Callable[[Path, str], None]


def python(*arguments: object, launcher: Sequence[str] = ()) -> str:
    """Return the last line that a new interpreter prints, or raise the last line of its errors."""
    command = [*launcher, sys.executable, *map(str, arguments)]
    run = subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if run.returncode != 0:
        raise RuntimeError(
            run.stderr.strip().rpartition("\n")[2] or f"exit status {run.returncode}"
        )
    return run.stdout.strip().rpartition("\n")[2]


class Runner:
    def __init__(self, room: Path, run: Run, compare: Compare) -> None:
        self.room, self.run, self.compare = room, run, compare
        self.row, self.count = "", 0

    def __call__(self, row: str) -> str:
        self.count = self.count + 1 if row == self.row else 1
        self.row = row
        answer = self.run(self.room, "tessera" if IS_TESSERA else "dask", row)
        if IS_TESSERA and self.count == 2:
            self.compare(self.room, row)
        return answer


def serve_suite(
    suite: str, run: Run, compare: Compare, prepare: Callable[[Path], None] = lambda room: None
) -> None:
    """Answer the rows of a suite, or say which of its packages are missing.

    ``prepare(room)`` fills the shared directory once. ``run(room, library, row)`` returns the
    answer for tessera-bench, and ``compare(room, row)`` raises an error if the results differ.
    """
    if missing := suite_packages.missing(suite):
        requirements = suite_packages.requirements(suite).name
        tell("absent", f"{requirements} is not installed: {', '.join(missing)}")
        return
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:THREADS])
    os.environ.pop("TESSERA_SCHEDULER", None)
    os.environ.pop("TESSERA_CHUNK_CACHE", None)  # each run starts with an empty cache
    if IS_TESSERA:
        find_built_package()
    try:
        room = shared_room(suite, prepare)
    except RuntimeError as error:
        tell("failed", f"the inputs cannot be written: {error}")
        sys.exit(1)
    serve_sources(Runner(room, run, compare))
