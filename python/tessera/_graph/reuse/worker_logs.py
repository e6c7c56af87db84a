# SPDX-License-Identifier: Apache-2.0
"""The result logs of a worker, and how a client gets them.

Functions on chunks run in the worker's own process, but a client can only call its runners. So a
runner asks for a log on a local socket, which serves only processes of the same user. A worker is
not told that a compute has succeeded, so it drops a log when that has not been used for a while.
"""

import contextlib
import os
import socket
import struct
import threading
from collections import OrderedDict

from tessera._graph.reuse.result_log import SMALL_BYTES, Groups, ResultLog, size_of
from tessera._serialize import pickling

LINGER_SECONDS = 30.0
ANSWER_SECONDS = 10.0
NAMES_MAX = 1024  # of the logs that are remembered, most of which are empty
REQUEST = struct.Struct("<64pQ")  # the name of a log, and the capacity of the answer


def _address() -> str | None:
    """Return the socket's name, which only a worker that allows pickle and its runners have."""
    directory = os.environ.get("TESSERA_WORKER_DIRECTORY")
    return directory and f"\0{os.path.basename(directory)}"


def _is_own(connection: socket.socket) -> bool:
    credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
    return bool(struct.unpack("iII", credentials)[1] == os.getuid())


class _Logs:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._logs: OrderedDict[str, ResultLog] = OrderedDict()
        self._is_serving = False

    def named(self, name: str) -> ResultLog | None:
        if (address := _address()) is None or "TESSERA_RUNNER" in os.environ:
            return None
        with self._lock:
            if not self._is_serving:
                listener = socket.socket(socket.AF_UNIX)
                listener.bind(address)
                listener.listen()
                threading.Thread(target=self._serve, args=[listener], daemon=True).start()
                self._is_serving = True
            log = self._logs.pop(name, None) or ResultLog(0)
            self._make_room()
            self._logs[name] = log
        return log

    def _make_room(self) -> None:
        if len(self._logs) >= NAMES_MAX:
            self._logs.popitem(last=False)
        total = 0
        for log in reversed(self._logs.values()):
            total += log.bytes
            if log.bytes and (total > SMALL_BYTES or log.idle_seconds > LINGER_SECONDS):
                log.drop()

    def _answer(self, name: str, capacity: int) -> bytes:
        with self._lock:
            log = self._logs.get(name) or ResultLog(0)
        log.wait(ANSWER_SECONDS / 2)
        groups, is_complete = log.taken()
        for results in groups.values():
            for key, value in list(results.items()):
                if (capacity := capacity - (size_of(value) or 0)) < 0:
                    del results[key]
        return pickling.dumps((groups, is_complete and capacity >= 0))

    def _serve(self, listener: socket.socket) -> None:
        listener.settimeout(LINGER_SECONDS)
        while True:
            # The runner finds no answer if a result cannot be pickled.
            with contextlib.suppress(Exception), listener.accept()[0] as connection:
                connection.settimeout(ANSWER_SECONDS)
                if _is_own(connection):
                    name, capacity = REQUEST.unpack(connection.recv(REQUEST.size))
                    connection.sendall(self._answer(name.decode(), capacity))
            with self._lock:
                self._make_room()


named = _Logs().named


def fetch(name: str, capacity: int) -> tuple[Groups, bool]:
    """In a runner: return what `ResultLog.taken` returns in its worker, up to `capacity` bytes."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(ANSWER_SECONDS)
        try:
            connection.connect(_address() or "")
        except ConnectionRefusedError:  # the worker has never had a log
            return {}, True
        if not _is_own(connection):
            return {}, False
        connection.sendall(REQUEST.pack(name.encode(), capacity))
        with connection.makefile("rb") as answer:
            found: tuple[Groups, bool] = pickling.loads(answer.read())
        return found
