# SPDX-License-Identifier: Apache-2.0
"""The client's record of a call: its state, its outcome, and how to repeat it.

The queue repeats a call whose runner dies. It does not know that a large result is lost with the
worker that has it: a later call finds that out, and fails. Then the client submits again what
made the result. For that, a Call remembers the calls of its inputs, but not their results.
"""

import base64
import contextlib
import itertools
import marshal
import threading
import time
import weakref
import zlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import CancelledError
from typing import Any, NamedTuple

from tessera import _core
from tessera._distributed.calls import exports, payloads, threads
from tessera._distributed.calls.inputs import ELEMENTS, PAYLOAD, PLAIN
from tessera._runtime import tickets
from tessera._serialize import failures, values
from tessera._serialize.values import PersistedArray

LOCAL = 3  # a further form of a result: an object of this process
LOSSES_MAX, MISSES_MAX = 10, 3
PROBE_SECONDS = 5
LOOSE_SECONDS = 0.5
SMALL_BYTES_MAX = 2**11  # of a result that is no larger than the record of its call
INLINE_BYTES_MAX = 2**24  # of all other results that stay in the client and the scheduler
AHEAD_BYTES = 2**25  # of the objects that are pickled before they are read
USUAL: tickets.Options = (0, 0, 0, 0, 0, 0)
STATUSES = {"TESS_OK": "finished", "TESS_ECANCELLED": "cancelled"}


class Ready(NamedTuple):
    """A result that the client has without a task."""

    result: Any


Start = Callable[["TaskState"], object]  # returns the handle of a ticket, or Ready


class Call:
    """How a result is made. It may outlive its TaskState."""

    __slots__ = ("__weakref__", "form", "inputs", "losses", "run", "start")

    def __init__(self, start: Start, inputs: Sequence[TaskState], form: int) -> None:
        self.start, self.form = start, form
        self.losses = 0  # of its result
        self.inputs: Sequence[Call | TaskState] = [
            one.call if one.call and one.form in (PAYLOAD, ELEMENTS) else one for one in inputs
        ]
        self.run: Callable[[], TaskState | None] = lambda: None


class Registry:
    """What the tasks of one client share."""

    def __init__(self, home: _core.Session, secret: str = "") -> None:
        self.home = home
        self.secret = secret  # marks the failures of this client's own calls
        self.lost: set[int] = set()
        self.local = weakref.WeakValueDictionary[int, TaskState]()
        self.lock = threading.RLock()
        self.watch: Callable[[TaskState], None] = lambda task: None
        self.offload: Callable[[TaskState], None] = lambda task: None
        self._loss_time = 0.0
        self._probed = weakref.WeakKeyDictionary[PersistedArray, float]()
        self._inline_bytes = 0
        self._freed: list[int] = []

    def note_loss(self, tokens: Iterable[int]) -> None:
        if news := set(tokens) - self.lost:
            self.lost |= news
            self._loss_time = time.monotonic()

    def is_lost(self, array: PersistedArray) -> bool:
        """Soon after a loss, ask the cluster. Results that are replaced together share inputs."""
        now = time.monotonic()
        is_suspect = self._probed.get(array, 0) <= now - PROBE_SECONDS < self._loss_time
        if is_suspect and array.token not in self.lost:
            self._probed[array] = now
            with contextlib.suppress(ConnectionError, TimeoutError):
                self.note_loss([array.token] if payloads.is_lost(self.home, array) else [])
        return array.token in self.lost

    def admits(self, owner: Call, size: int) -> bool:
        """Whether a small result may stay for as long as `owner` exists. The registry is locked."""
        if size <= SMALL_BYTES_MAX:
            return True
        while self._freed:
            self._inline_bytes -= self._freed.pop()
        if fits := self._inline_bytes + size <= INLINE_BYTES_MAX:
            self._inline_bytes += size
            weakref.finalize(owner, self._freed.append, size).atexit = False
        return fits


