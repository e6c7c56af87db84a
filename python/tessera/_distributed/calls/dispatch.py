# SPDX-License-Identifier: Apache-2.0
"""Where the calls of one client run: by name, pickled on the workers, or in its own process."""

import concurrent.futures
import contextlib
import contextvars
import functools
import hashlib
import logging
import os
import threading
import time
import weakref
from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import Any, NamedTuple

from tessera import _core
from tessera._distributed.calls import payloads, pickled, replicas, threads
from tessera._distributed.calls.in_process import InProcess, Memo, private
from tessera._distributed.calls.inputs import PAYLOAD, PLAIN
from tessera._distributed.calls.offload import Offloader
from tessera._distributed.calls.task_state import (
    INPUTS,
    LOCAL,
    USUAL,
    Item,
    Ready,
    Registry,
    TaskState,
    Watcher,
)
from tessera._distributed.status import status_of
from tessera._graph.delayed import _itself
from tessera._graph.labels import label_of_call
from tessera._runtime import sessions, tickets
from tessera._runtime.tickets import Promise
from tessera._serialize import values as _values
from tessera._serialize.values import PersistedArray

INPUTS_MAX = 128  # whose inline results fit the arguments of one task
SMALL_BYTES = 2**11  # of a pickle that always travels with its call
REPEATED_BYTES_MAX = 2**18  # that go with calls before a repeated pickle is stored instead
CALL_BYTES_MAX = 2**23
LINGER_SECONDS = 2.0  # for which a stored argument waits for another call
ANSWER_SECONDS = 10.0  # for which a worker is awaited that should answer at once
STATUS_SECONDS = 0.5  # for which the answer of the scheduler is used
FORKED = (
    "the compute had not ended when this process was forked, so only the parent can wait for it"
)

is_in_sync = contextvars.ContextVar("is_in_sync", default=False)  # on the loop of a client
by_session: dict[_core.Session, Dispatcher] = sessions.dispatchers


Source = TaskState | Item


class _Pickle(NamedTuple):
    data: bytes
    digest: bytes | None
    references: list[PersistedArray | Source]


def as_list(*values: Any) -> list[Any]:
    return list(values)


def _runs_of(sources: Sequence[Source]) -> tuple[list[TaskState], Any]:
    """Return the runs that make some inputs, and the `picks` of the header."""
    numbers: dict[TaskState, int] = {}
    pairs = ((x.task, x.index) if isinstance(x, Item) else (x, None) for x in sources)
    picks = [(numbers.setdefault(run, len(numbers)), index) for run, index in pairs]
    return list(numbers), picks if Item in map(type, sources) else None


