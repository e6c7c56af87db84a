# SPDX-License-Identifier: Apache-2.0
"""A scheduler and a worker as objects, as in `async with Scheduler() as scheduler`.

All of Dask's launchers and commands end up creating these. Each object runs one daemon as a child
process. Launchers wait for certain words in the log, so those messages must stay as they are.
"""

import contextlib
import json
import logging
import math
import os
import pathlib
import socket
import weakref
from collections.abc import Iterable, Mapping
from typing import Any

from tessera._distributed import keys
from tessera._distributed.calls import startup
from tessera._distributed.client import tunnel
from tessera._distributed.cluster import base
from tessera._distributed.cluster.daemons import Daemon, WorkDirectory
from tessera._distributed.cluster.launching import (
    LAUNCHED,
    LOOK_SECONDS,
    Security,
    Server,
    check_transport,
    flags_of,
    identity_of,
    in_thread,
    pause,
    shut_down,
    status_at,
)
from tessera._distributed.cluster.lifetime import Lifetime
from tessera._distributed.cluster.local import LOG_CHARACTERS_MAX
from tessera._runtime import clock, settings
from tessera._runtime.clock import seconds_of
from tessera._runtime.resources import text_of
from tessera._util import policy
from tessera._util.urls import split_url
from tessera._util.warnings import warn, warn_unknown

__all__ = ["Nanny", "Scheduler", "Security", "Worker"]

DEATH_SECONDS, WATCH_SECONDS = 60.0, 0.5
USUAL_PORT = 8786

# Launchers always pass these. They configure parts of Dask's worker that ours does not have.
ABSENT_PARTS = ("dashboard", "dashboard_address", "loop")


def _end_cluster(cluster: base.Cluster, copies: list[str], parts: contextlib.ExitStack) -> None:
    """As in Dask, the work and the workers end with their scheduler."""
    if os.getpid() != cluster._workdir.owner:
        return
    parts.close()
    for path in copies:
        pathlib.Path(path).unlink(missing_ok=True)
    shut_down(cluster.scheduler_file)
    cluster._finalizer()


