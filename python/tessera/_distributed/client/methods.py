# SPDX-License-Identifier: Apache-2.0
"""The methods of Client that start work and fetch its results."""

import concurrent.futures
import itertools
import os
from collections.abc import Callable, Iterator, ValuesView
from typing import Any

from tessera._distributed.calls.task_state import reading_ahead
from tessera._distributed.client import submit as _submit
from tessera._distributed.client.administration import awaitable
from tessera._distributed.client.computes import futures_for
from tessera._distributed.client.datasets import Publishing
from tessera._distributed.client.futures import FUTURES, Future, calls_in, find_futures, run_of
from tessera._distributed.client.persisted import futures_of
from tessera._distributed.client.persisting import PartFuture, promises_in
from tessera._graph import explicit
from tessera._graph.explicit import get
from tessera._runtime import sessions, tickets
from tessera._runtime.background import Part
from tessera.array import compute, persist


class Work(Publishing):
    """The methods of Client that start work and fetch its results."""

    _executor: concurrent.futures.ThreadPoolExecutor

    def compute(self, collections: Any, sync: bool = False, **options: Any) -> Any:
        """Start computing lazy objects, and return futures for the results.

        Parameters
        ----------
        collections : lazy object or list
            An array, a delayed value or an xarray object, or a list of them.
        sync : bool, default False
            Whether to wait, and return the results instead of futures.
        **options
            Options of `tessera.compute`. `retries` applies to all tasks that run Python code.
            `workers`, `resources` and `priority` apply to Python tasks on the workers, as in
            `submit`, but not to the engine's arrays.

        Returns
        -------
        Future or list of Future
            One future per object, or the results if `sync` is true.

        Notes
        -----
        A list is one computation, so shared inputs are computed once. Unlike in Dask, a failure
        then fails all of its futures, unless the list has only delayed calls that run on the
        workers and take no arrays. An item that is not lazy gets a future too.
        """
        if sync and self.asynchronous:
            return self.gather(self.compute(collections, **options))
        if sync:
            with sessions.using(self.session):
                return compute(collections, **options)[0]
        return futures_for(self._dispatcher, self._executor, collections, options)

    def persist(self, collections: Any, **options: Any) -> Any:
        """Compute lazy objects, and keep the results on the workers.

        Parameters
        ----------
        collections : lazy object or list
            An array, a delayed value or an xarray object, or a list of them.
        **options
            Options of `tessera.compute`. `retries` applies to all tasks that run Python code.
            `workers`, `resources` and `priority` apply to Python tasks on the workers, as in
            `submit`, but not to the engine's arrays.

        Returns
        -------
        lazy object or list
            Objects of the same kinds that refer to the stored results.

        Notes
        -----
        Unlike Dask's, this method waits until arrays are computed. It also waits for delayed calls
        that run in this process, but not for those on the workers. If the setting "persist.wait"
        is false, it waits for nothing.
        """
        options.setdefault("scheduler", self.get)
        with sessions.using(self.session):
            return persist(collections, **options)[0]

    def get(self, dsk: Any, keys: Any, sync: bool = True, **options: Any) -> Any:
        """Compute keys of a Dask task graph, by running its tasks as delayed calls.

        Pass `scheduler=client.get` to Dask to run its data frames and bags on this cluster.

        Parameters
        ----------
        dsk : mapping
            The task graph.
        keys : key or list
            A key, or nested lists of keys.
        sync : bool, default True
            Whether to wait for the results instead of returning futures.
        **options
            Dask's keywords. Those that `tessera.compute` does not know are ignored.

        Returns
        -------
        object
            The results or futures, nested like `keys`.
        """
        if not sync or self.asynchronous:
            futures = self.compute(
                explicit.delayed_of(dsk, keys), **explicit.known_options(options)
            )
            return self.gather(futures) if sync else futures
        return get(dsk, keys, **options | {"scheduler": self})

    def submit(self, func: Callable[..., Any] | str, /, *args: Any, **kwargs: Any) -> Future:
        """Start a function call, and return a future for its result.

        Parameters
        ----------
        func : callable or str
            The function, or the name of a task that the workers offer.
        *args
            The positional arguments. A future among them is replaced by its result.
        **kwargs
            Keyword arguments for `func`, and these options. `retries` is how often a failed call is
            repeated, and calls with a higher `priority` start first. If a future with the same
            `key` exists, it is returned instead of a new one. With `pure=True`, so is the future of
            an equal call. `workers` restricts a pickled call to the given workers, or prefers them
            if `allow_other_workers` is true. With `resources`, such as `{"GPU": 1}`, the call waits
            for a worker that has these amounts free, and holds them while it runs.

        Returns
        -------
        Future
            The future of the call.

        Notes
        -----
        Unlike in Dask, `pure` is false by default, and a call runs even if you drop its future.
        With `actor=True`, the result is an `Actor`. `fifo_timeout` has no effect. If `func` itself
        accepts one of these keywords, `workers` or `resources`, it receives the keyword and you
        get a warning. See `Client` for where the call runs.

        Examples
        --------
        >>> from tessera.distributed import Client
        >>> with Client(processes=False) as client:
        ...     three = client.submit(sum, [1, 2])
        ...     client.submit(pow, three, 2).result()
        9
        """
        return _submit.Submission(self, "submit", func, kwargs).futures([args])[0]

    def map(
        self, func: Callable[..., Any] | str, /, *iterables: Any, **kwargs: Any
    ) -> list[Future]:
        """Start one function call per item, and return their futures.

        Parameters
        ----------
        func : callable or str
            The function, or the name of a task that the workers offer.
        *iterables : iterable
            One iterable per positional argument. The calls end with the shortest one.
        **kwargs
            Keyword arguments for every call, and the options of `submit`. Here `key` is a prefix or
            a list with one key per call. `batch_size` has no effect.

        Returns
        -------
        list of Future
            The futures, in the order of the items.

        Notes
        -----
        The differences from Dask are those of `submit`. Iterators are accepted, and are consumed
        immediately.

        Examples
        --------
        >>> from tessera.distributed import Client
        >>> with Client(processes=False) as client:
        ...     futures = client.map(pow, [2, 3, 4], [2, 2, 2])
        ...     [future.result() for future in futures]
        [4, 9, 16]
        """
        submission = _submit.Submission(self, "map", func, kwargs)
        submission.shares_rows = not any(isinstance(one, Iterator) for one in iterables)
        return submission.futures(zip(*iterables, strict=False))

    @awaitable
    def scatter(
        self,
        data: Any,
        workers: Any = None,
        broadcast: bool = False,
        direct: bool | None = None,
        hash: bool = True,
        timeout: Any = None,
        *,
        asynchronous: bool | None = None,
    ) -> Any:
        """Turn local data into futures, so that many calls can share it.

        A large value is stored once, and workers fetch it when they need it.

        Parameters
        ----------
        data : object
            The value. The items of a list, tuple, named tuple, set or dict get one future each.
            A subclass of dict is one value.
        workers : str, int or list, optional
            The addresses or names of the workers that get the values in turn. They must allow
            pickle. Unlike other scattered values, such a value is lost if its worker dies.
        broadcast : bool, default False
            Whether each worker, or each of `workers`, gets a copy at once. See `replicate`.
        direct : bool, optional
            Accepted for compatibility with Dask. It has no effect.
        hash : bool, default True
            Accepted for compatibility with Dask. It has no effect: keys are random, except those of
            a dict.
        timeout : float, optional
            Accepted for compatibility with Dask. It has no effect.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        Future or container of Future
            A future, or a container of the same type with futures.
        """
        names = [] if workers is None else [row["name"] for row in self._workers(workers)]
        if names and not self._dispatcher.may_pickle():
            raise NotImplementedError("scatter: the option 'workers' needs pickled calls")
        places = itertools.cycle(names if names and not broadcast else [None])
        made: list[Future] = []

        def future_of(value: Any, key: Any = None) -> Future:
            future = Future(self.session, self._dispatcher.scattered(value, next(places)))
            future.key = f"{type(value).__name__}-{os.urandom(16).hex()}" if key is None else key
            self._dispatcher.futures.add(future)
            made.append(future)
            return future

        data = list(data) if isinstance(data, (range, Iterator)) else data
        if type(data) is dict:
            futures: Any = {key: future_of(value, key) for key, value in data.items()}
        elif type(data) in (list, tuple, set, frozenset):
            futures = type(data)(map(future_of, data))
        elif isinstance(data, tuple) and hasattr(data, "_make"):
            futures = data._make(map(future_of, data))
        else:
            futures = future_of(data)
        if broadcast:
            self._replicate("scatter", made, None, workers)
        return futures

    @awaitable
    def gather(
        self,
        futures: Any,
        errors: str = "raise",
        direct: bool | None = None,
        *,
        asynchronous: bool | None = None,
    ) -> Any:
        """Wait for futures, and return their results.

        Parameters
        ----------
        futures : Future or container
            A future, or nested lists, tuples, sets and dicts of futures. Other values in them are
            returned unchanged.
        errors : {"raise", "skip"}, default "raise"
            With "skip", failed and cancelled futures are left out of a top-level list, and become
            None elsewhere.
        direct : bool, optional
            Accepted for compatibility with Dask. It has no effect.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        object
            The results, in the same structure as `futures`.

        Examples
        --------
        >>> from tessera.distributed import Client
        >>> with Client(processes=False) as client:
        ...     client.gather({"low": client.submit(min, 1, 2), "high": client.submit(max, 1, 2)})
        {'low': 1, 'high': 2}
        """
        if errors not in ("raise", "skip"):
            raise ValueError(f'gather: errors must be "raise" or "skip", not {errors!r}')

        def is_skipped(part: Any) -> bool:
            if not isinstance(part, FUTURES):
                return False
            return part.cancelled() or part.exception() is not None

        def results(part: Any) -> Any:
            if isinstance(part, FUTURES):
                return None if errors == "skip" and is_skipped(part) else part.result()
            if isinstance(part, (list, tuple, set, frozenset)):
                make = getattr(part, "_make", type(part))
                return make(map(results, reading_ahead(list(part), run_of)))
            if isinstance(part, dict):
                return dict(zip(part, results(list(part.values())), strict=True))
            return results(list(part)) if isinstance(part, (Iterator, ValuesView)) else part

        if errors == "skip" and isinstance(futures, (list, Iterator)):
            futures = [one for one in futures if not is_skipped(one)]
        return results(futures)

    @awaitable
    def cancel(
        self, futures: Any, force: bool = False, *, asynchronous: bool | None = None
    ) -> None:
        """Cancel futures, and the calls that wait for their results.

        Parameters
        ----------
        futures : Future or container of Future
            The futures.
        force : bool, default False
            Accepted for compatibility with Dask. It has no effect.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Notes
        -----
        Unlike in Dask, a call that is already running on a worker is stopped. See `Future.cancel`.
        """
        given = find_futures(futures, (tickets.Ticket, *FUTURES), promises_in)
        found = [PartFuture(one) if type(one) is Part else one for one in given]
        for future in reversed(found):
            if isinstance(future, Future):
                future._task.cancel()
        for future in found:
            future.cancel()

    @awaitable
    def retry(self, futures: Any, *, asynchronous: bool | None = None) -> None:
        """Run the calls of failed futures again.

        Parameters
        ----------
        futures : Future or container of Future
            The futures.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        for future in calls_in(futures):
            future.retry()

    def futures_of(self, futures: Any) -> list[Any]:
        """Find the futures in containers and in persisted collections. See `futures_of`.

        Parameters
        ----------
        futures : object
            The object to search.

        Returns
        -------
        list of Future
            Each future once.
        """
        return futures_of(futures)
