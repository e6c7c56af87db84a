# SPDX-License-Identifier: Apache-2.0
"""Functions on chunks and tasks that misbehave, for test_unruly.py."""

import ctypes
import os
import pathlib
import subprocess
import threading
import time

import numpy as np

LIFE = 120  # seconds, after which all of them end by themselves


class BandError(Exception):
    def __init__(self, band, *, code):
        super().__init__(f"no band {band}")
        self.band, self.code = band, code


def note(path, pid=None):
    """Append a line with a process number to a file."""
    with open(path, "a") as file:
        file.write(f"{pid or os.getpid()}\n")


def stall(block, path):
    """Wait for as long as the file is there."""
    note(path)
    end = time.monotonic() + LIFE
    while os.path.exists(path) and time.monotonic() < end:
        time.sleep(0.01)
    return block


def stall_at(block, path, value):
    return stall(block, path) if block[0] == value else block


def sleep(block, path):
    """Block in a way that cannot be interrupted, unlike time.sleep on a worker."""
    note(path)
    threading.Event().wait(LIFE)
    return block


def command(block, path):
    subprocess.run(
        ["sh", "-c", f"sleep {LIFE} & echo $! >> {path}; wait"], capture_output=True, check=False
    )
    return block


def crash(block, how, path):
    note(path)
    if how == "kill":
        os.kill(os.getpid(), 9)
    elif how == "fault":
        ctypes.string_at(0)
    os._exit(how)


def kill_at(block, values, folder):
    """Kill the worker at some chunks, each of which notes its attempts in a file of its own."""
    return crash(block, "kill", f"{folder}/{block[0]}") if block[0] in values else block


def hoard(block, megabytes, path):
    held = np.ones(megabytes * 125_000)
    return stall(block, path) * held[0]


def refuse(block):
    raise BandError(7, code=("a", 2.5))


def refuse_block(block):
    raise BandError(block, code=None)


def read(block, path):
    return pathlib.Path(path).read_bytes()


def hoarding_task(megabytes, path):
    return float(hoard(1, megabytes, path))


def sleeping_task(path):
    note(path, subprocess.Popen(["sleep", str(LIFE)]).pid)
    note(path)
    time.sleep(LIFE)


def stalling_task(path):
    return stall(1, path)
