# SPDX-License-Identifier: Apache-2.0
"""`python -m tessera --record` and `--verify` on whole programs."""

import re
import shutil

import folders
import pytest
from verifying import (
    DIFFERENT,
    EQUAL,
    INCONCLUSIVE,
    USAGE,
    lines_under,
    tessera,
    verified,
    write_program,
)


@pytest.fixture(autouse=True)
def room(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)


def test_each_run_uses_its_own_engine_and_equal_results_are_equal():
    write_program("""
        print(type(x).__module__.partition(".")[0], float(x.std()))
        dask.compute(x.mean(0), {"sum": x.sum(), "text": dask.delayed(str)(5)})
        np.asarray(da.sin(x.astype("f4")))
        dask.delayed(list)(",".join(set("abcdefghij"))).compute()
    """)
    recorded = tessera("--record", "dask.jsonl", "program.py")
    assert (recorded.returncode, recorded.stdout.split()[0]) == (0, "dask")
    assert "Recorded 4 results" in recorded.stderr
    run = tessera("--verify", "dask.jsonl", "program.py")
    assert (run.returncode, run.stdout.split()[0]) == (EQUAL, "tessera"), run.stderr
    assert "4 results: 4 equal" in run.stderr
    assert re.search(
        r"\nDask +\d+\.\d\d s +[1-9]\d+ MB\nTessera +\d+\.\d\d s +[1-9]\d+ MB", run.stderr
    )


def test_planted_faults_are_reported_from_the_first():
    status, report = verified("""
        x.sum().compute()
        da.where(x == 3, x + FAULT / 1000, x).compute()
        x.astype("f4" if FAULT else "f8").compute()
        x[:: 1 - 2 * FAULT].compute()
        x[FAULT:].compute()
        [(x.max() + FAULT * (i == 2)).compute() for i in range(4)]
    """)
    assert status == DIFFERENT
    assert "9 results: 5 different, 4 equal" in report
    found = lines_under("Different", report)
    assert list(found) == [6, 7, 8, 9, 10]
    assert "da.where(x == 3" in found[6] and "the values differ" in found[6]
    assert "the dtype is float64 with Dask and float32 with Tessera" in found[7]
    assert "another order" in found[8]
    assert "the shape is (60, 100) with Dask and (59, 100) with Tessera" in found[9]
    assert "857.0 with Dask and 858.0 with Tessera" in found[10]


def test_written_files_are_read_back():
    status, report = verified("""
        import xarray as xr, shutil
        def data(fault): return xr.Dataset({"v": (("a", "b"), x + fault * (x == 3))})
        data(0).to_netcdf("same.nc")
        data(FAULT).to_netcdf("other.nc")
        data(0).to_zarr("same.zarr", mode="w")
        later = data(FAULT).to_zarr("later.zarr", mode="w", compute=False)
        data(FAULT).to_zarr("removed.zarr"), shutil.rmtree("removed.zarr")
        data(0).v.assign_attrs(units="mK"[FAULT]).to_netcdf("units.nc")
        da.store(x + FAULT, np.zeros(x.shape))
        later.compute()
    """)
    assert status == DIFFERENT
    assert "7 results: 5 different, 2 equal" in report
    found = lines_under("Different", report)
    assert list(found) == [8, 10, 11, 12, 13]
    assert "units is m with Dask and K with Tessera" in found[12]


