# SPDX-License-Identifier: Apache-2.0
"""Dask's MultiLock, which consists of one Lock per name."""

import contextlib
import random
from collections.abc import Iterable
from typing import Any, Self

from tessera._distributed.client.administration import awaitable
from tessera._distributed.client.coordination import Lock
from tessera._runtime import clock, tickets

PAUSE_SECONDS_MAX = 0.05


class MultiLock:
    """Several locks of a cluster that are acquired together, without the risk of a deadlock.

    You can use it in a `with` or `async with` statement.

    Parameters
    ----------
    names : iterable of str, optional
        The names of the locks. They are separate from the names of `Lock`.
    client : Client, optional
        The client whose cluster to use. The default is the current one.
    """

    def __init__(self, names: Iterable[Any] | None = None, client: Any = None) -> None:
        self.lock_names = list(names or ())
        # All processes take the locks in the same order.
        self._locks = [Lock(("multi", x), client) for x in sorted(set(self.lock_names), key=repr)]
        self._idle = Lock(None, client)
        self._held: contextlib.ExitStack | None = None

    @property
    def asynchronous(self) -> bool:
        """Whether methods that wait return awaitables in the current context."""
        return self._idle.asynchronous

    def _try(self, count: int, deadline: tickets.Deadline) -> bool:
        waits = count == len(self._locks)
        with contextlib.ExitStack() as held:
            for lock in self._locks:
                if count > 0 and lock._acquire(deadline.left() if waits else 0):
                    held.push(lock)
                    count -= 1
            if count == 0:
                self._held = held.pop_all()
        return count == 0

    @awaitable
    def acquire(
        self,
        blocking: bool = True,
        timeout: Any = None,
        num_locks: int | None = None,
        *,
        asynchronous: bool | None = None,
    ) -> bool:
        """Acquire the locks.

        Parameters
        ----------
        blocking : bool, default True
            Whether to wait if a lock is held. If false, you cannot give a timeout.
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.
        num_locks : int, optional
            How many of the locks are needed. The default is all of them.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        bool
            Whether they were acquired. If not, none of them is held.
        """
        if not blocking and timeout is not None:
            raise ValueError("can't specify a timeout for a non-blocking call")
        if not 0 <= (count := num_locks or len(self._locks)) <= len(self._locks):
            raise ValueError(f"MultiLock: cannot acquire {count} of {len(self._locks)} locks")
        deadline = tickets.Deadline(clock.seconds_of(timeout) if blocking else 0)
        while not self._try(count, deadline):
            if deadline.left() == 0:
                return False
            clock.sleep(min(random.Random().uniform(0, PAUSE_SECONDS_MAX), deadline.left()))
        return True

    @awaitable
    def release(self, *, asynchronous: bool | None = None) -> None:
        """Release the locks that this object holds.

        Parameters
        ----------
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        held, self._held = self._held, None
        if held is None:
            raise ValueError("Lock is not yet acquired")
        held.close()

    def locked(self) -> bool:
        """Return whether this object holds its locks.

        Returns
        -------
        bool
            True between `acquire` and `release`.
        """
        return self._held is not None

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"_held": None}

    def __enter__(self) -> Self:
        self.acquire()
        return self

    def __exit__(self, *unused: object) -> None:
        self.release()

    async def __aenter__(self) -> Self:
        await self.acquire(asynchronous=True)
        return self

    async def __aexit__(self, *unused: object) -> None:
        await self.release(asynchronous=True)
