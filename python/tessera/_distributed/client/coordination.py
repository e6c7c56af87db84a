# SPDX-License-Identifier: Apache-2.0
"""Dask's Lock, Semaphore, Event, Variable and Queue, built on the scheduler's leases and messages.

They use their own connection, so that functions on chunks can use them while the client's
connection is busy with the computation.
"""

import contextlib
from collections.abc import Iterator
from typing import Any, Self

from tessera._distributed.client.administration import awaitable
from tessera._distributed.client.futures import attached, reference_to
from tessera._distributed.client.leases import Leased
from tessera._distributed.client.named import _Counted, _Shared
from tessera._runtime.tickets import Promise
from tessera._util.warnings import warn


class Semaphore(Leased):
    """A semaphore that limits how many holders in a cluster can proceed at once.

    You can use it in a `with` statement, and pass it to calls and to functions on chunks.

    Parameters
    ----------
    max_leases : int, default 1
        The maximum number of holders. It must be the same for all objects with this name.
    name : str, optional
        The name on the scheduler. Objects of this class with equal names share their state in all
        processes of the cluster. The default is a new random name.

    Notes
    -----
    A lease ends as soon as the process that holds it ends or loses its scheduler, or the task that
    took it fails or is cancelled. Unlike in Dask, it needs no renewal and has no timeout.
    """

    _is_checked = False

    def __init__(self, max_leases: int = 1, name: Any = None) -> None:
        super().__init__(name)
        self.max_leases = max_leases

    def _check_size(self) -> None:
        if not self._is_checked:
            self._is_first(self.max_leases)
            self._is_checked = True

    def _acquire(self, timeout: Any) -> bool:
        self._check_size()
        return super()._acquire(timeout)

    @awaitable
    def acquire(self, timeout: Any = None, *, asynchronous: bool | None = None) -> bool:
        """Wait for a free lease, and take it.

        Parameters
        ----------
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        bool
            False if none became free in time.
        """
        return self._acquire(timeout)

    @awaitable
    def release(self, *, asynchronous: bool | None = None) -> bool:
        """Return a lease that this object has acquired.

        Parameters
        ----------
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        bool
            True, unless the lease had ended before. That causes a warning.

        Raises
        ------
        RuntimeError
            If this object holds no lease, even if another one with its name does.
        """
        if not (has_ended := self._release()):
            warn(f"{type(self).__name__} {self.name!r}: the lease had ended before it was released")
        return has_ended

    @awaitable
    def get_value(self, *, asynchronous: bool | None = None) -> int:
        """Count the leases that are held.

        Parameters
        ----------
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        int
            The number of holders.
        """
        self._check_size()
        return self._lease_count()

    def close(self) -> None:
        """Do nothing. Unlike in Dask, the name remains until the scheduler stops."""

    def __enter__(self) -> Self:
        self._acquire(None)
        return self

    def __exit__(self, *unused: object) -> None:
        self.release()

    async def __aenter__(self) -> Self:
        await self.acquire(asynchronous=True)
        return self

    async def __aexit__(self, *unused: object) -> None:
        await self.release(asynchronous=True)


class Lock(Semaphore):
    """A lock that is shared by all processes of a cluster.

    You can use it in a `with` statement, and pass it to calls and to functions on chunks.

    Parameters
    ----------
    name : str, optional
        The name on the scheduler. Objects of this class with equal names share their state in all
        processes of the cluster. The default is a new random name.
    client : Client, optional
        The client whose cluster to use. The default is the current one.

    Notes
    -----
    The lock is released if the process that holds it ends or loses its scheduler, or if the task
    that took it fails or is cancelled.
    """

    _is_checked = True  # all locks have the same size

    def __init__(self, name: Any = None, client: Any = None) -> None:
        _Shared.__init__(self, name, client)
        self.max_leases = 1

    @awaitable
    def acquire(  # type: ignore[override]
        self, blocking: bool = True, timeout: Any = None, *, asynchronous: bool | None = None
    ) -> bool:
        """Acquire the lock.

        Parameters
        ----------
        blocking : bool, default True
            Whether to wait if the lock is held. If false, you cannot give a timeout.
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        bool
            Whether the lock was acquired.
        """
        if not blocking and timeout is not None:
            raise ValueError("can't specify a timeout for a non-blocking call")
        return self._acquire(timeout if blocking else 0)

    @awaitable
    def locked(self, *, asynchronous: bool | None = None) -> bool:
        """Return whether the lock is held.

        Parameters
        ----------
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        bool
            True if any process holds it.
        """
        return bool(self.get_value())