def test_attributes_are_compared_apart_from_rounding_and_the_time_of_the_run():
    status, report = verified("""
        import datetime, time, uuid, xarray as xr
        now = datetime.datetime.now()
        run = {"history": f"{now}: {time.ctime()}", "id": str(uuid.uuid4()), "at": time.time()}
        def data(**attrs): return xr.DataArray(x, name="v", attrs=attrs)
        same = data(**run, mean=1 / 3 + FAULT * 1e-15, levels=[1, 2]).to_dataset(promote_attrs=True)
        same.compute(), same.to_netcdf("a.nc"), same.to_zarr("a.zarr", mode="w", zarr_format=2)
        data(positive=["up", "down"][FAULT]).compute()
        data(mean=0.5 + FAULT * 1e-6).to_netcdf("b.nc")
        data().to_dataset().assign_attrs(run=FAULT).to_zarr("b.zarr", mode="w")
        data().to_dataset().assign_attrs({} if FAULT else {"title": "rain"}).to_netcdf("c.nc")
        data(start=f"2001-01-0{1 + FAULT}").compute()
    """)
    assert status == DIFFERENT
    assert "8 results: 5 different, 3 equal" in report
    found = lines_under("Different", report)
    assert list(found) == [11, 12, 13, 14, 15]
    assert "the attribute positive is up with Dask and down with Tessera" in found[11]
    assert "the attribute title is rain with Dask and missing with Tessera" in found[14]


def test_every_form_of_to_hdf5_is_read_back():
    status, report = verified("""
        FAULT and os.remove("same.h5"), da.to_hdf5("same.h5", {"/a": x, "/b": x.T})
        da.to_hdf5("several.h5", {"/a": x, "/b": x + FAULT})
        da.to_hdf5("function.h5", "/a", x + FAULT)
        (x + FAULT).to_hdf5("method.h5", "/a")
    """)
    assert status == DIFFERENT
    assert "4 results: 3 different, 1 equal" in report
    assert list(lines_under("Different", report)) == [6, 7, 8]


@pytest.mark.thorough(both_modes=True)
def test_a_deferred_write_is_one_result_however_it_is_computed():
    status, report = verified("""
        import tempfile, xarray as xr
        from dask.distributed import Client
        data = xr.DataArray(x, name="v")
        def plain(): return x.rechunk(30).to_zarr(tempfile.mkdtemp(dir="."), compute=False)
        def named(): return data.to_netcdf(os.urandom(8).hex(), compute=False)
        plain().compute(), named().compute()
        dask.compute(plain(), {"sum": x.sum(), "writes": [named()]})
        da.store([x, x], [np.zeros(x.shape), np.zeros(x.shape)], True, None, False)
        dask.compute(*da.store([x + 1, x + 2], [np.zeros(x.shape), np.zeros(x.shape)], compute=False))
        dask.persist(plain())[0].compute(), named().persist().compute()
        with Client(processes=False, dashboard_address=None) as client:
            client.compute(client.persist(plain())).result()
            client.gather(client.compute([plain(), named()]))
    """)
    assert status == EQUAL, report
    assert "14 results: 14 equal" in report


def test_a_deferred_write_hides_no_other_result():
    status, report = verified("""
        def write(path): return x.rechunk(30).to_zarr(path, compute=False, overwrite=True)
        write("a.zarr").compute()
        dask.delayed(np.save)("task.npy", x + FAULT).compute()
        dask.compute(write("b.zarr"), dask.delayed(print)())
        dask.compute(write("c.zarr"), x.sum() + FAULT)
        stored = da.store(x + FAULT, np.zeros(x.shape), compute=False, return_stored=True)
        stored.compute()
    """)
    assert status == DIFFERENT
    assert list(lines_under("Not compared", report)) == [7, 8]
    assert list(lines_under("Different", report)) == [9, 10, 11]


def test_what_cannot_be_compared_is_never_equal():
    status, report = verified("""
        x.sum().compute()
        dask.delayed(object)().compute()
        dask.delayed(print)().compute()
        noise = da.random.default_rng(1).normal(size=100, chunks=30).persist()
        (x + noise * 0).sum().compute()
        x.max().compute()
        x.map_blocks(lambda block: block + np.random.default_rng().random()).compute()
    """)
    assert status == INCONCLUSIVE
    assert "6 results: 4 not compared, 2 equal" in report
    found = lines_under("Not compared", report)
    assert list(found) == [6, 7, 9, 11]
    assert "it has the type object" in found[6]
    assert "--output" in found[7]
    assert "random numbers" in found[9]
    assert "without a seed" in found[11]


