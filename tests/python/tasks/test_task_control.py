# SPDX-License-Identifier: Apache-2.0
"""Stopping tasks, tasks that wait for tasks, and what travels without pickle. There is one runner."""

import contextlib
import datetime
import decimal
import pathlib
import time
import uuid
import zoneinfo
from concurrent.futures import CancelledError

import offered_tasks as offered
import pytest
from daemons import PATIENCE, Daemons, until
from tessera import messages
from tessera.celery import exceptions
from tessera.distributed import Client, get_client

BERLIN = zoneinfo.ZoneInfo("Europe/Berlin")
VALUES = [
    datetime.datetime(2020, 1, 2, 3, 4, 5, 6),
    datetime.datetime(2020, 1, 2, tzinfo=datetime.timezone(datetime.timedelta(hours=-3.5))),
    datetime.datetime(2020, 10, 25, 2, 30, tzinfo=BERLIN, fold=1),
    datetime.date.min,
    datetime.time(1, 2, tzinfo=datetime.UTC),
    datetime.timedelta(-5, 7, 9),
    decimal.Decimal("-1.10E+400"),
    uuid.UUID(int=5),
    {(1, uuid.UUID(int=1))},
    {frozenset({2}): set()},
    pathlib.Path("/a b/\udcff"),
    pathlib.PurePosixPath("a"),
    pathlib.PureWindowsPath("c:/a"),
]


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    with Daemons(tmp_path_factory.mktemp("control")) as daemons:
        daemons.scheduler()
        daemons.worker("--python-module", offered.__file__)
        with Client(daemons.file, timeout=PATIENCE) as opened:
            yield opened


def test_types_of_the_standard_library_travel(client):
    assert repr(client.submit(offered.echo, *VALUES).result(PATIENCE)[0]) == repr(tuple(VALUES))
    messages.send(VALUES, "types")
    assert repr(messages.receive("types", PATIENCE)) == repr(VALUES)
    with pytest.raises(TypeError, match="a Day cannot be sent"):
        client.submit(offered.echo, type("Day", (datetime.date,), {})(2020, 1, 2))


def test_exception_keeps_its_attributes(client):
    plain = VALUES[:8]  # Celery's serializer would change the keys of dicts
    for error, extra in (
        (offered.break_down.delay(plain).get(PATIENCE, propagate=False), plain),
        (client.submit(offered.break_down, VALUES).exception(PATIENCE), VALUES),
    ):
        assert type(error) is offered.Detailed
        assert str(error) == str(offered.Detailed(5, extra=None))
        assert (error.errno, error.filename, error.slotted) == (5, "a file", (1, b"\xff"))
        assert (repr(error.extra), error.lock) == (repr(extra), "range(0, 3)")


def test_large_attribute_is_cut_and_the_others_stay(client):
    error = offered.break_down.delay("é" * 10**6).get(PATIENCE, propagate=False)
    assert error.extra.strip("é") == "..."
    assert error.errno == 5
    assert "raise Detailed" in error.__notes__[-1]


def test_tasks_that_wait_for_tasks_end(client):
    results = [offered.fibonacci.delay(n) for n in range(8)]
    assert [result.get(PATIENCE) for result in results] == [0, 1, 1, 2, 3, 5, 8, 13]


def has_ended(pid):
    try:
        return ") Z " in pathlib.Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return True


@pytest.mark.parametrize("how", ["time limit", "terminate", "revoke, then terminate", "cancel"])
def test_stopped_task_takes_its_programs_along(client, tmp_path, how):
    path, limit = tmp_path / "pid", {"time_limit": 0.5} if how == "time limit" else {}
    if how == "cancel":
        result = client.submit(offered.run_program, str(path))
    else:
        result = offered.run_program.apply_async((str(path),), **limit)
    pid = int(until(lambda: path.exists() and path.read_text()))
    if how.startswith("revoke"):
        result.revoke()
    if how.endswith("terminate"):
        result.revoke(terminate=True)
    if how == "cancel":
        assert result.cancel()
        with pytest.raises(CancelledError):
            result.result(PATIENCE)
    else:
        with pytest.raises(exceptions.TimeLimitExceeded if limit else exceptions.TaskRevokedError):
            result.get(PATIENCE)
    until(lambda: has_ended(pid))
    assert offered.add.delay(1, 2).get(PATIENCE) == 3


def test_terminated_subtask_spares_the_task_whose_runner_it_shares(client, tmp_path):
    path = tmp_path / "runs"
    assert offered.give_up_on_subtask.delay(str(path)).get(PATIENCE) == 3
    assert len(path.read_text().split()) == 1
    until(lambda: has_ended(int((tmp_path / "runs-child").read_text())))


def test_failures_are_counted_after_the_runner_was_replaced(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        daemons.worker("--python-module", offered.__file__)
        with Client(daemons.file, timeout=PATIENCE) as own:
            assert offered.add.delay(1, 2).get(PATIENCE) == 3
            late = offered.run_program.apply_async((str(tmp_path / "pid"),), time_limit=0.1)
            late.get(PATIENCE, propagate=False)
            assert offered.add.delay(1, 2).get(PATIENCE) == 3
            failed = {row["name"]: row["failed"] for row in own.scheduler_info()["functions"]}
            assert failed[f"{offered.run_program.name}@celery"] == 1


def test_cancelled_call_spares_the_call_that_submitted_it(tmp_path):
    def parent(path):
        with open(path, "a") as file:
            file.write("x")
        stubborn = get_client().submit(lambda: (open(f"{path}-child", "w").close(), time.sleep(99)))
        while not pathlib.Path(f"{path}-child").exists():
            with contextlib.suppress(TimeoutError):
                stubborn.result(0.05)
        stubborn.cancel()
        return get_client().submit(abs, -3).result()

    with Client(n_workers=1, threads_per_worker=1, allow_pickle=True) as own:
        assert own.submit(parent, tmp_path / "runs").result(PATIENCE) == 3
    assert (tmp_path / "runs").read_text() == "x"
