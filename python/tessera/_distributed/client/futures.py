# SPDX-License-Identifier: Apache-2.0
"""The futures of dask.distributed: of submitted calls, and of computes."""

import concurrent.futures
import functools
import os
from collections.abc import Callable, Generator, Iterator, Mapping, MappingView
from types import TracebackType
from typing import Any, NamedTuple, cast

from tessera import _core
from tessera._distributed.calls import dispatch, payloads, threads
from tessera._distributed.calls.current_client import get_client
from tessera._distributed.calls.inputs import PAYLOAD, PLAIN
from tessera._distributed.calls.task_state import LOCAL, Call, Registry, TaskState
from tessera._distributed.client.forgetting import Submitted
from tessera._graph.delayed import _itself
from tessera._graph.task_graph import futures_in
from tessera._runtime import tickets
from tessera._runtime.clock import seconds_of
from tessera._runtime.tickets import Promise


class _Awaitable(int):
    """A truth value that may also be awaited."""

    def __await__(self) -> Generator[Any, None, bool]:
        yield from ()
        return bool(self)


class _Common(Promise):
    """What both kinds of futures have."""

    _dispatcher: Any
    _label = "call"

    @functools.cached_property
    def key(self) -> Any:
        """The key that the call was submitted with, or else a generated one."""
        return f"{self._label}-{os.urandom(16).hex()}"

    @property
    def client(self) -> Any:
        """The client that created the future, or None if it no longer exists."""
        return self._dispatcher and self._dispatcher.client()

    def _is_awaited(self) -> bool:
        return self._dispatcher is not None and self._dispatcher.awaits()

    def _answer(self, value: bool) -> bool:
        """Return what a method has found at once. Dask's asynchronous programs await it."""
        return cast("bool", _Awaitable(value)) if self._is_awaited() else value

    async def _later(self: Any, method: Callable[..., Any], timeout: Any = None) -> Any:
        import asyncio

        loop, ended = asyncio.get_running_loop(), asyncio.Event()

        def wake(future: Any) -> None:
            if not loop.is_closed():
                loop.call_soon_threadsafe(ended.set)

        if not self.done():
            self.add_done_callback(wake)
            await asyncio.wait_for(ended.wait(), seconds_of(timeout))
        return await threads.in_thread(method)

    def __await__(self: Any) -> Generator[Any, None, Any]:
        return self._later(self.result).__await__()  # type: ignore[no-any-return]

    def traceback(self: Any, timeout: Any = None) -> TracebackType | Any | None:
        """Wait for the call, and return the traceback of its exception.

        Parameters
        ----------
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.

        Returns
        -------
        traceback or None
            None if the call succeeded.
        """
        if self._is_awaited():
            return self._later(self.traceback, timeout)
        return getattr(self.exception(timeout), "__traceback__", None)

    @property
    def type(self: Any) -> Any:
        """The class of the result, or None if there is no result yet.

        Unlike in Dask, reading this property fetches the result or asks its worker.
        """
        if self.status != "finished":
            return None
        task = self._task
        if task is not None and task.form == PAYLOAD and payloads.is_object(task.result):
            return self._dispatcher.pickled(type, [task], {}).value()
        return self._value().__class__

    def _settled(self: Any) -> Any:
        """Wait for the end, even in a coroutine, and return the run."""
        if isinstance(self, concurrent.futures.Future):
            concurrent.futures.wait([self])
        (task := self._task_in(self._dispatcher)).wait(None)
        return task

    def _as_argument(self) -> Any:
        if self._dispatcher is None:
            return self._task_in(None).argument.handle
        return self._dispatcher.exported(self._task_in(self._dispatcher)).argument.handle

    def __deepcopy__(self, memo: Any) -> Any:
        return self

    def __dask_tokenize__(self) -> Any:
        return "future", self.key

    def __reduce__(self) -> tuple[Any, ...]:
        return attached, reference_to(self)

    def __repr__(self: Any) -> str:
        return f"<Future: {self.status}>"


