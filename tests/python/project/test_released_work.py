# SPDX-License-Identifier: Apache-2.0
"""The Python work that release 4888374 stored still runs. Never write the archive anew.

journaled_work.py recorded tests/cluster/stored/4888374.tar.gz. Its journals and pickles name the
functions and classes of the package by the modules of that release. names.json lists the functions
that all workers had, and the private modules of exceptions and of public objects.
53ba5be8-functions.txt lists the functions that all workers of that release had.
"""

import contextlib
import datetime
import json
import pathlib
import pickle
import pkgutil
import re
import subprocess
import sys

import folders
import journaled_work as work
import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from tessera.celery._beat import Beat
from tessera.distributed import Client

ARCHIVE = folders.SOURCE / "tests/cluster/stored/4888374.tar.gz"


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    room = tmp_path_factory.mktemp("released")
    subprocess.run(["tar", "-xf", ARCHIVE, "--no-same-owner", "-C", room], check=True)
    return room


@pytest.fixture(scope="module")
def daemons(stored):
    (stored / "results").mkdir()
    with Daemons(stored) as made:
        made.environment["RESULTS"] = str(stored / "results")
        made.scheduler("--journal", stored, f"--client-lease={PATIENCE}s", "--result-lease=876000h")
        made.worker("--python-module", work.__file__, "--allow-pickle")
        yield made


def result_of(daemons, name):
    until((path := daemons.room / "results" / name).exists)
    return pickle.loads(path.read_bytes())


def test_jobs_with_python_functions_wait_for_their_clients(daemons):
    def waiting():
        return [job for job in daemons.status()["jobs"] if "its client" in (job["waits_for"] or "")]

    assert len(until(waiting)) >= 2 * len(work.arrays())


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("lambda", 10),
        ("join", [[1], [1]]),
        ("graph", 3),
        ("dict", 4),
        ("celery", [1, 2]),
    ],
)
def test_a_queued_call_runs(daemons, name, expected):
    if name == "celery" or sys.version_info[:2] == (3, 11):
        np.testing.assert_array_equal(result_of(daemons, name), expected)
    else:  # the pickles have the bytecode of Python 3.11
        until(lambda: "pickle from cpython 3.11" in json.dumps(daemons.status()["failures"]))
        assert not (daemons.room / "results" / name).exists()


def test_a_failed_task_raises_its_exception(daemons):
    failed = json.loads((daemons.room / "ids.json").read_text())["failed"]
    with Client(daemons.file, timeout=PATIENCE), pytest.raises(FileNotFoundError) as caught:
        work.app.AsyncResult(failed).get(PATIENCE)
    assert type(caught.value).__name__ == "MissingStoreError"


def test_pickles_of_users_load(stored, tmp_path):
    values = pickle.loads((stored / "values.pickle").read_bytes())
    with pytest.raises(FileNotFoundError) as caught:
        work.open_missing(tmp_path)
    assert type(values["error"]) is type(caught.value)
    assert values["function"](da.asarray([2, 1])).compute().tolist() == [1, 2]
    assert values["delayed"].compute() == 3
    np.testing.assert_array_equal(values["generator"].integers(0, 100, 4), values["draw"])


def test_the_names_that_pickles_may_have_are_found(stored):
    for name in json.loads((stored / "names.json").read_text())["pickled"]:
        assert callable(pkgutil.resolve_name(name))


def test_calls_for_chunks_of_objects_take_their_old_arguments():
    def old(name):
        return pkgutil.resolve_name(f"tessera.array._object_{name}")

    words, whole = np.array(["a", "b", "c"], object), (...,)
    block = old("grid:_read")(None, contextlib.nullcontext(), words.dtype, words, (slice(1, 3),))
    block = old("calls:_run")(lambda task: [task.blocks[0] * 2], 1, [words.dtype], 0, [(2,)], block)
    made = old("moves:gathered")((2,), words.dtype, [(whole, np.array([1, 0]))], block)
    assert made.tolist() == ["cc", "bb"]


def test_the_functions_that_plans_may_name_are_found(stored):
    names = json.loads((stored / "names.json").read_text())["registered"]
    names += ARCHIVE.with_name("53ba5be8-functions.txt").read_text().split()
    for path in pathlib.Path(da.__file__).parents[1].rglob("*.py"):
        module = ".".join(path.with_suffix("").parts[-1 - path.parts[::-1].index("tessera") :])
        found = re.findall(r"^@registered\ndef (\w+)", path.read_text(), re.MULTILINE)
        names += [f"{module}.{name}" for name in found]
    program = (
        "import sys; from tessera._worker.process import load, registry; load(b'json'); "
        "print(*(registry.find(name).__name__ for name in sys.argv[1:]))"
    )
    printed = subprocess.check_output([sys.executable, "-c", program, *names], text=True)
    assert printed.split() == [name.rpartition(".")[2] for name in names]


def test_beat_knows_its_last_run(stored):
    written = json.loads((stored / "celerybeat-schedule.json").read_text())["last_runs"]["hourly"]
    (entry,) = Beat(work.app, str(stored / "celerybeat-schedule")).entries
    assert entry.last_run_at == datetime.datetime.fromisoformat(written)


def test_a_name_that_left_its_module_is_found():
    """Pickles of functions such as `Array.__neg__` hold their code, which calls this."""
    dispatch = pickle.loads(b"ctessera.array._base.adapt\ndispatch\n.")
    assert dispatch("negative", da.negative, (da.asarray(2),), {}).compute() == -2
    with pytest.raises(AttributeError):
        pickle.loads(b"ctessera.array._base.adapt\nnothing\n.")
