# SPDX-License-Identifier: Apache-2.0
"""Daemons that are children of this process, and end with it."""

import contextlib
import fcntl
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import weakref
from typing import IO

from tessera._distributed.cluster import janitor
from tessera._runtime import clock
from tessera._runtime.fsspec_config import worker_variables
from tessera._runtime.programs import path_of
from tessera._serialize.pickling import STDERR_VARIABLE

GRACE_SECONDS = 1.0
THREADS_GRACE_SECONDS = 4.0  # as in Dask, and in worker/loop/interpreter.h
STOP_SECONDS = 10.0

# Runs a program until this shell's standard input ends, which it does when the process that started
# it is gone, however that died. SIGINT of the terminal does not reach a session of its own. The
# shell ends with the program, and with its exit status.
KEEPER = (
    '"$@" </dev/null & program=$!; trap "" TERM; exec 3<&0; '
    '{ read -r nothing <&3; kill -TERM "$program"; } 2>/dev/null & '
    'wait "$program"; status=$?; kill -KILL "$!" 2>/dev/null; wait "$!" 2>/dev/null; exit "$status"'
)

# Waits for the same end of its input, and then runs a program with the last line that it has read.
JANITOR = 'while read -r line; do last=$line; done; exec "$@" "$last"'

PASSED_FD_MIN = 20  # above the descriptors that a worker gives to its runners


def import_paths() -> dict[str, str]:
    """Workers import the modules that pickles name from the same places as this process."""
    is_same_python = os.environ.get("TESSERA_PYTHON", sys.executable) == sys.executable
    installed = (f"{sys.prefix}/lib", f"{sys.base_prefix}/lib")
    own = [path for path in map(os.path.abspath, sys.path) if not path.startswith(installed)]
    return {"PYTHONPATH": os.pathsep.join(own)} if is_same_python else {}


def _input_of(shell: subprocess.Popen[bytes]) -> IO[bytes]:
    assert shell.stdin is not None
    _PIPES.add(shell.stdin)
    return shell.stdin


def _is_interrupted() -> bool:
    """Whether the program is handling Ctrl-C, or exits because of it."""
    is_exiting = not threading.main_thread().is_alive()
    error = getattr(sys, "last_value", None) if is_exiting else sys.exception()
    return isinstance(error, KeyboardInterrupt)


class Daemon:
    """A program that goes when this process does."""

    def __init__(
        self, words: list[str], workdir: str, variables: dict[str, str], *, is_silent: bool
    ) -> None:
        name = words[0]
        environment = {"TESSERA_PYTHON": sys.executable, **os.environ}
        environment = worker_variables() | environment
        paths = [one["PYTHONPATH"] for one in (variables, import_paths()) if "PYTHONPATH" in one]
        environment |= variables | ({"PYTHONPATH": os.pathsep.join(paths)} if paths else {})
        environment["XDG_RUNTIME_DIR"] = workdir
        with (
            open(pathlib.Path(workdir, f"{name}.log"), "ab") as log,
            contextlib.ExitStack() as stack,
        ):
            passed = []
            if name == "tessera-worker":  # warnings and the program's functions print where it does
                with contextlib.suppress(OSError):  # it has no standard error
                    passed.append(fcntl.fcntl(2, fcntl.F_DUPFD_CLOEXEC, PASSED_FD_MIN))
                    stack.callback(os.close, passed[0])
                    environment |= {STDERR_VARIABLE: str(passed[0]), "PYTHONUNBUFFERED": "1"}
            self._shell = subprocess.Popen(
                ["/bin/sh", "-c", KEEPER, "sh", path_of(name), *words[1:]],
                stdin=subprocess.PIPE,
                stdout=None if passed and "--allow-pickle" in words else log,
                stderr=log if is_silent else None,
                env=environment,
                pass_fds=passed,
                start_new_session=True,
            )
        self.words = words
        self.is_patient = True  # a worker may finish its calls when it is asked to stop
        self.is_retired = False  # it has left its cluster, but may still finish its calls
        self.session, self._input = self._shell.pid, _input_of(self._shell)

    def ask_to_stop(self) -> None:
        self._input.close()

    @property
    def exit_status(self) -> int | None:
        """None while the program runs."""
        return self._shell.poll()

    def _has_ended(self) -> bool:
        return self.exit_status is not None

    def hurry(self, asked: float) -> None:
        """End the calls of a worker after their grace period, which began at the time `asked`."""
        is_long = "--run-calls=threads" in self.words and not _is_interrupted()
        end = asked + (THREADS_GRACE_SECONDS if is_long else GRACE_SECONDS)
        if not clock.wait_until(self._has_ended, end - clock.now()):
            os.killpg(self._shell.pid, signal.SIGTERM)  # the second signal

    def wait(self) -> None:
        if not clock.wait_until(self._has_ended, STOP_SECONDS):
            janitor.kill_sessions([self.session])
            self._shell.wait()