class TaskState:
    """One call. It keeps the results of its inputs until it has succeeded."""

    __slots__ = (
        "__weakref__",
        "_missed",
        "_status",
        "call",
        "export",
        "failure",
        "form",
        "handle",
        "inputs",
        "job",
        "pack",
        "places",
        "portable",
        "registry",
        "result",
    )

    def __init__(
        self, registry: Registry, form: int, call: Call | None, inputs: Sequence[TaskState] = ()
    ):
        self.registry, self.form, self.call, self.inputs = registry, form, call, inputs
        self.handle: Any = None
        self.pack: Any = None  # what keeps an offloaded or replicated result on the workers
        self.export: exports.Export | None = None  # of an object that is about to be read
        self.places: tuple[str, ...] = ()  # the workers that a small result was replicated to
        self.job: Callable[[TaskState], Any] | None = None  # of a call in this process
        self.portable: TaskState | None = None  # a copy of the result that workers can read
        self.result: Any = None  # a payload or a local object
        self.failure: tuple[BaseException, Any] | None = None  # with its own traceback
        self._status = "pending" if call is None else "lost"
        self._missed: tuple[str, ...] = ()  # the lost values that it has failed by
        if call is not None:
            call.run = weakref.ref(self)

    @classmethod
    def started(
        cls, registry: Registry, form: int, start: Start, inputs: Sequence[TaskState] = ()
    ) -> TaskState:
        task = cls(registry, form, Call(start, inputs, form), inputs)
        task._start()
        return task

    @classmethod
    def of(cls, registry: Registry, form: int, outcome: object) -> TaskState:
        """A task that cannot be repeated, from a handle or from Ready."""
        task = cls(registry, form, None)
        task._take(outcome)
        return task

    @classmethod
    def cancelled(cls, registry: Registry) -> TaskState:
        task = cls(registry, PLAIN, None)
        task._status, task.failure = "cancelled", (CancelledError("the future was released"), None)
        return task

    def _take(self, outcome: object) -> None:
        if isinstance(outcome, Ready):
            self.handle, self.result, self._status = None, outcome.result, "finished"
        else:
            self.handle, self._status = outcome, "pending"

    def _start(self) -> None:
        assert self.call is not None
        self.failure = self.pack = self.export = None
        self._take(self.call.start(self))
        if self.inputs or self.form in (LOCAL, PAYLOAD):
            self.registry.watch(self)

    @property
    def argument(self) -> Any:
        """What stands for the result in the arguments of a task."""
        if self._status == "finished" and self.form != PLAIN:
            return None if self.form == LOCAL else self.result
        if self.handle is None:
            raise CancelledError("a future among the arguments was released or cancelled")
        return tickets.Ticket(self.registry.home, self.handle)

    def _succeed(self) -> str:
        if self.form == PAYLOAD:
            self.result = result = _core.ticket_outcome(self.handle, values.TOKENS)
            if type(result) is list:
                return "error"
            for token in payloads.arrays_of(result):  # the handle of an actor outlives its future
                token.array = self.handle if token.is_object else token.array
            if (call := self.call) is not None:
                if not self.registry.admits(call, payloads.inline_bytes(result)):
                    self.registry.offload(self)
                elif not payloads.arrays_of(result):
                    call.start, call.inputs = lambda _: Ready(result), ()
        else:
            self.call = None
        self.inputs, self.job = (), None
        return "finished"

    def _tail(self) -> tuple[str, str]:
        """What one of this client's own calls has said about the failure."""
        text = _core.ticket_outcome(self.handle, self.registry.home).partition("\f")[2]
        secret, _, rest = text.partition(" ")
        kind, _, detail = rest.partition(" ")
        return (kind, detail) if secret and secret == self.registry.secret else ("", "")

    def _note_miss(self, detail: str) -> bool:
        """Return whether another attempt may succeed, which it does not after several equal ones.

        Many inputs may miss the same value in turn, so inherited failures differ by their origins.
        """
        origin, _, tokens = detail.partition(" ")
        self.registry.note_loss(map(int, tokens.split()))
        is_own = int(origin) == _core.ticket_id(self.handle) % 2**64  # a runner's ids are unsigned
        self._missed += (tokens if is_own else detail,)
        return self.call is not None and self._missed.count(self._missed[-1]) <= MISSES_MAX

    def _look(self) -> str:
        """Bring the state up to date. The registry is locked."""
        if self._status != "pending":
            return self._status
        if (code := _core.ticket_status(self.handle)) == "TESS_OK":
            self._status = self._succeed()
        elif code != "TESS_RUNNING":
            kind, detail = self._tail()
            can_repeat = kind == "lost" and self._note_miss(detail)
            self._status = "lost" if can_repeat else STATUSES.get(code, "error")
        return self._status

    def _is_stale(self, states: Sequence[str]) -> bool:
        if (status := self._look()) == "finished" and self.form in (PAYLOAD, ELEMENTS):
            is_lost = any(map(self.registry.is_lost, payloads.arrays_of(self.result)))
            return is_lost and self.call is not None and self.call.losses < LOSSES_MAX
        return status in states and self.call is not None

    def _recalled(self, source: Call | TaskState) -> TaskState:
        if isinstance(source, TaskState):
            return source
        return source.run() or TaskState(self.registry, source.form, source)

    def repeat(self, states: Sequence[str] = ("lost",)) -> None:
        """Submit this call again if it has one of the states, and likewise its inputs."""
        with self.registry.lock:
            stack, seen = [(self, False)], set()
            while stack:
                task, has_inputs = stack.pop()
                if has_inputs:
                    task._start()
                elif task not in seen and task._is_stale(states) and task.call is not None:
                    seen.add(task)
                    task.call.losses += task._status == "finished"
                    task.inputs = list(map(self._recalled, task.call.inputs))
                    stack += [(task, True), *((one, False) for one in task.inputs)]

    def status(self) -> str:
        """One of "pending", "finished", "error" and "cancelled"."""
        if self._status in ("pending", "lost"):
            with self.registry.lock:
                if self._look() == "lost":
                    self._repeat_or_fail()
        return self._status

    def _repeat_or_fail(self) -> None:
        try:
            self.repeat()
        except Exception as error:
            self._status, self.failure = "error", (error, error.__traceback__)

    def wait(self, timeout: float | None) -> str:
        if (status := self.status()) != "pending":
            return status
        threads.before_waiting()
        deadline = tickets.Deadline(timeout)
        while (status := self.status()) == "pending":
            ticket = tickets.Ticket(self.registry.home, self.handle)
            if ticket.handle and not tickets.wait_for_any([ticket], deadline.left()):
                raise TimeoutError("the task did not finish in time")
        return status

    def _exception(self) -> BaseException:
        home, code = self.registry.home, _core.ticket_status(self.handle)
        if code == "TESS_OK":
            text, (kind, detail) = self.result[1].decode(errors="replace"), ("large", "")
        else:
            text, (kind, detail) = _core.ticket_outcome(self.handle, home), self._tail()
        if kind == "local" and (origin := self.registry.local.get(int(detail))) and origin.failure:
            return origin.failure[0].with_traceback(origin.failure[1])
        if kind == "lost":
            code = "TESS_ELOST"
            text = text.partition("\f")[0].removesuffix(str(payloads.Lost())) + str(payloads.Lost())
        try:
            if kind in ("raised", "large"):
                data = base64.b64decode(detail) or payloads.unpack(self.result[0], lambda: home)
                return failures.rebuild(marshal.loads(zlib.decompress(data)))
        except Exception as error:
            text += f"\nThe exception itself cannot be unpickled here: {error!r}"
        return tickets.exception_of(code, text)

    def error(self, timeout: float | None = None) -> BaseException | None:
        """Wait for the end, and return what the call has failed by."""
        if self.wait(timeout) == "finished":
            return None
        if self.failure is None:
            error = self._exception()
            self.failure = error, error.__traceback__
        return self.failure[0].with_traceback(self.failure[1])

    def _read(self, part: int | None) -> Any:
        home = self.registry.home
        if self.form == PAYLOAD:
            export, self.export = self.export, None
            payload = self.result if part is None else self.result[part]
            return payloads.unpack(payload, lambda: home, export)
        if self.form == ELEMENTS:
            return payloads.elements(self.result, home)
        if self.form == LOCAL:
            return values.copied(self.result)
        return _core.ticket_outcome(self.handle, home)

    def value(self, timeout: float | None = None, part: int | None = None) -> Any:
        """Wait for the end, and return the result or raise the failure."""
        return self._recovering(self._read, part, timeout)

    def _exported(self, unused: None) -> exports.Export:
        if not payloads.is_object(self.result):  # it was made again, and in another way
            return exports.Export(self.result, self)
        export = payloads.exported(self.registry.home, self.result)
        payloads.checked(self.result, export)
        return export

    def exported(self) -> exports.Export:
        """Wait for the end, and have the result pickled if it is an object."""
        export: exports.Export = self._recovering(self._exported, None, None)
        return export

    def _recovering(
        self, read: Callable[[Any], Any], part: int | None, timeout: float | None
    ) -> Any:
        while (error := self.error(timeout)) is None:
            try:
                return read(part)
            except payloads.Lost as lost:
                if self.registry.home.closed:
                    raise CancelledError(
                        "the result was on a cluster whose client is closed"
                    ) from None
                if self.call is None or self.call.losses >= LOSSES_MAX:
                    raise
                self.registry.lost.update(lost.args)
                self.repeat()
        raise error

    def cancel(self) -> None:
        if self.status() == "pending":
            _core.ticket_terminate(self.handle, tickets.CANCEL_GRACE_MS)


