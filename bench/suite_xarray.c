// SPDX-License-Identifier: Apache-2.0
//
// What users of xarray do with files. Tessera and Dask evaluate the same source on the same files;
// peer/xarray_jobs.py describes the names in it and compares the results.

#include "bench/bench.h"

#define PROGRAM "xarray_jobs.py"
#define ROW(name_, source, repeat_)                                                                \
    {                                                                                              \
        .name = "xarray-" name_,                                                                   \
        .work = (source),                                                                          \
        .unit = "s",                                                                               \
        .size = 3652,                                                                              \
        .quick_size = 32,                                                                          \
        .python_program = PROGRAM,                                                                 \
        .python_job = "tessera-xarray",                                                            \
        .work_is_source = true,                                                                    \
        .paths = BENCH_NATIVE_READER,                                                              \
        .starts_cold = true,                                                                       \
        .repeat = (repeat_),                                                                       \
        .rivals = {{BENCH_PEER, "dask-flox", PROGRAM, "dask-xarray", 0}},                          \
    }
#define JOB(name, source) ROW(name, source, 0)
// Dask takes so long for these that they are measured three times at most.
#define LONG_JOB(name, source) ROW(name, source, 3)

static const struct bench benches[] = {
    JOB("mean", "t.mean('time')"),
    JOB("weighted", "t.weighted(np.cos(np.deg2rad(t.lat))).mean(('lat', 'lon'))"),
    JOB("climatology", "t.groupby('time.month').mean()"),
    LONG_JOB("day-of-year", "t.groupby('time.dayofyear').mean()"),
    LONG_JOB("anomaly", "(t.groupby('time.month') - t.groupby('time.month').mean()).std('time')"),
    JOB("resample", "t.resample(time='MS').max()"),
    LONG_JOB("rolling", "t.rolling(time=30).mean().max('time')"),
    JOB("coarsen", "t.coarsen(lat=4, lon=4).mean().std('time')"),
    LONG_JOB("quantile", "t.chunk(time=-1, lat=12).quantile(0.9, 'time')"),
    JOB("trend", "t.fillna(0).polyfit('time', 1, skipna=False).polyfit_coefficients[1]"),
    LONG_JOB("correlation", "xr.corr(t, t.isel(lat=70, lon=70), 'time')"),
    JOB("regrid",
        "t.interp(lat=np.linspace(-80, 80, 50), lon=np.linspace(1, 350, 90)).mean('time')"),
    JOB("stations", "s = xr.DataArray(np.arange(140), dims='s'); t.isel(lat=s, lon=2 * s)"),
    JOB("fill", "t.where(t > 280).ffill('time').mean('time')"),
    JOB("zones", "t.groupby_bins('lat', 12).mean(...)"),
    JOB("many-files", "xr.open_mfdataset(months, chunks={}).t.mean('time')"),
    LONG_JOB("to-zarr", "(t - 273.15).to_zarr(out / 'maps.zarr')"),
    JOB("to-netcdf", "(t - 273.15).to_netcdf(out / 'maps.nc')"),
    LONG_JOB("to-netcdf-zlib", "(t - 273.15).to_netcdf(out / 'maps.nc', "
                               "encoding={'t': {'zlib': True, 'complevel': 1}})"),
    {0},
};

const struct bench_suite bench_suite_xarray = {"xarray", "xarray on daily maps in files", benches};
