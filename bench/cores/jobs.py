# SPDX-License-Identifier: Apache-2.0
"""The jobs of cores.py. They are written for Dask, and `python -m tessera` runs them on Tessera.

Each function prepares its inputs and returns the work to be measured. Its argument is a
`measure.Session`.
"""

import numpy as np

SIDE = 8192  # of a matrix of 512 MiB
MAPS = (730, 180, 360)
JOBS = {}


def job(prepare):
    JOBS[prepare.__name__] = prepare
    return prepare


def noise(session, shape=(SIDE, SIDE), chunks="auto"):
    values = np.random.default_rng(0).random(shape)
    return session.load(session.da.from_array(values, chunks=chunks, name=False))


def maps(session, name, chunks):
    """Open two years of daily maps, which are written on first use."""
    import xarray as xr

    path = session.data / name
    if not path.exists():
        days = np.datetime64("2001-01-01", "ns") + np.arange(MAPS[0]) * np.timedelta64(1, "D")
        values = 280 + np.random.default_rng(0).random(MAPS, np.float32).round(2)
        ds = xr.Dataset({"t": (("time", "lat", "lon"), values)}, {"time": days})
        if path.suffix == ".nc":
            stored = {"zlib": True, "complevel": 1, "chunksizes": (1, *MAPS[1:])}
            ds.to_netcdf(path, encoding={"t": stored})
        else:
            ds.to_zarr(path, encoding={"t": {"chunks": (5, *MAPS[1:])}}, consolidated=False)
    if path.suffix == ".nc":
        return xr.open_dataset(path, engine="netcdf4", chunks=chunks).t
    return xr.open_dataset(path, engine="zarr", chunks=chunks, consolidated=False).t


@job
def normal_mean(session):
    return lambda: session.da.random.normal(size=(10000, 10000), chunks=1000).mean(axis=0).compute()


@job
def elementwise(session):
    x = noise(session)
    return lambda: session.finish(np.sin(x) + 2 * x)


@job
def sum_auto(session):
    x = noise(session)
    return lambda: x.sum().compute()


@job
def sum_2mb(session):
    x = noise(session, chunks=(32, -1))
    return lambda: x.sum().compute()


@job
def matmul(session):
    x = noise(session, (3072, 3072))
    return lambda: session.finish(x @ x)


@job
def stencil(session):
    x = noise(session, (4096, 4096))

    def run():
        a = x.copy()
        for _ in range(20):
            a[1:-1, 1:-1] = 0.25 * (a[:-2, 1:-1] + a[2:, 1:-1] + a[1:-1, :-2] + a[1:-1, 2:])
        return session.finish(a)

    return run


@job
def sort(session):
    x = noise(session, 1 << 25)
    return lambda: session.finish(np.sort(x))


@job
def rechunk(session):
    x = session.persist(noise(session, chunks=(32, -1)) + 1)
    return lambda: session.persist(x.rechunk((-1, 32)))


@job
def read_netcdf(session):
    t = maps(session, "maps.nc", {})
    return lambda: t.mean("time").compute()


@job
def read_netcdf_auto(session):
    t = maps(session, "maps.nc", "auto")
    return lambda: t.mean("time").compute()


@job
def read_zarr(session):
    t = maps(session, "maps.zarr", {})
    return lambda: t.mean("time").compute()


@job
def to_zarr(session):
    t = maps(session, "maps.zarr", {})
    return lambda: (t - 273.15).to_zarr(session.data / "out.zarr", mode="w", consolidated=False)


@job
def to_netcdf(session):
    t = maps(session, "maps.zarr", {})
    stored = {"t": {"zlib": True, "complevel": 1, "chunksizes": (1, *MAPS[1:])}}
    return lambda: (t - 273.15).to_netcdf(session.data / "out.nc", encoding=stored)


@job
def groupby(session):
    t = maps(session, "maps.zarr", {})
    return lambda: t.groupby("time.month").mean().compute()


@job
def solver(session):
    start = session.persist(noise(session, (2048, 2048), (16, -1)) + 1)

    def run():
        x = start
        for _ in range(20):
            x = (x - 0.5 * x / np.sqrt((x * x).sum())).persist()
            float(abs(x).max())

    return run


@job
def tiny_chunks(session):
    return lambda: (session.da.arange(10**7, chunks=1000) * 1.5).sum().compute()