class Item:
    """One of the results of a call that has several."""

    __slots__ = ("index", "task")

    def __init__(self, task: TaskState, index: int) -> None:
        self.task, self.index = task, index


# What stands for a result among arguments.
INPUTS = (TaskState, Item, tickets.Promise, tickets.Ticket)


def _lacks_export(task: TaskState | None) -> bool:
    is_done = task is not None and task._status == "finished" and task.form == PAYLOAD
    return is_done and task is not None and task.export is None and payloads.is_object(task.result)


def _export_some(tasks: Iterable[TaskState | None]) -> None:
    chosen, size = list[TaskState](), 0
    for task in itertools.takewhile(lambda x: x is None or x.status() != "pending", tasks):
        if task is not None and _lacks_export(task) and size < AHEAD_BYTES:
            chosen.append(task)
            size += task.result[1]
    home = chosen[0].registry.home
    tokens = {task: task.result[0].token for task in chosen if task.registry.home is home}
    found = {} if home.closed else exports.request(home, tokens.values())
    for task, token in tokens.items():
        task.export = found.get(token)


def reading_ahead[T](items: Sequence[T], task_of: Callable[[T], TaskState | None]) -> Iterator[T]:
    """Yield `items`, whose results the caller reads. Objects are requested many at a time."""
    for index, item in enumerate(items):
        if (task := task_of(item)) is not None and task.wait(None) and _lacks_export(task):
            _export_some(map(task_of, items[index : index + exports.BATCH]))
        yield item