class Future(_Common, tickets.Ticket):
    """The result of a call that may not have finished yet.

    `Client.submit`, `map` and `scatter` return futures. If you pass a future to another call, that
    call receives its result. You can also await a future.

    Parameters
    ----------
    home : Session
        The client's connection. Programs do not create futures themselves.
    handle : object, optional
        The reference to the call.

    Notes
    -----
    Unlike in Dask, you cannot create a future from a key, and dropping a future does not cancel its
    call.
    """

    _function: Any = None
    _named: tuple[Any, ...] | None = None  # the arguments of _tickets.call(), for retry()

    def __init__(self, home: _core.Session, handle: object = None) -> None:
        if not isinstance(home, _core.Session):
            raise NotImplementedError("a Future cannot be made from a key; submit() returns one")
        self.home, self._dispatcher = home, dispatch.by_session.get(home)
        self._ticket = None if type(handle) is TaskState else handle
        if type(handle) is TaskState:
            self._task = handle

    @functools.cached_property
    def _task(self) -> TaskState:
        """A task that has a name needs none if it succeeds and only its result is asked for."""
        task = TaskState.of(self._dispatcher or Registry(self.home), PLAIN, self._ticket)
        if (named := self._named) is not None:
            task.call = Call(lambda _: tickets.call(*named), (), PLAIN)
        first: TaskState = vars(self).setdefault("_task", task)  # another thread may have made one
        self._ticket = self._named = None
        return first

    @property
    def handle(self) -> object:  # type: ignore[override]
        """The engine's reference to the task. Programs do not need it."""
        return self._ticket or self._task.handle

    def _as_argument(self) -> Any:
        return self._ticket or super()._as_argument()

    def _task_in(self, dispatcher: Any) -> TaskState:
        return self._task

    def _value(self, timeout: float | None = None) -> Any:
        if (ticket := self._ticket) is not None and _core.ticket_status(ticket) == "TESS_OK":
            self._named = None
            return _core.ticket_outcome(ticket, self.home)
        return self._task.value(timeout)

    def outcome(self, timeout: float | None = None) -> Any:
        """Return the result like `result`, but block even if the client is asynchronous.

        Parameters
        ----------
        timeout : float, optional
            The maximum number of seconds to wait. By default there is no limit.

        Returns
        -------
        object
            The result.
        """
        return self._value(timeout)

    def result(self, timeout: Any = None) -> Any:
        """Wait for the call, and return its result or raise its exception.

        Parameters
        ----------
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.

        Returns
        -------
        object
            The return value of the function. With an asynchronous client, an awaitable.

        Raises
        ------
        TimeoutError
            If the call does not end in time.
        CancelledError
            If the future was cancelled or released.
        """
        if self._is_awaited():
            return self._later(self.result, timeout)
        return self._value(timeout and seconds_of(timeout))

    def exception(self, timeout: Any = None) -> Any:
        """Wait for the call, and return its exception.

        Parameters
        ----------
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.

        Returns
        -------
        BaseException or None
            None if the call succeeded.
        """
        if self._is_awaited():
            return self._later(self.exception, timeout)
        return self._task.error(seconds_of(timeout))

    @property
    def status(self) -> str:
        """The state of the call: "pending", "finished", "error" or "cancelled"."""
        return self._task.status()

    def done(self) -> bool:
        """Return whether the call has ended.

        Returns
        -------
        bool
            True if it has finished, failed or been cancelled.
        """
        return self._task.status() != "pending"

    def cancelled(self) -> bool:
        """Return whether the call was cancelled.

        Returns
        -------
        bool
            True if `status` is "cancelled".
        """
        return self._task.status() == "cancelled"

    def cancel(self) -> bool:
        """Cancel the call, and the calls that wait for its result.

        Returns
        -------
        bool
            Whether the future is now cancelled.

        Notes
        -----
        Unlike in Dask, a call that is running on a worker is stopped: KeyboardInterrupt is raised
        in it. A call on a thread of this process runs to its end. Cancelling a finished future
        releases it.
        """
        self._task.cancel()
        if self._task.wait(None) != "cancelled":
            self.release()
        return self._answer(self.cancelled())

    def release(self) -> None:
        """Drop this future's reference to the result, and mark it as cancelled.

        Calls that have already been given the future still receive the result.
        """
        self._task = TaskState.cancelled(self._task.registry)

    def retry(self) -> None:
        """Run the call again if it has failed, after any failed calls that it depends on."""
        self._task.repeat(("lost", "error"))

    def add_done_callback(self, fn: Callable[[Future], object]) -> None:
        """Call a function on a thread of the client when the call has ended.

        Parameters
        ----------
        fn : callable
            The function, which receives this future.
        """
        self._dispatcher.call_back(self._task, lambda: fn(self))


