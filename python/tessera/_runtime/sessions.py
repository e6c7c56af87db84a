# SPDX-License-Identifier: Apache-2.0
"""The session that arrays are made and computed in: this process's threads, until a client is open."""

import contextlib
import contextvars
import os
import threading
from collections.abc import Iterator
from typing import Any

from tessera import _core
from tessera._runtime import settings

# Set in a worker that allows pickle (engine/task/runner.h).
_WORKER_SCHEDULER = os.environ.get("TESSERA_RUNNER_SCHEDULER")

_embedded: list[_core.Session] = []
_own: list[_core.Session] = []
_temporary: set[_core.Session] = set()
_clients: list[_core.Session] = []
_inner: dict[tuple[int, int], _core.Session] = {}  # by thread, and by the depth of its calls
dispatchers: dict[_core.Session, Any] = {}  # which submit the calls of the open clients
_chosen = contextvars.ContextVar[_core.Session | None]("session", default=None)


_of_worker: list[_core.Session] = []
_opening = threading.Lock()


def _open(where: str | None) -> _core.Session:
    return _core.Session(where, threads=settings.threads(), **settings.memory_options())


def embedded() -> _core.Session:
    """The session of this process, or of the scheduler that TESSERA_SCHEDULER names."""
    if not _embedded:
        _embedded.append(_open(None))
    return _embedded[0]


def worker_address() -> str | None:
    """Return the scheduler of the worker that this process is or belongs to, if there is one."""
    if "TESSERA_RUNNER" in os.environ:
        return os.environ.get("TESSERA_SCHEDULER")
    return _WORKER_SCHEDULER


def of_worker() -> _core.Session:
    """Return the session of that scheduler."""
    if "TESSERA_RUNNER" in os.environ:
        return embedded()
    with _opening:
        if not _of_worker:
            _of_worker.append(_open(_WORKER_SCHEDULER))
    return _of_worker[0]


def local() -> _core.Session:
    """Return a session whose tasks run on threads of this process."""
    if _core.is_called_back():
        return of_thread()
    if not _own:
        is_remote = os.environ.get("TESSERA_SCHEDULER", "") not in ("", "embedded")
        _own.append(_open("embedded") if is_remote else embedded())
    return _own[0]


def of_thread() -> _core.Session:
    """Return a session for this thread alone, for work that tasks of other sessions may wait for."""
    key = threading.get_ident(), _core.call_back_depth()
    if key not in _inner:
        options = settings.memory_options()
        _inner[key] = _core.run_called_back(lambda: _core.Session("embedded", threads=1, **options))
    return _inner[key]


@contextlib.contextmanager
def temporary() -> Iterator[None]:
    """Return a context in which this thread uses an embedded session of its own."""
    with contextlib.closing(own := _core.Session("embedded", threads=1)), using(own):
        _temporary.add(own)
        try:
            yield
        finally:
            _temporary.discard(own)


def inner_of_thread() -> _core.Session | None:
    """Return the session whose tasks this thread runs, if a function on chunks has opened it."""
    return next((session for session in list(_inner.values()) if session.has_thread()), None)


def current() -> _core.Session:
    """The session of the client that was opened last and is open, else that of this process."""
    chosen = _chosen.get()
    if _core.is_called_back() and (_core.call_back_depth() or not chosen or is_local(chosen)):
        return of_thread()  # but a helper of a function on chunks may choose a client
    if chosen or _clients:
        return chosen or _clients[-1]
    # In a worker, only calls use the cluster. Its other threads may be waited for by tasks.
    is_call = _WORKER_SCHEDULER is not None and _core.request() is not None
    return of_worker() if is_call else embedded()


def for_calls() -> _core.Session:
    """The same, but a helper of a function on chunks submits calls like any other thread."""
    before = _core.set_helper(False)
    try:
        return current()
    finally:
        _core.set_helper(before)


@contextlib.contextmanager
def using(session: _core.Session) -> Iterator[None]:
    """Make `session` the current one for this thread, within a with-statement."""
    token = _chosen.set(session)
    try:
        yield
    finally:
        _chosen.reset(token)


def is_embedded() -> bool:
    """Whether threads of this process compute."""
    return is_local(current())


def is_local(session: _core.Session) -> bool:
    """Whether threads of this process run the tasks of `session`."""
    is_default = session in _embedded and os.environ.get("TESSERA_SCHEDULER", "") in (
        "",
        "embedded",
    )
    return is_default or session in (*_own, *_temporary, *_inner.values())


def clients() -> int:
    """How many are open."""
    return len(_clients)


def enter(session: _core.Session) -> None:
    """Makes `session` the current one."""
    _clients.append(session)


def leave(session: _core.Session) -> None:
    """Ends what enter() began, in whatever order clients are closed."""
    if session in _clients:
        _clients.remove(session)


def _forget() -> None:
    """A forked child has none of its parent's threads, so it gets sessions of its own."""
    _core.forked()
    _embedded.clear()
    _own.clear()
    _of_worker.clear()
    settings.fixed.clear()
    _inner.clear()
    _clients.clear()
    dispatchers.clear()
    _chosen.set(None)


os.register_at_fork(after_in_child=_forget)
