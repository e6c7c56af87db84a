# SPDX-License-Identifier: Apache-2.0
"""Marks the threads that a function on chunks may wait for.

Such a *helper* cannot compute in the session that runs the function, because all threads of that
session may be waiting too. While any function on chunks runs, it therefore computes in a session
of its own, as the function does. At other times it is an ordinary thread.

Python does not record who has started a thread, so the two methods that hand work to another thread
are wrapped. A thread is a helper for all its life if a function or a helper has started it. A thread
of a pool is one only while it runs a call that they have submitted.
"""

import functools
import importlib
import threading
from collections.abc import Callable
from typing import Any

from tessera import _core
from tessera._util import imports, scoped


class _Thread(threading.local):
    is_submitting = False


_thread = _Thread()


def _as_helper(function: Callable[..., Any], /, *args: Any, **keywords: Any) -> Any:
    before = _core.set_helper(True)
    try:
        return function(*args, **keywords)
    finally:
        _core.set_helper(before)


def _run(thread: threading.Thread, usual: Callable[[], object]) -> None:
    vars(thread).pop("run", None)  # which is a cycle of references
    _as_helper(usual)


def _wrap_threads() -> None:
    usual = threading.Thread.start

    @functools.wraps(usual)
    def start(self: threading.Thread) -> None:
        if _core.is_called_back() and not _thread.is_submitting:
            vars(self)["run"] = functools.partial(_run, self, self.run)
        usual(self)

    threading.Thread.start = start  # type: ignore[method-assign]


def _wrap_pools() -> None:
    pool = importlib.import_module("concurrent.futures.thread").ThreadPoolExecutor
    usual = pool.submit

    @functools.wraps(usual)
    def submit(self: Any, /, *args: Any, **keywords: Any) -> Any:
        if not _core.is_called_back() or type(self).__name__ == "InterpreterPoolExecutor":
            return usual(self, *args, **keywords)
        with scoped.attribute(_thread, "is_submitting", True):
            return usual(self, _as_helper, *args, **keywords)

    pool.submit = submit


_lock = threading.Lock()
_has_wrapped = threading.Event()


def watch() -> None:
    """Mark helpers from now on. Programs without functions on chunks never call this."""
    if _has_wrapped.is_set():
        return
    with _lock:
        if not _has_wrapped.is_set():
            _wrap_threads()
            imports.when_imported("concurrent.futures.thread", _wrap_pools)
            _has_wrapped.set()
