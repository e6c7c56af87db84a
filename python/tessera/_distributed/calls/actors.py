# SPDX-License-Identifier: Apache-2.0
"""Actors: objects that stay in the process that created them, and whose methods run there.

One thread of that process runs the methods of all its actors in order. Coroutines run on a shared
event loop, and another thread takes over while they wait.
"""

import contextlib
import contextvars
import threading
from collections.abc import Coroutine, Iterator
from types import CoroutineType
from typing import Any

from tessera._distributed.calls import event_loop, objects, pickled, threads
from tessera._runtime import tickets
from tessera._serialize.values import PersistedArray

NAME = "tessera.pickled#actor"  # a bound function (scheduler/queue/queue_near.c)

_turn = threading.Lock()
_is_inside = contextvars.ContextVar("is_inside", default=False)  # a method, which has the turn


def create(kind: Any, /, *args: Any, **keywords: Any) -> tuple[Any, PersistedArray]:
    """Create an actor in this process. Returns its class and its token."""
    token = objects.keep_actor(instance := kind(*args, **keywords))
    threads.get_worker()._add_service(NAME, pickled.call)
    return type(instance), token


def is_called_here(token: PersistedArray) -> bool:
    """Whether the caller works for a method of an actor in the same process."""
    return _is_inside.get() and objects.find(token.token)[0] is not objects.ABSENT


def _instance(token: PersistedArray) -> Any:
    if (instance := objects.find(token.token)[0]) is objects.ABSENT:
        raise tickets.WorkerLostError("the actor was lost with its worker")
    return instance


@contextlib.contextmanager
def _in_turn() -> Iterator[None]:
    with contextlib.nullcontext() if _is_inside.get() else _turn:
        before = _is_inside.set(True)
        try:
            yield
        finally:
            _is_inside.reset(before)


def attribute(token: PersistedArray, name: str) -> Any:
    with _in_turn():
        return getattr(_instance(token), name)


def invoke(token: PersistedArray, name: str, /, *args: Any, **keywords: Any) -> Any:
    with _in_turn():
        result = getattr(_instance(token), name)(*args, **keywords)
    return _awaited(result) if type(result) is CoroutineType else result


def invoke_on_loop(token: PersistedArray, name: str, /, *args: Any, **keywords: Any) -> Any:
    """Run a method on the thread of the coroutines, as `separate_thread=False` asks."""

    async def run() -> Any:
        result = getattr(_instance(token), name)(*args, **keywords)
        return await result if type(result) is CoroutineType else result

    return _awaited(run())


def _awaited(coroutine: Coroutine[Any, Any, Any]) -> Any:
    # In a new context, so that the coroutine does not pass for the holder of the turn.
    running = contextvars.Context().run(event_loop.start, coroutine)
    worker = threads.get_worker()
    substitute = worker._add_thread({NAME: worker._services[NAME]})
    try:
        return running.result()
    finally:
        substitute.stop()
