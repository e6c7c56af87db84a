# SPDX-License-Identifier: Apache-2.0
"""Time three workflows of libraries on Dask's threads and under `python -m tessera`.

Each run is a new process that opens a Zarr store and computes a result. The time excludes imports,
and the memory is the peak of the process. The exit status is 1 if results differ.
"""

import argparse
import importlib
import json
import math
import re
import statistics
import subprocess
import sys
import tempfile
import time
import warnings
from pathlib import Path

import dask.array as da
import numpy as np
import xarray as xr

DAYS, SCENES, MODES = 3650, 8, 5


def daily_maps(elements):
    """Return temperatures with a few patterns of different strength, and noise."""
    side, rng = max(math.isqrt(elements // DAYS), 4), np.random.default_rng(0)
    weights = da.from_array(rng.normal(size=(DAYS, MODES)) * np.geomspace(8, 1, MODES), (73, -1))
    signal = da.tensordot(weights, rng.normal(size=(MODES, side, side)), 1)
    noise = da.random.default_rng(0).normal(size=signal.shape, chunks=signal.chunks)
    coords = {
        "time": xr.date_range("2001-01-01", periods=DAYS),
        "lat": np.linspace(-60, 60, side),
        "lon": np.linspace(0, 359, side),
    }
    attrs = {"units": "K", "standard_name": "air_temperature", "cell_methods": "time: mean"}
    return xr.DataArray((285 + signal + noise).astype("f4"), coords, attrs=attrs)


def scenes(elements):
    side = max(math.isqrt(elements // SCENES), 16)
    values = da.random.default_rng(0).random((SCENES, side, side), chunks=(1, 2048, 2048))
    coords = {
        "time": xr.date_range("2001-01-01", periods=SCENES),
        "latitude": np.linspace(50, 49, side),
        "longitude": np.linspace(10, 11, side),
    }
    return xr.DataArray(values.astype("f4"), coords)


def indicator(xclim, x):
    with xclim.set_options(as_dataset=False):
        return xclim.atmos.growing_degree_days(x, thresh="10 degC", freq="YS")


def reprojection(odc, x):
    located = odc.assign_crs(x, "epsg:4326")
    return located.odc.reproject("epsg:3857", resampling="bilinear").mean("time")


def eof(xeofs, x):
    return abs(xeofs.single.EOF(n_modes=MODES, random_state=0).fit(x, "time").components())


WORKFLOWS = {
    "xclim": ("xclim", daily_maps, indicator),
    "odc-geo": ("odc.geo.xr", scenes, reprojection),
    "xeofs": ("xeofs", daily_maps, eof),
}


def run_here(name, store, result):
    module, _, workflow = WORKFLOWS[name]
    library = importlib.import_module(module)
    importlib.import_module("zarr")
    start = time.perf_counter()
    values = workflow(library, xr.open_zarr(store)["x0"]).values
    seconds = time.perf_counter() - start
    # Unlike ru_maxrss, this does not include the memory of the parent process.
    peak_kib = int(re.search(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())[1])
    np.save(result, values)
    print(json.dumps([seconds, peak_kib * 1024 / 1e6]))


def measured(prefix, name, store, repeat):
    """Return the median seconds and megabytes, and the result."""
    result = store.with_suffix(".npy")
    command = [sys.executable, *prefix, __file__, "--child", name, store, result]
    runs = [json.loads(subprocess.check_output(command)) for _ in range(repeat)]
    return *map(statistics.median, zip(*runs, strict=True)), np.load(result)


def compare(name, store, repeat):
    """Print one row, and return whether the results agree."""
    theirs, ours = (measured(prefix, name, store, repeat) for prefix in ([], ["-m", "tessera"]))
    limit = 1e-4 * np.nanmax(abs(theirs[2]))
    agree = ours[2].shape == theirs[2].shape and np.allclose(ours[2], theirs[2], 0, limit, True)
    cells = " | ".join(f"{seconds:.2f} s, {peak:,.0f} MB" for seconds, peak, _ in (theirs, ours))
    verdict = "agree" if agree else "differ"
    print(f"| {name} | {cells} | {theirs[0] / ours[0]:.2f} | {verdict} |", flush=True)
    return agree


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help=f"any of {', '.join(WORKFLOWS)}")
    parser.add_argument("--gigabytes", type=float, default=1, help="the size of each input")
    parser.add_argument("--repeat", type=int, default=3, help="the number of runs on each side")
    parser.add_argument("--child", nargs=3, help=argparse.SUPPRESS)
    options = parser.parse_args()
    warnings.simplefilter("ignore")
    if options.child:
        return run_here(*options.child)
    print("| Workflow | Dask | Tessera | Speed-up | Results |\n|---|---|---|---|---|")
    agreements = []
    with tempfile.TemporaryDirectory() as folder:
        for name in options.names or WORKFLOWS:
            make = WORKFLOWS[name][1]
            if not (store := Path(folder, make.__name__)).exists():
                make(int(options.gigabytes * 1e9 / 4)).to_dataset(name="x0").to_zarr(store)
            agreements.append(compare(name, store, options.repeat))
    return int(not all(agreements))


if __name__ == "__main__":
    sys.exit(main())
