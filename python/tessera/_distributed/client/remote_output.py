# SPDX-License-Identifier: Apache-2.0
"""Carries what `distributed.print` and `distributed.warn` are given on a worker to all clients.

Each client has a queue of messages. A table on the scheduler lists their names, and an open client
publishes under its name which files its output goes to. A worker sends to all of them and waits for
the replies, so the output appears before the result of its call. Since a killed client looks open,
a worker stops waiting for a client that is silent, and later stops sending to it.

All names start with `TABLE`, by which the scheduler can tell these messages from work.
"""

import builtins
import contextlib
import functools
import io
import logging
import os
import sys
import threading
import warnings
from concurrent.futures import CancelledError, ThreadPoolExecutor
from typing import Any, TextIO

from tessera import _core
from tessera._runtime import sessions, tickets
from tessera._serialize import pickling
from tessera._util import joining

TABLE = "tessera.output"
PATIENCE_SECONDS = 2.0  # for the replies of clients
CHECK_SECONDS = (0.05, 0.5, 5.0)  # between a new client's looks at the table
FAREWELL_SECONDS = 0.5  # a client is often closed after its scheduler
UNANSWERED_MAX = 1000  # messages from one process to one client
PIECE_CHARACTERS = 2**16  # of a text, in one message
GONE = (OSError, ValueError, RuntimeError, CancelledError)  # how a lost connection shows


def _file_of(stream: Any) -> str | None:
    """Identify an open file, so that two processes can tell whether they write to the same."""
    try:
        found = os.fstat(stream if type(stream) is int else stream.fileno())
    except AttributeError, OSError, ValueError:
        return None
    return f"{os.uname().nodename} {found.st_dev} {found.st_ino}"


def _ticket(home: _core.Session, how: str, name: str) -> tickets.Ticket:
    return tickets.Ticket(home, _core.ticket_open(home, how, name))


def _published(home: _core.Session, name: str) -> Any:
    ticket = _ticket(home, "lookup", name)
    return None if ticket.cancel() else ticket.outcome()


def _listeners(home: _core.Session) -> dict[str, Any]:
    """Return the files of the open clients, by the names of their queues."""
    names = _published(home, TABLE) or ()
    return {name: files for name in names if (files := _published(home, f"{name}:files"))}


class Listener:
    """The thread of a client that shows the messages."""

    def __init__(self, client: Any) -> None:
        self._dispatcher, self._home = client._dispatcher, client.session
        self._name, self._owner = f"{TABLE}:{os.urandom(16).hex()}", os.getpid()
        self._is_closed = False
        self._ticket = _ticket(self._home, "receive", self._name)
        _core.post(self._home, f"{self._name}:files", [_file_of(1), _file_of(2)], True)
        self._join()
        self._thread = threading.Thread(target=self._run, name="tessera-output", daemon=True)
        self._thread.start()

    def _join(self) -> None:
        """Add this client to the table. It is repeated, since another may write at the same time."""
        if self._name not in (_published(self._home, TABLE) or ()):
            _core.post(self._home, TABLE, [*{*_listeners(self._home), self._name}], True)

    def _show(self, kind: str, text: str, detail: Any) -> None:
        if kind == "print":
            builtins.print(text, end="", file=sys.stderr if detail else sys.stdout, flush=True)
        elif self._dispatcher.may_pickle():
            message, category = pickling.loads(detail)
            warnings.warn(message, category, stacklevel=1)
        else:
            warnings.warn(text, stacklevel=1)

    def _run(self) -> None:
        checks = iter(CHECK_SECONDS)
        with contextlib.suppress(*GONE):
            while not self._is_closed:
                seconds = next(checks, None)
                has_message = tickets.wait_for_any([self._ticket], seconds)
                if seconds is not None:
                    self._join()
                if not has_message:
                    continue
                reply_to, *message = self._ticket.outcome()
                try:
                    self._show(*message)
                except Exception:  # such as a warning that a filter turns into an error
                    logging.getLogger("tessera").exception("a worker's output cannot be shown")
                self._ticket = _ticket(self._home, "receive", self._name)
                _core.post(self._home, reply_to, True, False)

    def close(self) -> None:
        """Stop listening. The thread ends when the client's session is closed, at the latest."""
        if os.getpid() != self._owner or self._is_closed:
            return
        self._is_closed, ticket = True, self._ticket
        _core.ticket_cancel(ticket.handle)
        if (cluster := self._dispatcher.cluster) is not None and not cluster._finalizer.alive:
            return
        with contextlib.suppress(*GONE):
            if tickets.wait_for_any([ticket], FAREWELL_SECONDS):  # or else the scheduler is gone
                _core.post(self._home, f"{self._name}:files", None, True)

    def wait(self) -> None:
        """Wait for the thread, which Python's exit could otherwise end while it locks the session."""
        if self._thread is not threading.current_thread():
            joining.join(self._thread, PATIENCE_SECONDS)


