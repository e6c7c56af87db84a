# SPDX-License-Identifier: Apache-2.0
"""Workflows of libraries that are built on Dask. None of them mentions Tessera.

usage: python [-m tessera] workflow_programs.py NAME WARM_UP_FOLDER FOLDER RESULTS.npz

A workflow takes a folder that workflow_inputs.py has written, and returns a few small arrays. It
first runs on a tiny input, which imports the libraries and compiles their Numba functions. The last
line of the output has the seconds and the processor time of the second run, and the peak memory
after each run.
"""

import sys
import time
import warnings
from datetime import datetime
from pathlib import Path

import code_paths
import numpy as np
from peer import peak_bytes


def daily(folder):
    import xarray as xr

    return xr.open_zarr(folder / "daily.zarr")


def geotiff(path):
    import rioxarray

    return rioxarray.open_rasterio(path, chunks={"band": 1, "y": 2048, "x": 2048}, lock=False)


def computed(*lazy):
    import dask

    return dask.compute(*lazy)


def xclim_percentile(folder):
    """Count the days above the 90th percentile of their calendar day in a reference period."""
    import xclim
    from xclim.core.calendar import percentile_doy

    tas = daily(folder).tas.isel(lat=slice(48)).chunk(time=-1, lat=12)
    threshold = percentile_doy(tas.sel(time=slice("2001", "2003")), per=90).sel(percentiles=90)
    with xclim.set_options(as_dataset=False, cf_compliance="log", data_validation="log"):
        return computed(xclim.atmos.tg90p(tas, threshold, freq="YS").mean("lon"))


def xclim_spell(folder):
    """Find the longest dry spell of each year."""
    import xclim

    rain = daily(folder).pr
    with xclim.set_options(as_dataset=False, cf_compliance="log", data_validation="log"):
        return computed(xclim.atmos.maximum_consecutive_dry_days(rain, thresh="1 mm/d", freq="YS"))


def xskillscore(folder):
    """Verify an ensemble forecast."""
    import xarray as xr
    import xskillscore as xs

    data = xr.open_zarr(folder / "forecast.zarr")
    mean = data.forecast.mean("member")
    return computed(
        xs.pearson_r(data.observed, mean, dim="time"),
        xs.rmse(data.observed, mean, dim="time"),
        xs.crps_ensemble(data.observed, data.forecast, dim="time"),
    )


def xrft_spectrum(folder):
    """Average the power spectra of maps of the sea surface."""
    import xarray as xr
    import xrft

    ssh = xr.open_zarr(folder / "surface.zarr").ssh
    power = xrft.power_spectrum(ssh, dim=["y", "x"], detrend="linear", window="hann")
    return computed(np.log10(power.mean("time")))


def xgcm_vorticity(folder):
    """Compute profiles of enstrophy and kinetic energy on a staggered grid."""
    import xarray as xr
    import xgcm

    data = xr.open_dataset(folder / "ocean.nc", chunks={"time": 1})
    axes = {"X": {"center": "xc", "left": "xg"}, "Y": {"center": "yc", "left": "yg"}}
    grid = xgcm.Grid(data, coords=axes, padding="periodic", autoparse_metadata=False)
    curl = grid.diff(data.v * data.dy, "X") - grid.diff(data.u * data.dx, "Y")
    vorticity = grid.interp(curl, ["X", "Y"]) / data.area
    energy = (grid.interp(data.u**2, "X") + grid.interp(data.v**2, "Y")) / 2
    return computed((vorticity**2).mean(["yc", "xc"]), energy.mean(["yc", "xc"]))


def xhistogram(folder):
    """Sum the volume of water in classes of temperature and salinity."""
    import xarray as xr
    from xhistogram.xarray import histogram

    data = xr.open_dataset(folder / "ocean.nc", chunks={"time": 1})
    bins = [np.linspace(-2, 30, 65), np.linspace(33, 37, 41)]
    return computed(histogram(data.theta, data.salt, bins=bins, weights=data.area * data.dz))


def wet_bulb(kelvin, humidity):
    """Stull's approximation of the wet-bulb temperature, in degrees Celsius."""
    celsius = kelvin - 273.15
    return (
        celsius * np.arctan(0.151977 * np.sqrt(humidity + 8.313659))
        + np.arctan(celsius + humidity)
        - np.arctan(humidity - 1.676331)
        + 0.00391838 * humidity**1.5 * np.arctan(0.023101 * humidity)
        - 4.686035
    )


