# SPDX-License-Identifier: Apache-2.0
"""Measures the elapsed time of a program, and the peak memory of its processes."""

import collections
import contextlib
import os
import re
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from tessera._verify.recording import Outcome

SAMPLE_SECONDS = 0.1
SAMPLES_PER_SEARCH = 10  # finding the descendants costs more than reading their memory


def _descendants() -> list[int]:
    """Return this process and all that it has started, directly or not."""
    children = collections.defaultdict(list)
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError):  # the process has ended
            fields = Path(f"/proc/{name}/stat").read_bytes().rpartition(b")")[2].split()
            children[int(fields[1])].append(int(name))
    found = [os.getpid()]
    for pid in found:
        found += children.pop(pid, ())
    return found


def _memory_bytes(pid: int, field: bytes) -> int:
    try:
        found = re.search(field + rb":\s*(\d+)", Path(f"/proc/{pid}/status").read_bytes())
    except OSError:
        return 0
    return int(found[1]) * 1024 if found else 0


class Meter:
    """Starts to measure when it is created."""

    def __init__(self) -> None:
        self._start, self._excluded_seconds, self._peak_bytes = time.perf_counter(), 0.0, 0
        self._ended = threading.Event()
        threading.Thread(target=self._sample, name="tessera_verify", daemon=True).start()

    def _sample(self) -> None:
        while True:
            processes = _descendants()
            for _ in range(SAMPLES_PER_SEARCH):
                if self._ended.wait(SAMPLE_SECONDS):
                    return
                resident = sum(_memory_bytes(pid, b"VmRSS") for pid in processes)
                self._peak_bytes = max(self._peak_bytes, resident)

    @contextlib.contextmanager
    def excluding(self) -> Iterator[None]:
        """Do not count the time of a block. One thread at a time may use this."""
        start = time.perf_counter()
        try:
            yield
        finally:
            self._excluded_seconds += time.perf_counter() - start

    def stop(self, failure: str) -> Outcome:
        """Return the measurements."""
        self._ended.set()
        seconds = time.perf_counter() - self._start - self._excluded_seconds
        return Outcome(
            seconds, max(self._peak_bytes, _memory_bytes(os.getpid(), b"VmHWM")), failure
        )
