# SPDX-License-Identifier: Apache-2.0
"""Slurm's commands, and the forms of their input and output."""

import os
import re
import subprocess
from collections.abc import Mapping, Sequence
from typing import NamedTuple

COMMAND_SECONDS = 120.0

# The states and flags of Slurm's page "Job State Codes". A job in any other state still has its
# nodes, or is about to start on them.
QUEUED = frozenset(
    {"PENDING", "REQUEUED", "REQUEUE_FED", "EXPEDITING"}
    | {"REQUEUE_HOLD", "RESV_DEL_HOLD", "SPECIAL_EXIT"}  # until somebody releases the job
    | {"REVOKED"}  # another cluster of the federation has taken it
)
PAUSED = frozenset({"SUSPENDED", "STOPPED"})
ENDING = frozenset({"COMPLETING", "PREEMPTED", "STAGE_OUT"})  # it may be requeued next
ENDED = frozenset(
    {"BOOT_FAIL", "CANCELLED", "COMPLETED", "DEADLINE", "FAILED"}
    | {"NODE_FAIL", "OUT_OF_MEMORY", "TIMEOUT"}
)


class CommandError(Exception):
    """A command of Slurm has failed. The text is what it said."""


class JobId(NamedTuple):
    number: str
    cluster: str = ""  # unless it is the default one


class Report(NamedTuple):
    """What squeue says of a job."""

    state: str
    used: float
    left: float
    reason: str


def seconds_of(text: str) -> float:
    """The seconds of a time in one of the six forms of --time."""
    if text.upper() in ("UNLIMITED", "INFINITE"):
        return float("inf")
    if (found := re.fullmatch(r"(?:(\d+)-)?(\d+(?::\d+){0,2})", text)) is None:
        raise ValueError(f'{text!r} is not a Slurm time such as "01:30:00"')
    parts = list(map(int, found[2].split(":")))
    units = (3600, 60, 1) if found[1] or len(parts) == 3 else (60, 1)
    return 86400 * int(found[1] or 0) + sum(a * b for a, b in zip(parts, units, strict=False))


def run(
    words: Sequence[str],
    environment: Mapping[str, str] | None = None,
    directory: str | None = None,
    timeout: float = COMMAND_SECONDS,
) -> str:
    """Return the output of a command. Ctrl-C in the terminal does not reach it."""
    try:
        done = subprocess.run(
            words,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            env=environment,
            cwd=directory,
            timeout=timeout,
            start_new_session=True,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise CommandError(f"{words[0]} cannot be run: {error}") from None
    if done.returncode != 0:
        said = (done.stderr or done.stdout).strip()
        raise CommandError(f"{words[0]} ended with status {done.returncode}: {said}")
    return done.stdout


def submit(path: str, environment: Mapping[str, str], directory: str) -> JobId:
    said = run(["sbatch", path], environment, directory)
    found = re.search(
        r"^(?:Submitted batch job )?(\d+)(?:(?:;| on cluster )(\S+))?\s*$", said, re.M
    )
    if found is None:
        raise CommandError(f"sbatch did not print a job number: {said.strip()}")
    return JobId(found[1], found[2] or "")


def _at(cluster: str) -> list[str]:
    return [f"--clusters={cluster}"] if cluster else []


def _time(text: str) -> float:
    try:
        return seconds_of(text)
    except ValueError:  # NOT_SET or INVALID
        return float("inf")


def reports(
    cluster: str = "", number: str | None = None, timeout: float = COMMAND_SECONDS
) -> dict[str, Report]:
    """The jobs of this user that have not ended, by their numbers; or only one."""
    which = f"--user={os.getuid()}" if number is None else f"--jobs={number}"
    words = ["squeue", "--noheader", "--all", "--format=%A|%T|%M|%L|%r", which, *_at(cluster)]
    unfiltered = {name: text for name, text in os.environ.items() if not name.startswith("SQUEUE_")}
    rows = [
        line.strip().split("|", 4) for line in run(words, unfiltered, None, timeout).split("\n")
    ]
    return {
        row[0]: Report(row[1], _time(row[2]), _time(row[3]), row[4])
        for row in rows
        if len(row) == 5 and row[1] not in ENDED
    }


def cancel_commands(jobs: Sequence[JobId], *, drains: bool = False) -> list[list[str]]:
    """The commands that cancel jobs, or that only send SIGTERM to their scripts."""
    how = ["--batch", "--signal=TERM"] if drains else []
    return [
        ["scancel", *how, *_at(cluster), *(job.number for job in jobs if job.cluster == cluster)]
        for cluster in sorted({job.cluster for job in jobs})
    ]
