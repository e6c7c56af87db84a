# SPDX-License-Identifier: Apache-2.0
"""Waiting for several futures: as_completed, wait and progress."""

import concurrent.futures
import contextlib
import threading
import time
from collections import Counter, deque
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from tessera._distributed.calls import dispatch, task_state, threads
from tessera._distributed.client.futures import FUTURES, Future
from tessera._distributed.client.persisting import PartFuture, log_failures, unfinished_in
from tessera._runtime import clock
from tessera._runtime import tickets as _tickets
from tessera._runtime.clock import seconds_of

MIXED_SECONDS = 0.01  # between looks, where futures cannot be waited for together
PROGRESS_STEPS = 100  # of a future whose persist tells how far it has come
WATCHED_MAX = 256  # of the oldest futures, whose end stops a pause at once


def _pause(futures: list[Any], seconds: float) -> None:
    """Returns when one has ended, or sooner."""
    threads.before_waiting()
    tasks = [one for one in futures[:WATCHED_MAX] if isinstance(one, Future)]
    tickets = [_tickets.Ticket(one.home, one.handle) for one in tasks if one.home is tasks[0].home]
    seconds = min(seconds, _tickets.SLICE_SECONDS)
    if not tasks:
        clock.attentively(
            concurrent.futures.wait, futures[:WATCHED_MAX], seconds, "FIRST_COMPLETED"
        )
    elif all(ticket.handle is not None for ticket in tickets):
        is_mixed = len(tickets) < len(futures)
        _tickets.wait_for_any(tickets, min(seconds, MIXED_SECONDS) if is_mixed else seconds)


def _ended(futures: list[Any]) -> list[Any]:
    tasks = [one for one in futures if type(one) is Future]
    others = [one for one in futures if type(one) is not Future] if tasks != futures else []
    found = [tasks[index] for index in task_state.ended([one._task for one in tasks])]
    return found + [one for one in others if one.done()]


class as_completed:
    """Iterate over futures in the order in which they end.

    You can add futures during the iteration, from any thread. `async for` works too.

    Parameters
    ----------
    fs : iterable of Future, optional
        The futures.
    timeout : float, str or timedelta, optional
        The time, counted from now, after which waiting raises TimeoutError.
    with_results : bool, default False
        Whether to yield pairs of a future and its result.
    raise_errors : bool, default True
        With `with_results`, whether the exception of a failed call is raised. If false, the result
        is a tuple of the exception's class, the exception and its traceback.
    futures : iterable of Future, optional
        Dask's name for `fs`.
    loop : object, optional
        Accepted for compatibility with Dask. It has no effect.

    Notes
    -----
    The second positional argument is `timeout`; in Dask it is `loop`.
    """

    _yields_cancellations = False

    def __init__(
        self,
        fs: Iterable[Any] | None = None,
        timeout: Any = None,
        *,
        with_results: bool = False,
        raise_errors: bool = True,
        futures: Iterable[Any] | None = None,
        loop: Any = None,
    ) -> None:
        self.with_results, self.raise_errors = with_results, raise_errors
        self._deadline = _tickets.Deadline(seconds_of(timeout))
        self._pending: Counter[Any] = Counter()  # that have not ended
        self._ready: deque[Any] = deque()
        self._lock = threading.RLock()
        for given in (fs, futures):
            self.update(() if given is None else given)

    def update(self, futures: Iterable[Any]) -> None:
        """Add several futures.

        Parameters
        ----------
        futures : iterable of Future
            The futures.
        """
        for future in futures:
            self.add(future)

    def add(self, future: Any) -> None:
        """Add a future. A future that is added twice is yielded twice.

        Parameters
        ----------
        future : Future
            The future.
        """
        if not isinstance(future, FUTURES):
            raise TypeError(f"as_completed: expected a future, not a {type(future).__name__}")
        with self._lock:
            self._pending[future] += 1

    def count(self) -> int:
        """Count the futures that have not been yielded yet.

        Returns
        -------
        int
            Their number, whether or not they have ended.
        """
        with self._lock:
            return self._pending.total() + len(self._ready)

    def is_empty(self) -> bool:
        """Return whether all futures have been yielded.

        Returns
        -------
        bool
            True if none is left.
        """
        return not self._pending and not self._ready

    def clear(self) -> None:
        """Remove all futures, without cancelling them."""
        with self._lock:
            self._pending.clear()
            self._ready.clear()

    def _collect(self) -> list[Any]:
        """Move the futures that have ended, and return the others."""
        with self._lock:
            for future in _ended(list(self._pending)):
                self._ready += [future] * self._pending.pop(future)
            return [] if self._ready else list(self._pending)

    def has_ready(self) -> bool:
        """Return whether a future can be yielded without waiting.

        Returns
        -------
        bool
            True if a remaining future has ended.
        """
        self._collect()
        return bool(self._ready)

    def _wait(self, *, is_brief: bool = False) -> None:
        while not self._ready and (pending := self._collect()):
            if self._deadline.left() == 0:
                raise TimeoutError(f"{len(pending)} futures did not finish in time")
            if len(pending) > WATCHED_MAX:  # looking at all of them costs as much
                clock.sleep(min(2e-7 * len(pending), self._deadline.left()))
            _pause(pending, self._deadline.left())
            if is_brief:
                return

    def _item(self, future: Any) -> Any:
        if not self.with_results:
            return future
        try:
            return future, getattr(future, "_value", future.result)()
        except Exception as error:
            if future.cancelled() and (self._yields_cancellations or not self.raise_errors):
                return future, error
            if self.raise_errors:
                raise
            return future, (type(error), error, error.__traceback__)

    def __iter__(self) -> as_completed:
        return self

    def __next__(self) -> Any:
        while not self.is_empty():
            self._wait()
            with self._lock:
                future = self._ready.popleft() if self._ready else None
            if future is not None:
                return self._item(future)
        raise StopIteration

    def close(self) -> None:
        """End the iteration, as `clear` does."""
        self.clear()

    def __aiter__(self) -> as_completed:
        return self

    async def __anext__(self) -> Any:
        import asyncio

        while not self.is_empty():
            if not self._ready:
                await asyncio.to_thread(self._wait, is_brief=True)
            with self._lock:
                future = self._ready.popleft() if self._ready else None
            if future is not None:
                return await asyncio.to_thread(self._item, future) if self.with_results else future
        raise StopAsyncIteration

    def next_batch(self, block: bool = True) -> list[Any]:
        """Remove and return all futures that have ended.

        Parameters
        ----------
        block : bool, default True
            Whether to wait until there is at least one.

        Returns
        -------
        list
            The futures, or pairs with their results if `with_results` is true.
        """
        batch = [next(self)] if block else []
        with self._lock:
            self._collect()
            ready, self._ready = self._ready, deque()
        return batch + [self._item(future) for future in ready]

    def batches(self) -> Iterator[list[Any]]:
        """Iterate over batches of futures that have ended.

        Yields
        ------
        list
            The results of `next_batch`, until no future is left.
        """
        while not self.is_empty():
            yield self.next_batch()

    def __repr__(self) -> str:
        return f"<as_completed: waiting={self._pending.total()} done={len(self._ready)}>"


