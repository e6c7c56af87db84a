# SPDX-License-Identifier: Apache-2.0
"""Logs what the Python tasks of a resumable write read, in whichever process they run.

The extension observes the files (python/core/py_accesses.c), and Python's audit events show the
rest. A task adds its entries to the logs (read_logs.py) before it returns, so no chunk is stored
before its inputs are known. Tasks that run in one process at the same time share their entries.
"""

import functools
import os
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

from tessera import _core
from tessera._runtime import read_logs
from tessera._runtime.read_logs import MISSING, Entry, Kind, LogAddress
from tessera._util.libraries import is_library_file

READ, UPDATE, WRITE, NETWORK, PROBE = "ruwnp"  # the kinds of accesses that the extension reports
LOGS_MAX = 256  # whose entries a process remembers, in order not to repeat them
SYSTEM_FOLDERS = (
    "/proc/",
    "/sys/",
    *(f"{prefix}/{name}/" for prefix in ("/usr", sys.prefix) for name in ("lib", "lib64", "share")),
)
USES_NETWORK = "a function uses the network"
UNOBSERVED = "not all reads of its functions could be observed"
PROGRAM_EVENTS = ("subprocess.Popen", "os.system", "os.posix_spawn", "os.fork")
# After one of these, or during the import that it belongs to, a new library may have been loaded.
LOADING_EVENTS = ("import", "exec", "open", "ctypes.dlsym", "sqlite3.connect")
EVENTS = {
    *PROGRAM_EVENTS,
    *LOADING_EVENTS,
    "socket.connect",
    "os.listdir",
    "os.scandir",
    "os.rename",
}


def _is_code_or_system(path: str) -> bool:
    """A fingerprint covers the code, and the versions of libraries."""
    is_code = path.endswith((".py", ".pyc")) or "/__pycache__/" in path
    return is_code or path.startswith(SYSTEM_FOLDERS) or is_library_file(path)


def _is_importing() -> bool:
    frame: FrameType | None = sys._getframe()
    while frame is not None and "importlib" not in frame.f_code.co_filename:
        frame = frame.f_back
    return frame is not None


def _entry_of(access: str, path: str, state: tuple[int, ...]) -> Entry:
    if access == NETWORK:
        return Entry(Kind.DOUBT, USES_NETWORK)
    now = read_logs.file_state(path)
    if access == WRITE or (access == UPDATE and now != state):
        return Entry(Kind.OUTPUT, path)
    if now == MISSING and state != MISSING:
        return Entry(Kind.TEMPORARY, path)
    return Entry(Kind.READ, path, state, os.uname().nodename)


class _Observer:
    """The observed tasks of this process."""

    def __init__(self) -> None:
        self._reset()
        os.register_at_fork(after_in_child=self._reset)
        sys.addaudithook(self._audit)

    def _reset(self) -> None:
        self._lock = threading.RLock()
        self._task_counts = Counter[LogAddress]()
        self._written: dict[LogAddress, set[Entry] | None] = {}  # None once a log is closed
        self._pending: list[Entry] = []
        self._probes: dict[int, set[str]] = {}  # the files that each thread has found missing

    def _audit(self, event: str, args: tuple[Any, ...]) -> None:
        if event not in EVENTS or not self._task_counts:
            return
        if event in LOADING_EVENTS:
            _core.accesses_redirect()
        elif event == "socket.connect":  # fsspec connects on a thread of its own
            self.note_doubt(USES_NETWORK)
        elif _core.accesses_count_task(0) > 0 and not _is_importing():
            self._note_event_of_task(event, args)

    def _note_event_of_task(self, event: str, args: tuple[Any, ...]) -> None:
        if event in PROGRAM_EVENTS:
            self.note_doubt("a function starts another process")
        elif event == "os.rename":
            self._pending.append(Entry(Kind.OUTPUT, os.path.abspath(os.fsdecode(args[1]))))
        elif not isinstance(args[0], int):
            self._pending.append(Entry(Kind.LISTED, os.path.abspath(os.fsdecode(args[0] or "."))))

    def _new_entries(self) -> Iterator[Entry]:
        accesses, is_complete = _core.accesses_take()
        if _core.accesses_redirect() != 0 or not is_complete:
            yield Entry(Kind.DOUBT, UNOBSERVED)
        for access, name, state in set(accesses):
            if _is_code_or_system(path := os.fsdecode(name).replace("/./", "/")):
                continue
            if access == PROBE:
                self._probes.setdefault(state[1], set()).add(path)
            else:
                yield _entry_of(access, path, state)
        for entry in {self._pending.pop() for _ in range(len(self._pending))}:
            if entry.kind is not Kind.LISTED:
                yield entry
            elif not _is_code_or_system(f"{entry.subject}/"):
                yield entry._replace(state=read_logs.listing_state(entry.subject))

    def enter(self, logs: tuple[LogAddress, ...]) -> None:
        _core.accesses_redirect()
        with self._lock:
            self._task_counts.update(logs)
            if new := [log for log in logs if log not in self._written]:
                _core.accesses_forget_descriptors()
                self._written |= {log: set() for log in new}
                for old in set(list(self._written)[:-LOGS_MAX]) - self._task_counts.keys():
                    del self._written[old]
        _core.accesses_count_task(1)

    def leave(self, logs: tuple[LogAddress, ...], has_result: bool) -> None:
        _core.accesses_count_task(-1)
        with self._lock:
            try:
                self._flush(has_result)
            finally:
                self._task_counts -= Counter(logs)

    def _flush(self, has_result: bool = False) -> None:
        """A missing file counts unless the task has failed without it, made it or waited for it."""
        entries = set(self._new_entries())
        for path in self._probes.pop(threading.get_ident(), ()):
            if has_result and not os.path.lexists(path):
                entries.add(_entry_of(READ, path, MISSING))
        for log in self._task_counts:
            if (written := self._written[log]) is not None and (new := entries - written):
                log.append(new)
                written.update(new)

    def close(self, logs: tuple[LogAddress, ...]) -> None:
        with self._lock:
            self._flush()
            self._written |= dict.fromkeys(logs)

    def note_doubt(self, reason: str) -> None:
        self._pending.append(Entry(Kind.DOUBT, reason))


_observers: list[_Observer] = []
_creating = threading.Lock()


def _observer() -> _Observer:
    """An audit hook cannot be removed, so it is added only when a resumable write needs it."""
    if not _observers:
        with _creating:
            _observers[:] = _observers or [_Observer()]
    return _observers[0]


def _run_observed(
    function: Callable[..., Any], logs: tuple[LogAddress, ...], /, *args: Any, **keywords: Any
) -> Any:
    observer = _observer()
    observer.enter(logs)
    try:
        result = function(*args, **keywords)
    except BaseException:
        observer.leave(logs, has_result=False)
        raise
    observer.leave(logs, has_result=True)
    return result


def close(logs: tuple[LogAddress, ...]) -> None:
    """Keep the tasks that still run here after a failure from adding to some logs."""
    _observer().close(logs)


def note_compute() -> None:
    """Note that this thread starts a compute, which reads unobserved unless it runs on this thread."""
    if _observers and _core.accesses_count_task(0) > 0 and not _core.is_called_back():
        _observer().note_doubt("a delayed call computes an array")


def observed(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that adds its reads to the logs of the current compute, if that has any."""
    logs = read_logs.active.get()
    return functools.partial(_run_observed, function, logs) if logs else function