class Scheduler(Server):
    """A scheduler in a child process, for use with `async with`.

    Its attribute `address` is the path of its connection file. Under `python -m tessera` it is a
    TCP address, as in Dask, and the scheduler listens on all interfaces by default.

    Parameters
    ----------
    host : str, optional
        The address to listen at.
    port : int, default 0
        The TCP port. With 0, the scheduler listens on a private Unix socket unless you pass `host`.
    interface : str, optional
        The network interface to listen on, instead of `host`.
    contact_address : str, optional
        The address that a launcher gives to the workers, if it differs.
    scheduler_file : str or path, optional
        Where to write a connection file.
    dashboard : bool, optional
        False turns the dashboard off.
    dashboard_address : str, int or None, optional
        The host and port of the dashboard. None turns it off, unless `dashboard` is true.
    allowed_failures : int, optional
        How often a task runs again after it has lost its worker, as in a crash.
    idle_timeout, worker_ttl : float, str or timedelta, optional
        As the flags of `tessera-scheduler`.
    protocol, security : optional
        Accepted for compatibility with Dask. Connections are always encrypted.
    insecure, silence_logs : optional
        As for `LocalCluster`.
    **options
        Other keywords have no effect and cause a warning. `preload` and `plugins` raise
        NotImplementedError, because the scheduler does not run Python.

    Notes
    -----
    Unlike Dask's, this object is only a handle: it starts immediately, and has no access to the
    scheduler's state.
    """

    def __init__(
        self,
        *,
        host: str | None = None,
        port: int | None = 0,
        interface: str | None = None,
        contact_address: str | None = None,
        scheduler_file: str | os.PathLike[str] | None = None,
        dashboard: bool | None = None,
        dashboard_address: str | int | None = "",
        allowed_failures: int | None = None,
        idle_timeout: Any = None,
        worker_ttl: Any = None,
        protocol: str | None = None,
        security: Security | None = None,
        insecure: bool = False,
        silence_logs: bool | int | str = True,
        **options: Any,
    ) -> None:
        check_transport("Scheduler", protocol, security)
        for name in filter(options.get, ("preload", "plugins")):
            raise NotImplementedError(f"Scheduler: {name} is not supported; it runs no Python")
        warn_unknown("Scheduler", [name for name in options if options[name] and name != "loop"])
        host = split_url(host or "").rest
        if policy.serves_launchers:
            port = USUAL_PORT if port is None and (host or interface) and ":" not in host else port
            host = host if host.partition(":")[0] else f"0.0.0.0{host}"
        page = (dashboard_address or "") if dashboard else dashboard_address
        flags = base.listen_flags(host, port, interface)
        flags += base.security_flags(insecure)
        flags += base.dashboard_flags(None if dashboard is False else page)
        flags += base.failure_flags(allowed_failures)
        flags += flags_of(idle_timeout=seconds_of(idle_timeout), worker_ttl=seconds_of(worker_ttl))
        self._cluster = cluster = base.Cluster(WorkDirectory())
        self._copies: list[str] = []
        parts = contextlib.ExitStack()
        self._finalizer = weakref.finalize(self, _end_cluster, cluster, self._copies, parts)
        flags += base.log_flags(silence_logs)
        cluster._start_scheduler(flags, is_silent=silence_logs is True)
        self._daemon = cluster._workdir.daemons[0]
        self.address, self.scheduler_file = cluster.scheduler_file, scheduler_file
        self.contact_address = contact_address or settings.get(
            "distributed.scheduler.contact-address"
        )
        if policy.serves_launchers and not insecure:
            from tessera._distributed.calls.companion import Companion

            parts.callback(Companion(cluster.scheduler_file)._close)
        self._hand_out(keys.read(cluster.scheduler_file))

    def _hand_out(self, connection: dict[str, Any]) -> None:
        workdir = self._cluster._workdir
        if policy.serves_launchers:
            self.address = self.listen_address = connection["address"]
            self.ip, _, port = self.address.removeprefix("tcp://").rpartition(":")
            self.port, connection[LAUNCHED] = int(port), True
            for address in filter(None, (self.address, self.contact_address)):
                try:
                    path = keys.write(keys.directory() / keys.name_of(address), connection)
                except OSError as error:
                    warn(f"Scheduler: other hosts need its scheduler file to connect: {error}")
                    path = keys.write(f"{workdir.path}/members.json", connection)
                keys.own[address] = path
                self._copies.append(path)
        if self.scheduler_file:
            self._copies.append(keys.write(self.scheduler_file, connection))
        workdir.run_if_killed([["rm", "-f", *self._copies]])

    def identity(self, n_workers: int = -1) -> dict[str, Any]:
        """Describe the scheduler and its workers.

        Parameters
        ----------
        n_workers : int, default -1
            The most workers to list, or -1 for all.

        Returns
        -------
        dict
            The status, with the workers by address.
        """
        return identity_of(status_at(self._cluster.scheduler_file), n_workers)

    async def _start(self) -> None:
        log = logging.getLogger("distributed.scheduler")
        log.info("Scheduler at: %s", self.address)
        if page := self.identity()["services"].get("dashboard"):
            log.info("Dashboard on port %s; Client.dashboard_link has its link", page)

    async def _watch(self) -> None:
        while self._daemon.exit_status is None:
            await pause()
        if (code := self._daemon.exit_status) and self._finalizer.alive:
            raise RuntimeError(
                f"Scheduler: tessera-scheduler has ended with status {code}:\n"
                + self._cluster.logs()[-LOG_CHARACTERS_MAX:]
            )


def _port_range(ports: Any) -> Any:
    return f"{min(ports)}:{max(ports)}" if isinstance(ports, list | tuple) else ports or None


