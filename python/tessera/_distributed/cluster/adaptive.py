# SPDX-License-Identifier: Apache-2.0
"""The thread by which a local cluster follows its load."""

from __future__ import annotations

import contextlib
import threading
import weakref
from typing import TYPE_CHECKING

from tessera._distributed.client.lifecycle import _spare
from tessera._distributed.cluster import demand
from tessera._runtime import clock
from tessera._util import joining

if TYPE_CHECKING:
    from tessera._distributed.cluster.local import LocalCluster


class Scaler:
    """Starts and retires workers until it is stopped. It does not keep its cluster alive."""

    def __init__(self, cluster: LocalCluster, bounds: demand.Adaptive, interval: float) -> None:
        self.minimum, self.maximum, self.interval = bounds.minimum, bounds.maximum, interval
        self._cluster, self._bounds = weakref.ref(cluster), bounds
        self._needed_at = clock.now()  # when no worker was spare
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, name="tessera-adapt", daemon=True)
        self._turn()
        self._thread.start()
        self._finalizer = weakref.finalize(cluster, self.stop)

    def stop(self) -> None:
        """Keep the present number of workers from now on."""
        self._stopped.set()
        if threading.current_thread() is not self._thread:
            joining.join(self._thread)

    def _run(self) -> None:
        with contextlib.suppress(ConnectionError):  # the scheduler has ended
            while not self._stopped.wait(self.interval):
                self._turn()

    def _turn(self) -> None:
        if (cluster := self._cluster()) is None:
            return
        status, count = cluster._status(), cluster.worker_count
        wanted = self._bounds.clamp(demand.workers_for(status, self._bounds.target_duration))
        if wanted >= count:
            self._needed_at = clock.now()
            cluster._resize(wanted)
        elif clock.now() >= self._needed_at + self._bounds.patience:
            rows = [row for row in status["workers"] if row["state"] in ("up", "set aside")]
            spare = _spare(rows, target=wanted)
            cluster._retire([x for x in spare if count > self.maximum or not demand.is_busy(x)])
