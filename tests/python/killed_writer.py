# SPDX-License-Identifier: Apache-2.0
"""A client that writes a Zarr store, and a task that kills a process halfway through that.

killed_writer.py SCHEDULER-FILE KIND LOCATION OPTIONS VICTIM, where VICTIM is "worker", "client" or a
process ID, and OPTIONS are `storage_options` as JSON.
"""

import json
import os
import signal
import sys

import numpy as np
import plain_s3
import tessera.array as da
import xarray as xr
from daemons import PATIENCE
from tessera.distributed import Client

VALUES = np.arange(1, 241).reshape(60, 4)
OLD_ROWS = 7  # of a region or an append, which end within a stored chunk
CHUNKS = (3, 2)


def dataset(values):
    return xr.Dataset({"v": (("t", "x"), values)})


def killing(x, victim):
    flag = os.path.abspath("killed")

    def kill_once(block):
        if VALUES[35, 0] in block and not os.path.exists(flag):
            os.close(os.open(flag, os.O_CREAT))
            os.kill(victim or os.getpid(), signal.SIGKILL)
        return block

    return x.map_blocks(kill_once, meta=np.empty((0, 0), int))


def write(kind, location, options, victim):
    x = killing(da.from_array(VALUES, CHUNKS), victim)
    rest = dataset(x[OLD_ROWS:])
    if kind == "new":
        dataset(x).to_zarr(location, **options)
    elif kind == "deferred":
        dataset(x).to_zarr(location, compute=False, **options).compute()
    elif kind == "tree":
        xr.DataTree.from_dict({"/": dataset(x), "g": dataset(-x)}).to_zarr(location, **options)
    elif kind == "region":
        rest.to_zarr(location, region={"t": slice(OLD_ROWS, None)}, safe_chunks=False, **options)
    else:
        rest.to_zarr(location, append_dim="t", **options)


if __name__ == "__main__":
    file, kind, location, options, victim = sys.argv[1:]
    with plain_s3.installed(), Client(file, timeout=PATIENCE):
        pid = int({"worker": 0, "client": os.getpid()}.get(victim, victim))
        write(kind, location, {"storage_options": json.loads(options)}, pid)
