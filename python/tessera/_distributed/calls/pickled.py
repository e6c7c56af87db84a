# SPDX-License-Identifier: Apache-2.0
"""Runs pickled calls. Only the runners of a worker with --allow-pickle offer this."""

from __future__ import annotations

import base64
import marshal
import os
import threading
import time
import zlib
from collections import deque
from collections.abc import Callable, Hashable
from typing import Any

from tessera import _core
from tessera._distributed.calls import failures, handover, payloads, threads
from tessera._runtime import memory, tickets
from tessera._serialize.values import PersistedArray
from tessera._util.nested import mapped

NAME = "tessera.pickled"  # as in engine/task/runner.h

# How the input of a call is given: as a value of the queue, a payload, or the payload of an array
# whose elements the call takes.
PLAIN, PAYLOAD, ELEMENTS = range(3)

CACHE_BYTES_MAX, CACHE_ITEMS_MAX = 2**28, 256
CACHE_SECONDS = 5  # for which an unused item stays
TRACE_MAX, PICKLE_MAX = 5000, 8000  # bytes; with the message they fit the text of a failure


def name_at(worker: str, runner: int | None = None) -> str:
    """The name of the calls for one worker, or of those that one of its runners takes at once."""
    return f"{NAME}@{worker}" + ("" if runner is None else f"#{runner}")


def runner_place() -> tuple[int, int]:
    """The number of this runner, and how many its worker has."""
    number, count = os.environ.get("TESSERA_RUNNER", "0/1").split("/")
    return int(number), int(count)


class _Cache:
    """Functions and large values that were used recently."""

    def __init__(self) -> None:
        self._items: dict[Hashable, tuple[Any, int, float]] = {}  # the oldest first
        self._tokens = deque[int](maxlen=CACHE_ITEMS_MAX)
        self._bytes = 0
        self._lock = threading.Lock()

    def get(self, key: Hashable, load: Callable[[], tuple[Any, int]]) -> Any:
        with self._lock:
            if found := self._items.pop(key, None):
                self._items[key] = (found[0], found[1], time.monotonic())
                return found[0]
        value, size = load()
        with self._lock:
            self._bytes += 0 if key in self._items else size
            self._items[key] = (value, size, time.monotonic())
            while len(self._items) > (1 if self._bytes > CACHE_BYTES_MAX else CACHE_ITEMS_MAX):
                self._bytes -= self._items.pop(next(iter(self._items)))[1]
        return value

    def is_repeated(self, token: int) -> bool:
        """Whether a stored result was read before. Most are read once, and are not worth keeping."""
        with self._lock:
            if not (is_known := token in self._tokens):
                self._tokens.append(token)
            return is_known

    def _drop_unused(self) -> None:
        with self._lock:
            limit = time.monotonic() - CACHE_SECONDS
            for key, (_, size, used) in list(self._items.items()):
                if used < limit and size > payloads.INLINE_BYTES_MAX:
                    self._bytes -= size
                    del self._items[key]

    def expire(self) -> None:
        while True:
            time.sleep(1)
            self._drop_unused()
            handover.drop(handover.KEPT_SECONDS)


_cache = _Cache()


def _bytes_of(data: Any) -> tuple[Any, int]:
    found = payloads.fetched(tickets.session(), data) if type(data) is PersistedArray else data
    return found, len(found)


def _lazy(leaf: Any) -> Any:
    return payloads.borrowed(tickets.session(), leaf) if type(leaf) is PersistedArray else leaf


def _loaded(data: Any) -> tuple[Any, int]:
    found, size = _bytes_of(data)
    return payloads.loads(found, [], is_own=found is not data), size


def _input(value: Any, form: int) -> Any:
    if form == ELEMENTS:
        return payloads.elements(value, tickets.session())
    if form == PLAIN:
        return mapped(_lazy, value)
    is_large = type(value) is tuple and type(value[0]) is PersistedArray and not value[2]
    if is_large and _cache.is_repeated(value[0].token):
        return _cache.get(value[0].token, lambda: _loaded(value[0]))
    return payloads.unpack(value, tickets.session)


