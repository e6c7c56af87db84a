# SPDX-License-Identifier: Apache-2.0
"""The event loop that plugins, Client.run() and actors share in a process of a worker.

It starts on its own thread when it is first needed, and runs until the process ends. The asyncio
tasks that a coroutine creates therefore continue after it has returned.
"""

from __future__ import annotations

import contextlib
import logging
import os
import threading
from collections.abc import Coroutine
from concurrent.futures import Future
from types import CoroutineType
from typing import TYPE_CHECKING, Any

from tessera._distributed.calls import threads

if TYPE_CHECKING:
    import asyncio

_lock = threading.Lock()
_loops: list[asyncio.AbstractEventLoop] = []
_detached: set[Future[Any]] = set()  # the loop has only weak references to its tasks
os.register_at_fork(after_in_child=_loops.clear)


def _run(loop: asyncio.AbstractEventLoop) -> None:
    while True:
        with contextlib.suppress(SystemExit, KeyboardInterrupt):  # its task has the exception too
            loop.run_forever()


def start(coroutine: Coroutine[Any, Any, Any]) -> Future[Any]:
    """Start a coroutine on the loop, with a copy of the current context."""
    import asyncio

    with _lock:
        if not _loops:
            _loops.append(loop := asyncio.new_event_loop())
            threading.Thread(target=_run, args=(loop,), name="tessera-loop", daemon=True).start()
    return asyncio.run_coroutine_threadsafe(coroutine, _loops[0])


def _belongs_on_loop(result: Any) -> bool:
    """In a client's own process, only the thread of a call knows its worker."""
    return type(result) is CoroutineType and threads.process.worker is not None


def awaited(result: Any) -> Any:
    """Wait for the coroutine that an `async def` has returned. Other results are returned as is."""
    return start(result).result() if _belongs_on_loop(result) else threads.awaited(result)


def _forget(future: Future[Any]) -> None:
    _detached.discard(future)
    if not future.cancelled() and (error := future.exception()) is not None:
        logging.getLogger("distributed.worker").error("A coroutine has failed", exc_info=error)


def detach(result: Any) -> None:
    """Let such a coroutine run in the background, and log its failure."""
    if _belongs_on_loop(result):
        _detached.add(future := start(result))
        future.add_done_callback(_forget)
    else:
        threads.awaited(result)
