# SPDX-License-Identifier: Apache-2.0
"""The plugins of a worker with --allow-pickle, in its own process and in its runners.

The scheduler sends each change to the worker, which applies it first and then writes the whole table
into a file in memory. The runners inherit that file, and compare its counter before each call. A
runner therefore has the worker's plugins whenever it starts, without a message of its own.
"""

import contextlib
import fcntl
import logging
import marshal
import mmap
import os
import select
import struct
import threading
import time
from collections.abc import Iterator
from typing import Any

from tessera import _core, _daemon
from tessera._distributed.calls import startup, threads
from tessera._distributed.calls.plugins import LOGGER, Installed

FD_VARIABLE, DIRECTORY_VARIABLE = "TESSERA_PLUGINS_FD", "TESSERA_WORKER_DIRECTORY"
FD_MIN = 20  # above the descriptors that a worker assigns to its runners
COUNTER = struct.Struct("<Q")  # at the start of the file; 0 until the worker has joined
FIRST_LOOK_SECONDS, LOOK_SECONDS = 0.01, 0.25
SETUP_SECONDS, TEARDOWN_SECONDS = 1.0, 10.0  # for which a process that ends waits for either
LOCK_ATTEMPTS, LOCK_PAUSE_SECONDS = 5000, 0.002
ERRORS_MAX, ERROR_BYTES_MAX = 8, 2**15  # that a worker keeps for its clients
LEVELS = (logging.ERROR, logging.WARNING, logging.INFO)  # as in engine/base/log.h


def _keep(record: logging.LogRecord) -> bool:
    level = sum(record.levelno < one for one in LEVELS)
    stamp = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(record.created))
    with contextlib.suppress(Exception):  # a handler reports a message that cannot be formatted
        text = logging.Formatter().format(record).replace("\0", " ")
        line = f"{stamp}.{int(record.msecs):03}Z {record.levelname.lower()} {record.name}: {text}"
        _core.keep_log(level, line.encode(errors="replace"))
    return True


def keep_logs() -> None:
    """As in Dask, what code logs to the worker's logger is part of Client.get_worker_logs()."""
    logger = logging.getLogger(LOGGER)
    logger.setLevel(logger.level or logging.INFO)
    logger.addFilter(_keep)


@contextlib.contextmanager
def _locked(fd: int, how: int) -> Iterator[None]:
    """A process that is stopped while it has the lock must not hold the others up for ever."""
    for attempts_left in reversed(range(LOCK_ATTEMPTS)):
        try:
            fcntl.lockf(fd, how | fcntl.LOCK_NB)
            break
        except BlockingIOError, PermissionError:
            if attempts_left == 0:
                raise
            time.sleep(LOCK_PAUSE_SECONDS)
    try:
        yield
    finally:
        fcntl.lockf(fd, fcntl.LOCK_UN)


def _close(installed: Installed) -> None:
    """A plugin that hangs must not keep its process from ending."""

    def tear_down() -> None:
        if installed.lock.acquire(timeout=SETUP_SECONDS):  # for good: nothing is set up afterwards
            installed.apply({})

    thread = threading.Thread(target=tear_down, name="tessera-plugins", daemon=True)
    thread.start()
    thread.join(TEARDOWN_SECONDS)


class _Reader:
    """Reads the fields of scheduler/wire/cursor.h."""

    def __init__(self, data: bytes) -> None:
        self._data, self._at = data, 0

    def __bool__(self) -> bool:
        return self._at < len(self._data)

    def _next(self, count: int) -> bytes:
        self._at += count
        return self._data[self._at - count : self._at]

    def number(self) -> int:
        return int.from_bytes(self._next(8), "little")

    def blob(self) -> bytes:
        return self._next(int.from_bytes(self._next(4), "little"))

    def text(self) -> str:
        return self.blob().decode(errors="replace")


def _described(error: BaseException) -> list[Any]:
    from tessera._serialize import failures

    with contextlib.suppress(Exception):
        if len(marshal.dumps(chain := failures.describe(error))) <= ERROR_BYTES_MAX:
            return chain
    return failures.describe(RuntimeError(threads.report_of(error).decode(errors="replace")))


