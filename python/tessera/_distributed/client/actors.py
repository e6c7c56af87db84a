# SPDX-License-Identifier: Apache-2.0
"""The handles of actors, which calls/actors.py runs."""

import concurrent.futures
import functools
from collections.abc import Callable, Generator
from typing import Any

from tessera import _core
from tessera._distributed.calls import actors
from tessera._distributed.calls.current_client import get_client
from tessera._distributed.calls.payloads import ObjectReference, Packed, pack
from tessera._distributed.client.futures import Future
from tessera._distributed.client.named import outside_task
from tessera._runtime import tickets
from tessera._serialize.values import PersistedArray


class _Finished(concurrent.futures.Future[Any]):
    """The future of a method that has run at once."""

    def __init__(self, run: Callable[[], Any]) -> None:
        super().__init__()
        try:
            self.set_result(run())
        except Exception as error:
            self.set_exception(error)

    def __await__(self) -> Generator[Any, None, Any]:
        yield from ()
        return self.result()


class Actor:
    """A handle of an object that lives on a worker.

    `Client.submit(cls, actor=True).result()` returns one. Calling a method of the handle returns a
    future. Reading any other attribute waits for its value. You can pass the handle to calls
    and to functions on chunks.

    Parameters
    ----------
    kind : type
        The class of the object. Programs do not create handles themselves.
    token : object
        The reference to the object.

    Notes
    -----
    The methods of a worker's actors run one at a time, in the order in which each process called
    them, and do not occupy the worker's threads. The object is freed with the client's last handle and
    future. It is lost if its worker dies, and its methods then raise `KilledWorker`.

    Examples
    --------
    >>> from tessera.distributed import Client
    >>> with Client(n_workers=1, allow_pickle=True) as client:
    ...     numbers = client.submit(list, [1, 2], actor=True).result()
    ...     numbers.append(3).result()
    ...     numbers.index(3).result()
    2
    """

    def __init__(self, kind: type, token: PersistedArray) -> None:
        self._kind, self._token = kind, token

    @property
    def key(self) -> str:
        """A name that no other actor has."""
        return f"{self._kind.__name__}-{-self._token.token:x}"

    @functools.cached_property
    def _dispatcher(self) -> Any:
        return get_client()._dispatcher

    def _submit(self, function: Callable[..., Any], /, *args: Any, **keywords: Any) -> Any:
        if not keywords.pop("separate_thread", True):
            function = actors.invoke_on_loop
        if actors.is_called_here(self._token):  # it would wait for itself
            return _Finished(lambda: function(self._token, *args, **keywords))
        if _core.is_called_back():
            return outside_task(self._run_for_task, function, args, keywords)
        return self._start(function, args, keywords)

    def _run_for_task(self, function: Callable[..., Any], args: Any, keywords: Any) -> _Finished:
        """Methods need none of the worker's threads, so this thread may use the worker's client."""
        _core.set_helper(False)
        return _Finished(lambda: self._start(function, args, keywords).result())

    def _start(self, function: Callable[..., Any], args: Any, keywords: Any) -> Future:
        given = ObjectReference(self._token), *args
        task = self._dispatcher.pickled(function, given, keywords, name=actors.NAME)
        task.call = None  # a method must not run twice
        return Future(self._dispatcher.home, task)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__") or name in ("_kind", "_token"):
            raise AttributeError(name)
        if callable(method := getattr(self._kind, name, None)):
            return functools.wraps(method)(functools.partial(self._submit, actors.invoke, name))
        return self._submit(actors.attribute, name).result()

    def __dir__(self) -> list[str]:
        return sorted({*super().__dir__(), *(x for x in dir(self._kind) if not x.startswith("_"))})

    def __reduce__(self) -> tuple[Any, ...]:
        return Actor, (self._kind, ObjectReference(self._token))

    def __dask_tokenize__(self) -> Any:
        return "actor", self._token.token

    def __repr__(self) -> str:
        return f"<Actor: {self._kind.__name__}, key={self.key}>"


def create(kind: Any, /, *args: Any, **keywords: Any) -> Packed:
    """Run on a worker in place of the function that was submitted with `actor=True`.

    The handle is pickled at once, because the queue would not see its token inside an object.
    """
    return Packed(pack(Actor(*actors.create(kind, *args, **keywords)), tickets.session))
