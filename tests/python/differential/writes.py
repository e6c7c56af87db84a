# SPDX-License-Identifier: Apache-2.0
"""Programs that write Zarr stores and NetCDF files in several steps."""

import dask
import numpy as np
import xarray as xr

from differential.case import IS_TESSERA, Case


def dataset_to_write(case: Case, names: str = "ab") -> tuple[xr.Dataset, dict]:
    times = np.datetime64("2000-01-01", "ns") + np.arange(12) * np.timedelta64(6, "h")
    dataset, encoding = xr.Dataset(coords={"time": times, "x": np.arange(7.0)}), {}
    for name in names:
        dtype = case.pick("f4", "f4", "f8", "f8", "i2", "u1", "i8", "?", ">f4", "M8[s]", "U3")
        dims = case.pick(("time", "x"), ("x", "time"), ("time",))
        values = case.values([dataset.sizes[dim] for dim in dims], dtype)
        encoding[name] = {}
        if values.dtype.kind == "f":
            values[:4] = case.pick(np.nan, 0, -0.0, -99)
            encoding[name] = case.pick(
                {},
                {"_FillValue": case.pick(None, -99.0, 0.0)},
                {"dtype": "f4", "missing_value": -99.0},
                {"dtype": "i2", "scale_factor": 0.01, "add_offset": 5.0, "_FillValue": -32768},
                {"dtype": "i2", "scale_factor": np.float32(0.1), "_FillValue": 0},
            )
            if encoding[name].get("scale_factor") and encoding[name]["_FillValue"] == 0:
                values[abs(values) < 0.06] = np.nan  # Tessera refuses to pack these into 0
        elif values.dtype.kind == "M":
            encoding[name] = {"units": "seconds since 1970-01-01", "dtype": "f8"}
        dataset[name] = dims, values
        case.choices[name] = dtype, dims, encoding[name]
    return dataset, encoding


def zarr(case: Case) -> None:
    dataset, encoding = dataset_to_write(case)
    version, step = case.pick(2, 3, 3), case.pick(1, 2, 3, 4, 5)
    sizes = {"time": step, "x": case.pick(3, 7)}
    for name, own in encoding.items():
        own["chunks"] = tuple(sizes[dim] for dim in dataset[name].dims)
        if version == 3 and case.chance(0.4):
            own["shards"] = tuple(2 * size for size in own["chunks"])
        if version == 3 and dataset[name].dtype.kind in "fi":
            own.update(case.some(0.3, fill_value=[0, -99], compressors=[None]))
    options = {"zarr_format": version, case.pick("align_chunks", "safe_chunks"): True}
    options["safe_chunks"] = "align_chunks" in options
    options |= case.some(0.3, write_empty_chunks=[True, False], consolidated=[False], group=["g/h"])
    plan = case.pick("append", "append", "regions", "regions", "update", "add", "in place")
    cuts = [0, *sorted(case.sample(range(1, 12), 2)), 12]
    spans, is_deferred = list(map(slice, cuts, cuts[1:])), case.chance(0.3)
    case.choices |= dict(options=options, plan=plan, cuts=cuts, is_deferred=is_deferred)
    lazy, later = dataset.chunk(time=case.pick(step, 2 * step, 5), x=case.pick(3, 7)), []

    def write(part, **more):
        # Dask loses steps of deferred appends that share a chunk, so it writes them at once.
        waits = is_deferred and (IS_TESSERA or plan != "append")
        if dask.config.get("array.resume") and "region" not in more:
            waits = False  # such a write cannot be both deferred and resumable
        later.append(part.to_zarr("out.zarr", compute=not waits, **options, **more))

    first = {"append": lazy.isel(time=spans[0]), "add": lazy[["a"]]}.get(plan, lazy)
    chosen = {name: encoding[name] for name in first} | {"time": {"units": "hours since 2000-1-1"}}
    first.to_zarr("out.zarr", encoding=chosen, compute=plan != "regions", **options)
    if plan == "append":
        for span in spans[1:]:
            write(lazy.isel(time=span), append_dim="time")
    elif plan == "add":
        write(lazy[["b"]], mode=case.pick("a", "a-"), encoding={"b": encoding["b"]})
    elif plan == "in place":
        source = xr.open_zarr("out.zarr", group=options.get("group"))
        write(source.assign(c=source.a == source.a)[["c"]], mode="a")
    else:
        for span in case.sample(spans, case.pick(2, 3)):
            part = lazy.roll(time=5 * (plan == "update")).isel(time=span).drop_vars("x")
            write(part, region={"time": case.pick(span, "auto")})
    dask.compute(*later)
    stored = xr.open_zarr("out.zarr", group=options.get("group"), chunks=None, decode_cf=False)
    case.see("stored", stored)
    case.see("decoded", xr.open_zarr("out.zarr", group=options.get("group")))


def netcdf(case: Case) -> None:
    dataset, encoding = dataset_to_write(case, "abc")
    engine = case.pick("netcdf4", "netcdf4", "h5netcdf", "scipy")
    options = {"engine": engine}
    if engine == "netcdf4":
        options |= case.some(0.4, format=["NETCDF4_CLASSIC", "NETCDF3_64BIT"])
    for name, own in encoding.items() if engine != "scipy" else ():
        if dataset[name].dtype.kind != "U":
            sizes = (case.pick(1, 3, 5),) * dataset[name].ndim
            own.update(case.some(0.4, zlib=[True], fletcher32=[True], chunksizes=[sizes]))
    has_groups = engine != "scipy" and "format" not in options
    first = case.some(0.4 * has_groups, unlimited_dims=[["time"]])
    if case.chance(0.5):  # the draft of a large file has holes
        dataset["large"] = "cell", np.arange(2_200_000.0)
    lazy, later, steps = dataset.chunk(time=case.pick(2, 5, 12)), [], []
    case.choices |= dict(options=options, first=first, steps=steps, large="large" in lazy)
    lazy.drop_vars(["b", "c"]).to_netcdf("o.nc", encoding={"a": encoding["a"]}, **options, **first)
    for name in case.sample("abc", case.pick(1, 2, 3)):
        more = case.some(0.3 * has_groups, group=["g", "g/h"]) | case.some(0.3, compute=[False])
        steps.append((name, more))
        part = lazy[[name]].roll(time=1).assign_attrs({name: "note" * case.pick(1, 500)})
        own = {name: encoding[name]}
        later.append(part.to_netcdf("o.nc", mode="a", encoding=own, **options, **more))
        if case.chance(0.6):
            dask.compute(later.pop())
    dask.compute(*later)
    del later
    for path, group in xr.open_groups("o.nc", decode_cf=False, engine="netcdf4").items():
        if "large" in group:
            group["large"] = (group.large == dataset.large).all()
        case.see(path, group)
