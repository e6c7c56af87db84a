# SPDX-License-Identifier: Apache-2.0
"""Resumable writes of arrays. A resumed store is compared with one that was written at once."""

import contextlib
import importlib
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import time

import h5py
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray
import zarr
from daemons import PATIENCE
from numpy.testing import assert_array_equal
from tessera import _core
from tessera._runtime import sessions
from tessera._runtime.programs import path_of

A = np.random.default_rng(0).random((12, 10))
A[3:6] = 0  # chunks of the fill value, which are not stored
# The garbage collector may find the open connections of s3fs that an earlier test has left.
STRICT = "error", "ignore:Unclosed c:ResourceWarning"
pytestmark = [pytest.mark.usefixtures("untranslated"), pytest.mark.filterwarnings(*STRICT)]


class Interruption(Exception):
    pass


class Budget:
    """A function on chunks that notes its calls, and fails for the chunks in `refused`."""

    def __init__(self):
        self.calls, self.refused = [], ()

    def __dask_tokenize__(self):
        return "budget"

    def __call__(self, block, block_id=None):
        if block_id in self.refused:
            raise Interruption
        self.calls.append(block_id)
        return block

    def on(self, x):
        return x.map_blocks(self, meta=x._meta)

    def interrupt(self, write, *refused):
        """Let a write fail. Its session is closed, so that none of its tasks still runs."""
        self.refused = refused
        session = _core.Session(threads=1)
        with contextlib.closing(session), sessions.using(session), pytest.raises(Interruption):
            write()
        self.calls, self.refused = [], ()


