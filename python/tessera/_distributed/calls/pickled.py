# SPDX-License-Identifier: Apache-2.0
"""Runs pickled calls. Only the runners of a worker with --allow-pickle offer this."""

from __future__ import annotations

import base64
import marshal
import os
import threading
import time
import zlib
from collections.abc import Sequence
from typing import Any, NamedTuple

from tessera import _core
from tessera._distributed.calls import failures, handover, inputs, payloads, residents, threads
from tessera._distributed.calls.cache import cache
from tessera._distributed.calls.inputs import PAYLOAD, Input
from tessera._runtime import memory, tickets
from tessera._serialize.values import PersistedArray

NAME = "tessera.pickled"  # as in engine/task/runner.h

TRACE_MAX, PICKLE_MAX = 5000, 8000  # bytes; with the message they fit the text of a failure


class Header(NamedTuple):
    """How a call is run. Calls in older journals lack the fields that have defaults."""

    secret: str
    retries: int
    depth: int
    levels: int  # of the lists in which many inputs were collected
    is_export: bool
    picks: Sequence[tuple[int, int | None]] | None = None  # for each input, a value and its part
    is_lazy: bool = False  # the function gets its inputs before they are fetched
    runner: str | None = None  # that the client knows to have an input which cannot be pickled


def name_at(worker: str, runner: int | None = None) -> str:
    """The name of the calls for one worker, or of those that one of its runners takes at once."""
    return f"{NAME}@{worker}" + ("" if runner is None else f"#{runner}")


def name_near(place: str) -> str:
    """The name of the calls that prefer a worker or runner (scheduler/queue/queue_name.c)."""
    return f"{NAME}~{place}"


def runner_place() -> tuple[int, int]:
    """The number of this runner, and how many its worker has."""
    number, count = os.environ.get("TESSERA_RUNNER", "0/1").split("/")
    return int(number), int(count)


def _expire() -> None:
    while True:
        time.sleep(1)
        cache.drop_unused()
        handover.drop(handover.KEPT_SECONDS)
        residents.sweep()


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
    return payloads.loads(data, [_referenced(one, given) for one in references])


def _inputs(header: Header, values: list[Any], forms: list[int]) -> list[Input]:
    if header.picks is None:
        return list(map(Input, values, forms))
    return [
        Input(values[number] if index is None else values[number][index], forms[number])
        for number, index in header.picks
    ]


def _tail_of_miss(header: Header, kind: str, tokens: Sequence[int]) -> bytes:
    """Dependent tasks inherit this text, so it names the task that has missed the values."""
    numbers = (_core.request() or (0,))[0], *tokens[:256]
    return f"\f{header.secret} {kind} {' '.join(map(str, numbers))}".encode()


def _check_residents(header: Header, given: list[Input]) -> None:
    """The client may not have known yet that an input is in another runner."""
    for payload in (one.value for one in given if one.form == PAYLOAD):
        if (runner := payloads.runner_of(payload)) is None or residents.is_here(payload):
            continue
        if header.runner in (None, runner):
            kind = "lost" if header.runner else "elsewhere"
            raise threads.Failed(_tail_of_miss(header, kind, [payload[0].token]), may_retry=False)


def _packed(result: Any, spares: list[handover.Spare]) -> Any:
    if payloads.is_scalar(result):
        return result
    with inputs.transferring():
        try:
            inline_max = _core.result_bytes_max(payloads.INLINE_BYTES_MAX)
            return payloads.pack(result, tickets.session, spares=spares, inline_max=inline_max)
        except payloads.Unpicklable as failure:
            return residents.keep(result, failure.error)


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
    fields: tuple[Any, ...],
    parts: list[Any],
    keywords: list[str],
    values: list[Any],
    forms: list[int],
) -> Any:
    header = Header(*fields)
    threads.task.worker, threads.task.depth = worker, header.depth
    for value, form in zip(values, forms, strict=True):
        if form == PAYLOAD and type(value) is list:
            if header.is_export:
                raise threads.Failed(value[1])
            return value
    given: list[Any] = []
    if wanted := values and _inputs(header, values, forms):
        _check_residents(header, given := wanted)
    try:
        if not header.is_lazy:
            given = given and inputs.load(given)
            handover.drop()
        for _ in range(header.levels):
            given = [one for some in given for one in some]
        function, *args = [_argument(part, given) for part in parts]
        named = {name: args.pop(i - len(keywords)) for i, name in enumerate(keywords)}
        result = threads.awaited(function(*args, **named))
        del given, args, named
        return result if header.is_export else _packed(result, spares)
    except payloads.Lost as error:
        tokens = sorted({*error.args, *inputs.lost_among(wanted)})
        tail = _tail_of_miss(header, "lost", tokens)
        raise threads.Failed(str(error).encode() + tail, may_retry=False) from None
    except BaseException as error:
        return _failure(error, header.secret, header.retries)


def _call(worker: threads.Worker, *arguments: Any) -> Any:
    spares: list[handover.Spare] = []
    payload = memory.reusing(_run, worker, spares, *arguments)
    handover.drop()
    for spare in spares:
        handover.keep(spare)
    return payload


def start(name: str) -> threads.Worker:
    """Return the worker whose functions the runner adds to its own.

    A second thread takes the calls of Client.run(), which do not wait for a long call to end.
    """
    # The first of six arguments is a label. Calls in older journals have only the other five.
    registration = threads.Registration(lambda *arguments: _call(worker, *arguments[-5:]))
    names = NAME, name_at(name), name_at(residents.own_name())
    worker: threads.Worker = threads.Worker(name, None, dict.fromkeys(names, registration))
    worker._is_runner = True
    worker._add_thread({name_at(name, runner_place()[0]): registration})
    threading.Thread(target=_expire, daemon=True).start()
    return worker
