# SPDX-License-Identifier: Apache-2.0
"""The child process of cores.py, which measures jobs on one number of cores.

Its argument is a JSON object of settings. It prints a line of JSON with the runs of each job.
"""

import contextlib
import ctypes
import json
import os
import signal
import sys
import threading
import time
from pathlib import Path
from types import SimpleNamespace

import dask
import dask.array
from jobs import JOBS


class Session:
    """Runs jobs on the threads of this process."""

    da = dask.array

    def __init__(self, data):
        self.data = data

    def load(self, x):
        return x

    def persist(self, x):
        return x.persist()

    def finish(self, x):
        return dask.compute(x)


class WorkerSession(Session):
    """Keeps large inputs and results on the worker, so that their transfer is not measured."""

    def persist(self, x):
        from dask.distributed import wait

        x = x.persist()
        wait(x)
        return x

    load = finish = persist


def run_scheduler(module, file):
    words = ["scheduler", f"--scheduler-file={file}", "--no-dashboard", "--log-level=error"]
    argv = (ctypes.c_char_p * (len(words) + 1))(*map(os.fsencode, words))
    ctypes.CDLL(module).bench_scheduler_main(len(words), argv)


def start_thread(name, function):
    thread = threading.Thread(name=name, target=function, daemon=True)
    thread.start()
    return thread


@contextlib.contextmanager
def cluster(settings):
    """Run a scheduler, one worker and a client in this process, where they share virtual time."""
    import tessera.worker
    from dask.distributed import Client

    file = Path(settings.scratch, f"scheduler-{os.getpid()}.json")
    done = threading.Event()
    scheduler = start_thread("scheduler", lambda: run_scheduler(settings.scheduler, file))
    while not file.exists():
        if not scheduler.is_alive():
            sys.exit("the scheduler did not start")
        time.sleep(0.01)
    worker = start_thread(
        "worker loop", lambda: tessera.worker.run(file, nthreads=settings.cores, until=done.is_set)
    )
    with Client(scheduler_file=str(file)) as client:
        client.wait_for_workers(1, timeout=60)
        yield
    done.set()
    worker.join()
    signal.raise_signal(signal.SIGTERM)  # which the scheduler handles
    scheduler.join()


def run_real(work):
    start, cpu = time.perf_counter_ns(), time.process_time_ns()
    _result = work()  # freed after the measurement
    return {"elapsed": time.perf_counter_ns() - start, "cpu": time.process_time_ns() - cpu}


def count_busy(intervals, elapsed):
    """Return the CPU time until `elapsed`, and the time in which at most one thread was busy."""
    changes = [
        (min(at, elapsed), step)
        for pair in intervals
        for at, step in zip(pair, (1, -1), strict=True)
    ]
    running = previous = cpu = parallel = 0
    for at, step in sorted(changes):
        cpu += (at - previous) * running
        parallel += (at - previous) * (running > 1)
        running, previous = running + step, at
    return cpu, elapsed - parallel


def run_simulated(work, model, report):
    model.model_begin()
    _result = work()  # freed after the measurement
    model.model_end(bytes(report))
    run = json.loads(report.read_text())
    run["cpu"], run["serial"] = count_busy(run.pop("busy"), run["elapsed"])
    names = {str(thread.ident): thread.name for thread in threading.enumerate()}
    named = {name: run["threads"].pop(ident, 0) for ident, name in names.items()}
    run["threads"] = named | {"busiest other thread": max(run["threads"].values(), default=0)}
    return run


def measure(work, settings):
    work()  # loads libraries and starts threads
    if settings.model is None:
        return [run_real(work) for _ in range(settings.repeat)]
    model, report = ctypes.CDLL(settings.model), Path(settings.scratch, "report.json")
    return [run_simulated(work, model, report) for _ in range(settings.repeat)]


def main():
    settings = SimpleNamespace(**json.loads(sys.argv[1]))
    if settings.model is not None:
        del os.environ["LD_PRELOAD"]  # programs that libraries start are not simulated
    threading.current_thread().name = "caller"
    session = (WorkerSession if settings.scheduler else Session)(Path(settings.data))
    with cluster(settings) if settings.scheduler else contextlib.nullcontext():
        for name in settings.jobs:
            print(json.dumps([name, measure(JOBS[name](session), settings)]), flush=True)


if __name__ == "__main__":
    main()
