# SPDX-License-Identifier: Apache-2.0
"""What `Scheduler`, `Worker` and their launchers share: life cycle, status and shutdown."""

import contextlib
import json
import weakref
from collections.abc import Callable, Generator
from typing import Any, Self

from tessera._distributed import keys
from tessera._distributed.client import administration
from tessera._distributed.client.questions import Ask, Questions
from tessera._distributed.cluster import base
from tessera.utils import parse_bytes

LAUNCHED = "launched"  # a field of the connection files that a Scheduler hands out
LOOK_SECONDS, ANSWER_SECONDS = 0.1, 5.0


async def in_thread(function: Callable[..., Any], *args: Any) -> Any:
    """Run a function that blocks. Launchers also close at exit, when no thread can be started."""
    import asyncio

    try:
        future = asyncio.get_running_loop().run_in_executor(None, function, *args)
    except RuntimeError:
        return function(*args)
    return await future


async def pause(seconds: float = LOOK_SECONDS) -> None:
    import asyncio

    await asyncio.sleep(seconds)


def status_at(place: str) -> dict[str, Any]:
    return dict(json.loads(Questions("status", place, ANSWER_SECONDS).ask(Ask.STATUS)))


def identity_of(status: dict[str, Any], n_workers: int) -> dict[str, Any]:
    """Return Dask's `Scheduler.identity`. Launchers name their workers by numbers."""
    identity = administration.identity_of(status, n_workers)
    for row in identity["workers"].values():
        name = row["name"]
        row["name"] = int(name) if name.isdecimal() and str(int(name)) == name else name
    return identity


def shut_down(place: str) -> None:
    """End the workers, the work and the scheduler of a cluster, unless it has removed its file."""
    if keys.read(place):
        with contextlib.suppress(OSError):
            questions = Questions("shutdown", place, ANSWER_SECONDS)
            questions.ask_workers(Ask.RETIRE, status_at(place)["workers"])
            questions.ask(Ask.CANCEL_ALL, number=1)


def expected_bytes(cluster: Any) -> int:
    """The memory for chunks that plans count on, until a worker of a launcher has joined."""
    options = (getattr(cluster, "new_spec", None) or {}).get("options", {})
    job = getattr(cluster, "_dummy_job", None)
    with contextlib.suppress(TypeError, ValueError):  # such as "auto"
        limit = parse_bytes(job.worker_process_memory if job else options.get("memory_limit") or 0)
        if limit > 1:
            return int(base.CHUNK_SHARE * limit)
    return base.UNKNOWN_WORKER_BYTES


def check_transport(what: str, protocol: Any, security: Any) -> None:
    if str(protocol or "tcp") not in ("tcp", "tcp://", "tls", "tls://"):
        raise NotImplementedError(f"{what}: protocol={protocol!r} is not supported")
    if security and not isinstance(security, bool | Security):
        raise NotImplementedError(f"{what}: security with certificates is not supported")


def flags_of(**values: Any) -> list[str]:
    given = {name: value for name, value in values.items() if value not in (None, "")}
    return [f"--{name.replace('_', '-')}={value}" for name, value in given.items()]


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

    def get_connection_args(self, role: str) -> dict[str, Any]:
        """Return the TLS options of a role, for Dask's launchers.

        Parameters
        ----------
        role : str
            "client", "scheduler" or "worker".

        Returns
        -------
        dict
            An empty dict.
        """
        return {}

    get_listen_args = get_tls_config_for_role = get_connection_args


class Server:
    """Runs from its creation until it is closed, or its daemon ends."""

    _state = "starting"
    _watcher: Any = None
    _finalizer: weakref.finalize[..., Any]

    async def _start(self) -> None:
        raise NotImplementedError

    async def _watch(self) -> None:
        """Return when the server has a reason to close."""
        raise NotImplementedError

    async def _run(self) -> None:
        try:
            await self._start()
            self._state = "running" if self._finalizer.alive else self._state
            await self._watch()
        except Exception:
            await self.close()
            raise
        await self.close()

    @property
    def status(self) -> Any:
        """The stage of its life. Under `python -m tessera`, it is a `Status` of Dask."""
        return base.status_named(self._state)

    async def start(self) -> Self:
        """Wait until it is part of the cluster. Awaiting the object does the same.

        Returns
        -------
        object
            The object itself.
        """
        import asyncio

        self._watcher = self._watcher or asyncio.ensure_future(self._run())
        while self._state != "running" and not self._watcher.done():
            await pause(0.01)
        if self._watcher.done():
            self._watcher.result()
        return self

    async def finished(self) -> None:
        """Wait until it has ended."""
        import asyncio

        await self.start()
        await asyncio.shield(self._watcher)

    async def close(self, timeout: float | None = None, reason: str = "") -> None:
        """Stop the process.

        Parameters
        ----------
        timeout : float, optional
            Accepted for compatibility with Dask. A process is killed after 10 seconds.
        reason : str, optional
            Accepted for compatibility with Dask. It has no effect.
        """
        while self._state == "closing":
            await pause(0.01)
        self._state = "closing"
        try:
            await in_thread(self._finalizer)
        finally:
            self._state = "closed"

    async def __aenter__(self) -> Self:
        return await self.start()

    async def __aexit__(self, *unused: object) -> None:
        await self.close()

    def __await__(self) -> Generator[Any, None, Self]:
        return self.start().__await__()
