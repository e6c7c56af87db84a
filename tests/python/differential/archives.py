# SPDX-License-Identifier: Apache-2.0
"""Programs that read series of NetCDF files, directly or through references."""

import json
import os
from types import SimpleNamespace

import netCDF4
import numpy as np
import xarray as xr
from kerchunk import combine, df, hdf, netCDF3

from differential.case import Case

ARCHIVE_TRAITS = {
    "format": ["NETCDF4", "NETCDF4", "NETCDF4_CLASSIC", "NETCDF3_CLASSIC", "NETCDF3_64BIT_DATA"],
    "dtype": ["i2", "i2", "i1", "f4", "f8", "i4"],
    "scale": [None, 0.5, 0.013, 1.0, 2.5e-3],
    "offset": [None, 0.0, 273.15, -7.1],
    "packing_type": ["f4", "f8"],
    "fill": [None, -99, 7, 0],
    "missing": [None, None, -99, 5],
    "unsigned": [None, None, None, "true"],
    "units": ["K", "K", "degC", "days", "\u00b0C"],
    "time_unit": ["days", "hours", "seconds"],
    "epoch": [0, 1, 2, 3],
    "time_type": ["f8", "i4", "f4"],
    "calendar": ["standard", "gregorian", "noleap", "360_day", None],
    "steps": [1, 2, 3, 5],
    "zlib": [False, True],
    "shuffle": [False, True],
    "chunks": [None, (1, 4, 5), (1, 2, 3), (1, 3, 5)],
    "endian": ["native", "native", "big"],
    "unlimited": [True, False],
    "transposed": [False, False, False, True],
    "latitudes": [0, 0, 0, 1e-5, 1],
    "height": [2.0, 10.0],
    "mask": [0, 1],
    "unwritten": [False, False, True],
    "nofill": [False, False, False, True],
    "note": ["a", "b", "", 1, 2.5, [1, 2], np.float32("nan"), np.int8(3), " x\n"],
}


def write_member(case: Case, path: str, start: int, traits: dict, extras: dict) -> None:
    t, n = SimpleNamespace(**traits), traits["steps"]
    with netCDF4.Dataset(path, "w", format=t.format) as file:
        if t.nofill and not t.unwritten and "crs" not in extras:
            file.set_fill_off()
        for name, size in dict(time=None if t.unlimited else n, y=4, x=5, nv=2, text=4).items():
            file.createDimension(name, size)

        def add(name, dtype, dims, values, options=None, **attrs):
            variable = file.createVariable(name, dtype, dims, **options or {})
            variable.setncatts({key: x for key, x in attrs.items() if x is not None})
            variable.set_auto_maskandscale(False)
            if np.size(values):
                variable[slice(len(values)) if dims else ...] = values

        def typed(value, dtype):
            return None if value is None else np.dtype(dtype).type(value)

        factor = {"days": 1, "hours": 24, "seconds": 86400}[t.time_unit]
        times = (start + np.arange(n) - t.epoch) * factor
        clock = {"units": f"{t.time_unit} since 2000-01-0{1 + t.epoch}", "calendar": t.calendar}
        add("time", t.time_type, ("time",), times, bounds=extras.get("bounds"), **clock)
        add("y", "f4", ("y",), np.arange(4) + t.latitudes)
        add("x", "f8", ("x",), np.arange(5) * 72)
        options, dtype = {"fill_value": t.fill}, t.dtype
        if t.format.startswith("NETCDF4"):
            chunks = None if t.transposed else t.chunks
            options |= dict(zlib=t.zlib, shuffle=t.shuffle, chunksizes=chunks, endian=t.endian)
            dtype = ">" * (t.endian == "big") + dtype
        values = case.values((n - t.unwritten, 4, 5), t.dtype) - 20
        values[:, 0, :4] = -99, 7, 0, 5
        add(
            "t",
            dtype,
            ("time", "x", "y") if t.transposed else ("time", "y", "x"),
            values.swapaxes(1, 2) if t.transposed else values,
            options,
            scale_factor=typed(t.scale, t.packing_type),
            add_offset=typed(t.offset, t.packing_type),
            missing_value=typed(t.missing, t.dtype),
            _Unsigned=t.unsigned,
            units=t.units,
            note=t.note,
            coordinates=extras.get("coordinate"),
        )
        file.note = t.note
        if "bounds" in extras:
            add("edges", t.time_type, ("time", "nv"), np.stack([times, times + factor], 1))
        if "coordinate" in extras:
            add("height", "f8", (), t.height)
            add("area", "i2", ("y", "x"), np.full((4, 5), t.mask), scale_factor=t.scale)
        if "issued" in extras:
            add("issued", t.time_type, (), times[0], **clock)
        if "label" in extras:
            add("label", "S1", ("time", "text"), np.array([list(f"{start:04}")] * n, "S1"))
        if "crs" in extras:
            add("crs", extras["crs"], (), [], note=t.note)