def _inputs(values: list[Any], forms: list[int]) -> list[Any]:
    """All lost values are reported together, so that the client replaces them in one go."""
    found = []
    lost: list[int] = []
    for value, form in zip(values, forms, strict=True):
        try:
            found.append(_input(value, form))
        except payloads.Lost as error:
            lost += error.args
    if lost:
        raise payloads.Lost(*lost)
    return found


def _argument(part: Any, inputs: list[Any], *, is_function: bool = False) -> Any:
    """A call may change its arguments and its function, so it gets copies of its own.

    Only a large function is unpickled once for all calls.
    """
    if type(part) is not tuple:
        return inputs[part[0]] if type(part) is list else part
    data, digest, references = part
    if type(data) is PersistedArray:
        data = _cache.get(digest, lambda: _bytes_of(part[0]))
        if is_function and not references and len(data) > payloads.INLINE_BYTES_MAX:
            return _cache.get(("function", digest), lambda: _loaded(data))
    return payloads.loads(data, [inputs[x] if type(x) is int else _lazy(x) for x in references])


def _with_workers(transfer: Callable[..., Any], *args: Any) -> Any:
    """If the last worker stops while a value is moved, the client submits the call again."""
    try:
        return transfer(*args)
    except (ConnectionError, TimeoutError) as error:
        raise payloads.Lost() from error


def _failure(error: BaseException, secret: str, retries: int) -> list[Any]:
    """Fail the task. An exception that is too large for that becomes its result, in a list."""
    text = threads.report_of(threads.without_own_frames(error), TRACE_MAX)
    described = zlib.compress(marshal.dumps(failures.describe(error)))
    request = _core.request()
    if len(described) * 4 // 3 <= PICKLE_MAX:
        raise threads.Failed(text + f"\f{secret} raised ".encode() + base64.b64encode(described))
    if request is not None and request[1] < retries:
        raise threads.Failed(text)
    return [payloads.pack(described, tickets.session), text]


def _run(
    worker: threads.Worker,
    spares: list[handover.Spare],
    header: tuple[str, int, int, int, bool],
    parts: list[Any],
    keywords: list[str],
    values: list[Any],
    forms: list[int],
) -> Any:
    secret, retries, depth, levels, is_export = header
    threads.task.worker, threads.task.depth = worker, depth
    for value, form in zip(values, forms, strict=True):
        if form == PAYLOAD and type(value) is list:
            if is_export:
                raise threads.Failed(value[1])
            return value
    try:
        inputs = _with_workers(_inputs, values, forms) if values else []
        handover.drop()
        for _ in range(levels):  # of the lists in which many inputs were collected
            inputs = [one for some in inputs for one in some]
        function = _argument(parts[0], inputs, is_function=True)
        args = [_argument(part, inputs) for part in parts[1:]]
        named = {name: args.pop(i - len(keywords)) for i, name in enumerate(keywords)}
        result = threads.awaited(function(*args, **named))
        if is_export:
            return result
        return _with_workers(lambda: payloads.pack(result, tickets.session, spares=spares))
    except payloads.Lost as error:
        tail = f"\f{secret} lost {' '.join(map(str, error.args[:256]))}"
        raise threads.Failed(str(error).encode() + tail.encode(), may_retry=False) from None
    except BaseException as error:
        return _failure(error, secret, retries)


def _call(worker: threads.Worker, *arguments: Any) -> Any:
    spares: list[handover.Spare] = []
    payload = memory.reusing(_run, worker, spares, *arguments)
    for spare in spares:
        handover.keep(spare)
    return payload


def start(name: str) -> threads.Worker:
    """Return the worker whose functions the runner adds to its own.

    A second thread takes the calls of Client.run(), which do not wait for a long call to end.
    """
    # The first of six arguments is a label. Calls in older journals have only the other five.
    registration = threads.Registration(lambda *arguments: _call(worker, *arguments[-5:]))
    worker: threads.Worker = threads.Worker(
        name, None, {NAME: registration, name_at(name): registration}
    )
    worker._is_runner = True
    worker._add_thread({name_at(name, runner_place()[0]): registration})
    threading.Thread(target=_cache.expire, daemon=True).start()
    return worker
