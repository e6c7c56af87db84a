# SPDX-License-Identifier: Apache-2.0
"""The process of `tessera -A APP worker`. It starts a tessera-worker, and a scheduler if needed.

Without TESSERA_SCHEDULER, the workers of one user on one machine share a lock. Whoever has it runs
the machine's scheduler, unless one is there. That scheduler keeps a journal, so tasks and results
outlive it, and the next worker that gets the lock goes on with them.
"""

import ctypes
import datetime
import fcntl
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
from typing import Any

from tessera import messages
from tessera._runtime import clock as _clock
from tessera._runtime.programs import path_of
from tessera.celery import _control, _current, _startup, exceptions, signals
from tessera.celery._request import VARIABLE_OF_HOSTNAME

LOOK_SECONDS = 0.05
PROBE_SECONDS = 1.0
STOP_SECONDS = 2.0
FAILURES_MAX = 3  # of the scheduler, which is started again whenever it is killed
YEAR_SECONDS = 365 * 86400
PR_SET_PDEATHSIG = 1


def _start(words: list[str], **variables: str) -> subprocess.Popen[bytes]:
    """Start a program that gets SIGTERM when this process dies, and no signal of the terminal."""
    prctl = ctypes.CDLL(None).prctl
    return subprocess.Popen(
        words,
        stdin=subprocess.DEVNULL,
        env={"TESSERA_PYTHON": sys.executable, **os.environ, **variables},
        start_new_session=True,
        preexec_fn=lambda: prctl(PR_SET_PDEATHSIG, int(signal.SIGTERM)),  # noqa: PLW1509
    )


def _stop(process: subprocess.Popen[bytes] | None) -> None:
    while process is not None and process.poll() is None:
        process.terminate()
        _clock.wait_until(lambda: process.poll() is not None, STOP_SECONDS)


def _status(seconds: float) -> Any:
    try:
        return _control.ask("status", seconds=seconds)
    except exceptions.OperationalError:
        return None


class Keeper:
    """Runs this machine's scheduler for as long as no other process does."""

    def __init__(self, expires: Any) -> None:
        state = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
        self._workdir = pathlib.Path(state, "tessera-queue", os.uname().nodename)
        self._workdir.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._lock = os.open(self._workdir / "lock", os.O_WRONLY | os.O_CREAT, 0o600)
        is_span = isinstance(expires, datetime.timedelta)
        self._lease = (expires.total_seconds() if is_span else expires) or YEAR_SECONDS
        self._probed, self._failures = -PROBE_SECONDS, 0
        self.process: subprocess.Popen[bytes] | None = None

    def look(self) -> None:
        is_running = self.process is not None and self.process.poll() is None
        if is_running or time.monotonic() < self._probed + PROBE_SECONDS:
            return
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return
        if _status(0.1) is not None:
            self._failures = 0
        else:
            self._failures += self.process is not None and self.process.returncode > 0
            if self._failures == FAILURES_MAX:
                raise exceptions.OperationalError(
                    "the scheduler cannot start; see its output above"
                )
            flags = [f"--journal={self._workdir}", f"--result-lease={self._lease:.3f}s"]
            self.process = _start([path_of("tessera-scheduler"), *flags, "--log-level=warning"])
        self._probed = time.monotonic()


class Supervisor:
    def __init__(self, app: Any, options: dict[str, Any]) -> None:
        self.app, self.hostname, self._options = app, options["name"], options
        self._signals = 0
        self._keeper = None if _current.scheduler() else Keeper(app.conf.result_expires)
        self._tasks = sorted(name for name in app.tasks if not name.startswith("celery."))

    def _greet(self) -> None:
        options = self._options
        lines = [f"{self.hostname}: concurrency {options['concurrency']}", "[queues]"]
        lines += [f"  . {name}" for name in options["queues"]]
        print(*lines, "[tasks]", *(f"  . {name}" for name in self._tasks), sep="\n", flush=True)

    def _start_worker(self) -> subprocess.Popen[bytes]:
        options = self._options
        words = [path_of("tessera-worker"), f"--name={self.hostname}", "--log-level=warning"]
        words += [
            f"--nthreads={options['concurrency']}",
            f"--memory-limit={options['memory_limit']}",
        ]
        variables = {_startup.VARIABLE: json.dumps(options), VARIABLE_OF_HOSTNAME: self.hostname}
        return _start([*words, f"--python-module={_startup.__name__}"], **variables)

    def _has_joined(self) -> bool:
        status = _status(0.1)
        if status is None or all(row["name"] != self.hostname for row in status["workers"]):
            return False
        told = {key: self._options[key] for key in ("queues", "concurrency")}
        told |= {"tasks": self._tasks, "pid": os.getpid()}
        messages.publish(told, _control.PUBLISHED + self.hostname)
        print(f"{self.hostname} ready.", flush=True)
        signals.worker_ready.send(self)
        return True

    def _note_signal(self, number: int, frame: Any) -> None:
        self._signals += 2 if number == signal.SIGQUIT else 1

    def run(self, beat: list[str] | None) -> int:
        """Serve until a signal comes. The first lets running tasks end, and a second one does not."""
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT):
            signal.signal(number, self._note_signal)
        self._greet()
        worker, clock, is_ready, passed = self._start_worker(), None, False, 0
        try:
            while worker.poll() is None:
                if self._keeper is not None:
                    self._keeper.look()
                if not is_ready and (is_ready := self._has_joined()) and beat:
                    clock = _start(beat)
                if passed < self._signals:
                    how = "Cold" if passed else "Warm"
                    print(f"worker: {how} shutdown", flush=True)
                    signals.worker_shutting_down.send(
                        self.hostname, sig="SIGTERM", how=how, exitcode=0
                    )
                    _stop(clock)
                    worker.terminate()
                    passed += 1
                time.sleep(LOOK_SECONDS)
            signals.worker_shutdown.send(self)
        finally:
            for process in (clock, worker, getattr(self._keeper, "process", None)):
                _stop(process)
        return 0 if passed else max(worker.returncode, 0) or 1
