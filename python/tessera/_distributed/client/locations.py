# SPDX-License-Identifier: Apache-2.0
"""The methods of Client that tell where results are."""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._distributed.calls import payloads
from tessera._distributed.calls.inputs import ELEMENTS, PAYLOAD
from tessera._distributed.client.administration import awaitable
from tessera._distributed.client.futures import Computed, calls_in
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
        if not payloads.runner_of(task.result):
            return Ask.HOLDERS, arrays[0].token, number
    return None if task.handle is None else (Ask.MAKERS, _core.ticket_id(task.handle), None)


def _wait_in_place(method: str, futures: Any, **options: Any) -> None:
    if given := [name for name, value in options.items() if value is not None]:
        warn(f"{method}: {', '.join(given)} ignored, because workers fetch results when needed")
    wait_for(calls_in(futures), None, "ALL_COMPLETED")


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

        return {one.key: () for one in futures} | {k: holders(k, x) for k, x in places.items()}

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
        """Wait for futures. Unlike in Dask, their results are not moved.

        Calls run on any free worker, wherever their inputs are, and a full worker spills to disk.

        Parameters
        ----------
        futures : object, optional
            Futures or persisted collections.
        workers : list, optional
            Accepted for compatibility with Dask. It has no effect, and causes a warning.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        _wait_in_place("rebalance", futures, workers=workers)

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
        """Wait for futures. Unlike in Dask, a worker copies a result only when it first needs it.

        Parameters
        ----------
        futures : object
            Futures or persisted collections.
        n, workers, branching_factor : optional
            Accepted for compatibility with Dask. They have no effect, and cause a warning.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        options = {"n": n, "workers": workers, "branching_factor": branching_factor}
        _wait_in_place("replicate", futures, **options)
