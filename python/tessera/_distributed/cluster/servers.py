# SPDX-License-Identifier: Apache-2.0
"""A scheduler and a worker as objects, as in `async with Scheduler() as scheduler`."""

from __future__ import annotations

import weakref
from collections.abc import Generator
from typing import Any, Self

from tessera._distributed.cluster.daemons import WorkDirectory
from tessera._distributed.cluster.local import LocalCluster
from tessera._runtime.resources import text_of
from tessera._util.warnings import warn_unknown

__all__ = ["Nanny", "Scheduler", "Security", "Worker"]


class Security:
    """A request for encrypted connections, for programs written for Dask.

    It has no effect, because TCP connections are encrypted by default, with the keys in the
    connection file.

    Parameters
    ----------
    require_encryption : bool, optional
        Ignored.
    **certificates
        Dask's TLS options. They raise NotImplementedError.
    """

    def __init__(self, require_encryption: bool | None = None, **certificates: Any) -> None:
        if certificates:
            raise NotImplementedError(
                "Security: Tessera uses no TLS certificates; its keys are in the connection file"
            )

    @classmethod
    def temporary(cls) -> Security:
        """Return a `Security` object. Unlike Dask's, it has no certificates.

        Returns
        -------
        Security
            A new object.
        """
        return cls()


class _Server:
    """Runs from its creation until it is closed."""

    def _stop(self) -> None:
        raise NotImplementedError

    async def close(self) -> None:
        """Stop the process."""
        self._stop()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *unused: object) -> None:
        self._stop()

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()


class Scheduler(_Server):
    """A scheduler in a child process, for use with `async with`.

    Its attribute `address` is the path of its connection file.

    Parameters
    ----------
    port : int, default 0
        The TCP port. With 0, the scheduler listens on a private Unix socket unless you pass `host`.
    security : Security, optional
        Accepted for compatibility with Dask. It has no effect.
    **options
        Other arguments of `LocalCluster`, such as `host` and `dashboard_address`.

    Notes
    -----
    Unlike Dask's, this object is only a handle: it starts immediately, and has no access to the
    scheduler's state.
    """

    def __init__(self, *, port: int = 0, security: Security | None = None, **options: Any) -> None:
        self._cluster = LocalCluster(n_workers=0, scheduler_port=port, **options)
        self.address = self._cluster.scheduler_file

    def _stop(self) -> None:
        self._cluster.close()


class Worker(_Server):
    """A worker in a child process, for use with `async with`. `Nanny` is the same class.

    Parameters
    ----------
    scheduler_ip : str
        The scheduler's address or connection file.
    nthreads : int, optional
        The number of threads. The default is that of `tessera-worker`.
    memory_limit : str, float or None, default "auto"
        The memory limit, as for `--memory-limit`.
    name : object, optional
        The name of the worker.
    security : Security, optional
        Accepted for compatibility with Dask. It has no effect.
    allow_pickle : bool, default True
        Whether the worker runs pickled code.
    resources : dict, optional
        The abstract resources that calls can ask for, such as `{"GPU": 2}`.
    **unknown
        Other keywords have no effect and cause a warning.

    Notes
    -----
    Unlike Dask's, this object is only a handle: it starts immediately, and has no access to the
    worker's state.
    """

    def __init__(
        self,
        scheduler_ip: str,
        *,
        nthreads: int | None = None,
        memory_limit: str | float | None = "auto",
        name: object = None,
        security: Security | None = None,
        allow_pickle: bool = True,
        resources: dict[str, float] | None = None,
        **unknown: Any,
    ) -> None:
        warn_unknown("Worker", unknown)
        words = ["tessera-worker", scheduler_ip, f"--nthreads={nthreads or 0}"]
        words += [f"--memory-limit={memory_limit or 0}", "--log-level=warning"]
        words += ["--allow-pickle"] * allow_pickle + ([] if name is None else [f"--name={name}"])
        words += [f"--resources={text_of('Worker', resources)}"] if resources else []
        workdir = WorkDirectory()
        self._finalizer = weakref.finalize(self, workdir.close)
        workdir.start(words, is_silent=False)

    def _stop(self) -> None:
        self._finalizer()


Nanny = Worker  # every worker is started again when it dies
