# SPDX-License-Identifier: Apache-2.0
"""Finds the current client, in a program and inside a call."""

from __future__ import annotations

import contextlib
import contextvars
import os
import threading
import weakref
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._distributed.calls import threads
from tessera._distributed.calls.threads import get_worker, rejoin, secede
from tessera._runtime import sessions
from tessera._serialize import pickling
from tessera._util import hooks, policy

if TYPE_CHECKING:
    from tessera.distributed import Client

defaults: list[weakref.ref[Client]] = []
current = contextvars.ContextVar["Client | None"]("client", default=None)
_opened: list[Client] = []  # by get_client()
_lock = threading.RLock()
os.register_at_fork(after_in_child=_opened.clear)


def default_client(c: Client | None = None) -> Client:
    """Return the most recently opened client that is a default client.

    Parameters
    ----------
    c : Client, optional
        If given, this client is returned.

    Returns
    -------
    Client
        The client.

    Raises
    ------
    ValueError
        If no default client is open.
    """
    if client := c or next(filter(None, (one() for one in reversed(defaults))), None):
        return client
    raise ValueError("No clients found: start one with Client()")


def get_client(address: str | None = None, timeout: Any = None) -> Client:
    """Return the current client, or a client for an address.

    Inside a submitted or delayed call, the result is a client of the cluster that runs the call.

    Parameters
    ----------
    address : str, optional
        A scheduler's address or connection file. An open client of that scheduler is reused.
    timeout : float, str or timedelta, optional
        How long to wait for a new connection. The default is 10 seconds.

    Returns
    -------
    Client
        The client.

    Raises
    ------
    ValueError
        If there is no current client and no address.
    """
    worker = threads.task.worker
    if address is None and (client := current.get() or (worker and worker._client())):
        return client
    own = None if _core.is_called_back() else sessions.worker_address()
    is_runner = own is not None and (worker or _core.request() or not defaults)
    if address is None and not is_runner:
        return default_client()
    with _lock:
        where = address or str(own)
        for client in filter(None, [*_opened, *(one() for one in defaults)]):
            if client.status == "running" and client._is_at(where):
                return client
        allows = (not address and pickling.is_allowed()) or None
        options = {"timeout": timeout or 10, "allow_pickle": allows}
        _opened.append(client_class()(where, set_as_default=not is_runner, **options))
        return _opened[-1]


@contextlib.contextmanager
def worker_client(timeout: Any = None, separate_thread: bool = True) -> Iterator[Client]:
    """Provide a client inside a call, for a `with` block that submits further calls.

    Parameters
    ----------
    timeout : float, str or timedelta, optional
        How long to wait for a new connection. The default is 10 seconds.
    separate_thread : bool, default True
        Whether to `secede` during the block, so that the worker can start another call.

    Yields
    ------
    Client
        A client of the cluster that runs the call.
    """
    get_worker()
    client = get_client(timeout=timeout)
    if separate_thread and threads.task.worker is not None:
        secede()
    try:
        with client.as_current():
            yield client
    finally:
        rejoin()


def client_class() -> Any:
    """The class that `Client` means in this process."""
    return hooks.DaskClient if policy.looks_up_dask_names else hooks.Client
