# SPDX-License-Identifier: Apache-2.0
"""Measures one workload of large_programs.py.

usage: python [-m tessera] large_timing.py LIBRARY NAME FORM WORKERS BYTES INPUTS OUT

The library `none` only writes the inputs. Otherwise the last line of the output has the seconds,
the peak memory of all processes, and the reads and scratch space as multiples of the input.
WORKERS is 0 for threads, a number of local workers, or `hosts` for the cluster of hosts.py.
"""

import contextlib
import importlib
import os
import sys
import threading
import time
import warnings
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import dask
import hosts
import large_programs
import psutil
import traffic
import xarray as xr
from file_timing import size_bytes
from large_inputs import Inputs
from peer import WORKER_THREADS
from process_memory import total_peak_bytes

MEMORY_PART, MEMORY_BYTES_MIN = 20, 200_000_000
CHUNKS_IN_MEMORY = 50
HOST_BYTES = 4_000_000_000  # the memory limit on each host
MODULES = ("flox.xarray", "netCDF4", "scipy.interpolate", "zarr")
SHUFFLES = ("median", "rechunk")
INTERPRETER_BYTES = 200_000_000  # Cubed's limit includes this


def processes() -> list[psutil.Process]:
    return [psutil.Process(), *psutil.Process().children(recursive=True)]


def read_bytes() -> int:
    return sum(process.io_counters().read_chars for process in processes())


def status_within(folder: Path, path: Path) -> os.stat_result | None:
    """The file is opened first, because a link in /proc may come to mean another file."""
    handle = os.open(path, os.O_PATH)
    try:
        is_within = Path(f"/proc/self/fd/{handle}").readlink().is_relative_to(folder)
        return os.fstat(handle) if is_within else None
    finally:
        os.close(handle)


def scratch_bytes(folder: Path) -> int:
    """Return the size of the files in a folder, including open files that have no name."""
    sizes = {}
    links = (link for one in processes() for link in Path(f"/proc/{one.pid}/fd").glob("*"))
    named = (Path(parent, name) for parent, _, names in os.walk(folder) for name in names)
    for path in (*links, *named):
        with contextlib.suppress(OSError):
            if info := status_within(folder, path):
                sizes[info.st_ino] = info.st_blocks * 512
    return sum(sizes.values())


@contextlib.contextmanager
def watching(folder: Path) -> Iterator[list[int]]:
    """Sample the scratch space in a small part of the time."""
    sizes, has_ended = [0], threading.Event()

    def watch() -> None:
        spent = 0.0
        while not has_ended.wait(max(0.2, 50 * spent)):
            start = time.thread_time()
            sizes.append(scratch_bytes(folder))
            spent = time.thread_time() - start

    threading.Thread(target=watch, daemon=True).start()
    try:
        yield sizes
    finally:
        has_ended.set()


def local_cluster(library: str, name: str, workers: int, memory: int) -> Any:
    """Dask gets no limit, which would count its interpreters. Its shuffle always needs a client."""
    from distributed import Client

    if workers:
        limit = memory // workers if library == "tessera" else 0
        options = {
            "n_workers": workers,
            "threads_per_worker": WORKER_THREADS,
            "memory_limit": limit,
        }
    elif library == "dask" and name in SHUFFLES:
        options = {"processes": False, "memory_limit": 0}
    else:
        return contextlib.nullcontext()
    return Client(dashboard_address="127.0.0.1:0", **options)


@contextlib.contextmanager
def cluster(library: str, name: str, workers: str, memory: int) -> Iterator[Callable[[], str]]:
    """Yield a function that returns the note with the bytes that have moved since."""
    if workers != "hosts":
        with local_cluster(library, name, int(workers), memory) as client:
            yield traffic.Count(client if int(workers) else None).note
        return
    with hosts.cluster(library, HOST_BYTES) as (client, network):
        client.run(lambda: [importlib.import_module(name).__name__ for name in MODULES])
        before = network.sent_bytes()
        yield lambda: f" moved={network.sent_bytes() - before}B"


def cubed_options(memory: int, scratch: Path) -> dict[str, Any]:
    threads = len(os.sched_getaffinity(0))
    spec = importlib.import_module("cubed").Spec(
        str(scratch),
        allowed_mem=memory // threads + INTERPRETER_BYTES,
        reserved_mem=INTERPRETER_BYTES,
        executor_name="threads",
        executor_options={"max_workers": threads},
    )
    return {"chunks": {}, "chunked_array_type": "cubed", "from_array_kwargs": {"spec": spec}}


def write(result: Any, path: Path) -> None:
    if isinstance(result, list):
        dask.compute([x.to_zarr(f"{path}/{i}", compute=False) for i, x in enumerate(result)])
    else:
        dataset = result if isinstance(result, xr.Dataset) else result.to_dataset(name="x")
        dataset.to_zarr(path, consolidated=False)


def main(
    library: str, name: str, form: str, workers: str, size: int, folder: Path, out: Path
) -> None:
    warnings.simplefilter("ignore")
    os.environ["PYTHONWARNINGS"] = "ignore"
    program = getattr(large_programs, f"{name}_on_{library}", getattr(large_programs, name))
    if library == "none":
        program(Inputs(folder, size, form))
        return
    for module in MODULES:
        importlib.import_module(module)
    xr.backends.list_engines()
    memory, scratch = max(size // MEMORY_PART, MEMORY_BYTES_MIN), out.resolve() / "scratch"
    scratch.mkdir(parents=True)
    dask.config.set({"tessera.memory-limit": memory, "temporary-directory": str(scratch)})
    if library != "dask" or name not in SHUFFLES:  # Dask shuffles faster with its default
        dask.config.set({"array.chunk-size": memory // CHUNKS_IN_MEMORY})
    options = cubed_options(memory, scratch) if library == "cubed" else {}
    inputs = Inputs(folder, size, form, **options)
    with cluster(library, name, workers, memory) as moved, watching(scratch) as sizes:
        read, wall = read_bytes(), time.perf_counter()
        write(program(inputs), out / "result.zarr")
        wall, read = time.perf_counter() - wall, read_bytes() - read
        peak, moved_note = total_peak_bytes(os.getpid()), moved()
    logical, stored = sum(inputs.opened.values()), sum(map(size_bytes, inputs.opened))
    print(wall, f"peak={peak}B read={read / stored} scratch={max(sizes) / logical}{moved_note}")


if __name__ == "__main__":
    library, name, form, workers, size, folder, out = sys.argv[1:]
    main(library, name, form, workers, int(size), Path(folder), Path(out))
