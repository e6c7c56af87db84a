# SPDX-License-Identifier: Apache-2.0
"""What earlier releases stored opens whole. Never write these files anew: add others.

tests/cluster/stored/ca1f09a.tar.gz holds Zarr and NPY files, and the two journals of a scheduler
that had no workers. Its jobs are in program format 3, with store recipes of version 1. So that they
run in any folder, their writer saw its folder as /proc/self/cwd and the year as 2200: a source that
changed after it was opened would be refused.

dc8c3129-files.tar.gz holds the same from 0.6.0, and the program that wrote it. Its writes have fences.
It also has records of unfinished writes, and a recording of `--record`. The tasks in both
archives were sent through tessera.tasks, which no longer exists.

3e58ab10.nc was written by `tessera-store copy` with the code of that release, after its version
number had been raised to 0.4.0.
"""

import ctypes
import json
import pathlib
import subprocess
import warnings

import folders
import numpy as np
import offered_tasks as offered
import pytest
import tessera
import tessera.array as da
import verifying
import xarray as xr
import zarr
from daemons import PATIENCE, Daemons
from tessera import messages
from tessera.celery.exceptions import TaskRevokedError
from tessera.distributed import Client

ARCHIVES = folders.SOURCE / "tests/cluster/stored"
NEWEST = "dc8c3129-files"
OF_0_6_0 = pytest.mark.parametrize("cluster", [NEWEST], indirect=True)
STORED = np.arange(35).reshape(5, 7) * 37 % 101 - 50
COUNTED = np.arange(35.0).reshape(5, 7)
DTYPES = {
    "v3.zarr": "f8",
    "v2.zarr": "i2",
    "sharded.zarr": "f4",
    "zipped.zip": "i4",
    "saved.npy": "f8",
    "stack": "i8",
}


def unpack(name, room):
    subprocess.run(
        ["tar", "-xf", ARCHIVES / f"{name}.tar.gz", "--no-same-owner", "-C", room], check=True
    )


@pytest.fixture
def newest(tmp_path, monkeypatch):
    unpack(NEWEST, tmp_path)
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="module", params=["ca1f09a", NEWEST])
def cluster(request, tmp_path_factory):
    room = tmp_path_factory.mktemp("released")
    unpack(request.param, room)
    for fence in room.glob("abandoned.zarr/.*.partial"):
        fence.rmdir()  # as when a write is discarded
    with Daemons(room) as daemons:
        daemons.archive = request.param
        daemons.ids = json.loads((room / "ids.json").read_text())
        daemons.scheduler("--journal", room)
        daemons.start(
            "tessera-worker", "--nthreads=1", "--python-module", offered.__file__, cwd=room
        )
        with Client(daemons.file, timeout=PATIENCE):
            yield daemons


def result_of_job(cluster, name, shape, dtype):
    """Python has no name for tess_attach()."""
    library = ctypes.CDLL(next(pathlib.Path(tessera.__file__).parent.glob("libtessera.so.*")))
    library.tess_session_open.restype = library.tess_attach.restype = ctypes.c_void_p
    library.tess_session_error.restype = ctypes.c_char_p
    session = ctypes.c_void_p(library.tess_session_open(cluster.file.encode()))
    try:
        job = ctypes.c_void_p(library.tess_attach(session, cluster.ids["jobs"][name].encode()))
        out = np.empty(shape, dtype)
        status = library.tess_compute(job, out.ctypes, ctypes.c_size_t(out.nbytes))
        assert status == 0, library.tess_session_error(session)
    finally:
        library.tess_session_close(session)
    return out


@pytest.mark.parametrize("name", DTYPES)
def test_stored_arrays_open(cluster, name):
    path = cluster.room / name
    if name == "zipped.zip":
        x = da.from_zarr(path, "a")
    else:
        x = {"saved.npy": da.from_npy, "stack": da.from_npy_stack}.get(name, da.from_zarr)(path)
    np.testing.assert_array_equal(x.compute(), STORED.astype(DTYPES[name]), strict=True)


