# SPDX-License-Identifier: Apache-2.0
"""xarray reads nothing before `compute`, and then gives what it gives on NumPy's arrays.

With XARRAY_PEER=dask in the environment, the probes run on Dask's arrays.
"""

import importlib
import os
from importlib.util import find_spec

import numpy as np
import pytest
import tessera.array  # noqa: F401
import xarray as xr
from places import Source
from tessera.distributed import Client
from xarray.groupers import BinGrouper, TimeResampler, UniqueGrouper

PEER = os.environ.get("XARRAY_PEER", "tessera")
CHUNKS = {"time": 13, "y": 3, "x": 5}
pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")


def weather():
    rng = np.random.default_rng(3)
    dims, time = (
        ("time", "y", "x"),
        xr.date_range("2001-01-01", periods=48, freq="15D").as_unit("ns"),
    )
    t = np.where(rng.random((48, 4, 5)) < 0.2, np.nan, rng.normal(10, 3, (48, 4, 5)))
    t[:3, 0, 0] = np.nan
    variables = {"t": (dims, t, {"units": "K"}), "n": (dims, rng.integers(0, 9, t.shape))}
    coords = {"time": time, "y": np.linspace(-60, 60, 4), "x": np.arange(5.0)}
    coords["zone"] = (("y", "x"), rng.integers(0, 3, (4, 5)))
    return xr.Dataset(variables, coords, {"title": "weather"})


def lazy_weather():
    """The same in sources that count their reads."""
    ds, sources = weather(), []
    for name in ("t", "n", "zone"):
        variable = ds.variables[name]
        sources.append(Source(variable.values))
        sources[-1].ndim = variable.ndim
        chunks = tuple(CHUNKS[dim] for dim in variable.dims)
        variable.data = importlib.import_module(f"{PEER}.array").from_array(sources[-1], chunks)
        sources[-1].reads.clear()
    return ds, sources


def whole(x, dim="time"):
    return x.chunk({dim: -1}) if x.chunks else x


def filled(x, limit=None, step=1):
    """xarray needs bottleneck to fill an array in memory."""
    if x.chunks:
        return (x.ffill if step == 1 else x.bfill)("time", limit)
    frame = x.to_series().unstack(["y", "x"])
    frame = (frame.ffill if step == 1 else frame.bfill)(limit=limit)
    return x.copy(data=frame.to_numpy().reshape(x.shape))


def by_zone(ds, **groupers):
    return ds.groupby(zone=UniqueGrouper(labels=[0, 1, 2]), **groupers)


def assigned(x):
    x = x.copy()
    x[{"y": [0, 2], "x": [1, 4]}] = -1
    return x


def dates(ds):
    return (ds.time + ds.n * np.timedelta64(7, "h")).rename("when")


def words(ds):
    return xr.where(ds.n > 4, "high", "low")


def line(x, slope, offset):
    return slope * x + offset


def along_x(func, x, **options):
    return xr.apply_ufunc(func, x, input_core_dims=[["x"]], **options)


ZONES = xr.DataArray(weather().zone.values, dims=("y", "x"), name="region")
POINTS = xr.DataArray([0, 3, 1], dims="p")
MONTH = "time.month"

