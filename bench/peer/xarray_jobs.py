# SPDX-License-Identifier: Apache-2.0
"""Evaluates the lines of xarray that tessera-bench sends (bench/suite_xarray.c).

A job names the chunk manager. In a source, `t` is SIZE daily maps in Zarr, `months` matches the
same maps in one compressed NetCDF file for each month, and `out` is an empty directory.

Each run is a new process that has only imported the libraries. It is timed from opening the store
to having the result, and its peak resident memory is the note `peak`. Tessera's result, or the file
that it wrote, is compared with Dask's in the second run of a row.
"""

import gc
import multiprocessing
import os
import shutil
import time
import warnings
from concurrent.futures import ProcessPoolExecutor

import code_paths
from peer import (
    JOB,
    SIZE,
    THREADS,
    assert_same,
    find_built_package,
    need,
    peak_bytes,
    serve_sources,
    shared_room,
)

LIBRARY = JOB.partition("-")[0]
MAP = (144, 288)
CHUNK_DAYS = min(100, SIZE // 2)
IS_QUICK = SIZE < 100  # such runs only check the jobs, and share one process

os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:THREADS])
os.environ.pop("TESSERA_SCHEDULER", None)
warnings.simplefilter("ignore")
if LIBRARY == "tessera":
    find_built_package()
np, xr = need("numpy", "xarray")
need("bottleneck", "dask.array", "flox.xarray", "netCDF4", "scipy.interpolate", "zarr")
need(f"{LIBRARY}.array")
code_paths.watch_functions_and_sources()


def in_new_process(function, *args):
    if IS_QUICK:
        return function(*args)
    gc.freeze()  # or the child's collector would copy every page of this process
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
        return pool.submit(function, *args).result()


def write_maps(room):
    values = np.random.default_rng(0).standard_normal((SIZE, *MAP), "f4")
    values = (280 + 10 * values).round(1)
    values[:, :20, :40] = np.nan
    coords = {
        "time": xr.date_range("2001-01-01", periods=SIZE),
        "lat": np.linspace(-89, 89, MAP[0]),
        "lon": np.arange(MAP[1]) * 1.25,
    }
    maps = xr.Dataset({"t": (tuple(coords), values)}, coords)
    for number, (_, month) in enumerate(maps.resample(time="MS")):
        month.to_netcdf(room / f"{number:04}.nc", encoding={"t": {"zlib": True, "complevel": 1}})
    maps.to_zarr(room / "maps.zarr", encoding={"t": {"chunks": (CHUNK_DAYS, *MAP)}})
    os.sync()


def evaluate(library, source, room):
    """Return the seconds, peak memory and paths of a job. Its result is left in `room / library`."""
    out = room / library
    shutil.rmtree(out, True)
    out.mkdir()
    scope = {"np": np, "xr": xr, "months": f"{room}/*.nc", "out": out}
    *statements, last = source.split("; ")
    with xr.set_options(chunk_manager=library):
        start = time.perf_counter()
        scope["t"] = xr.open_dataset(room / "maps.zarr", chunks={}).t
        exec("\n".join(statements), scope)
        result = eval(last, scope)
        values = result.values if isinstance(result, xr.DataArray) else None
        seconds = time.perf_counter() - start
    peak = peak_bytes()
    if values is not None:
        np.save(out / "result.npy", values)
    (out / "source").write_text(source)
    return seconds, peak, dict(code_paths.taken)


def compare_files(found, expected):
    with (
        xr.open_dataset(found, decode_cf=False, cache=False) as ours,
        xr.open_dataset(expected, decode_cf=False, cache=False) as theirs,
    ):
        xr.testing.assert_identical(ours, theirs)
        for name in theirs.variables:
            a, b = (repr(x[name].encoding | {"source": None}) for x in (ours, theirs))
            if a != b:
                raise ValueError(f"{name} is encoded as {a}, not as {b}")


def compare(room):
    for expected in (room / "dask").glob("*.*"):
        found = room / "tessera" / expected.name
        if expected.suffix == ".npy":  # no result is more precise than the data
            assert_same(np.load(found).astype("f4"), np.load(expected).astype("f4"))
        else:
            compare_files(found, expected)


class Runner:
    def __init__(self):
        self.source, self.count = None, 0

    def __call__(self, source):
        room = shared_room("xarray", lambda room: in_new_process(write_maps, room))
        self.count = self.count + 1 if source == self.source else 1
        self.source = source
        seconds, peak, paths = in_new_process(evaluate, LIBRARY, source, room)
        code_paths.taken.update(paths)
        if LIBRARY == "tessera" and self.count == 2:
            done = room / "dask" / "source"
            if not done.exists() or done.read_text() != source:  # Dask is not a contestant
                in_new_process(evaluate, "dask", source, room)
            in_new_process(compare, room)
        return f"{seconds} peak={peak}B"


serve_sources(Runner())
