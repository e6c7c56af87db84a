# SPDX-License-Identifier: Apache-2.0
"""`app.control`: revoking and purging tasks, and looking at workers."""

from __future__ import annotations

import contextlib
import glob
import json
import os
import subprocess
import time
from typing import TYPE_CHECKING, Any

from tessera import messages
from tessera._runtime.programs import path_of
from tessera.celery import _current, _ids, _send, exceptions
from tessera.celery._execution import queues_of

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
    """Queries about the workers, as `app.control.inspect()` returns them.

    Parameters
    ----------
    destination : str or list of str, optional
        The names of the workers to ask. The default is all workers.
    timeout : float, default 1.0
        The seconds to wait for the scheduler, at least 1.

    Notes
    -----
    The answers come from the scheduler. Celery's other queries raise `NotSupported`.
    """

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
        """Find the workers that are connected.

        Returns
        -------
        dict or None
            `{"ok": "pong"}` by worker name, or None if there are no workers.
        """
        return self._each(lambda *unused: {"ok": "pong"})

    def registered(self) -> Any:
        """List the tasks that each worker can run.

        Returns
        -------
        dict or None
            The names of the tasks by worker name, or None if there are no workers.
        """
        return self._each(lambda told, *unused: told["tasks"])

    registered_tasks = registered

    def active_queues(self) -> Any:
        """List the queues that each worker serves.

        Returns
        -------
        dict or None
            Dicts with the key "name", by worker name, or None if there are no workers.
        """
        return self._each(lambda told, *unused: [{"name": name} for name in told["queues"]])

    def stats(self) -> Any:
        """Report the process ID and the concurrency of each worker.

        Returns
        -------
        dict or None
            Dicts with the keys "pid" and "pool", by worker name, or None if there are no workers.
        """

        def describe(told: Any, *unused: Any) -> Any:
            return {"pid": told["pid"], "pool": {"max-concurrency": told["concurrency"]}}

        return self._each(describe)

    def active(self) -> Any:
        """List the running tasks. Unlike in Celery, their arguments are not included.

        Returns
        -------
        dict or None
            Dicts with the keys "id", "name", "hostname" and "time_start", by worker name, or None
            if there are no workers.
        """

        def number_in_id(row: Any) -> int:
            number = int(row["id"], 16)
            return number if "@" in row["name"] else _ids.of_function(number)

        def describe(told: Any, name: str, status: Any) -> Any:
            return [
                {
                    "id": _ids.text_of(number_in_id(row)),
                    "name": row["name"].rsplit("@", 1)[0],
                    "hostname": name,
                    "time_start": time.time() - row["seconds"],
                }
                for row in status["tasks_running"]
                if row["worker"] == name
            ]

        return self._each(describe)

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            raise exceptions.NotSupported(f"inspect {name}")


class Control:
    """Commands for tasks and workers, available as `app.control`.

    Parameters
    ----------
    app : Celery
        The application.

    Notes
    -----
    Celery's other commands raise `NotSupported`.
    """

    def __init__(self, app: Any) -> None:
        self.app = app

    inspect = Inspect

    def revoke(
        self, task_id: Any, terminate: bool = False, signal: Any = None, **options: Any
    ) -> None:
        """Keep tasks from starting.

        Parameters
        ----------
        task_id : str or list of str
            The IDs of the tasks.
        terminate : bool, default False
            Whether to kill a task that has already started.
        signal : str or int, optional
            Only SIGTERM and SIGKILL are accepted, and both have the same effect.
        **options
            Other options have no effect and are logged.
        """
        for one in _send.listed(task_id):
            self.app.AsyncResult(one).revoke(terminate, signal, **options)

    def terminate(self, task_id: Any, signal: Any = None) -> None:
        """Revoke tasks, and kill those that have already started.

        Parameters
        ----------
        task_id : str or list of str
            The IDs of the tasks.
        signal : str or int, optional
            Only SIGTERM and SIGKILL are accepted, and both have the same effect.
        """
        self.revoke(task_id, True, signal)

    def purge(self, queues: Any = None) -> int:
        """Revoke all tasks that are waiting in queues.

        Parameters
        ----------
        queues : list of str, optional
            The names of the queues. The default is the application's queues.

        Returns
        -------
        int
            The number of tasks.

        Notes
        -----
        Unlike in Celery, this includes tasks that are waiting for their `eta`.
        """
        with contextlib.suppress(TimeoutError):  # the calls of this process arrive before it
            messages.lookup(PUBLISHED, 0)
        patterns = (f"*@{glob.escape(name)}" for name in queues or queues_of(self.app))
        return sum(int(ask("purge", "--function", one)["purged"]) for one in patterns)

    discard_all = purge

    def ping(self, destination: Any = None, timeout: float = 1.0) -> list[dict[str, Any]]:
        """Find the workers that are connected.

        Parameters
        ----------
        destination : str or list of str, optional
            The names of the workers to ask. The default is all workers.
        timeout : float, default 1.0
            The seconds to wait for the scheduler, at least 1.

        Returns
        -------
        list of dict
            One dict `{name: {"ok": "pong"}}` per worker.
        """
        return [{name: one} for name, one in (Inspect(destination, timeout).ping() or {}).items()]

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            raise exceptions.NotSupported(f"control {name}")