@pytest.fixture(autouse=True)
def in_a_room(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def budget():
    return Budget()


def as_in_a_new_process():
    """After a failed write, a process no longer remembers which writes it has made."""
    budget = Budget()
    with tempfile.TemporaryDirectory() as folder, tessera.config.set({"array.resume": True}):
        data = xarray.Dataset({"v": ("t", budget.on(da.ones(1)))})
        budget.interrupt(lambda: data.to_zarr(f"{folder}/s", consolidated=False), (0,))


def contents(folder, with_records=True):
    """Return all files and folders, with the bytes of the files."""
    paths = (x for x in pathlib.Path(folder).rglob("*") if with_records or ".tessera" not in str(x))
    return {str(x.relative_to(folder)): x.is_file() and x.read_bytes() for x in paths}


def done_in(folder):
    """Return the positions of the objects that have receipts."""
    names = (x.name.partition("-")[0] for x in pathlib.Path(folder).rglob("receipts/[0-9]*"))
    return {tuple(map(int, name.split("."))) for name in names}


ALL = {(i, j) for i in range(4) for j in range(2)}
WAYS = {
    "new": {},
    "format 2": {"zarr_format": 2},
    "inner chunks": {"chunks": (1, 5), "shards": (3, 5)},
    "overwrite": {"overwrite": True},
    "overwrite format 2": {"mode": "w", "zarr_format": 2},
    "region": {"region": (slice(0, 12),)},
    "append": {"append_axis": 0},
}


@pytest.mark.sample(7)
@pytest.mark.parametrize("name", [None, "group/a"])
@pytest.mark.parametrize("way", WAYS)
def test_only_the_missing_chunks_are_computed(budget, way, name):
    options = WAYS[way]

    def write(path, resume=True):
        budget.on(da.from_array(A, (3, 5))).to_zarr(path, name, resume=resume, **options)

    for path in (
        ("resumed", "whole", "plain")
        if options.keys() - {"zarr_format", "chunks", "shards"}
        else ()
    ):
        da.ones((12, 10), chunks=(3, 5)).to_zarr(path, name, zarr_format=options.get("zarr_format"))
    budget.interrupt(lambda: write("resumed"), (3, 0))
    done = done_in("resumed")
    write("resumed")

    assert sorted(budget.calls) == sorted(ALL - {(i % 4, j) for i, j in done})
    write("whole")
    write("plain", resume=False)
    assert contents("resumed") == contents("whole")
    assert contents("resumed", with_records=False) == contents("plain")
    assert_array_equal(zarr.open_array("resumed", path=name or "")[-12:], A)
    budget.calls.clear()
    if way == "append":
        with pytest.raises(ValueError, match="already appended"):
            write("resumed")
    else:
        write("resumed")
    assert not budget.calls and contents("resumed") == contents("whole")
    assert sorted(os.listdir()) == ["plain", "resumed", "whole"]


def test_damaged_removed_and_rewritten_chunks_are_computed_again(budget):
    da.ones((12, 10), chunks=(3, 5)).to_zarr("a")

    def write():
        return budget.on(da.from_array(A, (3, 5))).to_zarr("a", region=slice(12), resume=True)

    budget.interrupt(write, (3, 1))
    missing = ALL - done_in("a")
    os.truncate("a/c/0/0", 9)
    os.unlink("a/c/0/1")
    pathlib.Path("a/c/1/0").write_bytes(pathlib.Path("a/c/2/0").read_bytes())
    os.utime("a/c/2/1", (time.time() + 5,) * 2)

    write()

    assert sorted(budget.calls) == sorted(missing | {(0, 0), (0, 1), (1, 0), (2, 1)})
    assert_array_equal(zarr.open_array("a")[:], A)


def test_a_reduction_and_a_rechunk_give_the_same_bits(budget):
    def write(path, **options):
        x = da.random.default_rng(1).normal(size=(12, 10), chunks=(5, 3))
        y = (x - x.mean(0) + (x * x).sum(1, keepdims=True)).rechunk((3, 5))
        budget.on(y).to_zarr(path, chunks=(2, 7), **options)

    budget.interrupt(lambda: write("a", resume=True), (3, 1))
    write("a", resume=True)

    write("plain")
    assert contents("a", with_records=False) == contents("plain")


@pytest.mark.parametrize(
    "a", [np.float32(3), np.zeros((0, 3)), A * 1j, A.astype("f2"), np.arange(5).astype("M8[s]")]
)
def test_awkward_arrays(a):
    for _ in range(2):
        da.from_array(a, 2).persist().to_zarr("a", resume=True)

    assert_array_equal(da.from_zarr("a").compute(), a)


def test_a_region_that_shares_its_chunks_keeps_their_other_elements(budget):
    want = np.ones((17, 13))
    da.from_array(want, 4).to_zarr("a", shards=8)

    def write():
        return budget.on(da.from_array(A, (3, 5))).to_zarr(
            "a", region=np.s_[3:15, 1:11], resume=True
        )

    budget.interrupt(write, (3, 1))
    write()

    want[3:15, 1:11] = A
    assert_array_equal(zarr.open_array("a")[:], want)


def test_a_region_is_written_again_after_another_write():
    da.zeros(4, chunks=2).to_zarr("a")

    for value in 1.5, 0, 1.5:
        da.full(4, float(value), chunks=2).to_zarr("a", region=slice(4), resume=True)
        assert_array_equal(zarr.open_array("a")[:], np.full(4, float(value)))


def test_a_program_of_several_writes_continues_with_the_interrupted_one(budget):
    def program():
        x = da.from_array(A, (3, 5))
        da.zeros_like(x).to_zarr("a", overwrite=True, compute=False)
        (x + 1).to_zarr("a", region=slice(12))
        (x + 2).to_zarr("a", append_axis=0)
        budget.on(x).to_zarr("a", append_axis=0)

    with tessera.config.set({"array.resume": True}):
        budget.interrupt(program, (3, 1))
        first = os.stat("a/c/0/0").st_mtime_ns
        program()

    assert_array_equal(zarr.open_array("a")[:], np.concatenate([A + 1, A + 2, A]))
    assert os.stat("a/c/0/0").st_mtime_ns == first


def test_an_edited_append_does_not_follow_the_one_that_it_replaces(capfd):
    def program(*values):
        da.ones(2).to_zarr("a", overwrite=True, resume=True)
        for value in values:
            da.full(2, value).to_zarr("a", append_axis=0, resume=True)

    program(2.0)
    as_in_a_new_process()
    with pytest.raises(ValueError, match="has appended other elements"):
        program(3.0)

    assert "an earlier run has finished this write" in capfd.readouterr().err
    assert_array_equal(zarr.open_array("a")[:], [1, 1, 2, 2])


SCALE = {"factor": 2}


def scaled(block):
    return block * SCALE["factor"]


def in_a_package(a):
    pathlib.Path("models").mkdir(exist_ok=True)
    pathlib.Path("models/__init__.py").write_text(
        "def f(x):\n    from .first import K\n    return x"
    )
    pathlib.Path("models/first.py").write_text("from models.second import K")
    pathlib.Path("models/second.py").write_text(f"K = {a[0, 0]}")


def with_a_package():
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(os.getcwd())
        return da.ones((12, 10)).map_blocks(importlib.import_module("models").f)


def scaled_by(load, *names):
    return da.ones((12, 10)).map_blocks(lambda x: x * load(names[0])[0, 0], dtype=float)


def by_names_in_chunks():
    names = da.from_array(np.array([["s.npy"]]))
    return names.map_blocks(lambda x: np.load(x[0, 0]), chunks=(12, 10), dtype=float)


def by_a_ufunc():
    ufunc = np.frompyfunc(scaled, 1, 1)
    return da.ones((12, 10)).map_blocks(lambda x: ufunc(x).astype(float), dtype=float)


def in_hdf5(a):
    with h5py.File("s.h5", "w") as file:
        file.create_dataset("v", data=a, chunks=(4, 4))


def by_delayed_calls():
    halves = (tessera.delayed(np.load)("s.npy")[part] for part in (slice(6), slice(6, 12)))
    return da.concatenate([da.from_delayed(half, (6, 10), float) for half in halves])


SOURCES = {
    "memory": (lambda a: np.save("s.npy", a), lambda: da.from_array(np.load("s.npy"), 4)),
    "persisted": (
        lambda a: np.save("s.npy", a),
        lambda: da.from_array(np.load("s.npy"), 4).persist(),
    ),
    "npy": (lambda a: np.save("s.npy", a), lambda: da.open_store("s.npy").array()),
    "delayed": (lambda a: np.save("s.npy", a), by_delayed_calls),
    "zarr": (lambda a: zarr.save_array("s", a, overwrite=True), lambda: da.from_zarr("s")),
    "zarr-python": (
        lambda a: zarr.save_array("s", a, overwrite=True),
        lambda: da.from_array(zarr.open_array("s"), 4, getitem=lambda x, key: x[key]),
    ),
    "hdf5": (in_hdf5, lambda: da.open_store("s.h5", "v").array()),
    "package": (in_a_package, with_a_package),
    "ufunc": (lambda a: SCALE.update(factor=a[0, 0]), by_a_ufunc),
    "name of a store": (
        lambda a: zarr.save_array("s.zarr", a, overwrite=True),
        lambda: scaled_by(zarr.open_array, "s.zarr"),
    ),
    "array of names": (
        lambda a: np.save("s.npy", a),
        lambda: scaled_by(lambda names: np.load(names[0]), np.array(["s.npy"])),
    ),
    "chunks of names": (lambda a: np.save("s.npy", a), by_names_in_chunks),
    "global": (
        lambda a: SCALE.update(factor=a[0, 0]),
        lambda: da.ones((12, 10)).map_blocks(scaled),
    ),
}


@pytest.mark.parametrize("kind", SOURCES)
def test_a_changed_source_is_refused_and_an_unchanged_one_is_not(budget, kind):
    save, source = SOURCES[kind]

    def write(function=budget):
        return function.on(source().rechunk((3, 5))).to_zarr("a", overwrite=True, resume=True)

    save(A)
    refusing = Budget()  # its calls may outlast the writes that they fail
    refusing.refused = ALL
    for _ in range(2):
        with pytest.raises(Interruption):
            write(refusing)
    before = contents("a")
    save(A + 1)

    with pytest.raises(ValueError, match=r"has changed since it began.*To start again"):
        write()

    assert contents("a") == before and not budget.calls
    budget.on(source().rechunk((3, 5))).to_zarr("a")
    assert_array_equal(da.from_zarr("a").compute(), source().compute())


def test_a_changed_expression_chunking_seed_or_encoding_is_refused(budget):
    def write(seed=1, shift=1, chunks=(3, 5), **options):
        x = da.random.default_rng(seed).random((12, 10), chunks=chunks) + shift
        budget.on(x).to_zarr("a", resume=True, **options)

    budget.interrupt(write, (2, 0))

    for change in {"seed": 2}, {"shift": 2}, {"chunks": 3}, {"level": 7}, {"attributes": {"a": 1}}:
        with pytest.raises(ValueError, match="cannot resume"):
            write(**change)


def test_what_cannot_be_recognized_is_refused_before_anything_is_written():
    da.ones(4).to_zarr("own")
    with socket.socket() as opaque:
        cases = {
            "without a seed": (da.random.default_rng().random(4), "a"),
            "class socket": (da.ones(4).map_blocks(lambda x: x * bool(opaque)), "a"),
            "calls globals": (da.ones(4).map_blocks(lambda x: x * len(globals())), "a"),
            "directory or to a bucket": (da.ones(4), "a.zip"),
            "zarr-python": (da.ones(4), zarr.storage.MemoryStore()),
            "the array that it writes": (da.from_zarr("own") + 1, "own"),
        }
        for words, (x, target) in cases.items():
            with pytest.raises(ValueError, match=words):
                x.to_zarr(target, overwrite=True, resume=True)

    assert os.listdir() == ["own"]


def tessera_store(*words):
    words = [path_of("tessera-store"), *words]
    return subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, check=False)