class WorkDirectory:
    """A private directory and the daemons that use it. Both are removed if this process is killed."""

    def __init__(self, parent: str | None = None) -> None:
        self.path = tempfile.mkdtemp(prefix=".tessera-" if parent else "tessera-", dir=parent)
        self.daemons: list[Daemon] = []
        self.variables: dict[str, str] = {}  # for the daemons that are started from now on
        self.owner = os.getpid()
        self._commands: list[list[str]] = []
        self._sockets: list[str] = []
        self._lock = threading.RLock()
        self._janitor = subprocess.Popen(
            ["/bin/sh", "-c", JANITOR, "sh", sys.executable, "-I", "-S", janitor.__file__],
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        self._orders = _input_of(self._janitor)
        self._instruct()

    def _instruct(self) -> None:
        sessions = [daemon.session for daemon in self.daemons]
        orders = {"sessions": sessions, "commands": self._commands, "directory": self.path}
        rest = json.dumps(orders | {"sockets": self._sockets}).encode() + b"\n"
        with self._lock, contextlib.suppress(BrokenPipeError):  # somebody has killed the janitor
            while rest and not self._orders.closed:
                rest = rest[self._orders.write(rest) :]

    def run_if_killed(self, commands: list[list[str]]) -> None:
        """Set the commands that are run if this process ends without close()."""
        if commands != self._commands:
            self._commands = commands
            self._instruct()

    def note_sockets(self) -> None:
        """Have the sockets of this process's sessions removed too."""
        if os.getpid() == self.owner:
            self._sockets = janitor.sockets_of([self.owner])
            self._instruct()

    def check_owner(self, method: str) -> None:
        if os.getpid() != self.owner:
            raise RuntimeError(f"{method}: only the process that made the cluster can change it")

    def start(self, words: list[str], *, is_silent: bool) -> Daemon:
        self.daemons.append(Daemon(words, self.path, self.variables, is_silent=is_silent))
        self._instruct()
        return self.daemons[-1]

    def stop(self, daemon: Daemon) -> None:
        self.daemons.remove(daemon)
        daemon.ask_to_stop()
        daemon.wait()
        self._instruct()

    def _end_calls(self) -> None:
        """The workers stop together, so that none starts calls while another is waited for."""
        workers = [daemon for daemon in self.daemons if not daemon.is_patient]
        for daemon in workers:
            daemon.ask_to_stop()
        asked = clock.now()
        for daemon in workers:
            daemon.hurry(asked)

    def close(self) -> None:
        """The scheduler is the last to stop, so that workers take their leave of it."""
        if os.getpid() != self.owner:
            return
        self._end_calls()
        while self.daemons:
            self.stop(self.daemons[-1])
        shutil.rmtree(self.path, ignore_errors=True)
        self._janitor.kill()
        self._janitor.wait()
        self._orders.close()


def _let_go() -> None:
    """A forked child closes its ends of the pipes, which would keep its parent's daemons alive."""
    for pipe in _PIPES:
        pipe.close()


_PIPES = weakref.WeakSet[IO[bytes]]()
os.register_at_fork(after_in_child=_let_go)
