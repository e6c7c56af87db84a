# SPDX-License-Identifier: Apache-2.0
"""Runs the jobs that tessera-bench names (bench/suite_jobs.c).

A row is `NAME on threads` or `NAME on workers`, perhaps followed by `from a server`. The inputs of a
job are written when its first row starts, and replace the files of the previous job, because all
together take gigabytes.
"""

import contextlib
import os
import shutil
from pathlib import Path

from peer import SIZE, THREADS, WORKER_THREADS
from slow_server import serving
from two_sides import HERE, PREFIXES, python, serve_suite


def inputs(room: Path, name: str) -> tuple[Path, Path]:
    """Return the folders of the warm-up and of the measured run, and write them if necessary."""
    if not (room / name).exists():
        for previous in room.iterdir():
            shutil.rmtree(previous)
        draft = room / "draft"
        python(HERE / "file_inputs.py", name, draft / "warm-up", draft / "inputs", SIZE)
        draft.rename(room / name)
    return room / name / "warm-up", room / name / "inputs"


def outputs(room: Path, library: str, row: str) -> Path:
    name, place = row.split(" on ")
    return room / name / f"{library}-{place}".replace(" ", "-")


def run_job(room: Path, library: str, row: str) -> str:
    name, place = row.split(" on ")
    folders, out = inputs(room, name), outputs(room, library, row)
    shutil.rmtree(out, ignore_errors=True)
    os.sync()  # so that the system does not write earlier files to disk during this run
    workers = THREADS // WORKER_THREADS if place.startswith("workers") else 0
    try:
        with serving(room) if place.endswith("server") else contextlib.nullcontext("") as url:
            os.environ["BENCH_SERVER"] = url
            return python(*PREFIXES[library], HERE / "file_timing.py", name, workers, *folders, out)
    except RuntimeError:
        shutil.rmtree(out, ignore_errors=True)  # an unfinished result must not be compared
        raise


def compare(room: Path, row: str) -> None:
    import file_outputs  # its libraries may be missing, which `serve_suite` reports

    expected = outputs(room, "dask", row)
    if not expected.exists():  # Dask is not a contestant, or has failed on its workers
        on_threads = row.replace(" on workers", " on threads")
        run_job(room, "dask", on_threads)
        expected = outputs(room, "dask", on_threads)
    file_outputs.compare(outputs(room, "tessera", row), expected)


if __name__ == "__main__":
    serve_suite("jobs", run_job, compare)