def ufunc_formula(folder):
    """Find the yearly maxima of a formula that is written for NumPy."""
    import xarray as xr

    data = daily(folder)
    wet = xr.apply_ufunc(wet_bulb, data.tas, data.hurs, dask="parallelized", output_dtypes=["f4"])
    return computed(wet.resample(time="YS").max())


def slope_of(values, years):
    valid = np.isfinite(values)
    return np.polyfit(years[valid], values[valid], 1)[0] if valid.sum() > 2 else np.nan


def ufunc_per_pixel(folder):
    """Fit a trend to each pixel with a function of one time series."""
    import xarray as xr

    tas = daily(folder).tas.chunk(time=-1, lat=12)
    years = (tas.time - tas.time[0]).dt.days / 365.25
    options = {"vectorize": True, "dask": "parallelized", "output_dtypes": [float]}
    return computed(xr.apply_ufunc(slope_of, tas, years, input_core_dims=[["time"]] * 2, **options))


def xarray_extremes(folder):
    """Remove a linear trend, smooth over a week, and take a high quantile."""
    import xarray as xr

    tas = daily(folder).tas.isel(lat=slice(48)).chunk(time=-1, lat=12)
    trend = xr.polyval(tas.time, tas.polyfit("time", 1).polyfit_coefficients)
    return computed((tas - trend).rolling(time=7, center=True).mean().quantile(0.95, "time"))


def xarray_index(folder):
    """Interpolate monthly anomalies to another grid, and average them by area."""
    months = daily(folder).tas.sel(time=slice("2001", "2005")).groupby("time.month")
    anomaly = months - months.mean()
    regridded = anomaly.interp(lat=np.arange(-60, 61, 2.5), lon=np.arange(0, 330, 2.5))
    return computed(regridded.weighted(np.cos(np.deg2rad(regridded.lat))).mean(["lat", "lon"]))


def standardized(block):
    months = block.groupby("time.month")
    return ((months - months.mean()).groupby("time.month") / months.std()).drop_vars("month")


def xarray_map_blocks(folder):
    """Standardize each month with a function of blocks in memory, and count the extreme days."""
    tas = daily(folder).tas.chunk(time=-1, lat=12)
    return computed((tas.map_blocks(standardized, template=tas) > 2).mean(["lat", "time"]))


def diffused(u):
    result = u.copy()
    around = u[:-2, 1:-1] + u[2:, 1:-1] + u[1:-1, :-2] + u[1:-1, 2:]
    result[1:-1, 1:-1] += 0.2 * (around - 4 * u[1:-1, 1:-1])
    return result


def overlap_stencil(folder):
    """Smooth a terrain by steps of diffusion, and measure what was removed."""
    import dask.array as da

    smooth = height = da.from_zarr(str(folder / "terrain.zarr"), component="height")
    for _ in range(10):
        smooth = da.map_overlap(diffused, smooth, depth=1, boundary="reflect", dtype=height.dtype)
    return computed((height - smooth).std(axis=0))


def dask_image(folder):
    """Smooth the frames of a microscope, and label the bright objects in each."""
    from dask_image import imread, ndfilters, ndmeasure

    frames = imread.imread(str(folder / "frames" / "*.tif")).astype("f4")
    bright = ndfilters.gaussian_filter(frames, (0, 2, 2)) > 2400
    in_plane = np.zeros((3, 3, 3), bool)
    in_plane[1] = True
    labels, count = ndmeasure.label(bright, in_plane)
    return computed(count, (labels > 0).sum(axis=(1, 2)))


def scanpy(folder):
    """Normalize sparse counts, and rank the genes by their dispersion."""
    import anndata
    import h5py
    import scanpy as sc

    with h5py.File(folder / "cells.h5ad") as file:
        tables = {name: anndata.io.read_elem(file[name]) for name in ("obs", "var")}
        counts = anndata.experimental.read_elem_lazy(file["X"], chunks=(4000, len(tables["var"])))
    cells = anndata.AnnData(counts, **tables)
    sc.pp.normalize_total(cells, target_sum=1e4)
    sc.pp.log1p(cells)
    sc.pp.highly_variable_genes(cells, n_top_genes=2000)
    return cells.var["means"], cells.var["dispersions"]


def features(folder):
    import dask.array as da

    return da.from_zarr(str(folder / "table.zarr"), component="features")


