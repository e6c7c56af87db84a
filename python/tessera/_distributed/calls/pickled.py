# SPDX-License-Identifier: Apache-2.0
"""Runs pickled calls. Only a worker with --allow-pickle offers this, or its runners."""

import base64
import contextlib
import marshal
import os
import threading
import time
import zlib
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, NamedTuple

from tessera import _core
from tessera._distributed.calls import exports, inputs, objects, payloads, threads
from tessera._distributed.calls.cache import cache
from tessera._distributed.calls.inputs import PAYLOAD, Input
from tessera._runtime import memory, tickets
from tessera._serialize import failures
from tessera._serialize.values import PersistedArray

NAME = "tessera.pickled"  # as in engine/task/runner.h

TRACE_MAX, PICKLE_MAX = 5000, 8000  # bytes; with the message they fit the text of a failure
THREADS_VARIABLE = "TESSERA_RUNNER_THREADS"  # as in engine/task/runner.h
POSTPONE_MS = 1000

_IS_WORKER = THREADS_VARIABLE in os.environ and "TESSERA_RUNNER" not in os.environ
_sent_back = deque[int](maxlen=2**16)  # the ids of tasks
_importing = threading.RLock()  # threads that import one package at once may see half of it


class Header(NamedTuple):
    """How a call is run. Calls in older journals lack the fields that have defaults, or have one more."""

    secret: str
    retries: int
    depth: int
    levels: int  # of the lists in which many inputs were collected
    is_export: bool
    picks: Sequence[tuple[int, int | None]] | None = None  # for each input, a value and its part
    is_lazy: bool = False  # the function gets its inputs before they are fetched


def name_at(worker: str, runner: int | None = None) -> str:
    """The name of the calls for one worker, or of those that one of its processes takes at once."""
    return f"{NAME}@{worker}" + ("" if runner is None else f"#{runner}")


def name_near(place: str) -> str:
    """The name of the calls that prefer a worker (scheduler/queue/queue_name.c)."""
    return f"{NAME}~{place}"


def runs_on_threads() -> bool:
    """Whether this process is a worker that runs calls itself, as opposed to a runner."""
    return _IS_WORKER


def process_place() -> tuple[int, int]:
    """The number of this process, and how many of its worker's processes run Python tasks."""
    number, count = map(int, os.environ.get("TESSERA_RUNNER", "-1/0").split("/"))
    if (counts := os.environ.get(THREADS_VARIABLE)) is None:
        return number, count
    return number + 1, 1 + int(counts.partition("/")[2])


def _expire() -> None:
    while True:
        time.sleep(1)
        cache.drop_unused()


def _bytes_of(array: PersistedArray) -> tuple[Any, int]:
    found = payloads.fetched(tickets.session(), array)
    return found, len(found)


def _referenced(reference: Any, given: list[Any]) -> Any:
    value = given[reference] if type(reference) is int else inputs.lazy(reference)
    return inputs.load([value])[0] if type(value) is Input else value


def _argument(part: Any, given: list[Any]) -> Any:
    """A call may change its arguments and its function, so it gets copies of its own."""
    if type(part) is not tuple:
        return given[part[0]] if type(part) is list else part
    data, digest, references = part
    if type(data) is PersistedArray:
        data = cache.get(digest, lambda: _bytes_of(part[0]))
    referenced = [_referenced(one, given) for one in references]
    with _importing:
        return payloads.loads(data, referenced)


def _inputs(header: Header, values: list[Any], forms: list[int]) -> list[Input]:
    if header.picks is None:
        return list(map(Input, values, forms))
    return [
        Input(values[number] if index is None else values[number][index], forms[number])
        for number, index in header.picks
    ]


def _tail_of_loss(header: Header, tokens: Sequence[int]) -> bytes:
    """Dependent tasks inherit this text, so it names the task that has missed the values."""
    numbers = (_core.request() or (0,))[0], *tokens[:256]
    return f"\f{header.secret} lost {' '.join(map(str, numbers))}".encode()


