# SPDX-License-Identifier: Apache-2.0
"""Times one job of file_programs.

usage: python [-m tessera] file_timing.py NAME WORKERS WARM_UP_FOLDER FOLDER OUT

The job runs on threads if WORKERS is 0, and otherwise with a client of that many workers. It first
runs on a tiny input, which imports the libraries and compiles their Numba functions. The last line
of the output has the seconds of the second run, the peak memory of all processes after each run,
their processor time, and the size of the files in OUT.
"""

import contextlib
import os
import sys
import tempfile
import time
import warnings
from pathlib import Path

import code_paths
import file_programs
import psutil
import traffic
from peer import WORKER_THREADS
from process_memory import total_peak_bytes


def cluster(workers: int) -> contextlib.AbstractContextManager[object]:
    if workers == 0:
        return contextlib.nullcontext()
    from distributed import Client

    return Client(
        n_workers=workers, threads_per_worker=WORKER_THREADS, dashboard_address="127.0.0.1:0"
    )


def cpu_seconds() -> float:
    """Return the processor time of this process and its descendants, also those that have ended."""
    own, seconds = psutil.Process(), 0.0
    for process in own, *own.children(recursive=True):
        with contextlib.suppress(psutil.NoSuchProcess):
            seconds += sum(process.cpu_times()[:4])
    return seconds


def size_bytes(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def main(name: str, workers: int, warm_up_folder: Path, folder: Path, out: Path) -> None:
    warnings.simplefilter("ignore")
    os.environ["PYTHONWARNINGS"] = "ignore"
    job = file_programs.load(name)
    out.mkdir(parents=True)
    with tempfile.TemporaryDirectory(dir=out.parent) as scratch, cluster(workers) as client:
        job.run(warm_up_folder, Path(scratch))
        code_paths.watch_functions_and_sources()
        warm = total_peak_bytes(os.getpid())
        moved = traffic.Count(client)
        cpu, wall = cpu_seconds(), time.perf_counter()
        opened = job.run(folder, out)
        wall, cpu = time.perf_counter() - wall, cpu_seconds() - cpu
        notes = f"peak={total_peak_bytes(os.getpid())}B warm-up={warm}B cpu={cpu}s"
        notes += code_paths.notes()
        notes += moved.note()
        if opened is None:
            notes += f" written={size_bytes(out)}B"
        else:
            opened.to_netcdf(out / "opened.nc")
    print(wall, notes)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), *map(Path, sys.argv[3:]))
