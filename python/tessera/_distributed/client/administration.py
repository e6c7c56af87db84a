# SPDX-License-Identifier: Apache-2.0
"""What a client tells about its cluster, and does to all of its workers."""

import concurrent.futures
import functools
import html
import os
import time
from collections.abc import Callable, Iterable
from typing import Any, cast

from tessera import _core
from tessera._distributed.calls import event_loop, pickled, threads
from tessera._distributed.calls.dispatch import Dispatcher
from tessera._distributed.client import tunnel
from tessera._distributed.client.executors import ClientExecutor, Loop
from tessera._distributed.client.questions import Questions
from tessera._distributed.status import LOCAL_HOST, host_of, resident_object_bytes
from tessera._runtime import clock, tickets
from tessera._runtime.clock import seconds_of

SETTLE_SECONDS = 0.25


def awaitable[**P](method: Callable[P, Any]) -> Callable[P, Any]:
    """Make a method return a coroutine if its client is asynchronous, or `asynchronous` is true.

    The method declares that keyword, so that help() and editors show it, but never receives it.
    """
    call: Callable[..., Any] = method

    @functools.wraps(method)
    def either(self: Any, /, *args: Any, asynchronous: bool | None = None, **kwargs: Any) -> Any:
        if not (asynchronous or self.asynchronous):
            return call(self, *args, **kwargs)
        return threads.in_thread(functools.partial(call, self, *args, **kwargs))

    return cast("Callable[P, Any]", either)


class Workers(list[dict[str, Any]]):
    """The rows of the workers. As in Dask, they can also be found by address."""

    def keys(self) -> list[str]:
        return [row["address"] for row in self]

    def values(self) -> list[dict[str, Any]]:
        return [row | {"nthreads": row["threads"], **_limits(row)} for row in self]

    def items(self) -> list[tuple[str, dict[str, Any]]]:
        return list(zip(self.keys(), self.values(), strict=True))

    def __getitem__(self, key: Any) -> Any:
        return dict(self.items())[key] if isinstance(key, str) else super().__getitem__(key)

    def __contains__(self, key: object) -> bool:
        addresses = self.keys()
        return key in addresses if isinstance(key, str) else super().__contains__(key)


def worker_names(given: Any) -> list[Any]:
    """List the workers that a user names. Iterating over `Workers` gives rows, unlike in Dask."""
    names = [given] if isinstance(given, (str, int)) or _is_row(given) else given
    return [name["address"] if _is_row(name) else name for name in names]


def _is_row(value: Any) -> bool:
    return isinstance(value, dict) and "address" in value


def _limits(row: dict[str, Any]) -> dict[str, Any]:
    metrics = {
        "memory": row["process_bytes"] + row["runner_bytes"],
        "managed_bytes": row["memory_bytes"] + resident_object_bytes(row),
        "cpu": row["cpu_percent"],
    }
    return {"memory_limit": row["memory_limit_bytes"] or 0, "metrics": metrics}


def identity_of(status: dict[str, Any], n_workers: int) -> dict[str, Any]:
    """Return the status of a cluster with the keys that Dask has."""
    workers = Workers(status["workers"]).items()
    for address, row in workers:
        row["type"], row["services"] = "Worker", {}
        row["host"] = host_of(address)
        row["status"] = "closing_gracefully" if row["state"] == "draining" else "running"
    port = status["page"] and int(status["page"].split("/")[2].rpartition(":")[2])
    return status | {
        "type": "Scheduler",
        "id": f"Scheduler-{status['epoch']}",
        "services": {"dashboard": port} if port else {},
        "n_workers": len(workers),
        "total_threads": sum(row["nthreads"] for _, row in workers),
        "total_memory": sum(row["memory_limit"] for _, row in workers),
        "workers": dict(workers if n_workers < 0 else workers[:n_workers]),
    }


def _run_function(function: Any, args: Any, kwargs: Any, waits: bool = True) -> Any:
    result = threads.call_with_worker(function, args, kwargs, threads.get_worker())
    if waits:
        return event_loop.awaited(result)
    event_loop.detach(result)
    return None


def _runner_count() -> int:
    return pickled.process_place()[1]


def _table(rows: list[dict[str, Any]], columns: Iterable[str]) -> str:
    names = list(columns)
    lines = [[f"<th>{name}</th>" for name in names]]
    lines += [[f"<td>{html.escape(str(row.get(name)))}</td>" for name in names] for row in rows]
    return f"<table>{''.join('<tr>' + ''.join(line) + '</tr>' for line in lines)}</table>"