class _Receiver:
    """One client, as a process of a worker knows it."""

    def __init__(self, home: _core.Session, name: str) -> None:
        self._home, self._name = home, name
        self._replies = f"{name}:{os.urandom(8).hex()}"
        self._reply, self._unanswered = _ticket(home, "receive", self._replies), 0
        self._is_silent = False

    def send(self, message: tuple[Any, ...]) -> None:
        self._is_silent = self._is_silent and not tickets.wait_for_any([self._reply], 0)
        if not self._is_silent or self._unanswered < UNANSWERED_MAX:
            _core.post(self._home, self._name, (self._replies, *message), False)
            self._unanswered += 1

    def has_shown(self, deadline: tickets.Deadline) -> bool:
        """Wait until the client has answered all messages, unless it is known to be silent."""
        while self._unanswered and not self._is_silent:
            if tickets.wait_for_any([self._reply], deadline.left()):
                self._reply = _ticket(self._home, "receive", self._replies)
                self._unanswered -= 1
            else:
                self._is_silent = True
        return not self._unanswered

    def close(self) -> None:
        _core.ticket_cancel(self._reply.handle)


class _Sender:
    """It has its own thread and connection, which a function on chunks may wait for."""

    def __init__(self, address: str) -> None:
        self._address, self.thread = address, ThreadPoolExecutor(1, "tessera-output")
        self._receivers: dict[str, _Receiver] = {}

    @functools.cached_property
    def _home(self) -> _core.Session:
        return _core.Session(self._address)

    def send(self, messages: list[tuple[Any, ...]]) -> set[str]:
        """Return the files of the clients that have shown the messages."""
        listeners = _listeners(self._home)
        for name in self._receivers.keys() - listeners.keys():
            self._receivers.pop(name).close()
        for name in listeners:
            if name not in self._receivers:
                self._receivers[name] = _Receiver(self._home, name)
            for message in messages:
                self._receivers[name].send(message)
        deadline = tickets.Deadline(PATIENCE_SECONDS)
        shown = [name for name, one in self._receivers.items() if one.has_shown(deadline)]
        return {file for name in shown for file in listeners[name] if file is not None}


_sender_for = functools.cache(_Sender)
os.register_at_fork(after_in_child=_sender_for.cache_clear)


def _is_shown(address: str, messages: list[tuple[Any, ...]], stream: Any) -> bool:
    """Send messages, and return whether a client has shown them where `stream` would."""
    sender = _sender_for(address)
    try:
        return _file_of(stream) in sender.thread.submit(sender.send, messages).result()
    except GONE as error:
        logging.getLogger("tessera").warning("output cannot be sent to the clients: %s", error)
        return False


def print(
    *args: Any,
    sep: str | None = " ",
    end: str | None = "\n",
    file: TextIO | None = None,
    flush: bool = False,
) -> None:
    """Print like the built-in function. On a worker, all clients print the text too.

    Parameters
    ----------
    *args
        The objects to print.
    sep, end : str, optional
        The text between the objects, and after the last one.
    file : text file, optional
        Where to print. On a worker, it must be `sys.stdout` or `sys.stderr`.
    flush : bool, default False
        Whether to flush the file. The clients always do.
    """
    if (address := sessions.worker_address()) is None:
        builtins.print(*args, sep=sep, end=end, file=file, flush=flush)
        return
    if file not in (None, sys.stdout, sys.stderr):
        raise TypeError(f"print: on a worker, file must be sys.stdout or sys.stderr, not {file!r}")
    builtins.print(*args, sep=sep, end=end, file=(buffer := io.StringIO()))
    text, is_error = buffer.getvalue(), file is not None and file is sys.stderr
    escaped = text.encode(errors="backslashreplace").decode()
    starts = range(0, len(escaped), PIECE_CHARACTERS)
    pieces = [("print", escaped[at : at + PIECE_CHARACTERS], is_error) for at in starts]
    if not (pieces and _is_shown(address, pieces, file or sys.stdout)):
        builtins.print(text, end="", file=file, flush=flush)


def warn(
    message: str | Warning,
    category: type[Warning] | None = UserWarning,
    stacklevel: int = 1,
    source: Any = None,
) -> None:
    """Issue a warning like `warnings.warn`. On a worker, all clients issue it too.

    Parameters
    ----------
    message : str or Warning
        The warning.
    category : type, default UserWarning
        Its class, if `message` is text.
    stacklevel : int, default 1
        As for `warnings.warn`. The clients ignore it.
    source : object, optional
        As for `warnings.warn`. The clients ignore it.
    """
    if (address := sessions.worker_address()) is not None:
        pickled = pickling.dumps((message, category))
        if _is_shown(address, [("warn", str(message)[:PIECE_CHARACTERS], pickled)], sys.stderr):
            return
    warnings.warn(message, category, stacklevel + 1, source)
