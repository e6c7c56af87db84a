# SPDX-License-Identifier: Apache-2.0
"""Writes the synthetic inputs of workflow_programs.py, without Dask or Tessera.

usage: python workflow_inputs.py FOLDER SIZE

SIZE counts eighths of the full length of each scaled axis. At 8, the files take 2.2 GB. Each writer
takes the folder, a random generator, and the function that scales a length.
"""

import os
import sys
import warnings
from pathlib import Path

import numpy as np

FULL_SIZE = 8


def noise(rng, *shape):
    return rng.standard_normal(shape, "f4")


def rounded(values):
    """Keep the precision of a measurement, so that the values can be compressed."""
    return (np.round(values * 128) / 128).astype("f4")


def landscape(rng, side, detail):
    """Return a smooth random field with unit variance and features of `detail` pixels."""
    import scipy.ndimage

    coarse = noise(rng, side // detail + 1, side // detail + 1)
    field = scipy.ndimage.zoom(coarse, detail, order=1)[:side, :side]
    return field / field.std()


def globe(rows, columns):
    lat = {"standard_name": "latitude", "units": "degrees_north"}
    lon = {"standard_name": "longitude", "units": "degrees_east"}
    return {
        "lat": ("lat", np.linspace(-80, 80, rows), lat),
        "lon": ("lon", np.linspace(0, 360, columns, endpoint=False), lon),
    }


def to_zarr(dataset, path, **chunks):
    encoding = {
        name: {"chunks": [min(chunks.get(dim, size), size) for dim, size in x.sizes.items()]}
        for name, x in dataset.items()
    }
    dataset.to_zarr(path, encoding=encoding)


def daily_weather(folder, rng, scaled):
    import xarray as xr

    days, rows, columns = 3652, scaled(96), scaled(144)
    patterns = (noise(rng, days, 4) * np.float32([4, 3, 2, 1])) @ noise(rng, 4, rows * columns)
    season = 10 * np.sin(np.arange(days, dtype="f4") / 58.13)[:, None]
    tas = (288 + season + patterns).reshape(days, rows, columns) + noise(rng, days, rows, columns)
    hurs = np.clip(60 + 15 * noise(rng, *tas.shape), 5, 100)
    pr = np.maximum(6 * noise(rng, *tas.shape) - 2, 0)
    fields = {
        "tas": (tas, "air_temperature", "K"),
        "hurs": (hurs, "relative_humidity", "%"),
        "pr": (pr, "lwe_precipitation_rate", "mm/d"),
    }
    variables = {
        name: (("time", "lat", "lon"), rounded(x), {"standard_name": standard, "units": units})
        for name, (x, standard, units) in fields.items()
    }
    coords = {"time": xr.date_range("2001-01-01", periods=days), **globe(rows, columns)}
    dataset = xr.Dataset(variables, coords)
    to_zarr(dataset, folder / "daily.zarr", time=365, lat=48)
    packing = {"zlib": True, "complevel": 1, "chunksizes": (1, rows, columns)}
    dataset[["tas"]].to_netcdf(folder / "daily.nc", encoding={"tas": packing})


def ensemble_forecast(folder, rng, scaled):
    import xarray as xr

    observed = 288 + 5 * noise(rng, 365, scaled(96), scaled(144))
    forecast = observed + 2 * noise(rng, 10, *observed.shape)
    variables = {
        "observed": (("time", "lat", "lon"), rounded(observed)),
        "forecast": (("member", "time", "lat", "lon"), rounded(forecast)),
    }
    to_zarr(xr.Dataset(variables, globe(*observed.shape[1:])), folder / "forecast.zarr", lat=8)


def ocean_model(folder, rng, scaled):
    import xarray as xr

    shape = steps, levels, rows, columns = scaled(20), 20, scaled(300), scaled(360)
    variables = {
        "u": (("time", "z", "yc", "xg"), noise(rng, *shape)),
        "v": (("time", "z", "yg", "xc"), noise(rng, *shape)),
        "theta": (("time", "z", "yc", "xc"), 12 + 4 * noise(rng, *shape)),
        "salt": (("time", "z", "yc", "xc"), 35 + noise(rng, *shape) / 2),
        "area": (("yc", "xc"), 1 + rng.random((rows, columns), "f4")),
        "dx": (("yc", "xg"), 1 + rng.random((rows, columns), "f4")),
        "dy": (("yg", "xc"), 1 + rng.random((rows, columns), "f4")),
        "dz": ("z", np.geomspace(10, 200, levels, dtype="f4")),
    }
    x, y = np.arange(float(columns)), np.arange(float(rows))
    coords = {"time": np.arange(steps), "xg": x, "xc": x + 0.5, "yg": y, "yc": y + 0.5}
    xr.Dataset(variables, coords).to_netcdf(folder / "ocean.nc")
    height = noise(rng, scaled(100), scaled(512), scaled(512)).cumsum(1).cumsum(2) / 100
    coords = dict(zip(("time", "y", "x"), map(np.arange, map(float, height.shape)), strict=True))
    surface = xr.DataArray(rounded(height), coords).to_dataset(name="ssh")
    to_zarr(surface, folder / "surface.zarr", time=5)


def land_rasters(folder, rng, scaled):
    import rasterio
    import xarray as xr

    side = scaled(6144)
    terrain = rounded(800 + 200 * landscape(rng, side, 64) + noise(rng, side, side))
    bands = (np.float32([1200, 3000])[:, None, None] + 200 * noise(rng, 2, side, side)).clip(1)
    profile = {"driver": "GTiff", "width": side, "height": side, "tiled": True, "crs": "epsg:32632"}
    profile |= {"compress": "deflate", "zlevel": 1, "blockxsize": 512, "blockysize": 512}
    profile["transform"] = rasterio.Affine(10, 0, 600_000, 0, -10, 5_400_000)
    for name, values in {"terrain": terrain[None], "bands": bands.astype("u2")}.items():
        layout = {"count": len(values), "dtype": values.dtype, "interleave": "band"}
        with rasterio.open(folder / f"{name}.tif", "w", **profile, **layout) as file:
            file.write(values)
    to_zarr(xr.Dataset({"height": (("y", "x"), terrain)}), folder / "terrain.zarr", y=2048, x=2048)


def satellite_swath(folder, rng, scaled):
    import xarray as xr

    across, along = np.meshgrid(np.linspace(-1, 1, scaled(1536)), np.linspace(-1, 1, scaled(2048)))
    fields = {"lon": 10 + 12 * across + 2 * along, "lat": 48 + 10 * along - across**2}
    fields |= {f"channel{i}": 280 + 9 * noise(rng, *along.shape) for i in range(8)}
    # With float32 positions, the last bit of a sine would decide between equally near pixels.
    variables = {name: (("y", "x"), x) for name, x in fields.items()}
    xr.Dataset(variables).to_netcdf(folder / "swath.nc")


def microscope_images(folder, rng, scaled):
    import hyperspy.api as hs
    import tifffile

    (folder / "frames").mkdir()
    side = scaled(2048)
    for i in range(scaled(16)):
        frame = 2000 + 300 * landscape(rng, side, 32) + 50 * noise(rng, side, side)
        tifffile.imwrite(folder / "frames" / f"{i:02}.tif", frame.astype("u2"))
    peak = np.exp(-np.square((np.arange(1024, dtype="f4") - 600) / 20))
    spectra = 100 * rng.random((scaled(192), scaled(192), 1), "f4") * peak
    spectra = rounded(spectra + 20 + 3 * noise(rng, *spectra.shape))
    signal = hs.signals.Signal1D(spectra)
    signal.save(folder / "spectra.hspy", chunks=(24, 24, 1024), compression=None)


def gene_counts(folder, rng, scaled):
    import anndata
    import scipy.sparse

    cells, per_cell, spacing = scaled(scaled(64_000)), 600, 25
    genes = np.arange(per_cell) * spacing + rng.integers(spacing, size=(cells, per_cell))
    draws, levels = rng.standard_exponential(genes.shape), rng.gamma(2, 2, per_cell * spacing)
    counts = np.ceil(draws * levels[genes])
    parts = counts.astype("f4").ravel(), genes.astype("i4").ravel(), np.arange(cells + 1) * per_cell
    matrix = scipy.sparse.csr_matrix(parts, (cells, per_cell * spacing))
    anndata.AnnData(matrix).write_h5ad(folder / "cells.h5ad")


def feature_table(folder, rng, scaled):
    import xarray as xr

    rows = scaled(scaled(500_000))
    values = 2 * noise(rng, 8, 50)[rng.integers(8, size=rows)] + noise(rng, rows, 50)
    table = xr.Dataset({"features": (("row", "column"), rounded(values))})
    to_zarr(table, folder / "table.zarr", row=62_500)


WRITERS = (
    daily_weather,
    ensemble_forecast,
    ocean_model,
    land_rasters,
    satellite_swath,
    microscope_images,
    gene_counts,
    feature_table,
)


def main(folder, size):
    warnings.simplefilter("ignore")
    folder.mkdir()
    for write in WRITERS:
        write(folder, np.random.default_rng(0), lambda count: count * size // FULL_SIZE)
    os.sync()


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]))
