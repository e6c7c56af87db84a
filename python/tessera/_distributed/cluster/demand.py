# SPDX-License-Identifier: Apache-2.0
"""How many workers the work of a cluster calls for, by the status of its scheduler."""

import math
from typing import Any, NamedTuple

from tessera._distributed.status import held_bytes

UNKNOWN_SECONDS = 0.5  # of a task whose kind has not been measured
FULL_SHARE = 0.6  # of its memory that a worker should hold at most, after others have left

Status = dict[str, Any]


class Adaptive(NamedTuple):
    """What adapt() was asked for. The bounds count workers, or the jobs of a batch system."""

    minimum: int
    maximum: float
    target_duration: float  # in which the work at hand should be done
    patience: float  # seconds for which jobs must be spare before they end

    def clamp(self, count: int) -> int:
        return int(max(self.minimum, min(self.maximum, count)))


def is_busy(worker: dict[str, Any]) -> bool:
    return bool(worker["tasks_assigned"] or worker["running"] or worker["actors"])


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


def count_for(status: Status, target_duration: float, threads: float, memory: float) -> int:
    """How many workers or jobs of a size suffice for the tasks, and for the data that is held."""
    held: int = sum(map(held_bytes, status["workers"]))
    needed = _threads_for(status, target_duration) / threads
    with_actors: float = sum(row["threads"] for row in status["workers"] if row["actors"]) / threads
    return math.ceil(max(needed, with_actors, held / (FULL_SHARE * memory)))


def workers_for(status: Status, target_duration: float) -> int:
    """The same for workers like the present ones. The first one shows how large they are."""
    if not (rows := status["workers"]):
        return int(has_work(status))
    threads = sum(row["threads"] for row in rows) / len(rows)
    memory = sum(row["memory_limit_bytes"] or 2**63 for row in rows) / len(rows)
    return count_for(status, target_duration, threads, memory)
