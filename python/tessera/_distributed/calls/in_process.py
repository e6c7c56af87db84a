# SPDX-License-Identifier: Apache-2.0
"""Calls on threads of the client's own process.

They are tasks of the queue, which orders, retries and cancels them. Their functions, arguments and
results stay in the process: a task has only the number of its run.
"""

from __future__ import annotations

import copy
import itertools
import logging
import os
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._distributed.calls import payloads
from tessera._distributed.calls import threads as _threads
from tessera._distributed.calls.plugins import Installed
from tessera._distributed.calls.task_state import INPUTS, LOCAL, USUAL, TaskState
from tessera._runtime import tickets
from tessera._serialize import values
from tessera._util.nested import SCALARS

if TYPE_CHECKING:
    from tessera._distributed.calls.dispatch import Dispatcher

NOTICE = (
    "tessera: delayed and submitted calls run in this process; "
    "Client(allow_pickle=True) runs them on the workers"
)

Memo = dict[int, tuple[Any, Any]]  # by their addresses: arguments, and what was made of them


def private(value: Any) -> Any:
    """A worker would get a copy of an argument. So does a call in this process, if possible."""
    if isinstance(value, (*INPUTS, _core.Array)):
        return value
    try:
        size = getattr(value, "nbytes", None) or value.__sizeof__()
        return value if size > values.COPIED_BYTES_MAX else copy.deepcopy(value)
    except Exception:
        return value


def _filled(leaf: Any) -> Any:
    return leaf.value() if type(leaf) is TaskState else private(leaf)


class InProcess:
    """The threads of one client. They start with its first call."""

    def __init__(self, dispatcher: Dispatcher) -> None:
        self._dispatcher = dispatcher
        self._workers: dict[str, _threads.Worker] = {}
        self._numbers = itertools.count()
        self._has_told = False
        self._plugins: dict[str, tuple[int, bytes]] = {}  # that this client has registered
        self._installed: Installed | None = None  # once it has run a call with plugins
        self._is_prepared = True

    def _worker(self, kind: str) -> _threads.Worker:
        with self._dispatcher.lock:
            if kind not in self._workers:
                self._workers[kind] = _threads.Worker("client", self._dispatcher.address, {})
                self._workers[kind]._client = self._dispatcher.client
            return self._workers[kind]

    def set_plugin(self, name: str, plugin: tuple[int, bytes] | None) -> None:
        """Add, replace or remove a plugin. A client that runs no calls itself never sets it up."""
        changed = self._plugins | {name: plugin}
        self._plugins = {key: one for key, one in changed.items() if one is not None}
        self._is_prepared = False
        if self._installed is not None:
            self._prepare()

    def _prepare(self) -> None:
        with self._dispatcher.lock:
            self._installed = self._installed or Installed(self._worker("client"))
        self._installed.apply(self._plugins)
        self._is_prepared = True

    def tell(self) -> None:
        """A call will run here. Set up plugins, and log once that the workers could run it."""
        if not self._is_prepared:
            self._prepare()
        cluster = self._dispatcher.cluster
        is_chosen = self._has_told or self._dispatcher.wants_threads
        if not is_chosen and cluster is not None and self._dispatcher.may_pickle():
            self._has_told = True
            logging.getLogger("tessera").warning(NOTICE)

    def _registered(self, kind: str, threads: int) -> str:
        """Return the name of the function that some threads offer."""
        with self._dispatcher.lock:
            worker = self._worker(kind)
            if not worker._registrations:
                registration = _threads.Registration(lambda *given: self._run(worker, *given))
                worker._registrations = {f"{kind}.{os.urandom(4).hex()}": registration}
                for _ in range(threads):
                    worker._add_thread()
            return next(iter(worker._registrations))

    def _run(self, worker: _threads.Worker, number: int, depth: int, *waited_for: Any) -> Any:
        _threads.task.worker, _threads.task.depth = worker, depth
        task = self._dispatcher.local.get(number)
        if task is None or (job := task.job) is None:  # it was cancelled, or has run before
            return None
        try:
            return job(task)
        except BaseException as error:
            task.failure = error, _threads.without_own_frames(error).__traceback__
            tail = f"\f{self._dispatcher.secret} local {number}".encode()
            raise _threads.Failed(_threads.report_of(error) + tail) from None

    def _submit(
        self,
        name: str,
        job: Callable[[TaskState], Any],
        inputs: Sequence[TaskState],
        form: int,
        options: Any,
    ) -> TaskState:
        registry = self._dispatcher
        depth, options = _threads.nested(tickets.owned(options))

        def start(task: TaskState) -> object:
            number = next(self._numbers)
            registry.local[number], task.job = task, job
            own = [one.argument for one in task.inputs if one.registry.home is registry.home]
            return tickets.call(registry.home, name, (number, depth, *own), {}, options)

        return TaskState.started(registry, form, start, inputs)

    def handed_over(self, task: TaskState, convert: Callable[[Any], Any], form: int) -> TaskState:
        """Give the queue a result that only this process can read."""
        name = self._registered("client.results", 1)
        return self._submit(name, lambda own: convert(own.inputs[0].value()), [task], form, USUAL)

    def awaited(self, future: tickets.Promise) -> TaskState:
        """Return a run that ends with a compute of this process.

        One thread waits for all of them in turn. That cannot deadlock, since a future is older than
        the calls that take it.
        """

        def job(task: TaskState) -> None:
            _threads.task.worker = None  # so that no further thread takes its place
            task.result = future._value()

        return self._submit(self._registered("client.computes", 1), job, (), LOCAL, USUAL)

    def call(
        self,
        function: Any,
        args: Sequence[Any],
        keywords: Mapping[str, Any],
        options: tickets.Options,
        memo: Memo,
    ) -> TaskState:
        """Submit a call. Its arguments are copied, except those that are in `memo` already."""
        dispatcher = self._dispatcher
        inputs: list[TaskState] = []

        def at_the_call(leaf: Any) -> Any:
            if isinstance(leaf, INPUTS):
                inputs.append(dispatcher.task_of(leaf))
                return inputs[-1]
            if isinstance(leaf, _core.Array) and leaf._backing is None:
                return payloads.persisted(dispatcher.home, leaf)
            return private(leaf)

        def snapshot(value: Any) -> Any:
            if id(value) in memo:
                return memo[id(value)][1]
            before, made = len(inputs), values.copied(value, at_the_call)
            if len(inputs) == before and made is not value:
                memo[id(value)] = value, made
            return made

        is_bare = not keywords and SCALARS.issuperset(map(type, args))
        given = args, keywords
        if not is_bare:
            given = [snapshot(one) for one in args], {k: snapshot(v) for k, v in keywords.items()}

        def job(task: TaskState) -> None:
            own_args, own_keywords = given if is_bare else values.copied(given, _filled)
            task.result = values.copied(_threads.called(function, own_args, own_keywords))

        self.tell()
        name = self._registered("client", dispatcher.cluster.threads)
        return self._submit(name, job, list(dict.fromkeys(inputs)), LOCAL, options)

    def close(self) -> None:
        """Wait for the calls at hand."""
        for worker in list(self._workers.values()):
            worker._close()
        if self._installed is not None:
            self._installed.apply({})