def test_random_numbers_that_pass_through_a_file_are_no_difference():
    status, report = verified("""
        da.random.default_rng(0).normal(size=10).to_zarr("noise.zarr", overwrite=True)
        da.from_zarr("noise.zarr").persist().sum().compute()
        (x + FAULT).sum().compute()
    """)
    assert status == DIFFERENT
    assert list(lines_under("Different", report)) == [7]
    assert list(lines_under("Not compared", report)) == [5, 6]


@pytest.mark.thorough(both_modes=True)
def test_iteration_and_the_writers_of_frames_and_bags_are_observed():
    status, report = verified("""
        import pandas as pd, dask.dataframe as dd, dask.bag as db
        frame = dd.from_pandas(pd.DataFrame({"a": range(4)}), npartitions=2) + FAULT
        bag = db.from_sequence([f"{FAULT}a"] * 4, npartitions=2)
        dask.config.set(scheduler="threads")
        [row for row in frame.itertuples()]
        for value in frame.a: pass
        list(bag)
        frame.to_json("rows")
        bag.to_textfiles("lines")
    """)
    assert status == DIFFERENT
    assert list(lines_under("Different", report)) == [9, 10, 11, 12, 13]


def test_files_that_tasks_name_or_the_program_opens_are_compared(tmp_path, monkeypatch):
    (tmp_path / ".hidden").mkdir()
    monkeypatch.chdir(tmp_path / ".hidden")
    status, report = verified("""
        import pathlib
        def save(path): return np.save(path, np.arange(9) + FAULT) or path
        dask.compute([dask.delayed(save)(path) for path in ("a.npy", pathlib.Path("b.npy"))])
        np.save("own.npy", x.compute() + FAULT)
        np.save(".cache.npy", FAULT)
    """)
    assert status == DIFFERENT
    assert "5 results: 3 different, 2 equal" in report
    assert "(output of a.npy)" in lines_under("Different", report)[7]
    assert "\n  output of own.npy\n" in report


def test_only_float32_inputs_widen_the_tolerance():
    status, report = verified("""
        single, factor = x.astype("f4"), 1 + FAULT * 1e-5
        (single.astype("f8").persist() * factor).sum().compute()
        (x * factor).sum().compute()
    """)
    assert status == INCONCLUSIVE
    assert list(lines_under("Not compared", report)) == [7]


def test_only_a_small_difference_after_a_factorization_is_left_open():
    status, report = verified("""
        values = da.linalg.svd(x.T[:, :2].rechunk((50, 2)))[1]
        (values * (1 + FAULT * 1e-8)).compute()
        (values * (1 + FAULT * 1e-6)).compute()
        (x * (1 + FAULT * 1e-8)).compute()
    """)
    assert status == DIFFERENT
    assert list(lines_under("Not compared", report)) == [6]
    assert list(lines_under("Different", report)) == [7, 8]


def test_another_byte_order_does_not_hide_the_values():
    status, report = verified("""
        dtype = "<f8" if FAULT else ">f8"
        dask.delayed(np.array)(x, dtype).compute()
        dask.delayed(np.array)(x + FAULT, dtype).compute()
    """)
    found = lines_under("Different", report)
    assert status == DIFFERENT
    assert "with Tessera; the values are equal" in found[6]
    assert "with Tessera; the values differ" in found[7]


def test_a_program_without_results_is_inconclusive():
    status, report = verified("pass")
    assert status == INCONCLUSIVE
    assert "nothing was compared" in report


def test_a_failure_of_one_run_is_a_difference():
    status, report = verified("dask.delayed(divmod)(1, 1 - FAULT).compute()")
    assert status == DIFFERENT
    assert "succeeded with Dask and raised ZeroDivisionError with Tessera" in report
    assert "The run on Tessera ended with ZeroDivisionError." in report


def test_named_outputs_are_compared_unless_the_other_run_has_left_them():
    body = """
        os.makedirs("out", exist_ok=True)
        dask.delayed(np.save)("out/a.npy", x + FAULT).compute()
        FAULT or np.save("stale.npy", np.ones(3))
    """
    status, report = verified(body, "--output", "out", "--output", "stale.npy")
    assert status == DIFFERENT
    assert re.search(r"--output of out\n +- a\.npy: ", report)
    assert re.search(r"--output of stale\.npy\n +- it is older than the run", report)


