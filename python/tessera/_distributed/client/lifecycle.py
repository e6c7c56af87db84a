# SPDX-License-Identifier: Apache-2.0
"""The methods of Client that retire and restart workers, and read their logs."""

import contextlib
import operator
import time
from collections.abc import Iterable, Iterator
from typing import Any

from tessera._distributed.client.administration import (
    Administration,
    Workers,
    awaitable,
    worker_names,
)
from tessera._distributed.client.questions import Ask, log_entries
from tessera._distributed.status import held_bytes
from tessera._runtime import clock, tickets
from tessera._runtime.clock import seconds_of
from tessera._util.warnings import warn

Row = dict[str, Any]

ALL_ENTRIES = 2**63
SETTLE_SECONDS = 1.0
PICKLED_CALLS = "tessera.*pickled*"  # with or without needs, and for any worker


def _still_there(asked: Iterable[Row], rows: Iterable[Row]) -> list[Row]:
    present = {(row["id"], row["pid"]) for row in rows}
    return [row for row in asked if (row["id"], row["pid"]) in present]


def _spare(
    rows: list[Row],
    memory_ratio: float | None = None,
    n: int | None = None,
    minimum: int | None = None,
    target: int | None = None,
) -> list[Row]:
    """Choose workers to retire as Dask does: idle ones first, then those that hold the least."""
    if target is not None and n is None:
        n = len(rows) - target
    if n is None and memory_ratio is None:
        memory_ratio = 2

    def is_busy(row: Row) -> bool:
        return bool(row["tasks_assigned"] or row["running"])

    held = sum(map(held_bytes, rows))
    limit = sum(row["memory_limit_bytes"] or 0 for row in rows)
    chosen: list[Row] = []
    movable = (row for row in rows if not row["actors"])
    for row in sorted(movable, key=lambda row: (is_busy(row), held_bytes(row))):
        limit -= row["memory_limit_bytes"] or 0
        is_asked = n is not None and len(chosen) < n
        has_room = memory_ratio is not None and limit >= memory_ratio * held
        is_needed = (n is None and is_busy(row)) or len(rows) - len(chosen) <= (minimum or 0)
        if is_needed or not (is_asked or has_room):
            break
        chosen.append(row)
    return chosen


def _entries_max(method: str, n: int | None) -> int:
    if n is not None and operator.index(n) < 0:
        raise ValueError(f"{method}: n must not be negative, but is {n}")
    return min(n or ALL_ENTRIES, ALL_ENTRIES)


