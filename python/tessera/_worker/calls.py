# SPDX-License-Identifier: Apache-2.0
"""Pickled calls on threads of the worker's own interpreter, with --run-calls=threads."""

import contextlib
import os
import signal
import threading
import time
from typing import Any

from tessera import _core
from tessera._distributed.calls import objects, pickled, threads
from tessera._distributed.status import status_of
from tessera._runtime import sessions

FIRST_THREADS = 4
STOP_SECONDS = 2.0  # for which threads are waited for if the worker does not end in order


def _hand_over() -> None:
    from tessera._distributed.calls import current_client, replicas

    session = _core.Session(sessions.worker_address(), timeout_ms=int(1000 * STOP_SECONDS))
    with contextlib.closing(session):
        heirs = replicas.heirs(status_of(session))
    if heirs:  # importing the client would delay a cluster that closes
        replicas.hand_over(current_client.get_client(timeout=STOP_SECONDS)._dispatcher)


class Calls:
    """The threads. Each has its own connection, so most start only when they are needed."""

    def __init__(self, worker: threads.Worker) -> None:
        count = int(os.environ[pickled.THREADS_VARIABLE].partition("/")[0])
        worker.name = worker.id = os.environ["TESSERA_RUNNER_WORKER"]
        worker._scheduler = sessions.worker_address()
        worker._stop_fd = _core.share_turns(count)
        self._worker, self._count = worker, count
        self._threads: list[threads.ServingThread] = []
        self._lock, self._busy = threading.Lock(), 0

    def _grow(self, count: int) -> None:
        while len(self._threads) < min(count, self._count):
            self._threads.append(self._worker._add_thread(stop_fd=self._worker._stop_fd))

    def _run(self, *arguments: Any) -> Any:
        with self._lock:
            self._busy += 1
            self._grow(2 * self._busy)
        try:
            return pickled.call(*arguments)
        finally:
            with self._lock:
                self._busy -= 1

    def start(self) -> None:
        pickled.offer(self._worker, self._run)
        with self._lock:
            self._grow(FIRST_THREADS)

    def close(self, exit_code: int) -> None:
        """Give the results to other workers. The worker has already told the threads to stop."""
        for number in signal.SIGTERM, signal.SIGINT, signal.SIGHUP:
            signal.signal(number, lambda *_: os._exit(exit_code))
        end = time.monotonic() + STOP_SECONDS
        for thread in self._threads:
            thread.join(max(0.0, end - time.monotonic()) if exit_code else None)
        if exit_code == 0 and objects.movable():
            with contextlib.suppress(OSError, RuntimeError):  # the scheduler has ended too
                _hand_over()
        self._worker._close(STOP_SECONDS)