GROUPED = {
    **{
        f"month {name}": lambda ds, name=name: getattr(ds.groupby(MONTH), name)()
        for name in ("sum", "prod", "mean", "min", "max", "var", "count", "first", "last")
    },
    "month std": lambda ds: ds.t.groupby(MONTH).std(ddof=1, skipna=False),
    "month any": lambda ds: (ds.t > 14).groupby(MONTH).any(),
    "month all": lambda ds: (ds.n > 0).groupby(MONTH).all(),
    "month of all": lambda ds: ds.groupby(MONTH).mean(...),
    "month and x": lambda ds: ds.t.groupby(MONTH).max(["time", "x"]),
    "other dimension": lambda ds: ds.t.groupby(MONTH).mean("x"),
    "min_count": lambda ds: ds.t.groupby(MONTH).sum(min_count=4),
    "no attributes": lambda ds: ds.groupby("time.year").mean(keep_attrs=False),
    "mixed": lambda ds: ds.assign(w=ds.y * 2, d=ds.time.dt.day).groupby("time.year").sum(),
    "season": lambda ds: ds.t.groupby(
        time=xr.groupers.SeasonGrouper(["DJF", "MAM", "JJA", "SON"])
    ).mean(),
    "median": lambda ds: whole(ds).groupby("time.season").median(),
    "quantile": lambda ds: whole(ds.t).groupby("time.season").quantile([0.1, 0.5]),
    "one quantile": lambda ds: whole(ds).resample(time="YS").quantile(0.3),
    "cumsum": lambda ds: ds.t.groupby(MONTH).cumsum(),
    "cumprod": lambda ds: ds.groupby(MONTH).cumprod(),
    "anomaly": lambda ds: ds.groupby(MONTH) - ds.groupby(MONTH).mean(),
    "known climate": lambda ds: (
        ds.t.groupby(MONTH) / weather().t.drop_vars("zone").groupby(MONTH).max()
    ),
    "fillna": lambda ds: ds.t.groupby(MONTH).fillna(ds.t.groupby(MONTH).mean()),
    "map": lambda ds: ds.t.groupby("time.year").map(lambda x: x - x.mean("time")),
    "two groupers": lambda ds: ds.groupby(["time.year", MONTH]).mean(),
    "two dimensions": lambda ds: ds.t.groupby(x=BinGrouper([-1, 1, 5]), y=UniqueGrouper()).sum(),
    "regions": lambda ds: ds.t.groupby(ZONES).mean(),
    "lazy zones": lambda ds: by_zone(ds).mean(),
    "lazy bins": lambda ds: ds.t.groupby_bins(ds.n, [0, 3, 9]).max(),
    "lazy and known": lambda ds: by_zone(ds.t, time=TimeResampler("YS")).mean(),
    "bins": lambda ds: ds.t.groupby_bins("y", 3).mean(...),
    "empty bin": lambda ds: ds.groupby_bins("x", [-1, 0.2, 0.4, 3]).sum(),
    "resample": lambda ds: ds.resample(time="QS").mean(),
    "resample first": lambda ds: ds.t.resample(time="2MS").first(),
    "resample finer": lambda ds: ds.resample(time="10D").max(),
    "upsample": lambda ds: ds.t.resample(time="10D").ffill(),
    "upsample linear": lambda ds: ds.t.resample(time="10D").interpolate(),
    "first date": lambda ds: dates(ds).where(ds.t > 9).groupby(MONTH).first(skipna=True),
    "least date": lambda ds: dates(ds).groupby(MONTH).min(),
    "count dates": lambda ds: dates(ds).resample(time="YS").count(),
    "shuffle": lambda ds: ds.t.drop_vars("zone").groupby(MONTH).shuffle_to_chunks(),
}

