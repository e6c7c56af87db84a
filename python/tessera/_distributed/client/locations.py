# SPDX-License-Identifier: Apache-2.0
"""The methods of Client that tell where results are, and move them."""

import zlib
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._distributed.calls import payloads, replicas
from tessera._distributed.calls.inputs import ELEMENTS, PAYLOAD
from tessera._distributed.calls.task_state import TaskState
from tessera._distributed.client.administration import awaitable
from tessera._distributed.client.futures import Computed, Future, calls_in, run_of
from tessera._distributed.client.persisted import ChunkFuture, futures_of
from tessera._distributed.client.questions import Ask
from tessera._distributed.client.registration import Registration
from tessera._distributed.client.waiting import wait_for
from tessera._util.warnings import warn

# A question to the scheduler, its subject, and the one chunk that matters, if there is one.
Place = tuple[Ask, int, int | None]


def _place_of(future: Any) -> Place | None:
    """Return how to find a finished result, or None if only this process has it."""
    if isinstance(future, Computed) and (future := future._remote()) is None:
        return None
    task = future._task
    if task.form in (PAYLOAD, ELEMENTS) and (arrays := payloads.arrays_of(task.result)):
        number = None
        if type(future) is ChunkFuture and task.form == ELEMENTS and future._index:
            number = int(np.ravel_multi_index(future._index, future._array.numblocks))
        return Ask.HOLDERS, arrays[0].token, number
    return None if task.handle is None else (Ask.MAKERS, _core.ticket_id(task.handle), None)


def _can_be_copied(task: TaskState) -> bool:
    """Whether a result is one object or array, as opposed to a small one that has no token."""
    is_whole = payloads.is_stored(task.result) and task.result[1] is None
    return task.form == PAYLOAD and (is_whole or payloads.is_object(task.result))


def _moves(loads: dict[str, list[TaskState]]) -> Iterator[tuple[TaskState, str, str]]:
    """Yield objects, with their workers and new ones, as long as that makes the loads more equal."""
    totals = {name: sum(task.result[1] for task in tasks) for name, tasks in loads.items()}
    for source in sorted(loads, key=totals.__getitem__, reverse=True):
        for task in sorted(loads[source], key=lambda one: -one.result[1]):
            target, size = min(totals, key=totals.__getitem__), task.result[1]
            is_above = (totals[source] - size / 2) * len(totals) > sum(totals.values())
            if is_above and totals[target] + size < totals[source]:
                totals[source] -= size
                totals[target] += size
                yield task, source, target