def dask_ml_pca(folder):
    """Scale a table, and find its principal components."""
    from dask_ml.decomposition import PCA
    from dask_ml.preprocessing import StandardScaler

    model = PCA(5, svd_solver="full").fit(StandardScaler().fit_transform(features(folder)))
    return model.explained_variance_, abs(model.components_)


def dask_ml_kmeans(folder):
    """Cluster a table. The first centres are given, so that both sides take the same steps."""
    from dask_ml.cluster import KMeans

    table = features(folder).persist()
    model = KMeans(8, init=table[:8].compute(), max_iter=8, tol=0).fit(table)
    return model.cluster_centers_, model.inertia_


def iris_regrid(folder):
    """Average each month, and regrid the means conservatively."""
    import iris
    import iris.coord_categorisation

    cube = iris.load_cube(folder / "daily.nc")
    iris.coord_categorisation.add_year(cube, "time")
    iris.coord_categorisation.add_month_number(cube, "time")
    target = cube[0, 1:-1:3, 1:-1:3]
    for name in ("latitude", "longitude"):
        cube.coord(name).guess_bounds()
        target.coord(name).guess_bounds()
    monthly = cube.aggregated_by(["year", "month_number"], iris.analysis.MEAN)
    return [np.ma.filled(monthly.regrid(target, iris.analysis.AreaWeighted()).data, np.nan)]


def satpy_resample(folder):
    """Resample the channels of a swath to a map by nearest neighbours."""
    import pyresample
    import satpy
    import xarray as xr

    data = xr.open_dataset(folder / "swath.nc", chunks={"y": 512})
    swath = pyresample.SwathDefinition(data.lon, data.lat)
    scene, when = satpy.Scene(), datetime(2020, 1, 1)
    names = [name for name in data if name.startswith("channel")]
    for name in names:
        scene[name] = data[name].assign_attrs(area=swath, start_time=when, end_time=when)
    shape, extent = (data.sizes["x"] // 2,) * 2, (35e5, 18e5, 51e5, 36e5)
    area = pyresample.create_area_def("map", 3035, shape=shape, area_extent=extent)
    mapped = scene.resample(area, radius_of_influence=5000)
    return computed(*(mapped[name].mean("x") for name in names))


def odc_reproject(folder):
    """Reproject two bands of a scene, and make an overview."""
    import odc.geo.xr  # noqa: F401

    warped = geotiff(folder / "bands.tif").odc.reproject("epsg:3857", resampling="bilinear")
    return computed(warped.coarsen(x=64, y=64, boundary="trim").mean())


def xeofs(folder):
    """Find the leading patterns of five years of temperatures."""
    import xeofs as xe

    tas = daily(folder).tas.sel(time=slice("2001", "2005"))
    model = xe.single.EOF(n_modes=4, use_coslat=True, random_state=0).fit(tas, "time")
    return computed(model.explained_variance_ratio(), abs(model.components()))


def xarray_spatial(folder):
    """Average a vegetation index over steep ground."""
    import xrspatial

    red, near_infrared = geotiff(folder / "bands.tif")
    slope = xrspatial.slope(geotiff(folder / "terrain.tif").squeeze("band", drop=True))
    return computed(xrspatial.ndvi(near_infrared, red).where(slope > 15).mean("x"))


def hyperspy_map(folder):
    """Smooth each spectrum of an image, and integrate a peak."""
    import hyperspy.api as hs
    import scipy.ndimage

    spectra = hs.load(folder / "spectra.hspy", lazy=True)
    smooth = spectra.map(scipy.ndimage.gaussian_filter1d, sigma=3, inplace=False)
    return computed(smooth.isig[560:640].sum(-1).data)


def main(name, warm_up_folder, folder, output):
    warnings.simplefilter("ignore")
    workflow = globals()[name]
    workflow(Path(warm_up_folder))
    code_paths.watch_functions_and_sources()
    warm = peak_bytes()
    wall, cpu = time.perf_counter(), time.process_time()
    results = [np.asarray(x, float) for x in workflow(Path(folder))]
    wall, cpu = time.perf_counter() - wall, time.process_time() - cpu
    print(f"{wall} peak={peak_bytes()}B warm-up={warm}B cpu={cpu}s{code_paths.notes()}")
    np.savez(output, *results)


if __name__ == "__main__":
    main(*sys.argv[1:])