class OnWorkers(NamedTuple):
    """The result of a compute that has not been fetched."""

    future: Future


class Computed(_Common, concurrent.futures.Future[Any]):
    """The future of a computation that a thread of the client waits for.

    `Client.compute` returns one for an array.

    It has the methods of `Future`, and is also a `concurrent.futures.Future`. For that base class
    it stays pending while it runs, so that it can be cancelled.

    Parameters
    ----------
    dispatcher : object
        The client's dispatcher. Programs do not create futures themselves.
    begin : callable
        The function that starts the computation.
    wanted : object
        The lazy object to compute.
    """

    _label = "compute"
    _has_started = False
    _submitted: Submitted | None = None

    def __init__(
        self, dispatcher: Any, begin: Callable[[list[Computed]], object], wanted: Any
    ) -> None:
        super().__init__()
        self._dispatcher, self._begin, self._wanted = dispatcher, begin, wanted
        self._task: TaskState | None = None

    def _task_in(self, dispatcher: Any) -> TaskState:
        if self._task is None:
            remote = self._remote()
            self._task = self._dispatcher.here.awaited(self) if remote is None else remote._task
        return self._task

    def _remote(self) -> Future | None:
        """Return the future of the call that has left the result on the workers, if one has."""
        found = concurrent.futures.Future.result(self) if self.status == "finished" else None
        return found.future if type(found) is OnWorkers else None

    def _value(self, timeout: float | None = None) -> Any:
        if not self.done():
            threads.before_waiting()
        found = concurrent.futures.Future.result(self, timeout)
        return found.future._value() if type(found) is OnWorkers else found

    def result(self, timeout: Any = None) -> Any:
        """Wait for the computation, and return its result or raise its exception.

        Parameters
        ----------
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.

        Returns
        -------
        object
            The computed value. With an asynchronous client, an awaitable.
        """
        if self._is_awaited():
            return self._later(self.result, timeout)
        return self._value(seconds_of(timeout))

    def exception(self, timeout: Any = None) -> Any:
        """Wait for the computation, and return its exception.

        Parameters
        ----------
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.

        Returns
        -------
        BaseException or None
            None if the computation succeeded.
        """
        if self._is_awaited():
            return self._later(self.exception, timeout)
        return super().exception(seconds_of(timeout))

    @property
    def status(self) -> str:
        """The state of the computation: "pending", "finished", "error" or "cancelled"."""
        if not self.done() or self.cancelled():
            return "cancelled" if self.cancelled() else "pending"
        return "finished" if super().exception() is None else "error"

    def _start(self) -> bool:
        self._has_started = not self.cancelled()
        return self._has_started

    def running(self) -> bool:
        """Return whether the computation is in progress.

        Returns
        -------
        bool
            True if it has started and not ended.
        """
        return self._has_started and not self.done()

    def cancel(self) -> bool:
        """Cancel this future. The computation stops when all of its futures are cancelled.

        Returns
        -------
        bool
            False if the computation has already ended.
        """
        if not super().cancel():
            return self._answer(False)
        with self._condition:
            if self._state == "CANCELLED":  # concurrent.futures.wait() has not been told
                self.set_running_or_notify_cancel()
        return self._answer(True)

    def _reset(self) -> None:
        concurrent.futures.Future.__init__(self)
        self._task, self._has_started = None, False

    def release(self) -> None:
        """Drop the result or stop the computation, unless a call has been given this future."""
        if self._task is None and not self.cancel():
            self._reset()
            self.cancel()

    def retry(self) -> None:
        """Run the computation again if it has failed."""
        if self.status == "error":
            self._reset()
            self._begin([self])