def test_readers_report_an_unfinished_write(budget):
    x = budget.on(da.from_array(A, (3, 5)))
    x.to_zarr("s", "old")
    budget.interrupt(lambda: x.to_zarr("s", "old", region=slice(12), resume=True), (2, 0))
    budget.interrupt(lambda: x.to_zarr("s", "new", resume=True), (2, 0))

    with pytest.raises(ValueError, match="old: this part has an unfinished write"):
        da.from_zarr("s", "old").compute()
    with pytest.raises(ValueError, match="new has an unfinished write"):
        da.from_zarr("s", "new")
    listed = tessera_store("list", "s")
    assert listed.returncode == 1 and listed.stderr.count("has an unfinished write") == 2


def test_a_copy_can_be_repeated_with_resume():
    da.from_array(A, (3, 5)).to_zarr("s", "a")
    da.from_array(A, (3, 5)).to_zarr("s", "b")
    os.truncate("s/b/c/3/1", 9)
    assert tessera_store("copy", "--resume", "s", "t").returncode == 1
    first = os.stat("t/a/c/0/0").st_mtime_ns

    again = tessera_store("copy", "--resume", "s", "t")
    assert "damaged" in again.stderr or "c/3/1" in again.stderr
    assert "already exists" not in again.stderr and os.stat("t/a/c/0/0").st_mtime_ns == first
    da.from_array(A, (3, 5)).to_zarr("s", "b", overwrite=True)
    assert "cannot resume" in tessera_store("copy", "--resume", "s", "t").stderr
    assert "only for copies to Zarr" in tessera_store("copy", "--resume", "s", "t.nc").stderr


