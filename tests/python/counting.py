# SPDX-License-Identifier: Apache-2.0
"""Counts the input and output of this process, which does not depend on timing."""


def _counters():
    with open("/proc/self/io") as file:
        return {name.rstrip(":"): int(count) for name, count in map(str.split, file)}


def io_of(action):
    """Return by how much a call raises each counter: `rchar`, `wchar`, `syscr` and `syscw`."""
    before = _counters()
    action()
    return {name: count - before[name] for name, count in _counters().items()}


def bytes_moved(action):
    counts = io_of(action)
    return counts["rchar"] + counts["wchar"]
