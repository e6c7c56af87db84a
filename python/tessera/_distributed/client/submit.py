# SPDX-License-Identifier: Apache-2.0
"""Client.submit() and map(): their keywords, the keys of their calls, and where these run."""

import inspect
import itertools
import os
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from tessera._distributed.calls import dispatch, pickled
from tessera._distributed.calls.inputs import PLAIN
from tessera._distributed.client import actors
from tessera._distributed.client.futures import Future
from tessera._distributed.client.places import names_for, names_of
from tessera._graph.annotations import NO_WORKERS, annotated
from tessera._graph.retries import count_for
from tessera._runtime import resources, tickets
from tessera._runtime.errors import NOT_ON_WORKERS
from tessera._runtime.tickets import Promise
from tessera._serialize import pickling, registry
from tessera._serialize.identity import Claim, claim_of
from tessera._serialize.tokens import key_of, keys_of
from tessera._util.nested import leaves
from tessera._util.warnings import warn

HINTS = ("allow_other_workers", "batch_size", "fifo_timeout")  # no result depends on them
PLACEMENT = ("workers", "resources", "actor", "actors")


def _task_name(function: object) -> str | None:
    """Return the name of a task of tessera.celery, which only workers that offer it can run."""
    name = getattr(function, "_tessera_task", None)
    return name if isinstance(name, str) else None


def _accepts(function: Callable[..., Any], keyword: str) -> bool:
    try:
        signature = inspect.signature(function)
        signature.bind_partial(**{keyword: None})
    except TypeError, ValueError:
        return False
    return True


def take_dask_keywords(
    method: str, function: Callable[..., Any] | str, kwargs: dict[str, Any], *, is_dask: bool
) -> dict[str, Any]:
    """Removes Dask's keywords from `kwargs`, and returns those that say where a call may run.

    The direct import refuses one that may be meant for the function.
    """
    is_loose, placement = kwargs.get("allow_other_workers"), {}
    for name in [name for name in kwargs if name in (*HINTS, *PLACEMENT)]:
        if name == "batch_size" and method == "submit":  # only map() has it
            continue
        if not is_dask and (isinstance(function, str) or _accepts(function, name)):
            raise TypeError(
                f"{method}: {name!r} may be an option of the call or an argument of the function; "
                "pass an argument by position or with functools.partial, and an option with annotate"
            )
        if name in PLACEMENT:
            placement[name] = kwargs.pop(name)
        else:
            del kwargs[name]
    return placement | {"is_loose": is_loose}


def queue_options(kwargs: dict[str, Any]) -> dict[str, Any]:
    """Removes `retries` and `priority`, and returns them under the names of a task's options."""
    names = ("retries", "max_retries"), ("priority", "priority")
    return {ours: value for name, ours in names if (value := kwargs.pop(name, None)) is not None}