# An unfinished write as version 1 of the format stores it.
RECORD = """{"version": 1, "id": "0123456789abcdef", "resumable": true, "mode": "region",
"start": [2], "shape": [2], "stored_bytes": null}"""


def test_a_stored_record_is_understood():
    da.ones(4, chunks=2).to_zarr("a")
    (record := pathlib.Path("a/.tessera-unfinished/0123456789abcdef.json")).parent.mkdir()
    record.write_text(RECORD)

    def write(start):
        return da.zeros(2).to_zarr("a", region=slice(start, start + 2), resume=True)

    write(0)
    with pytest.raises(ValueError, match="cannot resume"):
        write(1)
    (finished,) = pathlib.Path("a/.tessera-finished").iterdir()
    ours = {"id": finished.stem, "start": [0], "stored_bytes": 0}
    assert json.loads(finished.read_text()) == json.loads(RECORD) | ours
    for text, words in (RECORD.replace(": 1", ": 2"), "another release"), ("{}", "damaged"):
        record.write_text(text)
        with pytest.raises(Exception, match=words):
            write(2)


PROGRAM = """
import dataclasses, os, signal, sys
import numpy as np
import tessera.array as da
import helpers

@dataclasses.dataclass
class Model:
    names: set
    def __call__(self, block, block_id=None):
        if block_id[0] == int(os.environ["KILL_AT"]):
            os.kill(int(os.environ["VICTIM"]), signal.SIGKILL)
            raise SystemExit
        os.write(descriptor := os.open("calls", os.O_WRONLY | os.O_APPEND | os.O_CREAT), b"x")
        os.close(descriptor)
        return helpers.shifted(block) * len(self.names)

if __name__ == "__main__":
    os.environ["VICTIM"] = str(os.getpid())
    if workers := int(os.environ["WORKERS"]):
        from tessera.distributed import Client
        client = Client(n_workers=workers, threads_per_worker=1, dashboard_address=None)
    x = da.random.default_rng(0).random((40, 6), chunks=(1, 6)) + np.arange(6)
    y = x.map_blocks(Model({"a", "b", "c"}), meta=x._meta)
    y.to_zarr(sys.argv[1], **eval(sys.argv[2]))
"""


