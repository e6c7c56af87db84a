# SPDX-License-Identifier: Apache-2.0
"""A program for Dask that writes anomalies: anomalies_program.py PLACE SOURCE TARGET [ACCIDENT]."""

import contextlib
import os
import signal
import sys

import numpy as np
from dask.distributed import Client


def disturb(block, source, marker, accident):
    """Cause the accident once. Anomalies exist only after the first pass."""
    with contextlib.suppress(FileExistsError):
        os.mkdir(marker)
        if accident == "kill":
            os.kill(os.getpid(), signal.SIGKILL)
        with open(f"{source}/t/c/243/0/0", "r+b") as last_chunk:
            last_chunk.write(np.float32(-1).tobytes())
    return block


def main(source, target, accident=None):
    import xarray as xr  # not at the top, where it would take memory in the workers

    if source.endswith(".zarr"):
        data = xr.open_zarr(source, consolidated=False).t
    else:
        opener = xr.open_mfdataset if "*" in source else xr.open_dataset
        data = opener(source, chunks={"time": 2}).t
    months = data.groupby("time.month")
    result = months - months.mean()
    print(result.data.explain())
    if accident:
        meta = np.empty((0, 0, 0), result.dtype)
        result.data = result.data.map_blocks(disturb, source, f"{target}.seen", accident, meta=meta)
    if target.endswith(".nc"):
        result.to_netcdf(target)
    else:
        encoding = {"t": {"compressors": None}}
        result.chunk(time=2).to_zarr(target, consolidated=False, encoding=encoding)


if __name__ == "__main__":
    with contextlib.ExitStack() as stack:
        if sys.argv[1] == "workers":
            small = {"threads_per_worker": 1, "memory_limit": "200MiB"}
            stack.enter_context(Client(n_workers=2, dashboard_address=None, **small))
        main(*sys.argv[2:])
