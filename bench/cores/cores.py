# SPDX-License-Identifier: Apache-2.0
"""Measures how typical jobs scale with the number of cores, real or simulated.

By default the jobs run on 1, 2, 4 ... and all real cores. docs/reference/cores.md describes the
method and the output.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import report
from jobs import JOBS

HERE = Path(__file__).resolve().parent
SIMULATED_CORES = [2, 16, 64, 128]


def list_processors():
    """List the usable processors, with the second hardware threads of all cores last."""

    def is_second(cpu):
        siblings = Path(f"/sys/devices/system/cpu/cpu{cpu}/topology/thread_siblings_list")
        first = siblings.read_text().replace("-", ",").split(",")[0] if siblings.exists() else cpu
        return int(first) != cpu

    return sorted(os.sched_getaffinity(0), key=lambda cpu: (is_second(cpu), cpu))


def find_module(build, name):
    path = build.resolve() / f"libexec/tessera/{name}.so"
    if not path.exists():
        sys.exit(f"{path} is missing; run cmake --build {build} --target {name}")
    return str(path)


def measure(options, library, cores, scratch):
    """Yield the name and the runs of each job, from a new process."""
    settings = {
        "jobs": options.jobs,
        "repeat": options.repeat,
        "cores": cores,
        "scratch": scratch,
        "data": str(options.data or scratch),
        "model": find_module(options.build, "cores-model") if options.simulate else None,
        "scheduler": find_module(options.build, "cores-scheduler") if options.worker else None,
    }
    # A job is repeated, and must decode its files every time.
    environment = os.environ | {"OPENBLAS_NUM_THREADS": "1", "TESSERA_CHUNK_CACHE": "0"}
    for name in ("TESSERA_NUM_THREADS", "TESSERA_SCHEDULER", "DASK_NUM_WORKERS", "DASK_SCHEDULER"):
        environment.pop(name, None)
    if options.simulate:
        environment["LD_PRELOAD"] = settings["model"]
        environment["MODEL_CORES"] = str(cores)
        environment["MODEL_SIGNAL_NS"] = str(options.signal_ns)
        environment["MODEL_WAKE_NS"] = str(options.wake_ns)
    python = [sys.executable] if library == "Dask" else [sys.executable, "-m", "tessera"]
    command = [*python, HERE / "measure.py", json.dumps(settings)]
    # The child inherits the affinity. On a single core, a simulation would hide the cost of moving
    # shared data between caches.
    os.sched_setaffinity(0, options.processors[: 2 if options.simulate else cores])
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE) as child:
        yield from map(json.loads, child.stdout)
    if child.returncode != 0:
        sys.exit(f"{library} on {cores} cores ended with status {child.returncode}")


def count(text):
    if int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text} is less than 1")
    return int(text)


def counts(text):
    return [count(word) for word in text.split(",")]


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("jobs", nargs="*", default=list(JOBS), metavar="JOB", help=" ".join(JOBS))
    add("--cores", type=counts, help="numbers of cores, separated by commas")
    add("--repeat", type=count, default=5, help="measured runs of each job (default: 5)")
    add("--dask", action="store_true", help="also measure Dask's threaded scheduler")
    add("--worker", action="store_true", help="run Tessera's jobs on a cluster of one worker")
    add("--simulate", action="store_true", help="use simulated cores (default: 2,16,64,128)")
    add("--signal-ns", type=int, default=0, help="the simulated cost of waking a thread")
    add("--wake-ns", type=int, default=0, help="the simulated delay until a woken thread runs")
    add("--build", type=Path, default=HERE.parents[1] / "build/test", help="the build tree")
    add("--data", type=Path, help="a directory that keeps the input files")
    add("--markdown", type=Path, metavar="FILE", help="write a table to this file")
    options = parser.parse_args()
    options.processors = list_processors()
    available = len(options.processors)
    real_cores = sorted({2**i for i in range(available.bit_length())} | {available})
    options.cores = options.cores or (SIMULATED_CORES if options.simulate else real_cores)
    if unknown := [name for name in options.jobs if name not in JOBS]:
        parser.error(f"there is no job {unknown[0]}")
    if not options.simulate and max(options.cores) > available:
        parser.error(f"only {available} cores are available; use --simulate for more")
    if options.dask and options.worker:
        parser.error("--worker measures only Tessera")
    if options.markdown and not options.markdown.parent.is_dir():
        parser.error(f"there is no directory {options.markdown.parent}")
    return options


def main():
    options = parse_options()
    kind = "simulated" if options.simulate else "real"
    libraries = ["Worker" if options.worker else "Tessera", *["Dask"] * options.dask]
    results = {job: {} for job in options.jobs}
    if options.data:
        options.data.mkdir(parents=True, exist_ok=True)
    print(report.HEADING, flush=True)
    with tempfile.TemporaryDirectory() as scratch:
        for library in libraries:
            for cores in options.cores:
                for job, runs in measure(options, library, cores, scratch):
                    results[job][library, cores] = runs
                    print(report.format_row(job, library, cores, kind, runs), flush=True)
    if options.markdown:
        options.markdown.write_text(report.format_markdown(results, kind))


if __name__ == "__main__":
    main()
