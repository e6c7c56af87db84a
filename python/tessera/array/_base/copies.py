# SPDX-License-Identifier: Apache-2.0
"""Copies of the caller's memory, so that a lazy array has the values from the time of its call."""

import threading
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import lazy_variables
from tessera._runtime import memory, settings
from tessera._runtime.machine import processors
from tessera._serialize.tokens import is_private, owner_of, private
from tessera.array._base.chunk_types import PROTOCOLS, is_scipy, is_wrapper
from tessera.array._base.mapped_files import Mapping, bytes_at, mapping_of

# Larger memory maps are watched instead. Those that cannot be written are often one file of many.
WRITABLE_MAP_BYTES_MAX, MAP_BYTES_MAX = 2**24, 2**20

THREAD_BYTES_MIN, THREADS_MAX = 2**22, 8  # more threads do not get more from the memory


def is_constant(x: Any) -> bool:
    """Whether nobody can change the elements of a NumPy array."""
    return is_private(x) or type(owner_of(x).base) is bytes


def large_mapping_of(x: Any) -> Mapping | None:
    """Return the mapping of a NumPy array that lies in a file, and is too large to be copied."""
    mapping = mapping_of(x) if x.nbytes > MAP_BYTES_MAX else None
    is_small = mapping is not None and mapping.is_writable and x.nbytes <= WRITABLE_MAP_BYTES_MAX
    return None if is_small else mapping


def _copy_on_threads(out: Any, x: Any) -> None:
    """Divide the first axis among threads, which then also share the page faults."""
    threads = 1 if _core.is_called_back() else settings.threads() or processors()
    count = max(1, min(threads, THREADS_MAX, len(x), out.nbytes // THREAD_BYTES_MIN))
    parts = [slice(len(x) * i // count, len(x) * (i + 1) // count) for i in range(count)]
    helpers = [threading.Thread(target=np.copyto, args=(out[one], x[one])) for one in parts[1:]]
    for helper in helpers:
        helper.start()
    np.copyto(out[parts[0]], x[parts[0]])
    for helper in helpers:
        helper.join()


def _dense_copy(x: Any) -> Any:
    """Return a copy without gaps, whose axes have the same order in memory."""
    if x.nbytes < memory.REUSED_BYTES_MIN or x.dtype.hasobject or x.ndim == 0:
        return x.copy("K")
    order = sorted(range(x.ndim), key=lambda axis: (x.shape[axis] == 1, -abs(x.strides[axis])))
    source = x.transpose(order)
    _copy_on_threads(out := memory.empty(source.shape, x.dtype), source)
    return out.transpose(np.argsort(order))


def copied(x: Any) -> Any:
    """Return a private copy of a plain NumPy array. Elements that it repeats are copied once."""
    if x.flags.forc or x.size == 0:
        return private(_dense_copy(x))
    if not all(x.strides):
        distinct = x[(*(slice(None if step else 1) for step in x.strides), ...)]
        if distinct.shape != x.shape:
            return np.broadcast_to(copied(distinct), x.shape)
    start, end = np.lib.array_utils.byte_bounds(x)
    if end - start >= x.nbytes or x.dtype.hasobject:
        return private(_dense_copy(x))
    span = private(_dense_copy(bytes_at(x, start, end)))  # of windows that overlap
    return np.ndarray(x.shape, x.dtype, span, x.ctypes.data - start, x.strides)


def copied_source(x: Any) -> Any:
    """Return a copy of an array of any type, if it is in memory. Anything else is kept."""
    if type(x) in (np.ndarray, np.memmap):
        return x if is_constant(x) else copied(np.asarray(x))
    if isinstance(x, np.ndarray):
        return x.copy("K")
    if is_wrapper(x) or lazy_variables(x):
        return x
    is_array = is_scipy(x) or any(hasattr(x, name) for name in PROTOCOLS)
    return x.copy() if is_array and hasattr(x, "shape") and hasattr(x, "copy") else x
