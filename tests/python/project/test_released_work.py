# SPDX-License-Identifier: Apache-2.0
"""The Python work that earlier releases stored still runs. Never write an archive anew: add another.

The journals and pickles in tests/cluster/stored name the functions and classes of the package by
the modules of their release. names.json lists the functions that all workers had, and for 4888374 the
private modules of exceptions and of public objects. 53ba5be8-functions.txt lists the functions that
all workers of that release had. The newest archive contains the program that recorded it.
"""

import contextlib
import datetime
import importlib.util
import json
import pathlib
import pickle
import pkgutil
import re
import subprocess
import sys
import sysconfig

import folders
import journaled_work as work
import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from tessera._serialize.unpickler import Unpickler
from tessera._stored.names import MODULES, NAMES
from tessera.celery import Celery, from_pickle
from tessera.celery._beat import Beat
from tessera.distributed import Client

STORED = folders.SOURCE / "tests/cluster/stored"
PYTHONS = {"4888374": "3.11", "dc8c3129-work": "3.14"}  # whose bytecode the pickled calls have
OF_0_2_0 = pytest.mark.parametrize("archive", ["4888374"], indirect=True)
OF_0_6_0 = pytest.mark.parametrize("archive", ["dc8c3129-work"], indirect=True)


@pytest.fixture(scope="module", params=PYTHONS)
def archive(request):
    return request.param


@pytest.fixture(scope="module")
def stored(archive, tmp_path_factory):
    room = tmp_path_factory.mktemp("released")
    subprocess.run(
        ["tar", "-xf", STORED / f"{archive}.tar.gz", "--no-same-owner", "-C", room], check=True
    )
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


def check_pickled_call(daemons, archive, name, expected):
    if PYTHONS[archive] == sysconfig.get_python_version():
        np.testing.assert_array_equal(result_of(daemons, name), expected)
    else:
        refusal = f"pickle from cpython {PYTHONS[archive]}"
        until(lambda: refusal in json.dumps(daemons.status()["failures"]))
        assert not (daemons.room / "results" / name).exists()


@pytest.mark.parametrize(
    ("name", "expected"), [("lambda", 10), ("join", [[1], [1]]), ("graph", 3), ("dict", 4)]
)
def test_a_pickled_call_runs_on_its_version_of_python(daemons, archive, name, expected):
    check_pickled_call(daemons, archive, name, expected)


def test_a_call_of_celery_runs(daemons):
    assert result_of(daemons, "celery") == [1, 2]


@OF_0_6_0
def test_a_pickled_function_with_the_former_decorator_task_runs(daemons, archive):
    check_pickled_call(daemons, archive, "task", 6)


@OF_0_6_0
def test_a_stored_plugin_is_set_up(daemons, archive):
    check_pickled_call(daemons, archive, "plugin", 7)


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


@OF_0_2_0
def test_a_pickled_generator_continues(stored):
    values = pickle.loads((stored / "values.pickle").read_bytes())
    np.testing.assert_array_equal(values["generator"].integers(0, 100, 4), values["draw"])


@OF_0_2_0
def test_the_names_that_pickles_may_have_are_found(stored):
    names = json.loads((stored / "names.json").read_text())["pickled"]
    # Of the interface tessera.tasks, a journal can hold only these.
    names = [name for name in names if not name.startswith("tessera.tasks.")]
    for name in names:
        assert callable(pkgutil.resolve_name(name))
    for name in ("Task", "Retry"):
        assert callable(Unpickler(f"ctessera.tasks._task\n{name}\n.".encode()).load())


def test_the_removed_module_of_tasks_cannot_be_imported() -> None:
    Unpickler(b"ctessera.tasks._task\nTask\n.").load()
    with pytest.raises(ModuleNotFoundError, match=r"tessera\.tasks"):
        importlib.import_module("tessera.tasks")
    with pytest.raises(ImportError, match="cannot import name 'tasks'"):
        exec("from tessera import tasks")


def test_pickled_signatures_become_those_of_celery():
    app = Celery("old", task_always_eager=True)
    app.task(name="offered_tasks.add")(lambda x, y: x + y)
    app.task(name="total")(lambda values: sum(values))
    work = from_pickle((STORED / "dc8c3129-signatures.pickle").read_bytes())
    results = {name: one.delay().get(PATIENCE) for name, one in work.items()}
    assert results == {"signature": 3, "chain": 10, "group": [0, 2, 4], "chord": 10}
    assert work["signature"].options == {"priority": 3}


def test_every_row_of_the_old_names_leads_somewhere():
    for name in MODULES.values():
        assert importlib.util.find_spec(f"tessera.{name}").origin, name
    for name in NAMES:
        module, _, attribute = name.partition(":")
        assert callable(Unpickler(f"ctessera.{module}\n{attribute}\n.".encode()).load()), name


def test_a_program_does_not_load_the_old_names():
    program = "import sys, tessera.array as da; da.ones(2).sum().compute(); print(*sys.modules)"
    assert "tessera._stored" not in subprocess.check_output(
        [sys.executable, "-c", program], text=True
    )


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
    names += (STORED / "53ba5be8-functions.txt").read_text().split()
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