class Locations(Registration):
    """The methods of Client that tell where results are."""

    def _holders(self, method: str, futures: Sequence[Any]) -> dict[Any, tuple[str, ...]]:
        places = {one.key: _place_of(one) for one in futures if one.status == "finished"}
        questions = self._questions(method)
        answers = {
            what: questions.locate(what, {x[1] for x in places.values() if x and x[0] == what})
            for what in (Ask.HOLDERS, Ask.MAKERS)
        }
        addresses = {row["id"]: row["address"] for row in self._workers()}
        everywhere = sorted(addresses.values())

        def holders(key: Any, place: Place | None) -> tuple[str, ...]:
            peers, number = (answers[place[0]][place[1]], place[2]) if place else ((), None)
            counts = Counter(peers if number is None else peers[number : number + 1])
            found = tuple(addresses[peer] for peer, _ in counts.most_common() if peer in addresses)
            if found or not everywhere:
                return found
            turn = zlib.crc32(repr(key).encode()) if number is None else number
            return (everywhere[turn % len(everywhere)],)

        found = {one.key: () for one in futures} | {k: holders(k, x) for k, x in places.items()}
        for one in futures:
            if (task := run_of(one)) is not None and (live := set(task.places) & set(everywhere)):
                found[one.key] = tuple(sorted(live))
        return found

    def _finished(self, method: str, futures: Any) -> list[Any]:
        """Wait for futures, and return those whose results are on the workers."""
        wait_for(calls_in(futures), None, "ALL_COMPLETED")
        found = [one for one in futures_of(futures) if one.status == "finished"]
        if any(type(one) is ChunkFuture for one in found):
            warn(
                f"{method}: the chunks of persisted arrays stay where they are, until tasks need them"
            )
        found = [one._remote() if isinstance(one, Computed) else one for one in found]
        return [one for one in found if type(one) is Future]

    def _copy(self, copies: dict[str, list[TaskState]]) -> None:
        """Give results to workers, by their names."""
        calls = [
            (name, some, replicas.copy_to(self._dispatcher, name, some))
            for name, tasks in copies.items()
            for some in (
                tasks[i : i + replicas.BATCH] for i in range(0, len(tasks), replicas.BATCH)
            )
        ]
        for name, tasks, call in calls:
            if (error := replicas.finish(self._dispatcher, name, call)) is not None:
                raise error
            for task in tasks:
                if task.handle is None and task.pack is None:
                    task.pack = call.handle

    def _drop(self, copies: Sequence[tuple[TaskState, str]]) -> None:
        """Take results from the workers with these names. Other workers must have them."""
        for name in {name for _, name in copies}:
            tokens = [task.result[0].token for task, holder in copies if holder == name]
            call = replicas.drop_at(self._dispatcher, name, tokens)
            replicas.finish(self._dispatcher, name, call)

    def _receivers(self, method: str, workers: Any) -> dict[str, str]:
        """Return the names, by address, of the workers that can take results."""
        rows = self._workers(workers)
        closed = [row["address"] for row in rows if not row["allows_pickle"]]
        if closed and self._dispatcher.pickles_calls():
            warn(f"{method}: no results go to {', '.join(closed)}, where pickle is not allowed")
        return {row["address"]: row["name"] for row in rows if row["allows_pickle"]}

    def _replicate(
        self,
        method: str,
        futures: Any,
        count: int | None,
        workers: Any,
        branching: int | None = None,
    ) -> None:
        if count is not None and count < 1:
            raise ValueError(f"{method}: n must be at least 1, not {count}")
        names = self._receivers(method, workers)
        finished, loads = self._finished(method, futures), Counter[str]()
        holders, copies = self._holders(method, finished), dict[str, list[TaskState]]()
        surplus: list[tuple[TaskState, str]] = []
        for future in finished:
            task, held = future._task, [x for x in holders[future.key] if x in names]
            others = sorted(names.keys() - set(held), key=lambda x: (loads[x], x))
            chosen = [*held, *others][:count]
            loads.update(chosen)
            if not _can_be_copied(task):
                task.places = tuple(chosen)
                continue
            # A holder may have only the pickle, or a copy that it would drop.
            for address in chosen:
                copies.setdefault(names[address], []).append(task)
            surplus += [(task, names[address]) for address in held if address not in chosen]
        waiting, served = list(copies), 0
        while served < len(waiting):
            batch = waiting[served:][: branching and branching * max(1, served)]
            self._copy({name: copies[name] for name in batch})
            served += len(batch)
        self._drop(surplus)

    def _own_futures(self) -> list[Any]:
        return [one for one in list(self._dispatcher.futures) if not one.cancelled()]

    @property
    def futures(self) -> dict[Any, Any]:
        """The futures that this client has, by their keys."""
        return {one.key: one for one in self._own_futures()}

    @awaitable
    def who_has(
        self, futures: Any = None, *, asynchronous: bool | None = None
    ) -> dict[Any, tuple[str, ...]]:
        """Return the workers that have the results of futures.

        Parameters
        ----------
        futures : object, optional
            Futures or persisted collections. The default is all futures that this client has.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        dict
            The addresses by the keys of the futures. An unfinished future has none.

        Notes
        -----
        A small result travels with the calls that take it, so all workers get it equally fast. It
        is listed under the worker that made it. A result that no worker has, such as a small
        scattered value, is listed under a worker that is chosen by its key.
        """
        found = self._own_futures() if futures is None else futures_of(futures)
        return self._holders("who_has", found)

    @awaitable
    def has_what(
        self, workers: Any = None, *, asynchronous: bool | None = None
    ) -> dict[str, tuple[Any, ...]]:
        """Return the keys of this client's results on each worker. See `who_has`.

        Parameters
        ----------
        workers : str, int or list, optional
            The addresses or names of the workers, or their numbers in a local cluster. The default
            is all workers.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        dict
            The keys by the addresses of the workers.

        Notes
        -----
        Unlike in Dask, the chunks of a persisted array are listed only while you have their
        futures from `futures_of`.
        """
        found = self._holders("has_what", self._own_futures())
        return {
            row["address"]: tuple(key for key, held in found.items() if row["address"] in held)
            for row in self._workers(workers)
        }

    @awaitable
    def rebalance(
        self, futures: Any = None, workers: Any = None, *, asynchronous: bool | None = None
    ) -> None:
        """Move results between workers, until these hold about the same number of bytes.

        Parameters
        ----------
        futures : object, optional
            Futures or persisted collections. The default is all futures that this client has.
        workers : list, optional
            The workers between which results may move. The default is all workers.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Notes
        -----
        Only results that workers keep as objects are moved. Small results travel with their calls,
        and stored ones are spread when they are written.
        """
        names = self._receivers("rebalance", workers)
        own = [one for one in self._own_futures() if one.done() and type(one) is Future]
        finished = self._finished("rebalance", own if futures is None else futures)
        holders = self._holders("rebalance", finished)
        loads: dict[str, list[TaskState]] = {name: [] for name in names.values()}
        for future in finished:
            task, held = future._task, holders[future.key]
            is_object = task.form == PAYLOAD and payloads.is_object(task.result)
            if is_object and len(held) == 1 and held[0] in names:
                loads[names[held[0]]].append(task)
        moves = list(_moves(loads))
        self._copy({name: [task for task, _, to in moves if to == name] for name in loads})
        self._drop([(task, source) for task, source, _ in moves])

    @awaitable
    def replicate(
        self,
        futures: Any,
        n: int | None = None,
        workers: Any = None,
        branching_factor: int | None = None,
        *,
        asynchronous: bool | None = None,
    ) -> None:
        """Wait for futures, and copy their results to several workers.

        Parameters
        ----------
        futures : object
            Futures or persisted collections.
        n : int, optional
            The number of workers that shall have each result. Further copies are removed. The
            default is all workers.
        workers : list, optional
            The workers to choose from. The default is all workers that allow pickle.
        branching_factor : int, optional
            How many workers fetch their copies at the same time, for each worker that has one.
            By default, all do.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Notes
        -----
        A small result is not copied, because it travels with the calls that take it. Unlike in Dask,
        the chunks of persisted arrays are not copied.
        """
        if branching_factor is not None and branching_factor < 1:
            raise ValueError(
                f"replicate: branching_factor must be positive, not {branching_factor}"
            )
        self._replicate("replicate", futures, n, workers, branching_factor)
