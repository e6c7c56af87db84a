# SPDX-License-Identifier: Apache-2.0
"""How many jobs the work of a cluster calls for, by the status of its scheduler."""

from __future__ import annotations

import math
from typing import Any, NamedTuple

from tessera._distributed.slurm.settings import Settings

UNKNOWN_SECONDS = 0.5  # of a task whose kind has not been measured
FULL_SHARE = 0.6  # of its memory that a worker should hold at most, after others have left

Status = dict[str, Any]


class Adaptive(NamedTuple):
    """What SLURMCluster.adapt() was asked for. The bounds count jobs."""

    minimum: int
    maximum: float
    target_duration: float  # in which the work at hand should be done
    patience: float  # seconds for which jobs must be spare before they end


def calls_of(status: Status) -> list[dict[str, Any]]:
    """The functions that need a runner now. The client runs those with its own name."""
    rows = status["functions"]
    return [x for x in rows if x["ready"] + x["running"] and not x["name"].startswith("client.")]


def has_work(status: Status) -> bool:
    return bool(status["jobs"] or calls_of(status))


def _threads_for(status: Status, target_duration: float) -> float:
    tasks, seconds = 0, 0.0
    longest = max((task["seconds"] for task in status["tasks_running"]), default=0.0)
    for row in calls_of(status):
        count = row["ready"] + row["running"]
        each = max(row["seconds_each"] or UNKNOWN_SECONDS, longest if row["running"] else 0.0)
        tasks, seconds = tasks + count, seconds + count * each
    for job in status["jobs"]:
        count = max(1, job["tasks_total"] - job["tasks_done"])
        done = sum(row["tasks_done"] for row in job["operations"])
        measured = sum(row["kernel_seconds"] for row in job["operations"]) / max(1, done)
        unknown = max(UNKNOWN_SECONDS, job["seconds"] if job["tasks_assigned"] else 0.0)
        tasks, seconds = tasks + count, seconds + count * (measured if done else unknown)
    return min(tasks, max(1.0, seconds / target_duration))


def jobs_for(status: Status, job: Settings, bounds: Adaptive) -> int:
    """Enough for the tasks at hand, and for the chunks that the workers hold."""
    threads = _threads_for(status, bounds.target_duration)
    held = sum(row["memory_bytes"] + row["disk_bytes"] for row in status["workers"])
    needed = max(threads / (job.threads * job.processes), held / (FULL_SHARE * job.memory))
    return int(max(bounds.minimum, min(bounds.maximum, math.ceil(needed))))
