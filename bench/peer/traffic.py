# SPDX-License-Identifier: Apache-2.0
"""Counts the bytes that the workers of a cluster move, for the note `moved` of tessera-bench.

Tessera's figure is the scheduler's `fetched_bytes`, as in the suites that are written in C. Dask's
is the size of the results that workers fetch from each other, and of the shards that its shuffle
sends to other workers. Frisky has no such counter.
"""

import sys
import time
from typing import Any

# The status of a larger cluster may be this old for each worker (docs/cluster/watching.md).
FRESH_WORKERS_MAX, AGE_SECONDS = 25, 0.02


def _read_tessera(client: Any) -> dict[str, int]:
    status = client.scheduler_info()
    if (workers := len(status["workers"])) > FRESH_WORKERS_MAX:
        time.sleep(workers * AGE_SECONDS)
        status = client.scheduler_info()
    return {"cluster": status["fetched_bytes"]}


def _read_dask(client: Any) -> dict[str, int]:
    def read(dask_worker: Any) -> int:
        """Dask logs only its latest fetches, and has no total. The first call adds one."""
        from collections import deque

        from distributed.shuffle._comms import CommShardsBuffer

        class CountingLog(deque[Any]):
            moved = 0

            def append(self, entry: Any) -> None:
                self.moved += entry["total"]
                super().append(entry)

        async def send(buffer: Any, address: str, shards: Any, size: int) -> None:
            if address != dask_worker.address:
                dask_worker.transfer_incoming_log.moved += size
            await process(buffer, address, shards, size)

        if not hasattr(log := dask_worker.transfer_incoming_log, "moved"):
            dask_worker.transfer_incoming_log = CountingLog(maxlen=log.maxlen)
            process, CommShardsBuffer.process = CommShardsBuffer.process, send
        return int(dask_worker.transfer_incoming_log.moved)

    return dict(client.run(read))


class Count:
    """The traffic of a client's cluster from now on. `client` may be None if there is no cluster."""

    def __init__(self, client: Any) -> None:
        self._client = None if "frisky" in sys.modules else client
        self._read = _read_tessera if "tessera._core" in sys.modules else _read_dask
        self._before = self._read(client) if self._client is not None else {}

    def note(self) -> str:
        """Return the note to append to an answer, or nothing if the traffic is not known."""
        if self._client is None:
            return ""
        after = self._read(self._client)
        if after.keys() != self._before.keys():  # one of Dask's workers has taken its count along
            return ""
        return f" moved={sum(after.values()) - sum(self._before.values())}B"