class Event(_Shared):
    """A flag that any process of a cluster can set, clear and wait for.

    Parameters
    ----------
    name : str, optional
        The name on the scheduler. Events with equal names are the same flag. The default is a new
        random name.
    client : Client, optional
        The client whose cluster to use. The default is the current one.
    """

    @awaitable
    def set(self, *, asynchronous: bool | None = None) -> None:
        """Set the flag, and wake all who wait for it.

        Parameters
        ----------
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        self._post("flag", True, publishes=True)

    @awaitable
    def clear(self, *, asynchronous: bool | None = None) -> None:
        """Clear the flag.

        Parameters
        ----------
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        self._post("flag", None, publishes=True)

    @awaitable
    def is_set(self, *, asynchronous: bool | None = None) -> bool:
        """Return whether the flag is set.

        Parameters
        ----------
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        bool
            The current state.
        """
        return bool(self._take("lookup", "flag", 0))

    @awaitable
    def wait(self, timeout: Any = None, *, asynchronous: bool | None = None) -> bool:
        """Wait until the flag is set.

        Parameters
        ----------
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        bool
            False if it was not set in time.
        """
        return bool(self._take("lookup", "flag", timeout))


def _wrapped(value: Any) -> tuple[bool, Any]:
    return (True, reference_to(value)) if isinstance(value, Promise) else (False, value)


def _unwrapped(message: tuple[bool, Any] | None, what: str) -> Any:
    if message is None:
        raise TimeoutError(f"{what}: no value arrived before the timeout")
    return attached(*message[1]) if message[0] else message[1]


class Variable(_Shared):
    """A value that any process of a cluster can set and get.

    Parameters
    ----------
    name : str, optional
        The name on the scheduler. Variables with equal names share their value. The default is a
        new random name.
    client : Client, optional
        The client whose cluster to use. The default is the current one.
    """

    @awaitable
    def set(self, value: Any, timeout: Any = None, *, asynchronous: bool | None = None) -> None:
        """Replace the value.

        Parameters
        ----------
        value : object
            A future, or plain data: None, numbers, strings, bytes, dates and times, NumPy arrays,
            and lists, tuples, sets and dicts of these.
        timeout : float, optional
            Accepted for compatibility with Dask. It has no effect.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        self._post("value", _wrapped(value), publishes=True)

    @awaitable
    def get(self, timeout: Any = None, *, asynchronous: bool | None = None) -> Any:
        """Wait until the variable has a value, and return it.

        Parameters
        ----------
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        object
            The value.

        Raises
        ------
        TimeoutError
            If it is not set in time.
        """
        return _unwrapped(self._take("lookup", "value", timeout), "Variable.get")

    def delete(self) -> None:
        """Remove the value, so that `get` waits for the next one."""
        self._post("value", None, publishes=True)


class Queue(_Counted):
    """A first-in, first-out queue that is shared by all processes of a cluster.

    Parameters
    ----------
    name : str, optional
        The name on the scheduler. Objects of this class with equal names share their state in all
        processes of the cluster. The default is a new random name.
    client : Client, optional
        The client whose cluster to use. The default is the current one.
    maxsize : int, default 0
        The maximum number of items, or 0 for no limit. The first queue that uses a name decides
        this.
    """

    def __init__(self, name: Any = None, client: Any = None, maxsize: int = 0) -> None:
        super().__init__(name, client)
        self.maxsize = maxsize

    def _join(self) -> None:
        """The first queue of a name decides its size."""
        if not self._is_made:
            self.maxsize = (self._take("lookup", "made", 0) or (None, self.maxsize))[1]
            self._make(self.maxsize)

    @awaitable
    def put(self, value: Any, timeout: Any = None, *, asynchronous: bool | None = None) -> None:
        """Append an item, after waiting for space if the queue is full.

        Parameters
        ----------
        value : object
            A future, or plain data: None, numbers, strings, bytes, dates and times, NumPy arrays,
            and lists, tuples, sets and dicts of these.
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Raises
        ------
        TimeoutError
            If the queue stays full.
        """
        self._join()
        if self.maxsize and not self._take_place(timeout):
            raise TimeoutError("Queue.put: the queue was still full at the timeout")
        try:
            self._post("items", _wrapped(value))
        except BaseException:
            self._post("places", 1) if self.maxsize else None
            raise
        self._count(1)

    def _get(self, timeout: Any) -> Any:
        value = _unwrapped(self._take("receive", "items", timeout), "Queue.get")
        self._count(-1)
        if self.maxsize:
            self._post("places", 1)
        return value

    def _waiting(self) -> Iterator[Any]:
        with contextlib.suppress(TimeoutError):
            while True:
                yield self._get(0)

    @awaitable
    def get(
        self, timeout: Any = None, batch: bool | int = False, *, asynchronous: bool | None = None
    ) -> Any:
        """Remove and return the next item, after waiting for one if the queue is empty.

        Parameters
        ----------
        timeout : float, str or timedelta, optional
            The maximum time to wait for each item. By default there is no limit.
        batch : bool or int, default False
            A number of items to return as a list. True returns all items that are in the queue,
            without waiting.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        object or list
            The item, or a list if `batch` is given.

        Raises
        ------
        TimeoutError
            If no item arrives in time.
        """
        self._join()
        if batch is True:
            return list(self._waiting())
        return [self._get(timeout) for _ in range(batch)] if batch else self._get(timeout)

    @awaitable
    def qsize(self, *, asynchronous: bool | None = None) -> int:
        """Count the items in the queue.

        Parameters
        ----------
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        int
            The current number.
        """
        self._join()
        return max(0, self._count())

    def close(self) -> None:
        """Do nothing. Unlike in Dask, the queue remains until the scheduler stops."""