class Worker(Server):
    """A worker in a child process, for use with `async with`. `Nanny` is the same class.

    Parameters
    ----------
    scheduler_ip : str, optional
        The scheduler's address or connection file. The default is the setting "scheduler-address".
    scheduler_port : int, optional
        The scheduler's port, if `scheduler_ip` is only a host.
    scheduler_file : str or path, optional
        The scheduler's connection file. The worker waits for it.
    nthreads : int, optional
        The number of threads. The default is that of `tessera-worker`.
    memory_limit : str, float or None, default "auto"
        The memory limit, as for `--memory-limit`.
    name : object, optional
        The name of the worker.
    protocol, security : optional
        Accepted for compatibility with Dask. Connections are always encrypted.
    allow_pickle : bool, default True
        Whether the worker runs pickled code.
    run_calls : {"runners", "threads"}, optional
        As for `LocalCluster`.
    resources : dict, optional
        The abstract resources that calls can ask for, such as `{"GPU": 2}`.
    death_timeout : float, str or timedelta, optional
        How long to wait for a scheduler. The default is a minute, after its keys have been found.
    lifetime, lifetime_stagger : float, str or timedelta, optional
        The worker hands over its work and ends after `lifetime`, plus or minus a random part of
        `lifetime_stagger`. The defaults are the settings "distributed.worker.lifetime.duration" and
        "distributed.worker.lifetime.stagger", or else no limit.
    lifetime_restart : bool, optional
        Whether a new worker then takes its place. The default is the setting
        "distributed.worker.lifetime.restart", or else false.
    local_directory, env, preload, preload_argv, plugins, silence_logs : optional
        As for `LocalCluster`.
    **unknown
        `host`, `interface`, `port` or `worker_port`, `listen_address` and `contact_address` are
        flags of `tessera-worker`. Other keywords have no effect and cause a warning.

    Notes
    -----
    Unlike Dask's, this object is only a handle: it starts immediately, and has no access to the
    worker's state.
    """

    def __init__(
        self,
        scheduler_ip: str | None = None,
        scheduler_port: int | None = None,
        *,
        scheduler_file: str | os.PathLike[str] | None = None,
        nthreads: int | None = None,
        memory_limit: str | float | None = "auto",
        name: object = None,
        protocol: str | None = None,
        security: Security | None = None,
        allow_pickle: bool = True,
        run_calls: str | None = None,
        resources: dict[str, float] | None = None,
        death_timeout: Any = None,
        lifetime: Any = None,
        lifetime_stagger: Any = None,
        lifetime_restart: bool | None = None,
        local_directory: str | os.PathLike[str] | None = None,
        env: Mapping[str, Any] | None = None,
        preload: str | Iterable[str] | None = None,
        preload_argv: Iterable[str] | None = None,
        plugins: Iterable[Any] = (),
        silence_logs: bool | int | str | None = None,
        **unknown: Any,
    ) -> None:
        check_transport("Worker", protocol, security)
        if unknown.pop("worker_class", None) not in (None, Worker):
            raise NotImplementedError("Worker: another worker_class is not supported")
        address = f"{scheduler_ip}:{scheduler_port}" if scheduler_port else scheduler_ip
        if not (address or scheduler_file or (address := settings.get("scheduler-address"))):
            raise ValueError("Worker: pass the address of the scheduler, or scheduler_file")
        self.name, self.nthreads, self.address = name, nthreads, ""
        self._patience = seconds_of(death_timeout)
        self._lifetime = Lifetime.of(lifetime, lifetime_stagger, lifetime_restart)
        if spill := local_directory or settings.temporary_directory():
            os.makedirs(spill := base.absolute(spill), exist_ok=True)
        self._flags = self._network_flags(unknown) + flags_of(
            nthreads=nthreads or 0,
            memory_limit=memory_limit or 0,
            name=name,
            resources=text_of("Worker", resources) if resources else None,
            death_timeout=self._patience or DEATH_SECONDS,
            spill_dir=spill,
        )
        self._flags += (
            base.call_flags("Worker", run_calls, allow_pickle) + base.configured_worker_flags()
        )
        if memory_limit == "auto":
            self._flags.append("--soft-memory-limit")
        self._flags += base.log_flags(silence_logs or False) or ["--log-level=warning"]
        warn_unknown("Worker", [key for key in unknown if unknown[key] and key not in ABSENT_PARTS])
        self._workdir = workdir = WorkDirectory()
        self._finalizer = weakref.finalize(self, workdir.close)
        workdir.variables = startup.prepare(
            workdir.path,
            allows_pickle=allow_pickle,
            env=env,
            preload=preload,
            preload_argv=preload_argv,
            plugins=plugins,
        )
        if not scheduler_file and (text := os.environ.get(keys.TEXT_VARIABLE)):
            scheduler_file = keys.write(f"{workdir.path}/scheduler.json", json.loads(text))
        self._place = tunnel.place_of(address, scheduler_file)
        self._daemon = self._launch()

    @staticmethod
    def _network_flags(options: dict[str, Any]) -> list[str]:
        """Remove the options that say where the worker listens, and return them as flags."""
        names = ("host", "interface", "port", "listen_address", "contact_address")
        given = {name: options.pop(name, None) for name in names}
        given["port"] = _port_range(options.pop("worker_port", given["port"]))
        given["host"] = split_url(given["host"] or "").rest
        return flags_of(**given | (dict.fromkeys(names[:3]) if given["listen_address"] else {}))

    def _launch(self) -> Daemon | None:
        """Start the daemon, unless the scheduler's keys are not there yet."""
        place = keys.locate(self._place)
        if not place or not (
            keys.read(place) or (split_url(place).scheme and keys.KEYS_IN not in place)
        ):
            return None
        self._place, self._scheduler = place, keys.read(place).get("address", "")
        return self._workdir.start(["tessera-worker", place, *self._flags], is_silent=False)

    def _is_running(self) -> bool:
        assert self._daemon is not None
        if (code := self._daemon.exit_status) and self._finalizer.alive:
            kind = TimeoutError if code == 3 else RuntimeError
            raise kind(f"Worker: tessera-worker has ended with status {code}; see standard error")
        return code is None and not self._is_orphaned()

    def _is_orphaned(self) -> bool:
        """Whether the scheduler has removed its file and closed its port."""
        parts = keys.ADDRESS.fullmatch(self._scheduler)
        if parts and not os.path.exists(base.absolute(self._place.rpartition(keys.KEYS_IN)[2])):
            try:
                socket.create_connection((parts[1].strip("[]"), int(parts[2])), 1).close()
            except OSError as error:
                return isinstance(error, ConnectionRefusedError)
        return False

    def _has_joined(self) -> bool:
        with contextlib.suppress(OSError):  # the daemon reports a scheduler that it cannot reach
            for row in status_at(self._place)["workers"]:
                with contextlib.suppress(OSError):  # a process of another host
                    if self._daemon and os.getsid(row["pid"]) == self._daemon.session:
                        self.address = self.worker_address = row["address"]
                        self.nthreads = row["threads"]
                        return True
        return False

    async def _start(self) -> None:
        log, start = logging.getLogger("distributed.worker"), clock.now()
        if self._daemon is None:
            log.warning("Waiting, because %s", keys.missing(self._place))
        while self._daemon is None:
            if clock.now() > start + (self._patience or math.inf):
                raise TimeoutError(f"Worker: {keys.missing(self._place)}")
            await pause()
            if not self._finalizer.alive:
                return
            self._daemon = self._launch()
        while self._is_running():
            if await in_thread(self._has_joined):
                log.info("Start worker at: %s", self.address)
                log.info("Registered to: %s", self._place.partition(keys.KEYS_IN)[0])
                return
            await pause(min(1.0, LOOK_SECONDS + (clock.now() - start) / 4))

    async def _watch(self) -> None:
        while self._daemon is not None:
            end = self._lifetime.end()
            while self._is_running():
                if clock.now() >= end:
                    self._daemon.ask_to_stop()
                await pause(WATCH_SECONDS)
            if not (self._lifetime.restarts and self._finalizer.alive and clock.now() >= end):
                return
            self._workdir.stop(self._daemon)
            self._daemon = self._launch()


Nanny = Worker  # every worker is started again when it dies
