# SPDX-License-Identifier: Apache-2.0
"""Monthly anomalies from NetCDF to NetCDF: examples/climatology.c, xarray with Dask, and CDO.

A job is a contestant and the zlib level of all files, such as `cdo-1`. The input is SIZE daily maps,
packed as int16 in a file for each year, and the output is float32. Each run is a new process, whose
peak memory and CPU time are noted. The time of Dask excludes its imports. A peer compares a sample
of its first output, and how that is stored, with the file that Tessera's run has left.

This process imports no large library, because a child inherits its peak memory.
"""

import importlib.util
import itertools
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

from peer import IS_TESSERA, JOB, SIZE, THREADS, serve, shared_room, tell

CONTESTANT, _, LEVEL = JOB.partition("-")
HERE = Path(sys.argv[0]).absolute().parent
STEPS = sys.executable, HERE / "climatology_steps.py"
RUNS = itertools.count()


def run(*command):
    """Return the seconds that a command prints or else takes, with the notes."""
    start = time.perf_counter()
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        printed = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        raise RuntimeError(f"{' '.join(map(str, command[:3]))} failed")
    seconds = float(printed or time.perf_counter() - start)
    return f"{seconds} peak={usage.ru_maxrss * 1024}B cpu={usage.ru_utime + usage.ru_stime}s"


def command_of(inputs, output):
    if IS_TESSERA:
        return HERE.parent / "climatology", "t", output, *inputs
    if CONTESTANT == "dask":
        return *STEPS, "anomalies", LEVEL, output, *inputs
    # Chained operators have their own threads. Adding OpenMP's with -P is slower.
    cdo = "cdo -s -L --single -f nc4 -b F32" + (f" -z zip_{LEVEL}" if LEVEL != "0" else "")
    merged, means = '-mergetime [ "$@" ]', '"$0.means"'
    script = f'{cdo} -ymonmean {merged} {means} && {cdo} -ymonsub {merged} {means} "$0"'
    return "sh", "-c", script, output, *inputs


def measure():
    room = shared_room(
        f"climatology{LEVEL}", lambda room: run(*STEPS, "write", room, str(SIZE), LEVEL)
    )
    output, ours = room / f"{CONTESTANT}.nc", room / "tessera.nc"
    output.unlink(missing_ok=True)
    os.sync()  # so that no run waits for the writes of the one before
    answer = run(*command_of(sorted(room.glob("in*.nc")), output))
    if not IS_TESSERA:
        if next(RUNS) == 0 and ours.exists():
            run(*STEPS, "compare", ours, output)
        output.unlink()
    return answer


os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:THREADS])
os.environ.pop("TESSERA_SCHEDULER", None)
if not all(map(importlib.util.find_spec, ("dask", "flox", "netCDF4", "xarray"))):
    tell("absent", "it needs Dask, flox, netCDF4 and xarray")
elif CONTESTANT == "cdo" and not shutil.which("cdo"):
    tell("absent", "CDO is not installed")
else:
    serve(measure)
