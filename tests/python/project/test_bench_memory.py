# SPDX-License-Identifier: Apache-2.0
"""The peak memory that the Python side of tessera-bench reports for several processes."""

import subprocess
import sys

import folders
import pytest

BYTES = 100_000_000

# Prints the growth of the total when a process and its child have each written all of one mapping.
PROGRAM = f"""
import mmap, os, sys
from process_memory import total_peak_bytes

pages = mmap.mmap(-1, {BYTES}, flags=getattr(mmap, sys.argv[1]))
(touched, tell_touched), (measured, tell_measured) = os.pipe(), os.pipe()
before = total_peak_bytes(os.getpid())
child = os.fork()
for offset in range(0, {BYTES}, mmap.PAGESIZE):
    pages[offset] = 1
if child == 0:
    os.close(tell_measured)
    os.write(tell_touched, b"x")
    os.read(measured, 1)
    os._exit(0)
os.read(touched, 1)
print(total_peak_bytes(os.getpid()) - before)
os.close(tell_measured)
os.wait()
"""


@pytest.mark.parametrize(("kind", "copies"), [("MAP_SHARED", 1), ("MAP_PRIVATE", 2)])
def test_pages_that_processes_share_count_once(kind, copies):
    run = subprocess.run(
        [sys.executable, "-B", "-c", PROGRAM, kind],
        cwd=folders.SOURCE / "bench/peer",
        capture_output=True,
        check=True,
        timeout=60,
    )

    assert round(int(run.stdout) / BYTES) == copies