def test_tolerances_can_be_given():
    assert verified("(x * (1 + FAULT * 1e-6)).compute()")[0] == DIFFERENT
    run = tessera("--verify", "dask.jsonl", "--rtol=1e-5", "program.py", FAULT="1")
    assert run.returncode == EQUAL
    assert re.search(r"Largest tolerated.*\n  [12]e-06 \(relative\) at \S*program.py:5", run.stderr)
    run = tessera("--verify", "dask.jsonl", "--atol=0.1", "program.py", FAULT="1")
    assert run.returncode == EQUAL
    assert re.search(r"Largest tolerated.*\n  0.000\d \(absolute\) at \S*program.py:5", run.stderr)


def test_futures_are_compared_in_the_order_of_neither_run():
    status, report = verified("""
        import time
        from dask.distributed import Client, as_completed
        def square(i): return time.sleep(0.05 * abs(i - 3 * FAULT)) or i * i
        with Client(processes=False, threads_per_worker=4, dashboard_address=None) as client:
            assert sum(one.result() for one in as_completed(client.map(square, range(4)))) == 14
            client.compute(x.sum() + FAULT).result()
            client.gather(client.map(abs, [-1, -2 - FAULT]))
    """)
    assert status == DIFFERENT
    assert list(lines_under("Different", report)) == [10, 11]
    assert "Not compared" not in report


def test_a_recording_of_version_1_can_be_used():
    for name in "program.py", "dask.jsonl":
        shutil.copy(folders.HELPERS / "verify/version-1" / f"{name}.txt", name)
    assert tessera("--verify", "dask.jsonl", "program.py").returncode == EQUAL
    run = tessera("--verify", "dask.jsonl", "program.py", FAULT="1")
    assert "3 results: 3 different" in run.stderr


def test_the_files_in_a_recording_of_version_1_can_be_compared():
    for name in "files.py", "files.jsonl":
        shutil.copy(folders.HELPERS / "verify/version-1" / f"{name}.txt", name)
    run = tessera("--verify", "files.jsonl", "--output", "movie.tif", "files.py", FAULT="1")
    assert "3 results: 1 different, 2 equal" in run.stderr
    assert re.findall(r"- (\d+): ", run.stderr) == ["7"]


def test_tables_and_attributes_in_a_recording_of_version_2_can_be_compared():
    for name in "program.py", "dask.jsonl":
        shutil.copy(folders.HELPERS / "verify/version-2" / f"{name}.txt", name)
    run = tessera("--verify", "dask.jsonl", "program.py", FAULT="1")
    assert "7 results: 3 different, 4 equal" in run.stderr
    assert "valid_range is 0 1e+05 with Dask and 1 1e+05 with Tessera" in run.stderr


@pytest.mark.parametrize(
    ("words", "content", "message"),
    [
        ("--record file", "print(1)", "file exists and is not a recording"),
        ("--record missing/file", "", "cannot write missing/file"),
        ("--verify missing", "", "cannot read missing"),
        ("--verify file", "print(1)", "file is not a recording"),
        ("--verify file", '{"format": "tessera recording", "version": 1}', "incomplete"),
        ("--verify file", '{"format": "tessera recording", "version": 4}', "a later release"),
        ("--verify file --rtol -1", "", "--rtol needs a number"),
        ("--record file --verify file", "", "cannot be combined"),
        ("--rtol 1", "", "--rtol needs --verify"),
    ],
)
def test_bad_arguments_are_refused_before_the_program_runs(tmp_path, words, content, message):
    (tmp_path / "file").write_text(content)
    run = tessera(*words.split(), "-c", "print('ran')")
    assert (run.returncode, run.stdout) == (USAGE, "")
    assert message in run.stderr
    assert (tmp_path / "file").read_text() == content
