# SPDX-License-Identifier: Apache-2.0
"""Runs the rows of bench/suite_large.c, which have the form `NAME of FORMAT on PLACE`.

Results are too large to keep. Each contestant compares a sample of its own with that of the first.
"""

import os
import shutil
from pathlib import Path

from peer import JOB, SIZE, THREADS, WORKER_THREADS, need
from two_sides import HERE, PREFIXES, python, serve_suite

LIBRARY = JOB.partition("-")[0]
SAMPLES = 7  # along each axis


def compare_sample(result: Path, earlier: Path) -> None:
    np, zarr, file_outputs = need("numpy", "zarr", "file_outputs")
    x = zarr.open(result, mode="r")
    sample = x.oindex[tuple(np.linspace(0, n - 1, SAMPLES, dtype=int) for n in x.shape)]
    if earlier.exists():
        file_outputs.compare_values(earlier.stem, np.load(earlier), sample)
    else:
        np.save(earlier, sample)


def run_workload(room: Path, _: str, row: str) -> str:
    name, _, form, _, place = row.replace("-", "_").split()
    program, out, prefix = HERE / "large_timing.py", room / "out", PREFIXES.get(LIBRARY, [])
    workers = {"threads": 0, "workers": THREADS // WORKER_THREADS, "hosts": "hosts"}[place]
    launcher = []
    if place == "hosts":
        user = [] if os.getuid() == 0 else ["--map-root-user"]
        launcher = ["unshare", "--net", *user, "env", "TESSERA_SHARE_MEMORY=0"]
    arguments = name, form, workers, SIZE * 10**6, room / "inputs", out
    if LIBRARY == "tessera":  # which runs first
        python(*prefix, program, "none", *arguments)
    shutil.rmtree(out, ignore_errors=True)  # a contestant that has timed out leaves its files
    os.sync()  # so that the system does not write earlier files to disk during this run
    try:
        answer = python(*prefix, program, LIBRARY, *arguments, launcher=launcher)
        if (result := out / "result.zarr/x").exists():
            compare_sample(result, room / f"{name}.npy")
        return answer
    finally:
        shutil.rmtree(out, ignore_errors=True)


if __name__ == "__main__":
    if LIBRARY == "cubed":
        need("cubed_xarray")
    serve_suite("jobs", run_workload, compare=lambda room, row: None)
