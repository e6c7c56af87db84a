# SPDX-License-Identifier: Apache-2.0
"""A scheduler and a worker as objects, as in `async with Scheduler() as scheduler`."""

from __future__ import annotations

import weakref
from collections.abc import Generator
from typing import Any, Self

from tessera._daemons import Room
from tessera._keywords import warn_unknown
from tessera._local_cluster import LocalCluster

__all__ = ["Nanny", "Scheduler", "Security", "Worker"]


class Security:
    """Asks for encrypted connections with temporary keys, which every cluster on tcp has anyway."""

    def __init__(self, require_encryption: bool | None = None, **certificates: Any) -> None:
        if certificates:
            raise NotImplementedError(
                "Security: Tessera uses no TLS certificates; its keys are in the connection file"
            )

    @classmethod
    def temporary(cls) -> Security:
        return cls()


class _Server:
    """Runs from its creation until it is closed."""

    def _stop(self) -> None:
        raise NotImplementedError

    async def close(self) -> None:
        """End the process."""
        self._stop()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *unused: object) -> None:
        self._stop()

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()


class Scheduler(_Server):
    """A scheduler in a child process. `address` is its connection file, which has its keys."""

    def __init__(self, *, port: int = 0, security: Security | None = None, **options: Any) -> None:
        self._cluster = LocalCluster(n_workers=0, scheduler_port=port, **options)
        self.address = self._cluster.scheduler_file

    def _stop(self) -> None:
        self._cluster.close()


class Worker(_Server):
    """A worker in a child process. As in Dask, it runs pickled code, unless you forbid that."""

    def __init__(
        self,
        scheduler_ip: str,
        *,
        nthreads: int | None = None,
        memory_limit: str | float | None = "auto",
        name: object = None,
        security: Security | None = None,
        allow_pickle: bool = True,
        **unknown: Any,
    ) -> None:
        warn_unknown("Worker", unknown)
        words = ["tessera-worker", scheduler_ip, f"--nthreads={nthreads or 0}"]
        words += [f"--memory-limit={memory_limit or 0}", "--log-level=warning"]
        words += ["--allow-pickle"] * allow_pickle + ([] if name is None else [f"--name={name}"])
        room = Room()
        self._finalizer = weakref.finalize(self, room.close)
        room.start(words, is_silent=False)

    def _stop(self) -> None:
        self._finalizer()


Nanny = Worker  # every worker is started again when it dies