def _unnamed_file() -> int:
    """Return its descriptor. Builds of Python for an old C library, as conda's are, lack memfd."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create("tessera-plugins")
    import tempfile

    with tempfile.TemporaryFile() as file:
        return os.dup(file.fileno())


class Leader:
    """The worker's own process. It must be created before the worker starts its runners."""

    def __init__(self) -> None:
        low = _unnamed_file()
        self._fd = fcntl.fcntl(low, fcntl.F_DUPFD, FD_MIN)
        os.close(low)
        os.ftruncate(self._fd, COUNTER.size)
        parent = os.path.abspath(os.environ.get("TMPDIR") or "/tmp")
        self._directory = os.path.join(parent, f"tessera-worker-{os.urandom(16).hex()}")
        os.environ.update({FD_VARIABLE: str(self._fd), DIRECTORY_VARIABLE: self._directory})
        self.worker = threads.Worker("", None, {})
        self.worker._shared_directory = self._directory
        threads.process.worker = self.worker
        self._installed = Installed(self.worker, writes_files=True)
        self._first = startup.first_plugins()
        self._table: dict[str, tuple[int, bytes]] = {}
        self._errors: dict[str, list[Any]] = {}
        self._count = 0
        threads.process.prepare = self._await_plugins
        threading.Thread(target=self._run, name="tessera-plugins", daemon=True).start()

    def _await_plugins(self) -> None:
        while self._count == 0 or _daemon.has_new_plugins():
            time.sleep(FIRST_LOOK_SECONDS)

    def _take(self, reader: _Reader) -> int:
        """Read one table, which leaves out the pickles that were sent before. Returns its version."""
        self.worker.name = self.worker.id = reader.text()
        self.worker._address = reader.text()
        version, rows = reader.number(), _Reader(reader.blob())
        known, self._table = self._table, dict(self._first)
        while rows:
            own, name, data = rows.number(), rows.text(), rows.blob()
            self._table[name] = own, data or known[name][1]
        return version

    def _publish(self) -> None:
        data = marshal.dumps((self.worker.name, self.worker._address, self._table))
        self._count += 1
        with _locked(self._fd, fcntl.LOCK_EX):
            os.ftruncate(self._fd, COUNTER.size + len(data))
            os.pwrite(self._fd, data, COUNTER.size)
            os.pwrite(self._fd, COUNTER.pack(self._count), 0)

    def _run(self) -> None:
        while reader := _Reader(_daemon.take_plugins()):
            while reader:
                version = self._take(reader)
            outcomes = self._installed.apply(self._table)
            try:
                self._publish()
            except OSError as error:
                logging.getLogger(LOGGER).exception("The runners cannot get the plugins")
                outcomes = dict.fromkeys(outcomes, error)
            for name, failure in outcomes.items():
                self._errors.pop(name, None)
                if failure is not None:
                    self._errors[name] = _described(failure)
            self._errors = dict(list(self._errors.items())[-ERRORS_MAX:])
            _daemon.report_plugins(marshal.dumps((version, self._errors)))

    def close(self) -> None:
        """Tear the plugins down, after the runners have ended."""
        _close(self._installed)
        if os.path.isdir(self._directory):
            import shutil

            shutil.rmtree(self._directory, ignore_errors=True)


class Follower:
    """A runner."""

    def __init__(self) -> None:
        self._fd = int(os.environ[FD_VARIABLE])
        os.set_inheritable(self._fd, False)
        self._counter = mmap.mmap(self._fd, COUNTER.size, access=mmap.ACCESS_READ)
        self._seen = bytes(COUNTER.size)
        self._has_started = threading.Event()
        self._worker: threads.Worker
        self._installed: Installed
        threads.process.prepare = self._catch_up

    def _catch_up(self) -> None:
        if self._counter[:] == self._seen:
            return
        self._has_started.wait()
        with self._installed.lock:
            with _locked(self._fd, fcntl.LOCK_SH):
                data = memoryview(os.pread(self._fd, os.fstat(self._fd).st_size, 0))
            _, self._worker._address, table = marshal.loads(data[COUNTER.size :])
            self._installed.apply(table)
            self._seen = bytes(data[: COUNTER.size])

    def _follow(self) -> None:
        while True:
            time.sleep(LOOK_SECONDS)
            with contextlib.suppress(BlockingIOError, PermissionError):  # the next look tries again
                self._catch_up()

    def await_worker(self, stop_fd: int) -> bool:
        """Wait until the worker has set up its plugins. False if the runner must stop first."""
        while self._counter[:] == self._seen:
            if select.select([stop_fd], [], [], FIRST_LOOK_SECONDS)[0]:
                return False
        return True

    def start(self, worker: threads.Worker) -> None:
        """Set up the plugins, and follow their changes even while there are no calls."""
        self._worker, self._installed = worker, Installed(worker)
        worker._shared_directory = os.environ[DIRECTORY_VARIABLE]
        threads.process.worker = worker
        self._has_started.set()
        self._catch_up()
        threading.Thread(target=self._follow, name="tessera-plugins", daemon=True).start()

    def close(self) -> None:
        _close(self._installed)
