# SPDX-License-Identifier: Apache-2.0
"""Workers that hand over their work and end after some time, and may then be replaced."""

from __future__ import annotations

import math
import random
import threading
import weakref
from typing import TYPE_CHECKING, Any, NamedTuple

from tessera._distributed.cluster.base import setting_seconds
from tessera._distributed.cluster.daemons import Daemon
from tessera._runtime import clock, settings
from tessera._util import joining

if TYPE_CHECKING:
    from tessera._distributed.cluster.local import LocalCluster

SECTION = "distributed.worker.lifetime"
LOOK_SECONDS = 0.1


def _seconds(given: Any, name: str) -> float:
    key = f"{SECTION}.{name}"
    seconds = setting_seconds(key, settings.get(key)) if given is None else clock.seconds_of(given)
    if seconds is not None and seconds < 0:
        raise ValueError(f"the {name} of a worker's lifetime must not be negative: {seconds} s")
    return float(seconds or 0)


class Lifetime(NamedTuple):
    """How long workers run, in seconds. The duration is infinite if they have no limit."""

    duration: float
    stagger: float
    restarts: bool

    @classmethod
    def of(cls, duration: Any = None, stagger: Any = None, restarts: Any = None) -> Lifetime:
        """Interpret the arguments of a worker. The settings take the place of None."""
        restarts = settings.flag(f"{SECTION}.restart", False) if restarts is None else restarts
        seconds = _seconds(duration, "duration") or math.inf
        return cls(seconds, _seconds(stagger, "stagger"), bool(restarts))

    def end(self) -> float:
        """Draw the time at which a worker that starts now is to end."""
        return clock.now() + self.duration + random.Random().uniform(-1, 1) * self.stagger


class Timer:
    """The thread that ends the workers of a local cluster. It does not keep the cluster alive."""

    def __init__(self, cluster: LocalCluster, lifetime: Lifetime) -> None:
        self._cluster, self._lifetime = weakref.ref(cluster), lifetime
        self._ends: dict[Daemon, float] = {}
        self._leaving: set[Daemon] = set()
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, name="tessera-lifetime", daemon=True)
        self._thread.start()
        weakref.finalize(cluster, self.stop)

    def stop(self) -> None:
        self._stopped.set()
        if threading.current_thread() is not self._thread:
            joining.join(self._thread)

    def _run(self) -> None:
        while not self._stopped.is_set():
            self._turn()
            self._stopped.wait(LOOK_SECONDS)

    def _turn(self) -> None:
        if (cluster := self._cluster()) is None:
            return
        with cluster._resizing:
            # `scale` may have removed or replaced a worker that was leaving.
            self._leaving.intersection_update(cluster._workdir.daemons)
            for daemon in [one for one in self._leaving if one.exit_status is not None]:
                cluster._workdir.stop(daemon)
                if self._lifetime.restarts and not daemon.is_retired:
                    cluster._start_worker(daemon.words)
            running = cluster._running_workers()
            self._ends = {one: self._ends.get(one) or self._lifetime.end() for one in running}
            for daemon in (one for one, end in self._ends.items() if clock.now() >= end):
                daemon.ask_to_stop()
                self._leaving.add(daemon)
