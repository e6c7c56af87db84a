# SPDX-License-Identifier: Apache-2.0
"""The names of dask.distributed whose meaning in Dask differs from that in tessera.distributed.

`python -m tessera` serves these in place of the others.
"""

import atexit
from typing import Any

from tessera import distributed
from tessera._distributed.client import futures as _futures
from tessera._distributed.client import waiting
from tessera._distributed.client.administration import identity_of
from tessera._distributed.client.remote_output import Listener, print, warn
from tessera._runtime import sessions
from tessera._util.positions import with_positions

__all__ = [
    "ActorFuture",
    "BaseActorFuture",
    "Client",
    "Future",
    "as_completed",
    "print",
    "warn",
]

PLACEMENT = "workers allow_other_workers resources retries priority fifo_timeout actors"

_open: set[Client] = set()


class Client(distributed.Client):
    """Calls are pure by default, and a client stays open without a reference to it."""

    _is_dask = True
    _listener: Listener | None = None

    def __init__(self, address: Any = None, *, timeout: Any = None, **options: Any) -> None:
        for name in (
            "direct_to_workers",
            "heartbeat_interval",
            "loop",
        ):  # no result depends on them
            options.pop(name, None)
        super().__init__(address, timeout=timeout, **options)
        _open.add(self)
        if sessions.worker_address() is None:
            self._listener = Listener(self)
        self._workers()

    compute = with_positions(
        distributed.Client.compute, f"self collections sync | optimize_graph {PLACEMENT} traverse"
    )
    persist = with_positions(
        distributed.Client.persist, f"self collections | optimize_graph {PLACEMENT}"
    )
    get = with_positions(
        distributed.Client.get,
        "self dsk keys | workers allow_other_workers resources sync asynchronous direct retries "
        "priority fifo_timeout actors",
        lambda value: isinstance(value, bool),
    )
    gather = with_positions(distributed.Client.gather, "self futures errors direct | asynchronous")
    retry = with_positions(distributed.Client.retry, "self futures | asynchronous")
    scatter = with_positions(
        distributed.Client.scatter, "self data workers broadcast direct hash timeout | asynchronous"
    )

    def scheduler_info(self, n_workers: int = -1) -> dict[str, Any]:
        """The same as in Tessera, but the workers are a dict by address."""
        return identity_of(super().scheduler_info(), n_workers)

    def _close(self) -> None:
        listener, self._listener = self._listener, None
        if listener is not None:
            listener.close()
        super()._close()
        if listener is not None:
            listener.wait()
        _open.discard(self)


@atexit.register
def _close_all() -> None:
    for client in list(_open):
        client._close()


class _EitherKind(type):
    def __instancecheck__(cls, instance: Any) -> bool:
        return isinstance(instance, (_futures.Future, _futures.Computed))


class Future(metaclass=_EitherKind):
    """The class of all futures, including those of Client.compute()."""

    def __class_getitem__(cls, result: Any) -> Any:
        return cls

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        raise NotImplementedError("a Future cannot be made from a key; submit() returns one")


ActorFuture = BaseActorFuture = Future


class as_completed(waiting.as_completed):
    """A cancelled future comes with its CancelledError as the result."""

    _yields_cancellations = True

    def __init__(
        self,
        futures: Any = None,
        loop: Any = None,
        with_results: bool = False,
        raise_errors: bool = True,
        *,
        timeout: Any = None,
    ) -> None:
        super().__init__(futures, timeout, with_results=with_results, raise_errors=raise_errors)
