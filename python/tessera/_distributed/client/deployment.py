# SPDX-License-Identifier: Apache-2.0
"""The methods of a client that deployment scripts use."""

import contextlib
import functools
import json
import logging
import os
import sys
import threading
from collections.abc import Sequence
from concurrent.futures import CancelledError
from typing import Any

from tessera._distributed import keys
from tessera._distributed.client.administration import awaitable
from tessera._distributed.client.named import _Shared
from tessera._distributed.client.questions import Ask
from tessera._distributed.client.registration import Registration

CONNECT_SECONDS = 2.0  # a client is often closed after its scheduler
PACKAGES = ("tessera", "dask", "distributed", "cloudpickle", "numpy", "pandas")
DISTRIBUTIONS = {"tessera": "tessera-array"}


def _versions(packages: Sequence[str]) -> dict[str, Any]:
    import importlib.metadata

    found: dict[str, str | None] = dict.fromkeys((*PACKAGES, *packages))
    for name in found:
        with contextlib.suppress(ImportError):
            found[name] = importlib.metadata.version(DISTRIBUTIONS.get(name, name))
    python, system = {"python": ".".join(map(str, sys.version_info))}, os.uname()
    host = {"OS": system.sysname, "OS-release": system.release, "machine": system.machine}
    return {"host": python | host, "packages": python | found}


class _Sender(logging.Handler):
    def __init__(self, channel: _Shared, level: int | str) -> None:
        super().__init__(level)
        self._channel = channel

    def emit(self, record: logging.LogRecord) -> None:
        try:
            self.format(record)  # this turns the message and the exception into text
            fields = vars(record) | {"msg": record.message, "args": None, "exc_info": None}
            self._channel._post("records", json.dumps(fields, default=repr))
        except Exception:
            self.handleError(record)


class _Forwarding(_Shared):
    """A plugin that sends the records of a logger through the scheduler to one client."""

    def __init__(self, client: Any, logger: str | None, level: int | str) -> None:
        super().__init__(None, client)
        self._logger, self._level, self._origin = logger, level, (os.uname(), os.getpid())

    def setup(self, worker: Any) -> None:
        self._handler = _Sender(self, self._level)
        if self._origin != (os.uname(), os.getpid()):  # a client also runs calls and plugins
            self._address = os.environ.get("TESSERA_SCHEDULER", self._address)
            logging.getLogger(self._logger).addHandler(self._handler)

    def teardown(self, worker: Any) -> None:
        logging.getLogger(self._logger).removeHandler(self._handler)

    def receive(self) -> None:
        """Handle records until an empty one arrives, or the connection ends."""
        with contextlib.suppress(OSError, ValueError, RuntimeError, CancelledError):
            while text := self._take("receive", "records"):
                record = logging.makeLogRecord(json.loads(text))
                logging.getLogger(record.name).handle(record)


class Deployment(Registration):
    """The part of `Client` that inspects and shares a deployment."""

    def write_scheduler_file(self, scheduler_file: str | os.PathLike[str]) -> None:
        """Write a connection file, with which other clients and workers can join the cluster.

        Parameters
        ----------
        scheduler_file : str or path
            Where to write it. The file contains the cluster's keys, so only you can read it.
        """
        place = self._dispatcher.address
        place = keys.own.get(place, place)
        if not (connection := keys.read(place)):
            raise ValueError(
                "write_scheduler_file: this client was not given a connection file; copy the one "
                "that tessera-scheduler has written"
            )
        keys.write(scheduler_file, connection)

    @awaitable
    def get_versions(
        self,
        check: bool = False,
        packages: Sequence[str] | None = None,
        *,
        asynchronous: bool | None = None,
    ) -> dict[str, Any]:
        """Return the versions of Python and of important packages throughout the cluster.

        Parameters
        ----------
        check : bool, default False
            Whether to raise ValueError if a worker's versions differ from the client's.
        packages : list of str, optional
            Further packages to report.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting.

        Returns
        -------
        dict
            Reports for "client", "scheduler", and "workers" by address. The scheduler does not run
            Python, so it reports only the version of Tessera.
        """
        own, workers = _versions(packages or ()), self.run(_versions, packages or ())
        differences = [
            f"{name} is {version} here, but {theirs['packages'][name]} on {address}"
            for address, theirs in workers.items()
            for name, version in own["packages"].items()
            if theirs["packages"][name] != version
        ]
        if check and differences:
            raise ValueError("Mismatched versions found: " + "; ".join(differences))
        scheduler = {"host": {}, "packages": {"tessera": self._dispatcher.status()["version"]}}
        return {"scheduler": scheduler, "workers": workers, "client": own}

    @functools.cached_property
    def _forwarded(self) -> dict[str | None, tuple[_Forwarding, threading.Thread]]:
        return {}

    @awaitable
    def forward_logging(
        self,
        logger_name: str | None = None,
        level: int | str = logging.NOTSET,
        *,
        asynchronous: bool | None = None,
    ) -> None:
        """Pass what code on the workers logs to the loggers of the same names in this process.

        Parameters
        ----------
        logger_name : str, optional
            The logger to forward, with those below it. The default is the root logger.
        level : int or str, default logging.NOTSET
            The lowest level to forward. The logger's own level on the workers applies too.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting.
        """
        self._stop_forwarding(logger_name)
        plugin = _Forwarding(self, logger_name, level)
        self._register("forward_logging", plugin, None)
        thread = threading.Thread(target=plugin.receive, name="tessera-logging", daemon=True)
        thread.start()
        self._forwarded[logger_name] = plugin, thread

    @awaitable
    def unforward_logging(
        self, logger_name: str | None = None, *, asynchronous: bool | None = None
    ) -> None:
        """Undo `forward_logging`, after handling the records that were already sent.

        Parameters
        ----------
        logger_name : str, optional
            The logger. The default is the root logger.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting.
        """
        self._stop_forwarding(logger_name)

    def _stop_forwarding(self, logger_name: str | None) -> None:
        if logger_name in self._forwarded:
            plugin, thread = self._forwarded.pop(logger_name)
            with contextlib.suppress(OSError):  # the scheduler is gone
                questions = self._questions("unforward_logging")._replace(timeout=CONNECT_SECONDS)
                questions.ask(Ask.CHANGE_PLUGIN, name=plugin.name)
                plugin._post("records", "")
                thread.join(self._timeout)