OTHER = {
    "ffill": lambda ds: filled(ds.t),
    "ffill limit": lambda ds: filled(ds.t, 1),
    "bfill": lambda ds: filled(ds.t, 20, -1),
    "interpolate_na": lambda ds: whole(ds.t).interpolate_na("time"),
    "interpolate_na limit": lambda ds: ds.t.interpolate_na("x", limit=1),
    "polyfit": lambda ds: ds.polyfit("time", 1),
    "polyfit of all": lambda ds: ds.n.polyfit("y", 2, skipna=False),
    "polyfit full": lambda ds: ds.t.polyfit("time", 2, full=True, cov=False),
    "polyval": lambda ds: xr.polyval(ds.x, ds.n.polyfit("x", 1).polyfit_coefficients),
    "curvefit": lambda ds: ds.n[:2].curvefit("x", line).curvefit_coefficients.round(4),
    "interp": lambda ds: ds.t.interp(y=[-30, 5], x=[0.5, 3.2]),
    "interp points": lambda ds: ds.t.interp(y=POINTS * 9, x=POINTS / 2),
    "interp cubic": lambda ds: ds.n.interp(x=[0.5, 1.5], method="cubic"),
    "idxmax": lambda ds: ds.n.idxmax("x"),
    "idxmin": lambda ds: ds.t.idxmin("y"),
    "idxmin of a vector": lambda ds: ds.t.isel(time=0, x=0).idxmin("y") + ds.n,
    "argmax": lambda ds: ds.n.argmax(["y", "x"])["x"],
    "isel by argmax": lambda ds: ds.t.drop_vars("zone").isel(time=0).argmax("x"),
    "weighted": lambda ds: ds.t.weighted(np.cos(ds.y / 60)).mean("y"),
    "lazy weights": lambda ds: ds.t.weighted(ds.n).std("time"),
    "weighted quantile": lambda ds: ds.t[:2].weighted(ds.x + 1).quantile(0.4, dim="x"),
    **{
        f"rolling {name}": lambda ds, name=name: getattr(
            ds.rolling(time=4, center=True, min_periods=2), name
        )()
        for name in ("sum", "mean", "min", "max", "count", "std", "median")
    },
    "rolling long": lambda ds: ds.t.rolling(time=30, min_periods=1).mean(),
    "rolling twice": lambda ds: ds.t.rolling(time=3, x=2, min_periods=3).max(),
    "rolling reduce": lambda ds: ds.n.rolling(x=2).reduce(np.sum),
    "construct": lambda ds: ds.t.rolling(time=3).construct("window", stride=2),
    "cumulative": lambda ds: ds.t.cumulative("x").sum(),
    "coarsen": lambda ds: ds.coarsen(time=5, x=2, boundary="trim").max(),
    "coarsen construct": lambda ds: ds.t.coarsen(time=4).construct(time=("a", "b")),
    "quantile of chunks": lambda ds: ds.t.quantile([0.2, 0.7], "time"),
    "differentiate": lambda ds: ds.t.differentiate("time", datetime_unit="D"),
    "integrate": lambda ds: ds.n.integrate("time", datetime_unit="D"),
    "cumulative_integrate": lambda ds: ds.n.cumulative_integrate("x"),
    "shift": lambda ds: ds.shift(time=-15, x=1),
    "roll": lambda ds: ds.roll(time=7, roll_coords=True),
    "pad": lambda ds: ds.pad(x=(1, 2), mode="edge").pad(y=1),
    "diff": lambda ds: ds.diff("time", 2),
    "stack": lambda ds: ds.stack(p=("y", "x")).isel(p=slice(3, None)).unstack(),
    "reindex": lambda ds: ds.reindex(x=[4, 0.5, 1], y=[20, 3, -60]),
    "reindex nearest": lambda ds: ds.reindex(x=[0.2, 3.7], method="nearest"),
    "align": lambda ds: xr.align(ds.t[5:], ds.n[:-9], join="outer")[1],
    "sortby": lambda ds: ds.sortby(["y", "x"], ascending=False),
    "outer index": lambda ds: ds.isel(y=[3, 0], x=[1, 4]),
    "assignment": lambda ds: assigned(ds.t) if PEER == "tessera" else ds.t,
    "points": lambda ds: ds.isel(y=POINTS, x=POINTS),
    "where drop": lambda ds: ds.where(ds.x > 1, drop=True),
    "where": lambda ds: xr.where(ds.t > 9, ds.n, ds.zone),
    "combine_first": lambda ds: ds.t[5:].drop_vars("zone").combine_first(ds.n.drop_vars("zone")),
    "parallelized": lambda ds: along_x(lambda x: x.max(-1), ds.t, dask="parallelized"),
    "vectorized": lambda ds: along_x(np.ptp, ds.n[:2], dask="parallelized", vectorize=True),
    "allowed": lambda ds: along_x(np.nansum, ds.t, dask="allowed", kwargs={"axis": -1}),
    "dot": lambda ds: xr.dot(ds.n, ds.t.fillna(0), dim="time"),
    "cov": lambda ds: xr.cov(ds.t, ds.n, "time", weights=ds.n + 1),
    "corr": lambda ds: xr.corr(ds.t, ds.n, "time"),
    "cross": lambda ds: xr.cross(ds.n[..., :3], ds.t[..., :3], dim="x"),
    "map_blocks": lambda ds: ds.map_blocks(lambda part: part * 2 + part.y),
    "template": lambda ds: ds.t.map_blocks(np.fmax, [ds.n], template=ds.t),
    "equal coordinates": lambda ds: ds.t[1:, 1:] + ds.n[1:, 1:],
    "mapped coordinates": lambda ds: sum(
        ds.t.assign_coords(zone=xr.apply_ufunc(np.sign, ds.zone.variable, dask="parallelized"))
        for _ in range(2)
    ),
    "concat": lambda ds: xr.concat(
        [ds.isel(y=[1, 0])] * 2, "run", coords="different", compat="equals"
    ),
    "merge": lambda ds: xr.merge([ds.t[:, ::2], ds.n[:, ::2]], compat="no_conflicts"),
    "to_dataarray": lambda ds: ds.to_dataarray().isin([1, 2]),
    "unify_chunks": lambda ds: ds.assign(n=whole(ds.n)).unify_chunks(),
    "chunks by time": lambda ds: ds.chunk(time=TimeResampler("YS")) if ds.chunks else ds,
    "tree": lambda ds: (
        xr.DataTree.from_dict({"a": ds, "a/b": ds * 2}).mean("time")["a/b"].to_dataset()
    ),
    "repr": lambda ds: (
        ds if repr(ds) and repr(ds.t) and ds._repr_html_() and ds.t._repr_html_() else None
    ),
    "date of maximum": lambda ds: ds.t.idxmax("time"),
    "fields of dates": lambda ds: dates(ds).dt.dayofyear + dates(ds).dt.floor("D").dt.month,
    "week": lambda ds: whole(dates(ds)[:, :3]).dt.isocalendar(),
    "ages": lambda ds: (dates(ds) - ds.time[0]).dt.days,
    "mean date": lambda ds: dates(ds).isel(x=0).diff("time").max("time"),
    "words": lambda ds: words(ds).isel(x=[3, 0]) == "high",
    "rolling whole": lambda ds: ds.rolling(time=3, x=2).mean() + ds.rolling(time=2).min(),
    "full_like": lambda ds: xr.full_like(ds, 3) + ds.cumsum("time"),
}
if find_spec("bottleneck"):
    OTHER["max_gap"] = lambda ds: ds.t.drop_vars("zone").interpolate_na("x", max_gap=2)