@pytest.mark.parametrize("engine", ["tessera", "netcdf4"])
def test_a_stored_netcdf_file_opens(engine):
    path = ARCHIVES / "3e58ab10.nc"
    values = [[0.5, 1, np.nan], [2, 2.5, 3]]
    times = np.array(["2000-01-01", "2000-01-02"], "M8[ns]")
    wanted = xr.Dataset(
        {"t": (("time", "x"), values, {"units": "°C"})}, {"time": times}, {"title": "released"}
    )
    xr.testing.assert_identical(xr.load_dataset(path, engine=engine), wanted)
    np.testing.assert_array_equal(da.from_hdf5(path, "t", decode_cf=True).compute(), values)
    assert da.from_hdf5(path, "g/n").compute().tolist() == [7, 8, 9]


def test_a_job_runs(cluster):
    want = (COUNTED @ COUNTED.T).cumsum(0) + (COUNTED**2).sum(1)
    np.testing.assert_array_equal(result_of_job(cluster, "program", (5, 5), "f8"), want)


@pytest.mark.parametrize("name", DTYPES)
def test_a_job_reads_by_a_stored_recipe(cluster, name):
    np.testing.assert_array_equal(result_of_job(cluster, name, (5, 7), DTYPES[name]), STORED)


def test_a_job_writes_by_a_stored_recipe(cluster):
    result_of_job(cluster, "target.zarr", () if cluster.archive == NEWEST else (2, 2), "u8")
    np.testing.assert_array_equal(zarr.open_array(cluster.room / "target.zarr")[...], COUNTED)


@OF_0_6_0
def test_a_stored_job_does_not_write_once_its_fence_is_gone(cluster):
    with pytest.raises(AssertionError, match="abandoned"):
        result_of_job(cluster, "abandoned.zarr", (), "u8")
    assert (zarr.open_array(cluster.room / "abandoned.zarr")[...] == -1).all()


def test_the_task_journal_has_results_calls_and_messages(cluster):
    def get(name):
        return offered.app.AsyncResult(cluster.ids["tasks"][name]).get(PATIENCE)

    args, kwargs = get("finished")
    assert args == (None, True, -(2**40), 1.5, 2j, "ä", b"\0x", [1, (2,)])
    np.testing.assert_array_equal(kwargs["k"]["a"], np.arange(3, dtype="i2"), strict=True)
    with pytest.raises(offered.Refusal, match="it will not"):
        get("failed")
    with pytest.raises(TaskRevokedError):
        get("revoked")
    assert (get("waiting"), get("chord"), get("retried")) == (3 + 4, 4 * 3 + 6, 2)
    assert messages.lookup("name", timeout=0) == {"a": (1.5, b"x")}
    assert messages.receive("box", timeout=0).tolist() == [0, 1, 2]


@OF_0_6_0
@pytest.mark.parametrize(("name", "expected"), [("immutable", 5 + 5), ("celery", 2 + 3)])
def test_a_waiting_call_runs(cluster, name, expected):
    assert offered.app.AsyncResult(cluster.ids["tasks"][name]).get(PATIENCE) == expected


def unfinished():
    return pytest.raises(ValueError, match="has an unfinished write")


@pytest.mark.parametrize("name", ["target.zarr", "resumable.zarr"])
def test_the_record_of_a_region_refuses_until_it_is_written(newest, name):
    x = da.from_zarr(name)
    with unfinished():
        x.compute()
    da.ones(x.shape).to_zarr(name, region=tuple(map(slice, x.shape)))
    with warnings.catch_warnings(action="error"):
        assert (da.from_zarr(name).compute() == 1).all()


def test_the_record_of_a_resumable_write_refuses_another(newest):
    with pytest.raises(ValueError, match="cannot resume"):
        da.ones(6, chunks=2).to_zarr("resumable.zarr", region=slice(0, 6), resume=True)
    with warnings.catch_warnings(action="error"):
        assert da.from_zarr("finished.zarr").compute().tolist() == [0, 1, 2, 3, 4, 5]


def test_the_records_of_a_dataset_and_of_a_file_refuse(newest):
    with unfinished():
        da.from_zarr("dataset.zarr", "v").compute()
    with unfinished():
        da.from_hdf5("deferred.nc", "v")


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("fault", "verdict"), [("0", "3 results: 3 equal"), ("1", "3 results: 2 different, 1 equal")]
)
def test_a_recording_of_version_2_can_be_used(newest, fault, verdict):
    assert verdict in verifying.tessera("--verify", "dask.jsonl", "program.py", FAULT=fault).stderr
