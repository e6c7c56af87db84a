# SPDX-License-Identifier: Apache-2.0
"""Threads that run calls, in a worker, a runner or the client's own process, and what a call knows."""

import contextlib
import functools
import os
import select
import threading
import traceback
from collections.abc import Callable, Mapping
from concurrent.futures import CancelledError
from types import CoroutineType, SimpleNamespace
from typing import Any

from tessera import _core
from tessera._distributed.status import shown
from tessera._runtime import tickets, undoing
from tessera._util import joining

MESSAGE_MAX, TRACE_MAX = 2000, 12000  # bytes; of a trace the end is what matters
DETAILS_MAX = 10000
OWN_MODULES = (
    "tessera._distributed.calls.",
    "tessera._worker.",
    undoing.__name__,
    "tessera.celery._",
)


def report_of(error: BaseException, trace_max: int = TRACE_MAX) -> bytes:
    """The text of a failed task, from which any caller can tell the class of the exception."""
    kind = type(error)
    is_key = isinstance(error, KeyError) and len(error.args) == 1  # whose text is a repr
    head = f"raised {kind.__module__}:{kind.__name__}: {error.args[0] if is_key else error}"
    trace = "".join(traceback.format_exception(error))
    blanks = {0: " ", ord("\f"): " "}
    first, last = (text.translate(blanks).encode(errors="replace") for text in (head, trace))
    return first[:MESSAGE_MAX] + b"\n\nOn the worker:\n" + last[-trace_max:]


def detailed_report_of(error: BaseException) -> bytes:
    """The same, followed by the arguments and attributes of the exception."""
    from tessera._runtime.exceptions import describe

    details = describe(error, DETAILS_MAX)
    return report_of(error, TRACE_MAX - max(0, len(details) - MESSAGE_MAX)) + details


def without_own_frames(error: BaseException) -> BaseException:
    """Drop the frames of this package from the start of the traceback."""
    frames = error.__traceback__
    while frames and frames.tb_next:
        spec = frames.tb_frame.f_globals.get("__spec__")
        if not getattr(spec, "name", "").startswith(OWN_MODULES):
            break
        frames = frames.tb_next
    return error.with_traceback(frames)


def awaited(result: Any) -> Any:
    """Run the coroutine that an `async def` has returned. Other results are returned as they are."""
    if type(result) is not CoroutineType:
        return result
    import asyncio

    return asyncio.run(result)


async def in_thread(function: Callable[[], Any]) -> Any:
    """Like asyncio.to_thread, which would make a cancelled future look like a cancelled coroutine."""
    import asyncio

    def attempt() -> tuple[Any, BaseException | None]:
        try:
            return function(), None
        except CancelledError as error:
            return None, error

    result, error = await asyncio.to_thread(attempt)
    if error is not None:
        raise error
    return result


def called(function: Any, args: Any, keywords: Any) -> Any:
    """Call the function of a task. If it fails or is interrupted, its leases end."""
    return undoing.run(lambda: awaited(function(*args, **keywords)))


def call_with_worker(function: Any, args: Any, kwargs: Any, worker: Worker) -> Any:
    """As in Dask, a parameter `dask_worker` receives the worker."""
    import inspect

    with contextlib.suppress(TypeError, ValueError):  # it has no signature
        if "dask_worker" in inspect.signature(function).parameters:
            kwargs = kwargs | {"dask_worker": worker}
    return function(*args, **kwargs)


class Failed(Exception):
    """Ends a task with a text that is already made. What follows a form feed is for the client."""

    def __init__(self, text: bytes, *, may_retry: bool = True) -> None:
        self.text, self.may_retry = text, may_retry


class Registration:
    """A function of this package as the extension calls it."""

    takes_tokens = True

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function

    def __call__(self, arguments: list[Any]) -> Any:
        try:
            process.prepare()
            return self._function(*arguments)
        finally:
            rejoin()
            task.worker = None

    def judge(self, error: BaseException) -> tuple[bool, int, bytes]:
        if isinstance(error, Failed):
            return error.may_retry, 0, error.text
        return True, 0, report_of(without_own_frames(error))


class PickledRegistration(Registration):
    """The queue takes a task back that waits long for its plugins, its turn or the interpreter."""

    def __init__(self, function: Callable[..., Any], *, is_ordinary: bool) -> None:
        super().__init__(function)
        self._is_ordinary = is_ordinary  # it takes one of the worker's threads

    def __call__(self, arguments: list[Any]) -> Any:
        process.prepare()
        task.is_ordinary = self._is_ordinary
        return super().__call__(arguments) if _core.begin_call(self._is_ordinary) else None


class ServingThread(threading.Thread):
    """Takes tasks until `stop` is called, or else until `stop_fd` is readable."""

    def __init__(
        self, worker: Worker, registrations: Mapping[str, Registration], stop_fd: int | None
    ) -> None:
        super().__init__(name="tessera-calls", daemon=True)
        self._worker, self._rows = (
            worker,
            tuple((name, one, 0.0) for name, one in registrations.items()),
        )
        self._stop_fd, writer = os.pipe()
        self._writer = os.fdopen(writer, "wb", 0)
        self._watched_fd = self._stop_fd if stop_fd is None else stop_fd

    def run(self) -> None:
        worker, name = self._worker, self._worker.name.encode()
        try:
            _core.serve(self._rows, worker._scheduler, name, self._watched_fd, worker._is_runner)
        finally:
            self.stop()
            os.close(self._stop_fd)
            worker._threads.discard(self)

    def stop(self) -> None:
        """The thread ends after the task at hand."""
        with self._worker._lock:
            if not self._writer.closed:
                self._writer.write(b"\0")
                self._writer.close()