def _is_postponed(wanted: list[Input]) -> bool:
    """Give the task back if an input is out of reach, so that its thread can run others.

    The queue may not have known that an input cannot be pickled, so it gets one more chance to send
    the task to that input.
    """
    try:
        if inputs.prepare(wanted) or (task := (_core.request() or (0,))[0]) in _sent_back:
            return False
        _sent_back.append(task)
        _core.postpone(0)
    except exports.Unanswered:
        _core.postpone(POSTPONE_MS)
    return True


def _packed(result: Any) -> Any:
    """An actor or Client.run() may return its own state, so their results are pickled at once."""
    prefers_object = _IS_WORKER and threads.task.is_ordinary
    inline_max = _core.result_bytes_max(payloads.INLINE_BYTES_MAX)
    with inputs.transferring():
        small = objects.SMALL_BYTES if prefers_object else inline_max
        return objects.packed(result, small, prefers_object=prefers_object)


def _failure(error: BaseException, secret: str, retries: int) -> list[Any]:
    """Fail the task. An exception that is too large for that becomes its result, in a list."""
    if isinstance(error, (OSError, MemoryError, ImportError)):  # one machine alone may cause these
        with contextlib.suppress(AttributeError, TypeError):
            error.add_note(f"[worker {threads.get_worker().name} on {os.uname().nodename}]")
    text = threads.report_of(threads.without_own_frames(error), TRACE_MAX)
    described = zlib.compress(marshal.dumps(failures.describe(error)))
    request = _core.request()
    if len(described) * 4 // 3 <= PICKLE_MAX:
        raise threads.Failed(text + f"\f{secret} raised ".encode() + base64.b64encode(described))
    if request is not None and request[1] < retries:
        raise threads.Failed(text)
    return [payloads.pack(described, tickets.session), text]


def _run(
    fields: tuple[Any, ...],
    parts: list[Any],
    keywords: list[str],
    values: list[Any],
    forms: list[int],
) -> Any:
    header = Header(*fields[: len(Header._fields)])
    threads.task.worker, threads.task.depth = threads.get_worker(), header.depth
    for value, form in zip(values, forms, strict=True):
        if form == PAYLOAD and type(value) is list:
            if header.is_export:
                raise threads.Failed(value[1])
            return value
    given: list[Any] = values and _inputs(header, values, forms)
    wanted = given
    try:
        if wanted and _is_postponed(wanted):
            return None
        if given and not header.is_lazy:
            given = inputs.load(given, keeps_copies=_IS_WORKER)
        for _ in range(header.levels):
            given = [one for some in given for one in some]
        function, *args = [_argument(part, given) for part in parts]
        named = {name: args.pop(i - len(keywords)) for i, name in enumerate(keywords)}
        result = _core.call_interruptibly(partial(threads.called, function, args, named))
        del given, args, named
        return result if header.is_export or payloads.is_scalar(result) else _packed(result)
    except payloads.Lost as error:
        tokens = sorted({*error.args, *inputs.lost_among(wanted)})
        tail = _tail_of_loss(header, tokens)
        raise threads.Failed(str(error).encode() + tail, may_retry=False) from None
    except BaseException as error:
        if (request := _core.request()) is not None and request[2]:
            raise threads.Failed(b"\fcancelled", may_retry=False) from None
        return _failure(error, header.secret, header.retries)


def call(*arguments: Any) -> Any:
    """The first of six arguments is a label. Calls in older journals have only the other five."""
    return memory.reusing(_run, *arguments[-5:])


def offer(worker: threads.Worker, run: Callable[..., Any] | None) -> None:
    """Let `worker` pass calls to `run`, which is None if another process of its worker takes those.

    A thread of its own takes the calls of Client.run(), which do not wait for a long call to end.
    """
    if run is not None:
        registration = threads.PickledRegistration(run, is_ordinary=True)
        worker._registrations = dict.fromkeys((NAME, name_at(worker.name)), registration)
    worker._add_service(name_at(worker.name, process_place()[0]), call)
    threading.Thread(target=_expire, daemon=True).start()