def run(*words, kill_at=-1, workers=0, resume=True):
    """Run program.py, and return its outcome and how many chunks it has computed."""
    variables = {"KILL_AT": kill_at, "WORKERS": workers, "DASK_ARRAY__RESUME": resume}
    variables |= {"TESSERA_NUM_THREADS": 1, "PYTHONHASHSEED": "random"}
    pathlib.Path("calls").write_bytes(b"")
    done = subprocess.run(
        [sys.executable, "-m", "tessera", "program.py", *words],
        env=os.environ | {name: str(value) for name, value in variables.items()},
        capture_output=True,
        text=True,
        timeout=PATIENCE,
        check=False,
    )
    return done, os.path.getsize("calls")


@pytest.fixture
def program():
    pathlib.Path("program.py").write_text(PROGRAM)
    pathlib.Path("helpers.py").write_text("def shifted(x):\n    return x + 1\n")


@pytest.mark.parametrize("workers", [(0, 0), pytest.param((2, 1), marks=pytest.mark.thorough)])
def test_a_killed_program_resumes_in_another_process(program, workers):
    killed, _ = run("a", "{}", kill_at=32, workers=workers[0])
    assert killed.returncode == -signal.SIGKILL, killed.stderr
    helpers = pathlib.Path("helpers.py")
    helpers.write_text((source := helpers.read_text()).replace("1", "22"))
    assert "cannot resume" in run("a", "{}")[0].stderr
    helpers.write_text(source)
    missing = 40 - len(done_in("a"))

    resumed, calls = run("a", "{}", workers=workers[1])

    assert resumed.returncode == 0 and calls == missing < 40, resumed.stderr
    x = da.random.default_rng(0).random((40, 6), chunks=(1, 6)) + np.arange(6)
    ((x + 1) * 3).to_zarr("plain")
    assert contents("a", with_records=False) == contents("plain")


def test_a_killed_region_is_recognizable_without_the_request(program):
    da.zeros((40, 6), chunks=(1, 6)).to_zarr("a")

    run("a", "{'region': slice(40)}", kill_at=32, resume=False)

    with pytest.raises(ValueError, match="has an unfinished write"):
        da.from_zarr("a").compute()
    da.ones((40, 6), chunks=(1, 6)).to_zarr("a", region=slice(40))
    assert_array_equal(da.from_zarr("a").compute(), np.ones((40, 6)))


def test_a_function_may_refer_to_an_array_of_objects(tmp_path):
    def written(word):
        words = da.from_array(np.array([word], object), 1)
        x = da.zeros(4, chunks=2).map_blocks(lambda b: b + len(words.compute()[0]), dtype=float)
        x.to_zarr(tmp_path / "a.zarr", resume=True, overwrite=True)
        return zarr.open_array(tmp_path / "a.zarr")[:].tolist()

    assert written("ab") == [2] * 4
    assert written("abc") == [3] * 4