class Worker:
    """The process that runs a call, as get_worker() returns it. Calls may set attributes on it."""

    def __init__(
        self, name: str, scheduler: str | None, registrations: Mapping[str, Registration]
    ) -> None:
        self.name = self.id = name
        self.plugins: dict[str, Any] = {}
        self._scheduler, self._registrations = scheduler, registrations
        self._address = self._shared_directory = ""  # unless its worker has told them
        self._is_runner = False  # whose process may be ended to stop a call
        self._stop_fd: int | None = None  # becomes readable when the process takes no more calls
        self._services: dict[str, Registration] = {}
        self._threads: set[ServingThread] = set()
        self._lock = threading.Lock()
        self._client: Callable[[], Any] = lambda: None

    def _get_client(self) -> Any:
        from tessera._distributed.calls.current_client import get_client

        return get_client()

    @property
    def address(self) -> str:
        """The key of this worker in the results of Client.run() and Client.nthreads()."""
        if self._address:
            return shown(self._address)
        rows = self._get_client()._dispatcher.status()["workers"]
        return str(next((row["address"] for row in rows if row["name"] == self.name), self.name))

    @functools.cached_property
    def state(self) -> Any:
        """An object with the worker's `nthreads`, `memory_limit` and `total_resources`."""
        rows = self._get_client()._dispatcher.status()["workers"]
        own = [row for row in rows if row["name"] == self.name] or rows
        return SimpleNamespace(
            nthreads=sum(row["threads"] for row in own),
            total_resources=own[0]["resources"] if own else {},
            memory_limit=sum(row["memory_limit_bytes"] or 0 for row in own) or None,
        )

    @property
    def memory_manager(self) -> Any:
        """An object with the worker's `memory_limit`."""
        return self.state

    def log_event(self, topic: Any, msg: Any) -> None:
        """Call Client.log_event(). A dict also gets the address of this worker."""
        self._get_client()._log_event(
            topic, msg | {"worker": self.address} if type(msg) is dict else msg
        )

    @functools.cached_property
    def local_directory(self) -> str:
        """A directory for temporary files, which is removed when the worker ends normally."""
        import tempfile

        if self._shared_directory:
            os.makedirs(self._shared_directory, 0o700, exist_ok=True)
            return self._shared_directory
        self._directory = tempfile.TemporaryDirectory(prefix="tessera-calls-")
        return self._directory.name

    def _add_thread(
        self, registrations: Mapping[str, Registration] | None = None, stop_fd: int | None = None
    ) -> ServingThread:
        self._threads.add(
            thread := ServingThread(self, registrations or self._registrations, stop_fd)
        )
        thread.start()
        return thread

    def _add_service(self, name: str, function: Callable[..., Any]) -> None:
        """Offer a function on a thread of its own, unless that has been done."""
        registration = PickledRegistration(function, is_ordinary=False)
        if self._services.setdefault(name, registration) is registration:
            self._add_thread({name: registration})

    def _is_leaving(self) -> bool:
        return self._stop_fd is not None and bool(select.select([self._stop_fd], [], [], 0)[0])

    def _close(self, timeout: float | None = None) -> None:
        """Wait for the tasks at hand, each for at most `timeout` seconds."""
        while others := self._threads.copy() - {threading.current_thread()}:
            for thread in others:
                thread.stop()
            for thread in others:
                joining.join(thread, timeout)
            self._threads -= others  # at the end of the interpreter they cannot do that themselves

    def __repr__(self) -> str:
        return f"<Worker {self.name!r}>"


class _Task(threading.local):
    """The call that this thread runs."""

    worker: Worker | None = None
    is_ordinary = False
    depth = 0  # of calls that were submitted by calls
    substitute: ServingThread | None = None


class _Process:
    """What this process is, if it belongs to a worker that allows pickle."""

    def __init__(self) -> None:
        self.worker: Worker | None = None
        self.prepare: Callable[[], None] = lambda: None  # sets up new plugins before a call


task = _Task()
process = _Process()


def get_worker() -> Worker:
    """Return the worker that runs the current call, function on chunks or plugin.

    Returns
    -------
    Worker
        An object with the attributes `name`, `id`, `address`, `local_directory`, `plugins` and
        `state.nthreads`. Your code may store its own attributes on it.

    Raises
    ------
    ValueError
        Outside a call, unless this process belongs to a worker that allows pickle.

    Notes
    -----
    The object has none of the other members of Dask's `Worker`. If calls run in runners, each of
    those processes has its own.
    """
    if (worker := task.worker or process.worker) is None:
        raise ValueError("No worker found: get_worker() works only in code that a worker runs")
    return worker


def secede() -> None:
    """Let the worker start another call while the current one waits.

    This lasts until `rejoin` or the end of the call.

    Notes
    -----
    Unlike in Dask, a call that waits for a future secedes automatically.
    """
    if task.worker is None:
        raise ValueError("No worker found: secede() works only inside a submitted call")
    if task.substitute is None and task.worker._registrations:
        _core.secede()
        task.substitute = task.worker._add_thread()


def rejoin() -> None:
    """Undo `secede`. Unlike in Dask, this does not wait for a free thread."""
    if task.substitute is not None:
        task.substitute.stop()
        task.substitute = None


def nested(options: tickets.Options) -> tuple[int, tickets.Options]:
    """The depth and the options of a new call. Inner calls go first, so that few calls wait."""
    if task.worker is None:
        return 0, options
    return task.depth + 1, (options[0] + task.depth + 1, *options[1:])


def before_waiting() -> None:
    """A call that waits for other calls must not keep them from running."""
    if task.worker is not None:
        secede()