def ended(tasks: Sequence[TaskState]) -> list[int]:
    """Return the places of the runs that have ended."""
    indices = _core.tickets_ended([task.handle for task in tasks])
    return [index for index in indices if tasks[index].status() != "pending"]


class Watcher:
    """A thread that follows runs which nobody waits for: it frees inputs and calls callbacks.

    It polls, since a wait of the library would take the news of a missing worker from the caller.
    """

    def __init__(self) -> None:
        self._callbacks: dict[TaskState, list[Callable[[], object]]] = {}
        self._loose: list[weakref.ref[TaskState]] = []  # only the size of their results matters
        self._loose_time = 0.0  # of the next look at them
        self._held: dict[Any, float] = {}
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None
        self._news = 0.0  # when something happened last

    def add(self, task: TaskState, callback: Callable[[], object] | None = None) -> None:
        with self._lock:
            if callback or task.inputs or task.form == LOCAL:
                self._callbacks.setdefault(task, []).extend([callback] if callback else [])
            else:
                self._loose.append(weakref.ref(task))
            self._wake()

    def hold(self, value: Any, seconds: float) -> None:
        """Keep `value` alive for a while."""
        with self._lock:
            self._held[value] = time.monotonic() + seconds
            self._wake()

    def _wake(self) -> None:
        self._news = time.monotonic()
        if self._thread is None:
            self._thread = threading.Thread(target=self._watch, name="tessera-watcher", daemon=True)
            self._thread.start()

    def _take_loose(self) -> None:
        """Tiny results can wait, and taking them early would slow down a thread that submits."""
        with self._lock:
            loose, self._loose = self._loose, []
        pending = [x for one in loose if (x := one()) is not None and x._status == "pending"]
        ended(pending)
        with self._lock:
            self._loose[:0] = [weakref.ref(one) for one in pending if one._status == "pending"]
        if not pending or not pending[0].registry._inline_bytes:
            self._loose_time = time.monotonic() + LOOSE_SECONDS

    def _look(self) -> None:
        with self._lock:
            tasks, now = list(self._callbacks), time.monotonic()
            self._held = {value: end for value, end in self._held.items() if end > now}
        if now >= self._loose_time:
            self._take_loose()
        for index in ended(tasks):
            with self._lock:
                callbacks, self._news = self._callbacks.pop(tasks[index]), now
            for callback in callbacks:
                callback()

    def _watch(self) -> None:
        while True:
            quiet = time.monotonic() - self._news
            time.sleep(
                min(0.002 + quiet / 20, 0.05) + 4e-6 * (len(self._callbacks) + len(self._loose))
            )
            self._look()
            with self._lock:
                if not (self._callbacks or self._loose or self._held) and quiet > 1:
                    self._thread = None
                    return
