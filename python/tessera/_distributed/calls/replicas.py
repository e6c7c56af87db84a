# SPDX-License-Identifier: Apache-2.0
"""Copies results to chosen workers, and moves them there."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from tessera._distributed.calls import inputs, objects, payloads, pickled, sizes
from tessera._distributed.calls.task_state import Ready, TaskState
from tessera._serialize.values import PersistedArray

if TYPE_CHECKING:
    from tessera._distributed.calls.dispatch import Dispatcher

BATCH, BATCH_BYTES = 128, 2**26  # that one call takes over
LOOK_SECONDS = 0.5


def _adopt(*given: inputs.Input) -> payloads.Parts:
    """The result names the values, because the queue releases the copies of those that it lacks."""
    for one, value in zip(given, inputs.load(given), strict=True):
        objects.keep_copy(one.value[0].token, value, is_lasting=True)
    return payloads.Parts(enumerate(one.value for one in given))


def _drop(*tokens: int) -> None:
    for token in tokens:
        objects.drop(token)


def placed(value: Any) -> Any:
    """Leave a value that was sent to this worker here, also if it is an answer to Client.run()."""
    is_kept = pickled.runs_on_threads() and not payloads.is_scalar(value)
    return objects.keep(value, sizes.size_of(value)) if is_kept else value


def copy_to(dispatcher: Dispatcher, worker: str, tasks: Sequence[TaskState]) -> TaskState:
    """Start a call that makes `worker` keep the results. Its own result holds their tokens."""
    return dispatcher.pickled(_adopt, tasks, {}, name=pickled.name_at(worker, 0), is_lazy=True)


def drop_at(dispatcher: Dispatcher, worker: str, tokens: Sequence[int]) -> TaskState:
    return dispatcher.pickled(_drop, tokens, {}, name=pickled.name_at(worker, 0))


def finish(dispatcher: Dispatcher, worker: str, call: TaskState) -> BaseException | None:
    """Wait for a call that only `worker` can run, and return its error."""
    while True:
        try:
            return call.error(LOOK_SECONDS)
        except TimeoutError:
            if all(row["name"] != worker for row in dispatcher.status()["workers"]):
                call.cancel()
                return ConnectionError(f"the worker {worker} has left")


def _next_batch(left: dict[int, int]) -> list[int]:
    batch, total = list[int](), 0
    for token, size in left.items():
        if len(batch) == BATCH or (batch and total + size > BATCH_BYTES):
            break
        batch.append(token)
        total += size
    return batch


def heirs(status: dict[str, Any]) -> list[str]:
    """Return the names of the workers that can take over results."""
    rows = status["workers"]
    return [row["name"] for row in rows if row["allows_pickle"] and row["state"] != "draining"]


def hand_over(dispatcher: Dispatcher) -> None:
    """In a worker that has left its cluster, give the results to those that remain."""
    turn = 0
    while left := objects.movable():
        if not (others := heirs(dispatcher.status())):
            return
        worker, batch, turn = others[turn % len(others)], _next_batch(left), turn + 1
        results = (Ready((PersistedArray.of_object(token), left[token], [])) for token in batch)
        tasks = [TaskState.of(dispatcher, inputs.PAYLOAD, one) for one in results]
        error = finish(dispatcher, worker, copy_to(dispatcher, worker, tasks))
        if not isinstance(error, ConnectionError):
            objects.disown(batch, has_failed=error is not None)
