# SPDX-License-Identifier: Apache-2.0
"""`tessera cancel` and `tessera purge`, on real daemons."""

import json
import os
from concurrent.futures import CancelledError

import pytest
import tessera.array as da
from by_name import app, id_in_queue, step
from daemons import PATIENCE, Daemons, until
from tessera import _core
from tessera.distributed import Client
from tessera.messages import receive, send

MODULE = """
import os, time

def hold(path):
    with open(path + ".new", "w") as file:
        file.write(str(os.getpid()))
    os.rename(path + ".new", path)
    while os.path.exists(path):
        time.sleep(0.01)
    return "released"
"""


@pytest.fixture
def idle(tmp_path):
    """A scheduler with a journal and no workers."""
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--journal", tmp_path / "journal")
        with Client(daemons.file, timeout=PATIENCE) as daemons.client:
            yield daemons


def waiting(daemons):
    return {row["name"]: row["waiting"] for row in daemons.status()["functions"] if row["waiting"]}


def test_cancel_ends_one_job_and_tells_its_client(idle):
    first = idle.client.compute(da.ones(4).sum())
    (job,) = until(lambda: idle.status()["jobs"])
    with Client(idle.file, timeout=PATIENCE, set_as_default=False) as other:
        second = other.compute(da.ones(5).sum())
        until(lambda: len(idle.status()["jobs"]) == 2)
        assert idle.tessera("cancel", job["id"]) == "cancelled 1 job\n"
        with pytest.raises(CancelledError, match="cancelled with `tessera cancel`"):
            first.result(PATIENCE)
        assert "already ended" in idle.run("tessera", "cancel", "--job", job["id"]).stderr
        idle.worker()
        assert second.result(PATIENCE) == 5


def test_purge_drops_matching_tasks_and_spares_messages(idle):
    second = (step("a@celery") | step("b@celery"))()
    dropped = [second.parent, second, app.send_task("a@celery", countdown=999)]
    assert app.send_task("a").id
    send(7, "box@celery")
    assert json.loads(idle.tessera("purge", "--function=*@celery", "--json")) == {"purged": 3}
    assert [one.state for one in dropped] == 3 * ["REVOKED"]
    assert waiting(idle) == {"a": 1}
    assert idle.tessera("purge") == "purged 1 task\n"
    assert receive("box@celery", PATIENCE) == 7


def test_a_restart_brings_nothing_back(idle):
    future = idle.client.compute(da.ones(4).sum())
    task = app.send_task("a")
    until(lambda: idle.status()["jobs"] and waiting(idle))
    assert idle.tessera("cancel", "--all", "--error=no luck") == "cancelled 1 job and 1 task\n"
    assert "no luck" in str(future.exception(PATIENCE))
    assert "no luck" in str(task.get(PATIENCE, propagate=False))
    assert app.send_task("purged").id and app.send_task("kept").id
    idle.tessera("purge", "--function=p*")
    idle.started[0].kill()
    idle.started[0].wait()
    idle.scheduler("--journal", idle.room / "journal")
    assert (waiting(idle), idle.status()["jobs"]) == ({"kept": 1}, [])


def test_cancel_terminates_a_running_task_and_purge_does_not(idle):
    (idle.room / "holding.py").write_text(MODULE)
    idle.worker("--python-module", idle.room / "holding.py")
    paths = [idle.room / name for name in "abc"]
    results = [app.send_task("holding.hold", (str(path),)) for path in paths]
    until(paths[0].exists)
    assert idle.tessera("cancel", id_in_queue(results[0])) == "cancelled 1 task\n"
    until(lambda: not os.path.exists(f"/proc/{paths[0].read_text()}"))
    until(paths[1].exists)
    assert idle.tessera("purge") == "purged 1 task\n"
    paths[1].unlink()
    assert results[1].get(PATIENCE) == "released"
    assert [one.state for one in results] == ["REVOKED", "SUCCESS", "REVOKED"]
    last = app.send_task("holding.hold", (str(paths[2]),))
    until(paths[2].exists)
    _core.ticket_cancel(last._handle)  # as tess_ticket_cancel(), which lets the function go on
    until(last.ready)
    assert last.state == "REVOKED"
    assert idle.tessera("cancel", "--function=other.*") == "cancelled 0 tasks\n"
    assert idle.tessera("cancel", "--all") == "cancelled 0 jobs and 1 task\n"
    until(lambda: not os.path.exists(f"/proc/{paths[2].read_text()}"))


def test_mistakes_end_nothing(idle):
    assert app.send_task("a").id
    for words, text in ((["9"], "no job 9"), (["--task", 16 * "f"], "no task " + 16 * "f")):
        done = idle.run("tessera", "cancel", *words, "--timeout", PATIENCE)
        assert done.returncode == 1
        assert text in done.stderr
    for line in (
        "cancel",
        "cancel 0",
        "cancel 1 2",
        "cancel 1 --all",
        "cancel --task=12",
        "cancel --function=",
        "purge --job=1",
        "purge --function=b --function=a",
        "status --all",
    ):
        assert idle.run("tessera", *line.split()).returncode == 2, line
    assert waiting(idle) == {"a": 1}