else:
    del OTHER["interpolate_na limit"]


def check(probe, has_order=True):
    ds, sources = lazy_weather()
    with xr.set_options(chunk_manager=PEER):
        found = probe(ds)
    assert [source.count for source in sources] == [0, 0, 0]
    # With Dask's chunks, rolling windows divide the variables of a dataset differently.
    assert found.unify_chunks().chunks
    found, expected = found.compute(), probe(weather())
    xr.testing.assert_allclose(found, expected, rtol=1e-7, atol=1e-9, check_dim_order=has_order)
    for name in getattr(expected, "data_vars", [None]):
        ours, theirs = (x if name is None else x[name] for x in (found, expected))
        assert (ours.dtype, ours.attrs, ours.name) == (theirs.dtype, theirs.attrs, theirs.name)


@pytest.mark.sample(11)
@pytest.mark.parametrize("use_flox", [False, True] if find_spec("flox") else [False])
@pytest.mark.parametrize("name", GROUPED)
def test_groups(name, use_flox):
    with xr.set_options(use_flox=use_flox):
        check(GROUPED[name], name != "lazy and known")  # whose order xarray changes if lazy


@pytest.mark.sample(21)
@pytest.mark.parametrize("name", OTHER)
def test_other_work(name):
    check(OTHER[name])


def test_all_on_a_cluster(cluster):
    with Client(cluster):
        for probe in (GROUPED | OTHER).values():
            check(probe, has_order=False)
