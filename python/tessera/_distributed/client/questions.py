# SPDX-License-Identifier: Apache-2.0
"""An operator's questions to the scheduler, and through it to the workers."""

import enum
import os
import struct
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from tessera._runtime.errors import exception_of

WORKERS_MAX = 64  # in one question
SUBJECTS_MAX = 2**16
SILENCE_MS = 7000  # after which the scheduler has answered for silent workers too
LOG_BYTES = 2**18  # that a daemon keeps
BYTES_PER_MS = 50  # of the slowest link that is waited for
LEVELS = ("ERROR", "WARNING", "INFO", "DEBUG")


class Ask(enum.IntEnum):
    """As enum tsi_ask in scheduler/wire/message.h."""

    STATUS = 0
    CANCEL_JOB = 5
    CANCEL_FUNCTIONS = 7
    CANCEL_ALL = 8
    SCHEDULER_LOG = 10
    CHANGE_PLUGIN = 11
    WORKER_LOG = 13
    NANNY_LOG = 14
    PLUGIN_REPORT = 15
    RETIRE = 16
    RESTART = 17
    HOLDERS = 18
    MAKERS = 19
    WRITABLE = 20


class Questions(NamedTuple):
    """The questions of one method of a client."""

    method: str
    scheduler: str
    timeout: float

    def ask(
        self, what: Ask, *, job: int = 0, number: int = 0, name: str = "", data: bytes = b""
    ) -> bytes:
        from tessera import _daemon

        logs = len(data) // 4 if what in (Ask.WORKER_LOG, Ask.NANNY_LOG) else 1
        times = (
            int(1000 * self.timeout),
            SILENCE_MS + (len(data) + logs * LOG_BYTES) // BYTES_PER_MS,
        )
        place = os.fsencode(self.scheduler)
        status, answer = _daemon.ask(place, *times, what, job, number, name, data)
        if status:
            raise exception_of(status, f"{self.method}: {answer.decode(errors='replace')}")
        return answer

    def ask_workers(
        self, what: Ask, rows: Sequence[dict[str, Any]], number: int = 0, name: str = ""
    ) -> dict[str, bytes]:
        """Return the answers by address. Workers that have left or are silent have none."""
        addresses = {row["id"]: row["address"] for row in rows}
        peers, answers = list(addresses), {}
        for start in range(0, len(peers), WORKERS_MAX):
            some = peers[start : start + WORKERS_MAX]
            numbers = struct.pack(f"<{len(some)}I", *some)
            data, at = self.ask(what, number=number, name=name, data=numbers), 0
            while at < len(data):
                peer, count = struct.unpack_from("<II", data, at)
                at += 8 + count
                answers[peer] = data[at - count : at]
        return {address: answers[peer] for peer, address in addresses.items() if peer in answers}

    def locate(self, what: Ask, subjects: Iterable[int]) -> dict[int, tuple[int, ...]]:
        """Return the numbers of the workers that have the chunks of arrays, or made results."""
        wanted, found = list(subjects), dict[int, tuple[int, ...]]()
        while some := wanted[len(found) : len(found) + SUBJECTS_MAX]:
            data, at = self.ask(what, data=struct.pack(f"<{len(some)}q", *some)), 0
            while at < len(data):
                (count,) = struct.unpack_from("<I", data, at)
                found[wanted[len(found)]] = struct.unpack_from(f"<{count}I", data, at + 4)
                at += 4 + 4 * count
        return found


def log_entries(answer: bytes) -> tuple[tuple[str, str], ...]:
    """The levels and messages in a daemon's answer."""
    entries = answer.decode(errors="replace").split("\0")[:-1]
    return tuple((LEVELS[int(entry[0])], entry[1:]) for entry in entries)
