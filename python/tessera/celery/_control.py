# SPDX-License-Identifier: Apache-2.0
"""`app.control`: revoking and purging tasks, and looking at workers."""

from __future__ import annotations

import contextlib
import glob
import json
import os
import subprocess
import time
from typing import Any

from tessera import messages
from tessera._programs import path_of
from tessera.celery import _current, _ids, _send, exceptions
from tessera.celery._offers import queues_of

PUBLISHED = "celery-worker/"  # with its name, where a worker publishes what it serves


def ask(*words: str, seconds: float = 5) -> Any:
    """Return what a command of `tessera` prints about the scheduler that calls go to."""
    command = [path_of("tessera"), *words, "--json", f"--timeout={seconds}s"]
    environment = os.environ | {"TESSERA_SCHEDULER": _current.scheduler() or ""}
    done = subprocess.run(command, capture_output=True, text=True, check=False, env=environment)
    if done.returncode != 0:
        raise exceptions.OperationalError(done.stderr.strip())
    return json.loads(done.stdout)


class Inspect:
    """Each method returns a dict by the names of the workers, or None if there are none."""

    def __init__(self, destination: Any = None, timeout: float = 1.0) -> None:
        self._wanted, self._seconds = _send.listed(destination), max(timeout, 1.0)

    def _each(self, answer: Any) -> dict[str, Any] | None:
        status, found = ask("status", seconds=self._seconds), {}
        for name in (row["name"] for row in status["workers"]):
            if name in (self._wanted or [name]):
                with contextlib.suppress(TimeoutError):  # it is a worker of another kind
                    found[name] = answer(messages.lookup(PUBLISHED + name, 0), name, status)
        return found or None

    def ping(self) -> Any:
        return self._each(lambda *unused: {"ok": "pong"})

    def registered(self) -> Any:
        return self._each(lambda told, *unused: told["tasks"])

    registered_tasks = registered

    def active_queues(self) -> Any:
        return self._each(lambda told, *unused: [{"name": name} for name in told["queues"]])

    def stats(self) -> Any:
        def describe(told: Any, *unused: Any) -> Any:
            return {"pid": told["pid"], "pool": {"max-concurrency": told["concurrency"]}}

        return self._each(describe)

    def active(self) -> Any:
        """The running tasks, without their arguments."""

        def describe(told: Any, name: str, status: Any) -> Any:
            return [
                {
                    "id": _ids.text_of(int(row["id"], 16)),
                    "name": row["name"].rpartition("@")[0],
                    "hostname": name,
                    "time_start": time.time() - row["seconds"],
                }
                for row in status["tasks_running"]
                if row["worker"] == name
            ]

        return self._each(describe)

    def __getattr__(self, name: str) -> Any:
        raise exceptions.NotSupported(f"inspect {name}")


class Control:
    def __init__(self, app: Any) -> None:
        self.app = app

    inspect = Inspect

    def revoke(
        self, task_id: Any, terminate: bool = False, signal: Any = None, **options: Any
    ) -> None:
        """Revoke one task, or a list of them."""
        for one in _send.listed(task_id):
            self.app.AsyncResult(one).revoke(terminate, signal, **options)

    def terminate(self, task_id: Any, signal: Any = None) -> None:
        self.revoke(task_id, True, signal)

    def purge(self, queues: Any = None) -> int:
        """Drop the tasks that wait in the application's queues, and return their number."""
        with contextlib.suppress(TimeoutError):  # the calls of this process arrive before it
            messages.lookup(PUBLISHED, 0)
        patterns = (f"*@{glob.escape(name)}" for name in queues or queues_of(self.app))
        return sum(int(ask("purge", "--function", one)["purged"]) for one in patterns)

    discard_all = purge

    def ping(self, destination: Any = None, timeout: float = 1.0) -> list[dict[str, Any]]:
        return [{name: one} for name, one in (Inspect(destination, timeout).ping() or {}).items()]

    def __getattr__(self, name: str) -> Any:
        raise exceptions.NotSupported(f"control {name}")
