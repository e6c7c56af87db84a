# SPDX-License-Identifier: Apache-2.0
"""The child processes of a compute with `scheduler="processes"`.

The compute runs as it does on threads, but a thread sends each call to a child and waits for it.
Children start when they are needed, and end with the compute. Each has an unnamed pair of sockets,
which no other process can reach. Functions of the main program travel by value, so a child does not
import that program.
"""

import contextlib
import multiprocessing
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Callable
from concurrent.futures.process import BrokenProcessPool
from typing import Any

from tessera._graph.processes.child import Message, packed, prepare, receive, send, serve
from tessera._serialize import failures, pickling

EXIT_SECONDS = 5.0  # for the exit handlers and the threads of a child

# Ctrl-C reaches all processes of a terminal, but the parent decides what happens.
START = f"""\
import signal, sys
signal.signal(signal.SIGINT, lambda *_: None)
descriptor, sys.path[:] = int(sys.argv[1]), sys.argv[2:]
from {serve.__module__} import serve
serve(descriptor)
"""


class _Child:
    def __init__(self) -> None:
        environment = dict(os.environ)
        if environment.get("PYTHONHASHSEED", "random") == "random":
            environment["PYTHONHASHSEED"] = "1"  # tasks divide their items by hashes
        flags = subprocess._args_from_interpreter_flags()  # type: ignore[attr-defined]
        paths = [path for path in sys.path if isinstance(path, str)]
        self._channel, other = socket.socketpair()
        self._channel.settimeout(None)
        with other, contextlib.ExitStack() as undo:
            undo.enter_context(self._channel)
            self._process = subprocess.Popen(
                [sys.executable, *flags, "-c", START, str(other.fileno()), *paths],
                stdin=subprocess.DEVNULL,
                pass_fds=[other.fileno()],
                env=environment,
            )
            undo.pop_all()
        self.is_new = True

    def ask(self, message: Message) -> Message:
        try:
            send(self._channel, message)
            return receive(self._channel)
        except EOFError, OSError:
            self.wait()
            raise BrokenProcessPool(
                f"compute: a child process ended with the status {self._process.returncode} while "
                "it ran a task"
            ) from None

    def dismiss(self) -> None:
        with contextlib.suppress(OSError):  # it is closed already
            self._channel.shutdown(socket.SHUT_RDWR)

    def kill(self) -> None:
        self._process.kill()
        self.dismiss()

    def wait(self, seconds: float = EXIT_SECONDS) -> None:
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(seconds)
        finally:
            self._process.kill()
            self._process.wait()

    def close(self) -> None:
        self._channel.close()


def _packed(function: Callable[..., Any], args: Any, keywords: Any) -> Message:
    try:
        return packed((function, args, keywords))
    except Exception as error:
        error.add_note('With scheduler="processes", functions and their arguments are pickled.')
        raise


def _result(answer: Message) -> Any:
    value, failure = pickling.loads(answer[0], apart=answer[1:])
    if failure is not None:
        raise failures.rebuild(failure)
    return value


class Processes:
    """At most `count` children. They exist only inside with-statements, which may be nested."""

    def __init__(self, count: int, initializer: Callable[[], Any] | None) -> None:
        self._count, self._initializer = count, initializer
        self._changed = threading.Condition()
        self._idle: list[_Child] = []
        self._busy: set[_Child] = set()
        self._depth = 0
        self._is_open = False

    def __enter__(self) -> None:
        with self._changed:
            self._is_open = self._is_open or self._depth == 0
            self._depth += 1

    def __exit__(self, *unused: object) -> None:
        with self._changed:
            self._depth -= 1
            if self._depth > 0:
                return
            idle, self._idle = self._idle, []
            self.abort()
        with contextlib.ExitStack() as ending:
            for child in idle:
                child.dismiss()
                ending.callback(child.close)
                ending.callback(child.wait)

    def abort(self) -> None:
        """End the running calls, and accept no more."""
        with self._changed:
            self._is_open = False
            self._changed.notify_all()
            for child in self._busy:
                child.kill()
            for child in self._busy:
                child.wait()

    def _take(self) -> _Child:
        with self._changed:
            self._changed.wait_for(lambda: len(self._busy) < self._count or not self._is_open)
            if not self._is_open:
                raise RuntimeError("the compute has ended")
            self._busy.add(child := self._idle.pop() if self._idle else _Child())
            return child

    def _give_back(self, child: _Child, is_sound: bool) -> None:
        with self._changed:
            self._busy.remove(child)
            self._changed.notify()
            if is_sound and self._is_open:
                self._idle.append(child)
                return
            child.wait(0)
            child.close()

    def call(self, function: Callable[..., Any], /, *args: Any, **keywords: Any) -> Any:
        """Call a function in a child, and return its result or raise its exception."""
        message = _packed(function, args, keywords)
        child, answer = self._take(), None
        try:
            if child.is_new:
                child.is_new = False
                authkey = bytes(multiprocessing.current_process().authkey)
                _result(child.ask(_packed(prepare, (sys.argv, authkey, self._initializer), {})))
            answer = child.ask(message)
        finally:
            self._give_back(child, is_sound=answer is not None)
        return _result(answer)
