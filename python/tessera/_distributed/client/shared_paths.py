# SPDX-License-Identifier: Apache-2.0
"""Finds out whether the workers can write to a directory, a bucket or a store of the client.

A worker may have something else at the same address, so it must find an object that was just created.
A worker that is silent has probably died. If not, it is checked when it writes, or afterwards.
"""

import os
from collections.abc import Callable, Sequence
from typing import Any

import tessera.array  # noqa: F401 - before its modules
from tessera import _core
from tessera._distributed.calls import pickled
from tessera._distributed.client.questions import Ask, Questions
from tessera._runtime import clock
from tessera.array._ops.creation.basic import ones

CONNECT_SECONDS = 10.0
NAME_BYTES_MAX = 1023  # in a question
PENDING = b"?"  # the answer of a worker that is still waiting for a server
PAUSE_SECONDS, PAUSE_SECONDS_MAX = 0.005, 0.5
PATIENCE_SECONDS = 120.0  # for a worker that is alive
RUNNER_SECONDS = 3.0  # after which a worker has reported the memory of a runner, if it has one

Row = dict[str, Any]


def _workers(dispatcher: Any) -> list[Row]:
    if not dispatcher.status()["workers"]:
        ones(1).compute()  # waits for the first worker, and makes an adaptive cluster start one
    return list(dispatcher.status()["workers"])


def _on(row: Row, obstacle: str) -> str:
    return f"on the worker {row['name']}, {obstacle}"


def _ask(dispatcher: Any, name: str, passed: set[int]) -> str | None:
    """Ask the workers that are not in `passed` yet, and add those that can write.

    After an obstacle, `passed` has the workers that have answered so far.
    """
    if len(name.encode()) > NAME_BYTES_MAX:
        return "the path is too long to ask the workers about it"
    questions = Questions("store", dispatcher.address, CONNECT_SECONDS)
    known = dispatcher.status()["workers"] if passed else _workers(dispatcher)
    rows = [row for row in known if row["id"] not in passed]
    pause, end = PAUSE_SECONDS, clock.now() + PATIENCE_SECONDS
    while rows:
        answers = questions.ask_workers(Ask.WRITABLE, rows, name=name)
        passed.update(row["id"] for row in rows if answers.get(row["address"]) == b"")
        for row in rows:
            if (answer := answers.get(row["address"])) and answer != PENDING:
                return _on(row, answer.decode(errors="replace"))
        if rows := [row for row in rows if answers.get(row["address"]) == PENDING]:
            if clock.now() > end:
                return _on(rows[0], "the server does not answer")
            clock.sleep(pause)
            pause = min(1.5 * pause, PAUSE_SECONDS_MAX)
    return None if passed else "no worker has answered"


def obstacle_to_writing(dispatcher: Any, directory: str) -> str | None:
    """Return why some worker cannot write to `directory`, or None if most of them can.

    The scheduler moves the tasks of the others, as it does for any worker that has lost a mount.
    """
    passed: set[int] = set()
    marker = os.path.join(directory, f".{os.urandom(8).hex()}.partial")
    try:
        os.close(os.open(marker, os.O_CREAT | os.O_EXCL, 0o666))
        try:
            obstacle = _ask(dispatcher, marker, passed)
            return obstacle if obstacle and 2 * len(passed) <= len(_workers(dispatcher)) else None
        finally:
            os.unlink(marker)
    except (OSError, UnicodeError) as error:
        return f"the workers cannot be asked about the path ({error})"


def obstacle_to_uploading(
    dispatcher: Any, marker: str, server: tuple[Any, ...], passed: set[int]
) -> str | None:
    """Return why some worker cannot find and replace the object at the URL `marker`, or None."""
    choice, endpoint = _core.bucket_choice(os.fsencode(marker), server)
    return _ask(dispatcher, f"{choice:x} {endpoint:x} {bool(server[0]):d} {marker}", passed)


def _is_offered(dispatcher: Any, row: Row) -> bool:
    name = pickled.name_at(row["name"], 0)
    return any(one["name"] == name and one["runners"] for one in dispatcher.status()["functions"])


def _outcome(dispatcher: Any, row: Row, call: Any) -> str | None:
    """Wait for a call that only one worker can run, unless that worker goes away."""
    start = clock.now()
    while (waited := clock.now() - start) < PATIENCE_SECONDS:
        try:
            error = call.error(PAUSE_SECONDS_MAX)
        except TimeoutError:
            alive = [one for one in dispatcher.status()["workers"] if one["id"] == row["id"]]
            if not alive:
                return None
            if waited > RUNNER_SECONDS and not _is_offered(dispatcher, row):
                return "there is no runner to test the target"
        else:
            return f"the test raises {type(error).__name__}" if error else call.value()
    return "Python does not answer"


def obstacle_found_by(
    dispatcher: Any, test: Callable[..., str | None], args: Sequence[Any]
) -> str | None:
    """Call `test(*args, is_first)` on each worker that allows pickle, and return an obstacle."""
    rows = [row for row in _workers(dispatcher) if row["allows_pickle"]]
    rows = [row for row in rows if row["state"] != "silent"] or rows
    calls = [
        dispatcher.pickled(test, (*args, row is rows[0]), {}, name=pickled.name_at(row["name"], 0))
        for row in rows
    ]
    try:
        # All calls are awaited, so that none of them writes after the marker was removed.
        found = [_outcome(dispatcher, row, call) for row, call in zip(rows, calls, strict=True)]
    finally:
        for call in calls:
            call.cancel()
    obstacles = (_on(row, one) for row, one in zip(rows, found, strict=True) if one)
    return next(obstacles, None if rows else "no worker allows pickle")