class Administration:
    """The methods of Client that concern the cluster as a whole."""

    cluster: Any
    _cluster: Any  # the same, or None if it is an object of another library
    session: _core.Session
    _dispatcher: Dispatcher
    _timeout: float

    @property
    def asynchronous(self) -> bool:
        """Whether methods that wait return awaitables in the current context."""
        return self._dispatcher.awaits()

    @property
    def status(self) -> str:
        """The state of the client: "running" or "closed"."""
        return "closed" if self.session.closed else "running"

    @functools.cached_property
    def id(self) -> str:
        """A text that no other client has."""
        return f"Client-{os.urandom(16).hex()}"

    def _is_at(self, address: str) -> bool:
        return address in (
            self._dispatcher.address,
            self._dispatcher.status(float("inf"))["address"],
        )

    def scheduler_info(self, n_workers: int = -1) -> dict[str, Any]:
        """Return the state of the scheduler and its workers.

        Parameters
        ----------
        n_workers : int, default -1
            The maximum number of workers to list. A negative number lists all.

        Returns
        -------
        dict
            The data that `tessera status --json` prints.

        Notes
        -----
        The keys differ from Dask's. The entry "workers" is a list, but it also has `keys`, `values`
        and `items`, and can be indexed by address like Dask's dict.
        """
        # A compute returns a moment before the scheduler learns that its result has arrived.
        deadline = tickets.Deadline(SETTLE_SECONDS)
        while True:
            info = self._dispatcher.status()
            is_ending = any(job["tasks_done"] >= job["tasks_total"] for job in info["jobs"])
            if not is_ending or deadline.left() == 0:
                rows = info["workers"]
                return info | {"workers": Workers(rows if n_workers < 0 else rows[:n_workers])}
            time.sleep(0.002)

    @property
    def dashboard_link(self) -> str | None:
        """The URL of the dashboard, or None if there is none.

        If this machine does not reach the dashboard, a warning says how to forward its port, and
        the URL is the one that works after you have done so.
        """
        status = self._dispatcher.status()
        link: str | None = status["page"]
        if proxied := tunnel.proxy_link(status):
            return proxied
        return tunnel.dashboard_link(status) if self._cluster is None else link

    def _await_workers(self, wanted: Callable[[], int], timeout: Any) -> list[dict[str, Any]]:
        deadline, start = tickets.Deadline(seconds_of(timeout)), time.monotonic()
        while len(rows := self._dispatcher.status()["workers"]) < (count := wanted()):
            if deadline.left() == 0:
                raise TimeoutError(f"Only {len(rows)}/{count} workers arrived after {timeout}")
            if self._cluster is not None:
                self._cluster._expect_workers(count)
            clock.sleep(min(0.01 + (time.monotonic() - start) / 20, 0.5, deadline.left()))
        return list(rows)

    @awaitable
    def wait_for_workers(
        self, n_workers: int, timeout: Any = None, *, asynchronous: bool | None = None
    ) -> None:
        """Wait until the cluster has a number of workers.

        Parameters
        ----------
        n_workers : int
            The minimum number of workers.
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Raises
        ------
        TimeoutError
            If they do not join in time.
        """
        if not isinstance(n_workers, int) or n_workers < 1:
            raise ValueError(f"`n_workers` must be a positive integer, not {n_workers!r}")
        self._await_workers(lambda: n_workers, timeout)

    def _questions(self, method: str) -> Questions:
        if self.session.closed:
            raise RuntimeError(f"{method}: the client is closed")
        return Questions(method, self._dispatcher.address, self._timeout)

    def _by_name(self, rows: list[dict[str, Any]]) -> dict[Any, dict[str, Any]]:
        known = {row[column]: row for row in rows for column in ("address", "name")}
        known |= {int(row["name"]): row for row in rows if row["name"].isdecimal()}
        if self._cluster is not None:  # Dask names the workers of a local cluster by numbers
            known |= dict(enumerate(sorted(rows, key=lambda row: row["name"])))
        return known

    def _workers(self, names: Any = None, *, may_be_absent: bool = False) -> list[dict[str, Any]]:
        """The rows of all workers, or of those with these addresses, names or hosts.

        It waits for the workers that a LocalCluster has started.
        """
        rows = self._await_workers(
            lambda: 0 if self._cluster is None else self._cluster.worker_count,
            max(self._timeout, 30),
        )
        if names is None:
            return rows
        known, found = self._by_name(rows), []
        for name in worker_names(names):
            host = LOCAL_HOST if name == "localhost" else name
            on_host = (row for row in rows if host_of(row["address"]) == host)
            found += (some := [known[name]] if name in known else list(on_host))
            if not some and not may_be_absent:
                raise ValueError(f"there is no worker {name!r}; nthreads() lists the addresses")
        return found

    @awaitable
    def nthreads(self, workers: Any = None, *, asynchronous: bool | None = None) -> dict[str, int]:
        """Return the number of threads of each worker.

        Parameters
        ----------
        workers : str, int or list, optional
            The addresses or names of the workers to use, or their numbers in a local cluster. The
            default is all workers.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        dict
            The numbers, by the addresses of the workers.
        """
        return {row["address"]: row["threads"] for row in self._workers(workers)}

    ncores = nthreads

    def _run_everywhere(self, call: tuple[Any, ...], workers: Any = None) -> dict[str, list[Any]]:
        """Start a call in each Python process of the workers, and return the runs by their addresses."""
        send, rows = self._dispatcher.pickled, self._workers(workers)
        if not self._dispatcher.may_pickle() or not all(row["allows_pickle"] for row in rows):
            raise PermissionError(
                "run: this sends code, so the workers need --allow-pickle; if only some have it, "
                "select those with workers="
            )
        counts = [send(_runner_count, (), {}, name=pickled.name_at(row["name"], 0)) for row in rows]
        return {
            row["address"]: [
                send(call[0], call[1:], {}, name=pickled.name_at(row["name"], number))
                for number in range(count.value())
            ]
            for row, count in zip(rows, counts, strict=True)
        }

    @awaitable
    def run(
        self,
        function: Callable[..., Any],
        /,
        *args: Any,
        workers: Any = None,
        wait: bool = True,
        nanny: bool = False,
        on_error: str = "raise",
        asynchronous: bool | None = None,
        **kwargs: Any,
    ) -> dict[str, Any] | None:
        """Call a function on the workers immediately, without waiting for their tasks.

        The function is pickled, so the workers must allow that.

        Parameters
        ----------
        function : callable
            The function. If it has a parameter `dask_worker`, that receives the result of
            `get_worker`.
        *args
            Its positional arguments.
        workers : str, int or list, optional
            The addresses or names of the workers to use, or their numbers in a local cluster. The
            default is all workers.
        wait : bool, default True
            Whether to wait for the results.
        nanny : bool, default False
            Not supported. True raises NotImplementedError.
        on_error : {"raise", "return", "ignore"}, default "raise"
            Whether an exception is raised, returned as the worker's result, or causes the worker to
            be left out.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        **kwargs
            Its keyword arguments.

        Returns
        -------
        dict or None
            One result per worker, by address. None if `wait` is false.

        Notes
        -----
        If a worker runs calls or tasks in runners, the function is called in each of them, and the
        result is that of the first process.
        """
        if nanny:
            raise NotImplementedError("run: the option 'nanny' is not supported")
        if on_error not in ("raise", "return", "ignore"):
            raise ValueError(
                f"run: on_error must be 'raise', 'return' or 'ignore', not {on_error!r}"
            )
        started = self._run_everywhere((_run_function, function, args, kwargs, wait), workers)
        results = {}
        for address, runs in started.items() if wait else ():
            errors = [error for run in runs if (error := run.error()) is not None]
            if errors and on_error == "raise":
                raise errors[0]
            if not errors or on_error == "return":
                results[address] = errors[0] if errors else runs[0].value()
        return results if wait else None

    @functools.cached_property
    def loop(self) -> Loop:
        """The client's event loop, which starts on its own thread when it is first used."""
        return Loop()

    def sync(self, func: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        """Run a coroutine function on the client's event loop, and wait for its result.

        Parameters
        ----------
        func : callable
            The coroutine function. Inside it, the methods of the client return awaitables.
        *args
            Its positional arguments.
        **kwargs
            Its keyword arguments. `callback_timeout` limits the wait, and `asynchronous=True`
            returns a coroutine instead of waiting.

        Returns
        -------
        object
            The result of the coroutine.
        """
        import asyncio

        timeout = seconds_of(kwargs.pop("callback_timeout", None))
        is_awaited = kwargs.pop("asynchronous", None) or self.asynchronous

        async def run() -> Any:
            return await asyncio.wait_for(func(*args, **kwargs), timeout)

        return run() if is_awaited else self.loop.submit(run).result()

    def get_executor(self, **kwargs: Any) -> concurrent.futures.Executor:
        """Return a `concurrent.futures.Executor` that submits its calls to this client.

        Parameters
        ----------
        **kwargs
            The options `pure`, `workers`, `allow_other_workers`, `resources` and `retries` of
            `submit`.

        Returns
        -------
        concurrent.futures.Executor
            The executor. Shutting it down does not close the client.
        """
        return ClientExecutor(self, **kwargs)

    def _repr_html_(self) -> str:
        if self.session.closed:
            return "<p>Client: closed</p>"
        info = self._dispatcher.status()
        page = html.escape(tunnel.proxy_link(info) or info["page"] or "")
        link = f', <a href="{page}" target="_blank">dashboard</a>' if page else ""
        table = _table(info["workers"], ("name", "address", "threads", "memory_limit_bytes"))
        return f"<h3>Client</h3><p>{html.escape(info['address'])}{link}</p>{table}"
