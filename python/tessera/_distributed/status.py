# SPDX-License-Identifier: Apache-2.0
"""The scheduler's report on its cluster, with addresses in the form that programs expect."""

import contextlib
import json
from types import SimpleNamespace
from typing import Any

from tessera import _core
from tessera._util import policy

LOCAL_HOST = "127.0.0.1"  # as in engine/net/connection_find.c


def shown(address: str) -> str:
    """Libraries for Dask take the host from an address, so that of a Unix socket gets one."""
    if not policy.serves_launchers or not address.startswith("ipc:///"):
        return address
    return f"ipc://{LOCAL_HOST}{address.removeprefix('ipc://')}"


def host_of(address: str) -> str:
    is_local = address.startswith("ipc://")
    return LOCAL_HOST if is_local else address.removeprefix("tcp://").rpartition(":")[0].strip("[]")


def status_of(session: _core.Session) -> dict[str, Any]:
    status: dict[str, Any] = json.loads(_core.cluster(session))
    for row in status, *status["workers"]:
        row["address"] = shown(row["address"])
    return status


class SchedulerView:
    """The attributes of Dask's `Scheduler` that programs read. `place` is a connection file."""

    def __init__(self, place: str) -> None:
        self._place = place

    def _status(self) -> Any:
        with contextlib.closing(_core.Session(self._place)) as session:
            return status_of(session)

    @property
    def address(self) -> str:
        return str(self._status()["address"])

    @property
    def workers(self) -> dict[str, Any]:
        return {
            row["address"]: SimpleNamespace(
                address=row["address"],
                name=row["name"],
                host=host_of(row["address"]),
                pid=row["pid"],
                nthreads=row["threads"],
                memory_limit=row["memory_limit_bytes"] or 0,
                resources=row["resources"],
            )
            for row in self._status()["workers"]
        }


def resident_object_bytes(worker: dict[str, Any]) -> int:
    """Objects beyond the memory of the processes have been spilled, and are counted as chunks."""
    return int(
        min(worker["object_bytes"], max(1, worker["process_bytes"] + worker["runner_bytes"]))
    )


def held_bytes(worker: dict[str, Any]) -> int:
    """The chunks and objects that a worker would have to hand over."""
    return int(worker["memory_bytes"] + worker["disk_bytes"] + resident_object_bytes(worker))
