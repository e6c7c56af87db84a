# SPDX-License-Identifier: Apache-2.0
"""Finds the files that a program has written without an observed call.

Python reports the files that the program's own code opens. Those of C libraries and of other
processes are found by a search of the working directory, which takes only files of arrays and tables.
"""

import collections
import contextlib
import gc
import io
import itertools
import os
from collections.abc import Iterator
from pathlib import Path

from tessera._verify.earlier import is_zarr, stamp_of, stamps_in

ENTRIES_MAX = 100_000  # of the working directory, and again of each Zarr store in it
# What these packages write for the program is not one of its results.
NO_RESULTS = ("importlib", "logging", "tempfile")
NO_RESULT_FOLDERS = ("__pycache__", "site-packages")
DEVICES = ("/dev/", "/proc/", "/sys/")


def is_result(path: str, directory: str) -> bool:
    """Whether a path is neither hidden nor a cache. The working directory itself may be hidden."""
    names = [x for x in Path(os.path.relpath(path, directory)).parts if x != ".."]
    is_device = path.startswith(DEVICES) and not path.startswith("/dev/shm/")
    return not is_device and not any(x in NO_RESULT_FOLDERS or x[0] == "." for x in names)


def flush_open_files() -> None:
    """Write what the program has left in the buffers of its files, as Python would do at exit."""
    for value in gc.get_objects():
        if type(value) in (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom):
            with contextlib.suppress(OSError, ValueError):
                if value.writable() and value.seekable():
                    value.flush()


def _entries(directory: str) -> Iterator[str]:
    """Yield the files and Zarr stores of a tree, from the top. Links are not followed."""
    folders = collections.deque([directory])
    while folders:
        with contextlib.suppress(OSError), os.scandir(folders.popleft()) as entries:
            for entry in entries:
                if entry.name[0] == "." or entry.name in NO_RESULT_FOLDERS or entry.is_symlink():
                    continue
                if entry.is_dir() and not is_zarr(entry.path):
                    folders.append(entry.path)
                yield entry.path


def _is_new_data(path: str, start_ns: int) -> bool:
    if os.path.isdir(path):
        stamps = itertools.islice(stamps_in(path), ENTRIES_MAX) if is_zarr(path) else ()
        return any(stamp[0] >= start_ns for _, stamp in stamps)
    if (stamp := stamp_of(path)) and stamp[0] >= start_ns and os.path.isfile(path):
        from tessera._verify.files import reader_of

        with contextlib.suppress(OSError):
            return reader_of(Path(path)) is not None
    return False


def new_data_in(directory: str, start_ns: int) -> set[str]:
    """Return the files and stores of known formats that have changed since a time."""
    entries = itertools.islice(_entries(directory), ENTRIES_MAX)
    return {path for path in entries if _is_new_data(path, start_ns)}
