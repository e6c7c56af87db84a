# SPDX-License-Identifier: Apache-2.0
"""xarray writes ten times the memory of the workers without spilling, and with a small client."""

import contextlib
import json
import subprocess
import sys

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from daemons import PATIENCE, Daemons, until
from places import Source, worker_limit
from tessera import _core
from tessera._runtime import sessions

ROWS, COLUMNS = 480, 2**17  # two variables with one MiB in each row, for two workers of 48 MiB
PROGRAM = """
import re, sys
import xarray as xr, tessera.array as da
from tessera.distributed import Client

file, rows, columns, method, path = sys.argv[1:]
with Client(file):
    for count in 2, int(rows):
        numbers = da.arange(count, chunks=1, dtype=float)[:, None]
        for name, factor in ("a", 1), ("b", 3):
            x = da.broadcast_to(numbers * factor, (count, int(columns)))
            x.to_zarr(f"source/{count}/{name}", chunks=(1, int(columns)))
        a, b = (da.from_zarr(f"source/{count}/{name}") for name in "ab")
        dataset = xr.Dataset({"c": (("t", "x"), a * 2), "d": (("t", "x"), a + b)})
        getattr(dataset, method)(path, mode="w")
        print(1024 * int(re.search("VmHWM:(.*)kB", open("/proc/self/status").read())[1]))
"""


@pytest.mark.parametrize("kind", ["store", "to_zarr", "sums"])
def test_results_that_share_a_source_need_no_spill_space(tmp_path, monkeypatch, kind):
    values = np.arange(320.0).repeat(2**14).reshape(320, -1)
    session = _core.Session("embedded", 2, 2**24, spill_directory=str(tmp_path / "missing"))
    monkeypatch.setattr(sessions, "_own", [*sessions._own, session])
    with contextlib.closing(session), sessions.using(session):
        source = Source(values)
        a, b = da.from_array(source, (1, -1)), da.from_array(Source(-3 * values), (1, -1))
        arrays, paths = [a * 2, a + b], [tmp_path / "c", tmp_path / "d"]
        if kind == "store":
            form = {"shape": a.shape, "chunks": a.chunksize, "dtype": float}
            da.store(arrays, [zarr.create_array(path, **form) for path in paths])
        elif kind == "to_zarr":
            tessera.compute(
                [x.to_zarr(p, compute=False) for x, p in zip(arrays, paths, strict=True)]
            )
        else:
            assert tessera.compute(*map(da.sum, arrays)) == (2 * values.sum(), -2 * values.sum())
    assert source.count == values.size
    assert kind == "sums" or np.array_equal(zarr.open_array(paths[1])[::50], -2 * values[::50])


@pytest.mark.thorough
@pytest.mark.parametrize(("method", "path"), [("to_zarr", "a.zarr"), ("to_netcdf", "a.nc")])
def test_variables_that_share_a_source_are_streamed(tmp_path, method, path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        for _ in range(2):
            daemons.worker("--memory-limit", worker_limit(48 << 20), "--spill-dir", tmp_path)
        until(lambda: len(daemons.status()["workers"]) == 2)
        words = [sys.executable, "-c", PROGRAM, daemons.file, str(ROWS), str(COLUMNS), method, path]
        printed = subprocess.check_output(words, cwd=tmp_path, timeout=PATIENCE)
        profile = json.loads(daemons.tessera("profile", "--json"))
    small, large = map(int, printed.split())
    assert sum(row["disk_seconds"] for row in profile["operations"]) == 0
    assert large - small < worker_limit(ROWS * COLUMNS * 16 // 4)
    with xr.open_dataset(tmp_path / path) as found:
        assert found.d[::29, -1].values.tolist() == list(range(0, 4 * ROWS, 4 * 29))
