# SPDX-License-Identifier: Apache-2.0
"""Removes what a killed program has left of its cluster. It runs as a script, without the package.

Its argument is JSON: the `sessions` of the daemons, the `commands` to run, the `directory`, and the
`sockets` of the program itself.
"""

import contextlib
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Container, Iterable

STEP_SECONDS = 0.5
KILL_SECONDS, COMMAND_SECONDS = 10.0, 60.0


def _members(sessions: Container[int]) -> list[int]:
    """The living processes of the sessions. Runners have process groups of their own."""
    found = []
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError), open(f"/proc/{name}/stat", "rb") as file:
            fields = file.read().rpartition(b")")[2].split()
            if fields[0] != b"Z" and int(fields[3]) in sessions:
                found.append(int(name))
    return found


def kill_sessions(sessions: Container[int]) -> None:
    """Kill their processes, also those that are started meanwhile."""
    end = time.monotonic() + KILL_SECONDS
    while (members := _members(sessions)) and time.monotonic() < end:
        for member in members:
            with contextlib.suppress(OSError):
                os.kill(member, signal.SIGKILL)
        time.sleep(0.01)


def _wait_for(sessions: Container[int]) -> None:
    end = time.monotonic() + STEP_SECONDS
    while _members(sessions) and time.monotonic() < end:
        time.sleep(0.05)


def sockets_of(processes: Iterable[int]) -> list[str]:
    """The paths at which the library listens in these processes, by the names in engine/net."""
    links = set()
    for process in processes:
        for path in glob.glob(f"/proc/{process}/fd/*"):
            with contextlib.suppress(OSError):
                links.add(os.readlink(path))
    rows = []
    with contextlib.suppress(OSError), open("/proc/net/unix", "rb") as file:
        rows = [os.fsdecode(line).rstrip("\n").split(None, 7) for line in file]
    own = {row[7] for row in rows if len(row) == 8 and f"socket:[{row[6]}]" in links}
    named = (re.fullmatch(r"(/(.*/)?tessera(-\d+)?/[dms][\da-f-]+)(\.\d+)?", path) for path in own)
    return [found[1] for found in named if found]  # the suffix is gone since the socket was bound


def main(
    sessions: list[int], commands: list[list[str]], directory: str, sockets: list[str]
) -> None:
    """The daemons have had their first SIGTERM, after which they wait for their tasks."""
    sockets += sockets_of(_members(sessions))
    _wait_for(sessions)
    for session in sessions:
        with contextlib.suppress(OSError):
            os.killpg(session, signal.SIGTERM)
    _wait_for(sessions)
    kill_sessions(sessions)
    shutil.rmtree(directory, ignore_errors=True)
    for path in sockets:
        with contextlib.suppress(OSError):
            os.unlink(path)
    for command in commands:
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            subprocess.run(command, check=False, timeout=COMMAND_SECONDS)


if __name__ == "__main__":
    main(**json.loads(sys.argv[1]))