class Submission:
    """The calls of one submit() or map()."""

    shares_rows = True  # whether an object that is in several rows is the same in each

    def __init__(self, client: Any, method: str, function: Any, kwargs: dict[str, Any]) -> None:
        if not callable(function) and not isinstance(function, str):
            raise TypeError(f"{method}: the first argument must be callable, not {function!r}")
        self._client, self._method, self._function, self._kwargs = client, method, function, kwargs
        self._dispatcher: dispatch.Dispatcher = client._dispatcher
        self._memo: dict[int, Any] = {}
        self._pickles = False
        self._name = self._registered_name()
        label = self._name or getattr(getattr(function, "func", function), "__name__", "call")
        self._label = str(label).strip("<>")
        annotations = annotated()
        given = queue_options(annotations) | queue_options(kwargs)
        if callable(retries := given.get("max_retries")):
            key = kwargs.get("key") or self._label
            given["max_retries"] = count_for(retries, key if type(key) is list else [key])
        self._options = tickets.owned(tickets.options_of(**given))
        self._key, self._pure = kwargs.pop("key", None), kwargs.pop("pure", None)
        if self._pure is None:
            self._pure = client._is_dask and not self._must_be_named()
        placement = take_dask_keywords(method, function, kwargs, is_dask=client._is_dask)
        self._is_actor = bool(placement.get("actor") or placement.get("actors"))
        if self._is_actor:
            if self._must_be_named() or not self._dispatcher.may_pickle():
                raise NotImplementedError(f"{method}: the option 'actor' needs pickled calls")
            self._name, self._pickles, self._pure = None, True, False
        self._needs = placement.get("resources") or annotations.get("resources")
        self._places: Iterator[str] = itertools.repeat(self._with_needs(pickled.NAME))
        self._pickles = self._pickles or (bool(self._needs) and self._dispatcher.may_pickle())
        if (workers := placement.get("workers")) or workers == 0:
            self._place(workers, bool(placement["is_loose"]))
        elif "workers" in annotations and self._pickles and not self._must_be_named():
            self._name = None
            self._places = names_of(client, method, annotations | {"resources": self._needs})
        elif "workers" in annotations:
            warn(NO_WORKERS.format(method, "calls that are not pickled"))

    def _with_needs(self, name: str) -> str:
        return resources.name_with_needs(self._method, name, self._needs)

    def _place(self, workers: Any, is_loose: bool) -> None:
        can_place = self._pickles if is_loose else self._dispatcher.may_pickle()
        if self._must_be_named() or not can_place:
            if is_loose:
                return
            raise NotImplementedError(f"{self._method}: the option 'workers' needs pickled calls")
        if rows := self._client._workers(workers, may_be_absent=is_loose):
            self._name, self._pickles = None, True
            self._places = names_for(self._method, rows, self._needs, is_loose)

    def _must_be_named(self) -> bool:
        return isinstance(self._function, str) or _task_name(self._function) is not None

    def _registered_name(self) -> str | None:
        """The name by which workers offer the function. This also finds out if it can be pickled."""
        function, dispatcher = self._function, self._dispatcher
        if isinstance(function, str):
            return function
        name = _task_name(function) or registry.name_of(function)
        if dispatcher.cluster is not None:
            self._pickles = dispatcher.pickles_calls()
            loaded = map(registry.known_as, dispatcher.cluster.python_modules)
            is_loaded = registry.known_as(getattr(function, "__module__", None) or "") in loaded
            return name if is_loaded else None
        if self._must_be_named():
            return name
        if name is None and not dispatcher.pickles_calls():
            if not pickling.is_open(dispatcher.home):  # which waits for the first worker
                raise ValueError(NOT_ON_WORKERS)
            dispatcher.status()
        self._pickles = dispatcher.pickles_calls()
        if self._pickles and name is not None:
            rows = dispatcher.status(dispatch.STATUS_SECONDS)["functions"]
            return name if any(row["name"] == name and row["runners"] for row in rows) else None
        return name

    def _by_name(self, name: str, row: tuple[Any, ...]) -> Future | None:
        """Returns None if the arguments are not plain, and the call can be made in another way."""
        dispatcher = self._dispatcher
        if self._pickles and not self._must_be_named():
            futures = leaves((row, self._kwargs), Promise)
            if any(dispatcher.task_of(one).form != PLAIN for one in futures):
                return None
        named = dispatcher.home, self._with_needs(name), row, self._kwargs, self._options
        try:
            future = Future(dispatcher.home, tickets.call(*named))
        except TypeError:
            if self._must_be_named() or not (self._pickles or dispatcher.cluster):
                raise
            return None
        future._named, future._label = named, self._label
        return future

    def _start(self, row: tuple[Any, ...]) -> Future:
        dispatcher = self._dispatcher
        if self._name is not None and (future := self._by_name(self._name, row)) is not None:
            return future
        call = self._function, row, self._kwargs, self._options, self._memo
        if self._is_actor:
            task = dispatcher.pickled(
                actors.create, (call[0], *row), *call[2:], name=next(self._places)
            )
            task.call = None  # a new actor would not have the state of a lost one
        elif self._pickles:
            task = dispatcher.pickled(*call, name=next(self._places))
        elif self._needs:
            raise PermissionError(
                f"{self._method}: a call with resources must run on a worker, which needs "
                "--allow-pickle, or the function in a --python-module"
            )
        else:
            task = dispatcher.here.call(*call)
        for value in () if self.shares_rows else row:
            self._memo.pop(id(value), None)
        future = Future(dispatcher.home, task)
        future._label = self._label
        dispatcher.futures.add(future)
        return future

    def _keys(self, rows: list[tuple[Any, ...]], claim: Claim) -> list[Any]:
        """Return a key for each call: those that are given, or a prefix and a token."""
        key = self._key
        if key is not None and self._method == "submit":
            return [key]
        if key is not None and not isinstance(key, str):
            keys = list(key)
            if len(keys) != len(rows):
                raise ValueError(f"map: there are {len(keys)} keys for {len(rows)} calls")
            return keys
        if self._pure:
            function = self._name or (self._function if self._pickles else claim.key)
            shared = key_of(function, self._kwargs)
            tokens = keys_of((shared, *row) for row in rows)
        else:
            tokens = [os.urandom(16).hex() for _ in rows]
        return [f"{key or self._label}-{token}" for token in tokens]

    def futures(self, rows: Iterable[tuple[Any, ...]]) -> list[Future]:
        if self._key is None and not self._pure:
            return [self._start(row) for row in rows]
        rows, claim, known = list(rows), claim_of(self._function), self._client._by_key
        keys = self._keys(rows, claim)
        futures = []
        for row, own in zip(rows, keys, strict=True):
            future = known.get(own)
            if future is None or future.cancelled():
                future = known[own] = self._start(row)
                future.key, future._function = own, claim
            futures.append(future)
        return futures
