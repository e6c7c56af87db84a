# SPDX-License-Identifier: Apache-2.0
"""The names of drafts, which let a later run remove the draft of a process that was killed.

A name is `.TARGET-SYSTEM-PID-START-RANDOM.partial`. TARGET is a digest of the file's path. SYSTEM
identifies the running kernel and the namespace in which PID has a meaning. START is the time at
which the process started.
"""

import contextlib
import os
import re
import time
from typing import NamedTuple

from tessera.array._base.records import UNFINISHED

PATTERN = re.compile(r"\.([0-9a-f]{12})-([0-9a-f]{12})-(\d+)-(\d+)-[0-9a-f]{8}\.partial")
UNDO = ".tessera-undo"  # ends the name of the log of a merge
IDLE_SECONDS_MAX = 24 * 3600  # of a draft whose process cannot be observed from here
LISTING_SHARE = 0.01  # of the time, at most, is spent on listing a large directory again


class _Listing(NamedTuple):
    folder: str
    valid_until: float
    drafts: list[re.Match[str]]


_latest = [_Listing("", 0.0, [])]


def _digest(text: str) -> str:
    import hashlib

    return hashlib.blake2b(os.fsencode(text), digest_size=6).hexdigest()


def _system() -> str:
    try:
        with open("/proc/sys/kernel/random/boot_id") as file:
            return _digest(file.read() + os.readlink("/proc/self/ns/pid"))
    except OSError:
        return os.urandom(6).hex()  # which equals no other


def _start_of(pid: int) -> int:
    """Return when a process started, in ticks since boot, or 0 if it does not run."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:
            fields = file.read().rpartition(b")")[2].split()
    except FileNotFoundError, ProcessLookupError:
        return 0
    return 0 if fields[0] == b"Z" else int(fields[19])


def owner() -> str:
    """Return "SYSTEM-PID-START" for this process."""
    return f"{_system()}-{os.getpid()}-{_start_of(os.getpid())}"


def is_running(text: object) -> bool:
    """Whether a result of `owner` names a process that runs on this host."""
    found = re.fullmatch(r"([0-9a-f]{12})-(\d+)-(\d+)", str(text))
    return found is not None and found[1] == _system() and _start_of(int(found[2])) == int(found[3])


def is_local(text: object) -> bool:
    """Whether a result of `owner` names a process of this host."""
    return str(text).startswith(f"{_system()}-")


def has_ended(text: str) -> bool:
    """Whether a result of `owner` names a process of this host that no longer runs."""
    return is_local(text) and not is_running(text)


def new_path(folder: str, target: str) -> str:
    """Return the path in `folder` of a new draft of the file `target`."""
    return os.path.join(folder, f".{_digest(target)}-{owner()}-{os.urandom(4).hex()}.partial")


def _drafts_in(folder: str) -> list[re.Match[str]]:
    (listing,), began = _latest, time.monotonic()
    if listing.folder != folder or began >= listing.valid_until:
        drafts = [match for match in map(PATTERN.fullmatch, os.listdir(folder)) if match]
        listing = _Listing(folder, began + (time.monotonic() - began) / LISTING_SHARE, drafts)
        _latest[0] = listing
    return listing.drafts


def _is_abandoned(path: str, system: str, pid: int, start: int) -> bool:
    status = os.lstat(path)
    if status.st_uid != os.geteuid():
        return False
    if system == _system():
        return _start_of(pid) != start
    return time.time() - status.st_ctime > IDLE_SECONDS_MAX


def remove_abandoned(folder: str, target: str) -> None:
    """Remove the drafts of the file `target` that this user's killed processes have left."""
    wanted = _digest(target)
    with contextlib.suppress(OSError):  # a directory may be writable but not readable
        for match in _drafts_in(folder):
            path = os.path.join(folder, match[0])
            with contextlib.suppress(OSError):
                if match[1] == wanted and _is_abandoned(
                    path, match[2], *map(int, match.group(3, 4))
                ):
                    for end in UNFINISHED, UNDO:  # which a held definition may have
                        with contextlib.suppress(FileNotFoundError):
                            os.unlink(os.path.join(folder, f".{match[0]}{end}"))
                    os.unlink(path)