class Lifecycle(Administration):
    """The methods of Client that an operator calls."""

    def _looks(self, timeout: float | None = None) -> Iterator[list[Row]]:
        """Yield the rows of the workers, less and less often, until the time is over."""
        deadline, start = tickets.Deadline(timeout), time.monotonic()
        while True:
            yield self._dispatcher.status()["workers"]
            if deadline.left() == 0:
                return
            clock.sleep(min(0.01 + (time.monotonic() - start) / 20, 0.5, deadline.left()))

    @awaitable
    def get_scheduler_logs(
        self, n: int | None = None, *, asynchronous: bool | None = None
    ) -> tuple[tuple[str, str], ...]:
        """Return the recent entries of the scheduler's log.

        Parameters
        ----------
        n : int, optional
            The maximum number of entries. The default is all that the scheduler keeps, which are
            the last 256 KiB.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        tuple
            Pairs of a level, such as "INFO", and a message. The newest comes first.
        """
        count = _entries_max(method := "get_scheduler_logs", n)
        return log_entries(self._questions(method).ask(Ask.SCHEDULER_LOG, number=count))

    @awaitable
    def get_worker_logs(
        self,
        n: int | None = None,
        workers: Any = None,
        nanny: bool = False,
        *,
        asynchronous: bool | None = None,
    ) -> dict[str, tuple[tuple[str, str], ...]]:
        """Return the recent entries of the workers' logs.

        Parameters
        ----------
        n : int, optional
            The maximum number of entries per worker. The default is all that a worker keeps, which
            are the last 256 KiB.
        workers : str, int or list, optional
            The addresses or names of the workers to use, or their numbers in a local cluster. The
            default is all workers.
        nanny : bool, default False
            Whether to return the entries of the workers' nannies instead.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        dict
            By address, pairs of a level and a message. The newest comes first. A worker that does
            not answer within five seconds is left out, with a warning.

        Notes
        -----
        The entries include the failures of calls, and what your code logs to the logger
        "distributed.worker". Unlike in Dask, they survive a restart of the worker.
        """
        count = _entries_max(method := "get_worker_logs", n)
        what = Ask.NANNY_LOG if nanny else Ask.WORKER_LOG
        rows = self._workers(workers)
        answers = self._questions(method).ask_workers(what, rows, count)
        if silent := [row["address"] for row in rows if row["address"] not in answers]:
            warn(f"{method}: there is no answer from {', '.join(silent)}")
        return {address: log_entries(answer) for address, answer in answers.items()}

    def _to_retire(self, rows: list[Row], workers: Any, options: dict[str, Any]) -> list[Row]:
        names = options.pop("names", None)
        options.pop("stimulus_id", None)
        if not options.pop("remove", True):
            raise NotImplementedError("retire_workers: remove=False is not supported")
        if names is not None and workers is not None:
            raise TypeError("retire_workers: names and workers are mutually exclusive")
        wanted = workers if names is None else names
        if wanted is not None and options:
            raise TypeError(f"retire_workers: {min(options)} cannot be combined with given workers")
        if unknown := options.keys() - {"memory_ratio", "n", "minimum", "target"}:
            raise NotImplementedError(f"retire_workers: {min(unknown)!r} is not supported")
        if wanted is None:
            return _spare([row for row in rows if row["state"] != "draining"], **options)
        known = {str(name): row for name, row in self._by_name(rows).items()}
        given = map(str, worker_names(wanted))
        addresses = {known[name]["address"] for name in given if name in known}
        return [row for row in rows if row["address"] in addresses]

    @awaitable
    def retire_workers(
        self,
        workers: Any = None,
        close_workers: bool = True,
        *,
        asynchronous: bool | None = None,
        **kwargs: Any,
    ) -> dict[str, dict[str, Any]]:
        """Have workers hand their chunks to the others and exit, and wait until they have left.

        Parameters
        ----------
        workers : list of str, optional
            The addresses or names of the workers. Unknown ones are skipped. By default, idle
            workers are retired as long as the others have twice the memory that all data needs.
        close_workers : bool, default True
            A worker that has left its scheduler always exits, so False causes a warning.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        **kwargs
            `names` selects workers by name. Without `workers` and `names`, `n` is the number of
            workers to retire, `target` the number to keep, `minimum` the smallest number to keep,
            and `memory_ratio` replaces the factor two.

        Returns
        -------
        dict
            The last status of each worker that has left, by address.

        Notes
        -----
        A worker that has an actor is not retired. Nor is one that holds chunks or results, if no
        other worker would remain. Unlike in Dask, a worker finishes the tasks and calls that it has
        started.
        """
        rows = self._workers()
        chosen = self._to_retire(rows, workers, kwargs)
        if kept := [row["address"] for row in chosen if row["actors"]]:
            warn(f"retire_workers: {', '.join(kept)} cannot retire, because actors live there")
            chosen = [row for row in chosen if not row["actors"]]
        if chosen and not close_workers:
            warn("retire_workers: the workers exit although close_workers is false")
        if not any(row["state"] in ("up", "set aside") and row not in chosen for row in rows):
            for present in self._looks(SETTLE_SECONDS):  # a compute's last chunks are being freed
                if not (holders := list(filter(held_bytes, _still_there(present, chosen)))):
                    break
            chosen = [row for row in chosen if not _still_there([row], holders)]
        if self._cluster is not None:
            self._cluster._note_retired(row["pid"] for row in chosen)
        self._questions("retire_workers").ask_workers(Ask.RETIRE, chosen)
        for present in self._looks():
            if not _still_there(chosen, present):
                break
        return dict(Workers(chosen).items())

    def _restart(
        self, method: str, chosen: list[Row], timeout: Any, *, waits_for_new: bool
    ) -> tuple[list[Row], int]:
        """Return the workers that have not left in time, and how many have not come back."""
        seconds = 4 * self._timeout if timeout is None else seconds_of(timeout)
        count = len(self._dispatcher.status()["workers"])
        self._questions(method).ask_workers(Ask.RESTART, chosen)
        for rows in self._looks(seconds):
            staying = _still_there(chosen, rows)
            missing = max(0, count - len(rows) + len(staying)) if waits_for_new else 0
            if not staying and not missing:
                break
        return staying, missing

    @awaitable
    def restart(
        self,
        timeout: Any = None,
        wait_for_workers: bool = True,
        *,
        asynchronous: bool | None = None,
    ) -> Any:
        """Cancel the computes and calls of all clients, and restart all workers.

        Parameters
        ----------
        timeout : float, str or timedelta, optional
            How long to wait for the workers. The default is four times the client's timeout.
        wait_for_workers : bool, default True
            Whether to wait until as many workers have joined as there were before.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        Client
            This client.

        Raises
        ------
        TimeoutError
            If the workers do not leave or return in time. A worker without a nanny exits, and
            returns only if something else starts it again.

        Notes
        -----
        Plugins and uploaded files apply to the new workers. Unlike in Dask, tasks that were called
        by name are not cancelled; they run again on the new workers.
        """
        rows, questions = self._workers(), self._questions("restart")
        self._dispatcher.cancel_all()
        for future in list(self._dispatcher.futures):
            future.release()
        self._dispatcher.forget_stored()
        questions.ask(Ask.CANCEL_FUNCTIONS, name=PICKLED_CALLS)
        for job in self._dispatcher.status()["jobs"]:
            with contextlib.suppress(ValueError):  # it has ended meanwhile
                questions.ask(Ask.CANCEL_JOB, job=job["id"])
        staying, missing = self._restart("restart", rows, timeout, waits_for_new=wait_for_workers)
        if staying:
            raise TimeoutError(f"restart: the worker {staying[0]['name']} did not stop in time")
        if missing:
            alone = sum(not row["has_nanny"] for row in rows)
            why = f"; {alone} had no nanny, and were only stopped" if alone else ""
            raise TimeoutError(f"restart: {missing} of {len(rows)} workers did not return{why}")
        return self

    @awaitable
    def restart_workers(
        self,
        workers: Any,
        timeout: Any = None,
        raise_for_error: bool = True,
        *,
        asynchronous: bool | None = None,
    ) -> dict[Any, str]:
        """Restart some workers, and wait until they have joined again.

        Their tasks run again, and their chunks are lost as in a crash.

        Parameters
        ----------
        workers : list of str
            The addresses or names of the workers.
        timeout : float, str or timedelta, optional
            How long to wait for them. The default is four times the client's timeout.
        raise_for_error : bool, default True
            Whether to raise TimeoutError if they do not return in time.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        dict
            "OK" or "timed out" for each of `workers`.

        Raises
        ------
        ValueError
            If a worker is unknown or has no nanny.
        """
        names = worker_names(workers)
        rows = self._workers(names)
        if alone := [row["name"] for row in rows if not row["has_nanny"]]:
            raise ValueError(
                f"restart_workers: restarting requires a nanny, but {alone[0]} has none"
            )
        staying, missing = self._restart("restart_workers", rows, timeout, waits_for_new=True)
        if (staying or missing) and raise_for_error:
            raise TimeoutError(
                f"restart_workers: {max(len(staying), missing)} of {len(rows)} workers did not "
                "return in time"
            )
        # A new worker has another name and address, so it is unknown which one is missing.
        late = staying if missing <= len(staying) else rows
        return {
            name: "timed out" if row in late else "OK"
            for name, row in zip(names, rows, strict=True)
        }
