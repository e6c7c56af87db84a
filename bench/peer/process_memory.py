# SPDX-License-Identifier: Apache-2.0
"""The peak memory of a process and its descendants, such as a client with a local cluster."""

import re
from collections import Counter
from pathlib import Path

# An entry of /proc/PID/smaps that maps a file or shared memory. Other entries have the inode 0.
MAPPING = re.compile(
    r"^\S+ \S+ \S+ (?P<file>\S+ [1-9]\d*) .*?^Rss: +(?P<resident>\d+).*?^Anonymous: +(?P<own>\d+)",
    re.MULTILINE | re.DOTALL,
)


def family(pid: int) -> list[int]:
    lists = Path(f"/proc/{pid}/task").glob("*/children")
    children = [int(child) for path in lists for child in path.read_text().split()]
    return [pid, *(member for child in children for member in family(child))]


def peak_kib(pid: int) -> int:
    found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    return int(found[1]) if found else 0  # a process that has ended has no such line


def mapped_kib(pid: int) -> Counter[str]:
    """Return the resident size of each file that a process maps, without its private copies."""
    sizes: Counter[str] = Counter()
    for found in MAPPING.finditer(Path(f"/proc/{pid}/smaps").read_text(errors="replace")):
        sizes[found["file"]] += int(found["resident"]) - int(found["own"])
    return sizes


def total_peak_bytes(pid: int) -> int:
    """Return the sum of the peaks of resident memory, in which shared pages count once.

    A library or a shared buffer that several of the processes map now counts only in the one
    that has most of it.
    """
    members = family(pid)
    largest: Counter[str] = Counter()
    total = 0
    for member in members:
        mapped = mapped_kib(member)
        total += peak_kib(member) - mapped.total()
        largest |= mapped
    return (total + largest.total()) * 1024
