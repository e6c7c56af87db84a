# SPDX-License-Identifier: Apache-2.0
"""What `--verify` says about files that Dask has left, random draws and known differences.

Starting a program takes most of the time, so each program has many cases. A comment at the end of a
line names the section of the report that has to list it. No other line may be listed.
"""

import random
import re
from pathlib import Path

import folders
import numpy as np
import pytest
import xarray as xr
import zarr
from tessera._verify import known
from verifying import lines_under, verified


@pytest.fixture(autouse=True)
def room(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def checked_report(body):
    _, report = verified(body)
    assert "ended with" not in report, report
    lines = Path("program.py").read_text().splitlines()
    for title in "Different", "Not compared":
        expected = {number for number, line in enumerate(lines, 1) if f"# {title}" in line}
        assert set(lines_under(title, report)) == expected, report
    return report


@pytest.mark.thorough(both_modes=True)
def test_only_what_the_run_on_tessera_has_written_is_equal():
    ones = xr.Dataset({"v": ("t", np.ones(400))})
    ones.to_zarr(
        "raw.zarr", encoding={"v": {"chunks": (100,), "compressors": None}}, consolidated=False
    )
    report = checked_report("""
        import h5py, xarray as xr, zarr
        y = da.arange(1.0, 401.0, chunks=100)
        def data(array): return xr.Dataset({"v": ("t", array)})
        def array(path, mode="a"): return zarr.open_array(path, mode=mode, shape=400, chunks=100)
        def extend(path): return {"append_dim": "t"} if os.path.exists(path) else {}
        parts = [(slice(i, i + 100),) for i in range(0, 400, 100)]

        for part in parts: da.to_zarr(y[part], array("regions.zarr"), region=part)
        wrong = y + FAULT * (y == 250)
        for at in parts: da.to_zarr(wrong[at], array("wrong.zarr"), region=at)  # Different, # Not compared
        write = da.store(y, array("skipped.zarr"), compute=False)  # Not compared
        FAULT or write.compute()
        data(y).to_zarr("never.zarr", mode="w", compute=False)
        data(y).to_zarr("appended.zarr", **extend("appended.zarr"))  # Not compared
        FAULT or data(y).to_zarr("template.zarr", compute=False)
        data(y).to_zarr("template.zarr", mode="a")  # Not compared
        y.to_hdf5("kept.h5", "/v")  # Not compared
        FAULT or np.save("left.npy", 1)
        own = array("own.zarr")
        for part in parts: da.store(da.from_zarr(own)[part] + 1, own, regions=part)  # Not compared
        region = {"t": slice(0, 100)}
        (xr.open_zarr("raw.zarr") + 1).isel(region).to_zarr("raw.zarr", region=region)  # Not compared

        data(wrong).to_netcdf("twice.nc")  # Different
        data(y).to_netcdf("twice.nc")
        data(wrong).to_netcdf("truncated.nc")  # Different
        open("truncated.nc", "w").write("text")
        wrong.to_zarr("replaced.zarr", overwrite=True)  # Not compared
        array("replaced.zarr", "w")[:] = 1

        buffer = np.zeros(400)
        da.store(wrong, buffer, compute=False).compute()  # Different
        buffer[:] = 0
        with h5py.File("closed.h5", "w") as file:
            da.store(y, file.create_dataset("v", (400,), "f8"), compute=False).compute()
        (y * (1 + FAULT * 1e-6)).to_zarr("double.zarr", overwrite=True)  # Different
        for write in [da.store(y, np.zeros(400), compute=False) for _ in range(3)]: write.compute()
        y.astype("f4").compute()
    """)
    assert "(to_zarr of [200:300] of a target of the type Array)\n" in report
    assert re.search(r"output of left\.npy\n +- it is older than the run", report)
    assert "only the run on Tessera has this result" not in report
    assert "(store of own.zarr), and 4 more results" in report
    for name in "regions.zarr", "skipped.zarr":
        np.testing.assert_array_equal(zarr.open_array(name)[:], np.arange(1.0, 401.0))
    assert (np.load("left.npy"), Path("truncated.nc").read_text()) == (1, "text")


def test_a_draw_excuses_only_what_may_depend_on_it():
    report = checked_report("""
        import multiprocessing, random
        def draws(): return random.random(), random.Random().random(), np.random.default_rng().random()
        with multiprocessing.get_context("fork").Pool(1, maxtasksperchild=1) as pool:
            assert len(set(pool.apply(draws) + pool.apply(draws))) == 6

        (x + sum(draws()) + np.random.rand() + np.random.RandomState().rand()).compute()
        (x + random.getstate()[1][5] * random.random()).compute()
        random.seed(), np.random.seed()
        (x + random.random() + np.random.rand()).compute()
        (x + np.random.rand() + FAULT).compute()  # Different

        noise = da.random.random(10)
        dask.compute(noise, x)  # Not compared
        dask.compute(noise, x + FAULT)  # Different
        noisy = x.map_blocks(lambda block: block + np.random.default_rng().random())
        (x + FAULT).compute()  # Different
        noisy.compute()  # Not compared
        da.store(x + FAULT, np.zeros(x.shape))  # Different
        da.percentile(x.ravel() ** 2, [33]).compute()  # Different

        random.seed(1), np.random.seed(2)
        seeded = random.random(), random.Random(3).random(), np.random.rand()
        np.save("seeded.npy", [*seeded, np.random.default_rng(4).random()])
    """)
    assert re.findall(r"Likely cause \((.+?)\)", report) == ["exact-percentile"]
    generators = (
        *(random.Random(1), random.Random(3)),
        *(np.random.RandomState(2), np.random.default_rng(4)),
    )
    assert np.load("seeded.npy").tolist() == [generator.random() for generator in generators]


KNOWN = {
    "exact-percentile": "da.percentile(y, [33])",
    "quantile-infinity": "da.quantile(da.where(y > 900, np.inf, y), 1.0, axis=0)",
    "negative-axis-key": "y.map_overlap(lambda b: np.roll(b, 1), {-1: 1}, 'periodic')",
    "rolling-ddof": "gaps.rolling(dim_0=5).var(ddof=1)",
    "rolling-skipna": "(-gaps).rolling(dim_0=5, min_periods=1).std(skipna=False)",
    "rolling-infinity": "gaps.fillna(np.inf).rolling(dim_0=2).sum()",
    "flox-nat": 'grouped(times, "nanmean")',
    "flox-empty-group": 'grouped(y[:4] > 9, "max", **empty)',
    "flox-infinity": 'grouped(da.where(y[:4] > 4, np.inf, y[:4]), "nanvar")',
    "flox-index": 'grouped(gaps.data[:4], "argmax", "numpy")',
    "flox-complex-variance": 'grouped(y[:4] * 1j, "var", "numpy")',
    "flox-cancellation": 'flox.groupby_scan(da.where(y, y, 1e30), np.sign(range(40)), func="nancumsum")',
    "masked-median": "da.median(masked, axis=0)",
    "masked-unique": "da.unique(masked)",
    "masked-padding": 'da.pad(masked, 2, "maximum", stat_length=2)',
    "masked-matmul": "(masked[28:32].rechunk(4).reshape(2, 2) @ da.ones((2, 2)))",
    "masked-push": "da.push(masked, None, 0)",
    "histogram-weights": 'da.histogram(y, 1, (0, 2000), weights=(y * 0 + 99).astype("i1"))[0]',
    "interpolated-strings": 'xr.DataArray(da.from_array(np.array(["ab", "cd"]))).interpolate_na("dim_0")',
}


@pytest.mark.thorough
@pytest.mark.direct
@pytest.mark.parametrize("half", [0, 1])  # because a report names the causes of ten lines
def test_each_known_difference_is_named_as_a_likely_cause(half):
    # xarray does not pass an array to bottleneck if it has a namespace, as Dask's have.
    absent = "rolling-ddof", "rolling-infinity"
    names = [name for name in known.BY_NAME if name not in absent][half::2]
    calls = "".join(f"        {KNOWN[name]}.compute()  # Different: {name}\n" for name in names)
    start = """
        import flox, xarray as xr
        xr.set_options(use_bottleneck=True, use_numbagg=False)
        y = da.arange(40.0, chunks=10) ** 2
        masked, gaps = da.ma.masked_greater(y, 900), xr.DataArray(da.where(y == 9, np.nan, y))
        times = da.from_array(np.array(["2000", "NaT", "2001", "2002"], "M8[ns]"), 2)
        def grouped(x, func, engine="flox", **options):
            return flox.groupby_reduce(x, [0, 0, 2, 2], func=func, engine=engine, **options)[0]
        empty = {"expected_groups": np.arange(3), "fill_value": flox.xrdtypes.NA}
"""
    report = checked_report(f"{start}{calls}        (y + FAULT).compute()  # Different:\n")
    lines = Path("program.py").read_text().splitlines()
    named = []
    for number, remarks in lines_under("Different", report).items():
        causes = re.findall(r"Likely cause \((.+?)\)", remarks)
        assert causes == lines[number - 1].partition("# Different:")[2].split(), report
        named += causes
    assert named == names


def test_the_manual_lists_the_known_differences():
    page = (folders.SOURCE / "docs/reference/verification.md").read_text("utf-8")
    section = page.partition("\n## Known differences\n")[2].partition("\n## ")[0]
    assert re.findall(r"(?m)^\| `.*", section) == [
        f"| `{x.name}` | {', '.join(f'`{call}`' for call in x.calls)} | {x.text} |"
        for x in known.DIFFERENCES
    ]


@pytest.mark.thorough(both_modes=True)
def test_what_surrounds_the_values_is_compared_too():
    report = checked_report("""
        import h5py, netCDF4, xarray as xr
        y = da.arange(400.0, chunks=100)
        v = xr.DataArray(y, dims="t", name="tas", coords={"run": ("t", np.arange(400))})
        with netCDF4.Dataset("stored.nc", "w") as file:
            file.createDimension("t", 400)
            file.createVariable("t", "f8", ["t"])[:] = np.arange(400) + FAULT
            da.store(y, file.createVariable("v", "f8", ["t"]))  # Different
        with h5py.File("stored.h5", "w") as file:
            file["t"] = np.arange(400)
            da.store(y, file.create_dataset("v", (400,), "f8"))
        da.store(y, np.zeros(800), regions=(slice(400 * FAULT, 400 + 400 * FAULT),))  # Different
        packing = {"tas": {"dtype": "i2", "scale_factor": 0.1, "_FillValue": -1}}
        v.where(v >= FAULT).to_netcdf("dry.nc", encoding=packing)  # Different
        years = ["2001.nc", "2002.nc"][:: 1 - 2 * FAULT]
        xr.save_mfdataset([v.to_dataset(), (v + 1).to_dataset()], years)  # Different
        v.to_netcdf("gone.nc")  # Different
        FAULT and os.remove("gone.nc")
        v.rename("pr" if FAULT else "tas").compute()  # Different
        (v.reset_coords("run") if FAULT else v.to_dataset()).compute()  # Different
        v.assign_coords(t=1.7e9 + np.arange(400) + FAULT).to_netcdf("late.nc")  # Different
        v.assign_coords(t=np.arange(400) / 10 + FAULT * 1e-12).to_netcdf("rounded.nc")
        v.assign_attrs(valid_max=300 + FAULT).to_netcdf("limited.nc")  # Different
        xr.DataArray(y + 1).compute()
""")
    assert "only the run on Tessera has removed it" in report
    assert "the labels are shifted by 1" in report


def test_every_line_that_differs_is_listed():
    checked_report("(x + FAULT).compute()  # Different\n" * 12)