class Dispatcher(Registry):
    """Submits calls for a client, which it does not keep alive."""

    def __init__(self, client: Any, address: str, allow_pickle: bool | None, queue: Any) -> None:
        super().__init__(client.session, os.urandom(8).hex())
        self.client, self.address, self.cluster = weakref.ref(client), address, client._cluster
        self.allow_pickle, self.queue = allow_pickle, queue  # the class of its computes' queues
        self.is_asynchronous = self.wants_threads = False
        self.has_forgotten_calls = False  # which were given to fire_and_forget()
        self.watcher = Watcher()
        self.watch = self.watcher.add
        self.offload = Offloader(self).add
        self.futures = weakref.WeakSet[Any]()
        self.started = weakref.WeakValueDictionary[
            Hashable, TaskState
        ]()  # delayed calls, by their keys
        self._stored = weakref.WeakValueDictionary[bytes, PersistedArray]()
        self._sent: dict[bytes, int] = {}
        self.here = InProcess(self)
        self.closing = contextlib.ExitStack()
        self._status: tuple[float, dict[str, Any]] = (-STATUS_SECONDS, {})
        self._has_seen_pickle = False
        self._callbacks = concurrent.futures.ThreadPoolExecutor(1, "tessera-callbacks")
        by_session[self.home] = self

    def awaits(self) -> bool:
        """Whether methods return awaitables: the client is asynchronous, and a loop runs here."""
        if not self.is_asynchronous and not is_in_sync.get():
            return False
        import asyncio

        return asyncio._get_running_loop() is not None

    def status(self, age: float = 0) -> dict[str, Any]:
        """What the scheduler says about the cluster, or said at most `age` seconds ago."""
        if not self._status[1] or time.monotonic() - self._status[0] >= age:
            self._status = time.monotonic(), status_of(self.home)
        return self._status[1]

    def may_pickle(self) -> bool:
        """Whether the client may send code, and a worker accepts it."""
        if self.allow_pickle is False:
            return False
        if self.cluster is not None:
            return bool(self.cluster.allows_pickle)
        if not self.allow_pickle and not self._has_seen_pickle:
            workers = self.status(STATUS_SECONDS)["workers"]
            self._has_seen_pickle = any(one["allows_pickle"] for one in workers)
        return self.allow_pickle or self._has_seen_pickle

    def pickles_calls(self) -> bool:
        """Whether delayed and submitted calls go to the workers."""
        is_wanted = self.cluster is None or self.allow_pickle or self.cluster.pickles_calls
        return bool(is_wanted) and not self.wants_threads and self.may_pickle()

    def knows_place_of_calls(self) -> bool:
        """Whether `pickles_calls` can answer without waiting for the scheduler."""
        return self.allow_pickle is not None or self.cluster is not None or self._has_seen_pickle

    def may_send_calls(self) -> bool:
        """Like `pickles_calls`, but it never waits, and is true if the answer is not known."""
        return not self.knows_place_of_calls() or self.pickles_calls()

    def ask_interpreters(self, function: Any, *args: Any) -> list[Any] | None:
        """Call a function where each worker runs functions on chunks. None means that one is silent."""
        names = [row["name"] for row in self.status()["workers"] if row["allows_pickle"]]
        runs = [self.pickled(function, args, {}, name=pickled.name_at(one, 0)) for one in names]
        try:
            return [run.value(ANSWER_SECONDS) for run in runs]
        except TimeoutError, tickets.TaskError:
            return None

    def task_of(self, value: Any) -> TaskState:
        """The run of a future, or of the result of a task."""
        if isinstance(value, Promise):
            return value._task_in(self)  # type: ignore[no-any-return]
        if isinstance(value, TaskState):
            return value
        return TaskState.of(
            self if value.home is self.home else Registry(value.home), PLAIN, value.handle
        )

    def portable(self, value: Any) -> TaskState:
        """Return a run with the result of a future that the workers can read."""
        task = self.task_of(value)
        if task.form != LOCAL and task.registry.home is self.home:
            return task
        if task.portable is None or task.portable.registry is not self:
            pack = functools.partial(payloads.pack_in_client, home=self.home)
            task.portable = self.here.handed_over(task, pack, PAYLOAD)
        return task.portable

    def _source(self, value: Any) -> Source:
        return value if type(value) is Item else self.portable(value)

    def exported(self, task: TaskState) -> TaskState:
        """Return a run whose result is the same as a plain value, for a task that has a name."""
        if task.form == PLAIN:
            return task
        if task.form == LOCAL:
            return self.here.handed_over(task, _itself, PLAIN)
        return self.pickled(_itself, [task], {}, is_export=True)

    def _pickle(self, value: Any, memo: Memo, arrays: Callable[[Any], Any] | None) -> _Pickle:
        def reference(part: Any) -> Any:
            if isinstance(part, INPUTS):
                return self._source(part)
            return (
                payloads.kept(self.home, part.array) if type(part) is payloads.Persisted else None
            )

        if id(value) in memo:
            return memo[id(value)][1]  # type: ignore[no-any-return]
        data, references = payloads.dumps(value, reference, arrays)
        digest = hashlib.sha256(data).digest() if len(data) > SMALL_BYTES else None
        made = _Pickle(data, digest, references)
        if not any(isinstance(one, Source) for one in references):  # which would keep results
            memo[id(value)] = value, made
        return made

    def _shipped(self, one: _Pickle, capacity: int) -> bytes | PersistedArray:
        """Return the bytes of a pickle, or the array in which the workers have them."""
        if one.digest is None:
            return one.data
        if (found := self._stored.get(one.digest)) is None or found.token in self.lost:
            if len(self._sent) > 4096:
                self._sent.clear()
            sent = self._sent[one.digest] = self._sent.get(one.digest, 0) + len(one.data)
            if (
                len(one.data) <= min(capacity, payloads.INLINE_BYTES_MAX)
                and sent <= REPEATED_BYTES_MAX
            ):
                return one.data
            found = payloads.stored(self.home, one.data, recovers=True)
            self._stored[one.digest] = found
        self.watcher.hold(found, LINGER_SECONDS)
        return found

    def _parts(
        self, values: Sequence[Any], memo: Memo, arrays: Callable[[Any], Any] | None
    ) -> tuple[list[Any], list[Source]]:
        """Return the payloads of a function and its arguments, and the inputs that they name."""
        inputs: dict[Source, int] = {}
        parts, capacity = [], CALL_BYTES_MAX
        for value in values:
            if payloads.is_scalar(value):
                parts.append(value)
            elif isinstance(value, INPUTS):
                parts.append([inputs.setdefault(self._source(value), len(inputs))])
            else:
                one = self._pickle(value, memo, arrays)
                data = self._shipped(one, capacity)
                capacity -= len(data) if type(data) is bytes else 0
                references = [
                    inputs.setdefault(x, len(inputs)) if isinstance(x, Source) else x
                    for x in one.references
                ]
                parts.append((data, one.digest, references))
        return parts, list(inputs)

    def _bundled(self, inputs: Sequence[Source], options: tickets.Options) -> list[Source]:
        """Collect many inputs in lists, which are stored on the workers if they are large."""
        starts = range(0, len(inputs), INPUTS_MAX)
        return [self.pickled(as_list, inputs[i : i + INPUTS_MAX], {}, options) for i in starts]

    def pickled(
        self,
        function: Any,
        args: Sequence[Any],
        keywords: Mapping[str, Any],
        options: tickets.Options = USUAL,
        memo: Memo | None = None,
        *,
        name: str = pickled.NAME,
        arrays: Callable[[Any], Any] | None = None,
        is_export: bool = False,
        is_lazy: bool = False,
    ) -> TaskState:
        """Submit a call to the workers. Arguments in `memo` are not pickled again."""
        values = [function, *args, *keywords.values()]
        parts, inputs = self._parts(values, {} if memo is None else memo, arrays)
        levels, (runs, picks) = 0, _runs_of(inputs) if inputs else ([], None)
        while len(runs) > INPUTS_MAX:
            inputs, levels = self._bundled(inputs, options), levels + 1
            runs, picks = _runs_of(inputs)
        depth, options = threads.nested(tickets.owned(options))
        header = self.secret, options[1], depth, levels, is_export, picks, is_lazy and not levels
        label, names = label_of_call(function, args), list(keywords)  # the scheduler reads labels

        def start(task: TaskState) -> object:
            given, forms = [one.argument for one in task.inputs], [one.form for one in task.inputs]
            return tickets.call(
                self.home, name, (label, header, parts, names, given, forms), {}, options
            )

        return TaskState.started(self, PLAIN if is_export else PAYLOAD, start, runs)

    def scattered(self, value: Any, worker: str | None = None) -> TaskState:
        if worker is not None:
            task = self.pickled(replicas.placed, [value], {}, name=pickled.name_at(worker, 0))
            task.call = None  # which would keep a second copy on the workers
            if (error := task.error()) is not None:
                raise error
            return task
        if self.pickles_calls():
            payload = payloads.pack_in_client(value, self.home, recovers=True)
            return TaskState.of(self, PAYLOAD, Ready(payload))
        return TaskState.of(self, LOCAL, Ready(_values.copied(value, private)))

    def cancel_all(self) -> None:
        """Cancel the calls of all futures, and the calls that those wait for."""
        stack, seen = [vars(future).get("_task") for future in list(self.futures)], {None}
        while stack:
            if (task := stack.pop()) not in seen:
                seen.add(task)
                stack += task.inputs
                if task.handle is not None:
                    _core.ticket_terminate(task.handle, tickets.CANCEL_GRACE_MS)

    def forget_stored(self) -> None:
        """Later calls store their large arguments again, and reuse no delayed calls."""
        self._stored.clear()
        self.started.clear()

    def call_back(self, task: TaskState, callback: Callable[[], object]) -> None:
        """Call `callback` on the thread for callbacks, once the run has ended."""

        def guarded() -> None:
            try:
                callback()
            except Exception:
                logging.getLogger("tessera").exception("the callback of a future has failed")

        def submit() -> None:
            try:
                self._callbacks.submit(guarded)
            except RuntimeError:  # the interpreter is ending
                guarded()

        self.watcher.add(task, submit)

    def abandon(self) -> None:
        """In a forked child: the parent's threads are gone, and may have held any lock."""
        self.lock = threading.RLock()
        self.watcher = Watcher()
        self.watch = self.watcher.add
        self._callbacks = concurrent.futures.ThreadPoolExecutor(1, "tessera-callbacks")
        for future in list(self.futures):
            if isinstance(future, concurrent.futures.Future):
                future._condition, future._waiters = threading.Condition(), []
                vars(future)["_done_callbacks"] = []
                if not future.done():
                    future.set_exception(RuntimeError(FORKED))

    def close(self) -> None:
        by_session.pop(self.home, None)
        self.here.close()
        self.closing.close()
