# SPDX-License-Identifier: Apache-2.0
"""A persist that a thread waits for, so that its caller need not.

Each of its results is a `Part`. The thread refers to the parts only weakly, and cancels the work
when all of them have been dropped or cancelled.

A task of the engine must not wait for a part, because the persist may need its thread. A compute
therefore waits beforehand for the parts that its tasks refer to.
"""

import atexit
import contextlib
import contextvars
import functools
import itertools
import os
import threading
import weakref
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from tessera import _core
from tessera._runtime import progress, sessions
from tessera._runtime.tickets import SLICE_SECONDS, Deadline, Promise

Submitted = Callable[[Sequence[Any]], None]  # takes the first results, which may be futures

_numbers = itertools.count()
_running: set[Persist] = set()
_parts: weakref.WeakSet[Part] = weakref.WeakSet()
os.register_at_fork(after_in_child=_running.clear)


class Part(Promise):
    """One result: a persisted array, the result of a call, or the future of a call on a worker."""

    def __init__(self, persist: Persist) -> None:
        from concurrent.futures import Future

        self.persist, self.key = persist, f"persist-{os.urandom(16).hex()}"
        self.outcome = Future[Any]()
        self.future: Any = None  # of its call, as soon as that has been submitted

    def _wait(self, condition: Callable[[], bool], timeout: float | None = None) -> None:
        from concurrent.futures import wait

        deadline, told = Deadline(timeout), progress.current()
        while not condition():
            if os.getpid() != self.persist.owner:
                raise RuntimeError("persist: it had not ended when this process was forked")
            if _core.call_back_depth() > 0:
                raise RuntimeError(
                    "a function on chunks uses the result of a persist that has not ended; call "
                    "wait() on that result first"
                )
            if deadline.left() == 0:
                raise TimeoutError("persist: it did not end in time")
            wait([self.outcome], min(SLICE_SECONDS, deadline.left()))
            if told is not None:
                done, total, seconds = self.persist.progress
                told(min(done, total - 1), total, seconds)  # the caller's own compute follows

    def _value(self, timeout: float | None = None) -> Any:
        self._wait(self.outcome.done, timeout)
        made = self.outcome.result()
        return made._value() if isinstance(made, Promise) else made

    def __call__(self) -> Any:
        return self._value()

    def _task_in(self, dispatcher: Any) -> Any:
        if dispatcher.pickles_calls():  # so that the result need not pass through this process
            self._wait(lambda: self.future is not None or self.outcome.done())
        if self.future is None or self.outcome.cancelled():
            return dispatcher.here.awaited(self)
        self.persist.is_needed = True  # the call that takes the run does not hold this object
        return dispatcher.task_of(self.future)

    def __deepcopy__(self, memo: Any) -> Part:
        return self

    def __dask_tokenize__(self) -> str:
        return self.key

    def __reduce__(self) -> tuple[Any, ...]:
        return _itself, (self._value(),)


def _itself(value: Any) -> Any:
    return value


def _finish(reference: weakref.ref[Part], result: Any) -> None:
    from concurrent.futures import InvalidStateError

    if (part := reference()) is not None:
        with contextlib.suppress(InvalidStateError):  # it has ended already
            part.outcome.set_result(result)


class Persist:
    """The thread of one persist. `progress` has its tasks done, its tasks in all and its seconds."""

    def __init__(self, session: _core.Session) -> None:
        self.session, self.owner = session, os.getpid()
        self.number, self.progress = next(_numbers), (0, 1, 0.0)
        self.is_needed = self._is_stopped = False
        self._parts: list[weakref.ref[Part]] = []

    def start(self, work: Callable[[Submitted], Sequence[Any]], count: int) -> list[Part]:
        """Call `work` on the thread, and return a part for each of its `count` results."""
        parts = [Part(self) for _ in range(count)]
        self._parts = list(map(weakref.ref, parts))
        _parts.update(parts)
        run = functools.partial(contextvars.copy_context().run, self._run, work)
        self._thread = threading.Thread(target=run, name="tessera-persist", daemon=True)
        _running.add(self)
        self._thread.start()
        atexit.unregister(stop)
        atexit.register(stop)  # last, so that it runs before clients and sessions are closed
        return parts

    def _check(self) -> None:
        from concurrent.futures import CancelledError

        parts = (reference() for reference in self._parts)
        is_wanted = self.is_needed or any(x and not x.outcome.cancelled() for x in parts)
        if self._is_stopped or not is_wanted:
            raise CancelledError

    def _note(self, done: int, total: int, seconds: float) -> None:
        self.progress = done, max(total, 1), seconds

    def _submitted(self, results: Sequence[Any]) -> None:
        for reference, result in zip(self._parts, results, strict=False):
            future: Any = result
            if isinstance(result, Promise) and (part := reference()) is not None:
                part.future = future
                future.add_done_callback(functools.partial(_finish, reference))

    def _fail(self, error: BaseException) -> None:
        import traceback
        from concurrent.futures import CancelledError, InvalidStateError

        traceback.clear_frames(error.__traceback__)  # which hold the inputs
        for part in filter(None, (reference() for reference in self._parts)):
            with contextlib.suppress(InvalidStateError):
                if isinstance(error, CancelledError):
                    part.outcome.cancel()
                else:
                    part.outcome.set_exception(error)

    def _run(self, work: Callable[[Submitted], Sequence[Any]]) -> None:
        try:
            with (
                sessions.using(self.session),
                progress.stopped_by(self._check),
                progress.redirected(self._note),
            ):
                results = work(self._submitted)
        except BaseException as error:
            self._fail(error)
        else:
            for reference, result in zip(self._parts, results, strict=True):
                _finish(reference, result)
        finally:
            _running.discard(self)


def is_running() -> bool:
    """Whether any persist runs in the background."""
    return bool(_running)


def wait_for(values: Iterable[Any]) -> None:
    """Wait for the parts among some values. A persist waits only for those of earlier ones."""
    own = [one.number for one in list(_running) if one._thread is threading.current_thread()]
    for value in values:
        if type(value) is Part and all(value.persist.number < number for number in own):
            value._wait(value.outcome.done)


def has_parts() -> bool:
    """Whether any result of a persist in the background exists."""
    return len(_parts) > 0


def stop(session: _core.Session | None = None) -> None:
    """Cancel the persists of a session, or all of them, and wait until they have ended."""
    found = [one for one in list(_running) if session in (None, one.session)]
    for one in found:
        one._is_stopped = True
    for one in found:
        if one._thread.is_alive() and one._thread is not threading.current_thread():
            one._thread.join()