FUTURES = (Future, concurrent.futures.Future)
CONTAINERS = (list, tuple, set, frozenset, Mapping, MappingView, Iterator)

_shared: dict[str, Any] = {}  # futures of this process that a queue or a variable refers to


def reference_to(future: Any) -> tuple[str, int, str, Any]:
    """Return plain data by which `attached` finds the result, in any process that may read it."""
    dispatcher = future._dispatcher
    task = future._task_in(dispatcher)
    if task.form == LOCAL and not dispatcher.pickles_calls():
        _shared[name := os.urandom(8).hex()] = future
        return name, LOCAL, "", str(future.key)
    task = dispatcher.portable(task)
    if task.handle is None:
        task = dispatcher.pickled(_itself, [task], {})
    return _core.ticket_detach(task.handle), task.form, dispatcher.secret, str(future.key)


def attached(name: str, form: int, secret: str, key: Any) -> Any:
    """Return a future for what `reference_to` returned."""
    if form == LOCAL:
        if name not in _shared:
            raise LookupError(f"the result of the future {key} exists only in another process")
        return _shared[name]
    dispatcher = get_client()._dispatcher
    if form != PLAIN and not dispatcher.may_pickle():
        raise PermissionError(f"the result of the future {key} is a pickle, which is not allowed")
    handle = _core.ticket_open(dispatcher.home, "attach", name)
    future = Future(dispatcher.home, TaskState.of(Registry(dispatcher.home, secret), form, handle))
    future.key = key
    return future


def find_futures(
    value: Any, kinds: tuple[type, ...] = FUTURES, inside: Callable[[Any], Any] = futures_in
) -> Iterator[Any]:
    """The futures in `value`, at any depth of its containers, and `inside` its other objects."""
    if isinstance(value, kinds):
        yield value
    elif not hasattr(type(value), "__dask_graph__") and isinstance(value, CONTAINERS):
        parts: Any = value.values() if isinstance(value, Mapping) else value
        for part in parts:
            yield from find_futures(part, kinds, inside)
    else:
        yield from inside(value)


def run_of(value: Any) -> TaskState | None:
    """Return the run of a future whose result may be an object on a worker."""
    task: TaskState | None = vars(value).get("_task") if isinstance(value, Future) else None
    return task


def calls_in(value: Any) -> list[Any]:
    """Return the futures in containers and delayed values. Other collections persist at once."""
    return list(dict.fromkeys(find_futures(value)))


def fire_and_forget(obj: Any) -> None:
    """Let some calls run even if this client is closed or its program is killed.

    The calls whose results they take run too. This function waits until the scheduler knows that.

    Parameters
    ----------
    obj : Future or container of Future
        The futures of the calls.

    Notes
    -----
    Dask also needs this function to run a call whose future is dropped. In Tessera, such a call runs
    for as long as its client is open.
    """
    homes = set()
    for future in calls_in(obj):
        if future._dispatcher is not None:
            future._dispatcher.has_forgotten_calls = True
        if isinstance(future, Future) and future.handle is not None and not future.done():
            _core.ticket_disown(future.handle)
            homes.add(future.home)
        elif isinstance(future, Computed) and future._submitted is not None and not future.done():
            future._submitted.disown()
            homes.add(future._dispatcher.home)
    for home in homes:
        tickets.synchronize(home, None)
