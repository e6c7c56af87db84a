# SPDX-License-Identifier: Apache-2.0
"""Estimates the memory of an object from a sample of its parts, and measures that of the process."""

import contextlib
import gc
import itertools
import mmap
import sys
import types
from typing import Any

from tessera import _core

DEPTH_MAX, ITEMS_MAX, OBJECTS_MAX = 8, 8, 256
ITEM_BYTES = 64  # of an object that is not looked at
FLAT = (bytes, bytearray, str, int, float, complex)
SHARED = (type, types.ModuleType, types.FunctionType, _core.Array)
SEQUENCES = (list, tuple, set, frozenset)
BUFFER_MODULES = ("numpy", "pyarrow", "cupy", "torch")  # whose `nbytes` is memory that they hold


def _parts_of(value: Any) -> tuple[list[Any], int]:
    """Return some of the objects that `value` refers to, and how many they stand for."""
    if type(value) in SEQUENCES:
        return list(itertools.islice(value, ITEMS_MAX)), len(value)
    if type(value) is dict:
        return list(itertools.islice(value.values(), ITEMS_MAX**2)), len(value)
    parts = gc.get_referents(value)
    return parts[: ITEMS_MAX**2], len(parts)


def _size(value: Any, depth: int, seen: set[int]) -> int:
    if type(value) in FLAT:
        return sys.getsizeof(value)
    if isinstance(value, SHARED) or id(value) in seen or depth > DEPTH_MAX:
        return ITEM_BYTES
    seen.add(id(value))
    is_buffer = str(type(value).__module__).partition(".")[0] in BUFFER_MODULES
    if is_buffer and type(size := getattr(value, "nbytes", None)) is int:
        return size * (8 if getattr(getattr(value, "dtype", None), "hasobject", False) else 1)
    parts, count = _parts_of(value)
    sizes = [_size(one, depth + 1, seen) for one in parts if len(seen) < OBJECTS_MAX]
    return ITEM_BYTES + (sum(sizes) * count // len(sizes) if sizes else 0)


def size_of(value: Any) -> int:
    """Return about how many bytes `value` takes."""
    try:
        return max(1, _size(value, 0, set()))
    except Exception:  # another thread may be changing it
        return ITEM_BYTES


def private_bytes() -> int:
    """Return the resident memory of this process, without the chunks that it shares."""
    with open("/proc/self/statm", "rb", buffering=0) as file:
        _, resident, shared, *_ = file.read().split()
    return (int(resident) - int(shared)) * mmap.PAGESIZE


def trimmed_bytes() -> int:
    """Return the same, after the allocator has given free pages back to the system."""
    import ctypes

    with contextlib.suppress(AttributeError):  # only glibc has it
        ctypes.CDLL(None).malloc_trim(0)
    return private_bytes()