def write_archive(case: Case, count: int, fixed: dict | None = None) -> list[str]:
    traits = {key: case.choice(x) for key, x in ARCHIVE_TRAITS.items()} | (fixed or {})
    varying = case.sample(list(traits), case.pick(0, 1, 1, 2))
    varying += case.sample(["scale", "offset", "epoch", "time_unit", "steps", "note"], 3)
    extras = case.some(
        0.4,
        bounds=["edges"],
        coordinate=["height", "height area"],
        issued=[1],
        label=[1],
        crs=["i4", "S1"],
    )
    odd = case.pick(range(count), [count // 2], range(count // 2, count))
    names, start = [f"{i:02}.nc" for i in range(count)], 0
    if case.chance(0.3):
        case.shuffle(names)
    case.choices |= dict(traits=traits, varying=varying, extras=extras)
    for i, name in enumerate(names):
        own = dict(traits)
        for key in varying if i in odd and not fixed else ():
            if own[key] is not None:
                own[key] = case.choice([x for x in ARCHIVE_TRAITS[key] if x is not None])
        write_member(case, name, start, own, extras)
        start += own["steps"] - case.chance(0.02)
    return names


PREPROCESSORS = {
    "select": lambda ds: ds.isel(x=slice(1, 4)),
    "source": lambda ds: ds.assign(file=os.path.basename(ds.encoding["source"])),
    "wrap": lambda ds: ds.assign_coords(x=(ds.x + 180) % 360 - 180).sortby("x"),
    "load": lambda ds: ds.load(),
    "note": lambda ds: ds.assign(note=repr(ds.note), scale=ds.t.encoding.get("scale_factor", 1)),
}


def _survives_packing(variable: xr.Variable) -> bool:
    loaded = variable.compute()
    stored = xr.conventions.encode_cf_variable(loaded)
    again = xr.conventions.decode_cf_variable("t", stored).values
    step = abs(variable.encoding.get("scale_factor", 1))
    return np.allclose(again, loaded.values, rtol=0, atol=step, equal_nan=True)


def archive(case: Case) -> None:
    names = write_archive(case, case.pick(7, 7, 8))
    options = case.some(
        0.13,
        chunks=[{"time": 2}, {"y": 3}, -1, "auto", 2, {"time": -1, "x": (2, 3)}],
        data_vars=["minimal", "different", "all", ["t"], None],
        coords=["minimal", "all", "different"],
        compat=["override", "equals", "identical", "broadcast_equals"],
        join=["override", "inner", "left", "right", "exact"],
        combine_attrs=["drop", "drop_conflicts", "drop_conflicts", "no_conflicts"],
        preprocess=list(PREPROCESSORS),
        decode_coords=["all", False],
        decode_timedelta=[True, False],
        drop_variables=[["y"], "edges", ["height"]],
    ) | case.some(
        0.06,
        decode_times=[False, xr.coders.CFDatetimeCoder(True), xr.coders.CFDatetimeCoder(None, "s")],
        mask_and_scale=[False, {"t": False}],
        decode_cf=[False],
        concat_characters=[False],
        attrs_file=[os.path.abspath(names[3])],
        errors=["warn"],
        parallel=[True],
    )
    if case.chance(0.4):
        options |= {"combine": "nested", "concat_dim": case.pick("time", "time", "member", "y")}
    if case.choices["traits"]["format"] == "NETCDF4" and case.chance(0.2):
        options["engine"] = "h5netcdf"
    case.choices["options"] = repr(options)
    options["preprocess"] = PREPROCESSORS.get(options.get("preprocess"))
    with xr.open_mfdataset(case.pick(names, "*.nc"), **options) as dataset:
        # An outer join gives other chunks than in Dask.
        case.see("whole", dataset, chunks=options.get("concat_dim", "time") == "time")
        key = case.pick(slice(1, None, 3), slice(None, None, -2), [0, -1, 0], -1)
        case.seen["part"] = dataset.t.isel(time=key, y=slice(1, 3)).values
        if case.chance(0.3):
            try:
                dataset.to_netcdf("out.cdf")
            except Exception as error:  # Tessera refuses what Dask would store as other values
                if "do not fit" not in str(error) or _survives_packing(dataset.t.variable):
                    raise
                return
            case.see("saved", xr.load_dataset("out.cdf", decode_cf=False))


def references(case: Case) -> None:
    names = write_archive(case, 2, {"steps": 2, "nofill": False})
    is_hdf5 = case.choices["traits"]["format"].startswith("NETCDF4")
    scan = hdf.SingleHdf5ToZarr if is_hdf5 else netCDF3.NetCDF3ToZarr
    inline, form = case.pick(0, 30, 500), case.pick("dict", "json", "parquet")
    case.choices |= dict(inline=inline, form=form)
    parts = [scan(os.path.abspath(name), inline_threshold=inline).translate() for name in names]
    source = parts[0]
    if case.chance(0.5):
        options = dict(concat_dims=["time"], identical_dims=["x", "y"], inline_threshold=inline)
        source = combine.MultiZarrToZarr(parts, **options).translate()
    if form == "json":
        with open("index.json", "w") as file:
            json.dump(source, file)
    elif form == "parquet":
        df.refs_to_dataframe(source, "index.parquet", record_size=case.pick(3, 100))
    source = source if form == "dict" else os.path.abspath(f"index.{form}")
    chunks = case.pick({}, {"time": 3}, -1)
    # fsspec would take the protocol from an arbitrary reference, and fail if that is inlined.
    storage = {"remote_protocol": "file"} if form == "parquet" else {}
    case.see(
        "whole", xr.open_dataset(source, engine="kerchunk", chunks=chunks, storage_options=storage)
    )
