# SPDX-License-Identifier: Apache-2.0
"""Average 1 GB of compressed NetCDF-4 files over time, through kerchunk's references."""

import json
from pathlib import Path

import numpy as np
import xarray as xr

from .synthetic import Size, globe, gridded, server


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    from kerchunk.combine import MultiZarrToZarr
    from kerchunk.hdf import SingleHdf5ToZarr

    steps, shape, parts = size(31, 2), (size(360, 72), size(720, 72)), []
    encoding = {"zlib": True, "complevel": 1, "shuffle": True, "chunksizes": (1, *shape)}
    for month in range(size(32, 2)):
        coords = {"time": 1 + steps * month + np.arange(steps)} | globe(*shape)
        path = folder / f"{month:02}.nc"
        gridded(rng, coords, tas=(280, 32)).to_netcdf(path, encoding={"tas": encoding})
        parts.append(SingleHdf5ToZarr(str(path), inline_threshold=0).translate())
    joined = MultiZarrToZarr(parts, concat_dims="time", identical_dims=list(globe(*shape)))
    # The folder is renamed, and the server is not known yet.
    (folder / "index.json").write_text(json.dumps(joined.translate()).replace(str(folder), "@"))


def index_of(folder: Path) -> str:
    return (folder / "index.json").read_text().replace('"@', f'"{server()}{folder}')


def run(folder: Path, out: Path) -> None:
    options = {"fo": json.loads(index_of(folder)), "remote_options": {"asynchronous": True}}
    archive = xr.open_zarr("reference://", storage_options=options, consolidated=False)
    archive.tas.mean("time").drop_encoding().to_zarr(out / "mean.zarr")