class DoneAndNotDone(NamedTuple):
    done: set[Any]
    not_done: set[Any]


def wait_for(futures: list[Any], timeout: Any, return_when: str) -> DoneAndNotDone:
    if return_when not in ("ALL_COMPLETED", "FIRST_COMPLETED"):
        raise ValueError(
            f"return_when must be ALL_COMPLETED or FIRST_COMPLETED, not {return_when!r}"
        )
    with contextlib.suppress(*([] if timeout is None else [TimeoutError])):
        for _ in as_completed(futures, timeout):
            if return_when == "FIRST_COMPLETED":
                break
    done = set(_ended(futures))
    log_failures(done)
    return DoneAndNotDone(done, set(futures) - done)


def _wait_or_raise(futures: list[Any], timeout: Any, return_when: str) -> DoneAndNotDone:
    found = wait_for(futures, timeout, return_when)
    if found.not_done and (return_when == "ALL_COMPLETED" or not found.done):
        raise TimeoutError(f"wait: {len(found.not_done)} futures did not finish in time")
    if cancelled := [one.key for one in found.done if one.cancelled()]:
        raise concurrent.futures.CancelledError(cancelled)
    return found


def soon_or_now(futures: list[Any], function: Any, *args: Any) -> Any:
    """Call a function that waits. With an asynchronous client, return a coroutine."""
    if not any(one.awaits() for one in list(dispatch.by_session.values())):
        return function(futures, *args)
    import asyncio

    return asyncio.to_thread(function, futures, *args)


def wait(fs: Any, timeout: Any = None, return_when: str = "ALL_COMPLETED") -> Any:
    """Wait until all futures, or the first one, have ended.

    Parameters
    ----------
    fs : object
        A future, a result of `persist`, or a container of these.
    timeout : float, str or timedelta, optional
        The maximum time to wait. By default there is no limit.
    return_when : {"ALL_COMPLETED", "FIRST_COMPLETED"}, default "ALL_COMPLETED"
        What to wait for.

    Returns
    -------
    tuple
        A named tuple of two sets of futures, `done` and `not_done`.

    Raises
    ------
    TimeoutError
        If the time is over.
    CancelledError
        If one of the futures was cancelled. A failed future counts as done.
    """
    return soon_or_now(unfinished_in(fs), _wait_or_raise, timeout, return_when)


def progress(*arrays: Any, notebook: Any = None, multi: bool = True, **options: Any) -> None:
    """Print a progress bar until the futures in the arguments have ended.

    Parameters
    ----------
    *arrays
        Futures, results of `persist`, or containers of these.
    notebook : bool, optional
        Accepted for compatibility with Dask. The bar is always text.
    multi : bool, default True
        Accepted for compatibility with Dask. There is always one bar.
    **options
        Dask's `complete` and `interval` are ignored. Other keywords cause a warning.

    Notes
    -----
    It shows nothing for arrays and data frames unless the setting "persist.wait" is false, because
    `persist` otherwise waits for them. Use `tessera.diagnostics.ProgressBar` instead.
    """
    from tessera._util.warnings import warn_unknown
    from tessera.diagnostics import ProgressBar

    warn_unknown("progress", options, ("complete", "interval"))
    futures, start = unfinished_in(arrays), time.monotonic()
    parts = [one for one in futures if type(one) is PartFuture]
    stream, bar, shown = as_completed(futures), ProgressBar(), 0.0
    while not stream.is_empty():
        stream._wait(is_brief=True)
        stream.next_batch(block=False)
        if (seconds := time.monotonic() - start) > shown + 0.1 or stream.is_empty():
            running = (one.part.persist.progress for one in parts if not one.done())
            done = len(futures) - stream.count() + sum(a / b for a, b, _ in running)
            total = PROGRESS_STEPS * len(futures)
            steps = min(int(PROGRESS_STEPS * done), total - (not stream.is_empty()))
            bar._show(steps, total, shown := seconds)
    log_failures(parts)
