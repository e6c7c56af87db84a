# SPDX-License-Identifier: Apache-2.0
"""How chunks pass between the engine and a kernel.

A kernel may change and keep its inputs, and may return a buffer that it reuses. It therefore gets
the engine's memory only if no other task reads that, and the engine takes over the memory of a
result only if nothing else refers to it. All other chunks are copied once.
"""

import sys
import weakref
from typing import Any

import numpy as np

from tessera import _core
from tessera._runtime import memory

# The elements as a memoryview or a Handover, the dtype, and the start, size and strides.
Box = tuple[Any, str, bytes, bytes, bytes]


def _references(values: list[Any]) -> list[int]:
    return [sys.getrefcount(one) + weakref.getweakrefcount(one) for one in values]


(_UNSHARED,) = _references([set()])  # of an object that only this list holds


def _with_bases(array: Any) -> list[Any]:
    chain = [array]
    while isinstance(chain[-1], np.ndarray) and chain[-1].base is not None:
        chain.append(chain[-1].base)
    return chain


def sole_owner(values: list[Any], number: int) -> Any:
    """Return the object that owns the memory of an array, if only `values` leads to that memory."""
    chain = _with_bases(values[number])
    # Besides the chain, each object has one referrer: the list, or the view before it.
    if set(_references(chain)) != {_UNSHARED + 1}:
        return None
    last = chain[-1]
    is_owner = last.flags.owndata if isinstance(last, np.ndarray) else type(last) is _core.Memory
    return last if is_owner else None


def bytes_of(owner: Any) -> int:
    """Return the size of the memory that `sole_owner` has found."""
    return len(owner) if type(owner) is _core.Memory else int(owner.nbytes)


def numbers(packed: bytes) -> tuple[int, ...]:
    """Return the start, the size or the strides of a box."""
    return tuple(memoryview(packed).cast("q"))


class Relay:
    """Stands for the box between two stages of a task, and holds the array that the first made."""

    def __init__(self, dtype: str, like: Box) -> None:
        self._fields = (None, dtype, *like[2:])
        self.held: list[Any] = []

    def __getitem__(self, index: Any) -> Any:
        return self._fields[index]


def _view(box: Box | Relay, elements: Any) -> Any:
    return np.ndarray(numbers(box[3]), box[1], elements, strides=numbers(box[4]) or None)


def borrowed(box: Box | Relay) -> Any:
    """Return an input as a read-only view that must not outlive the task, or None."""
    return _view(box, box[0]) if type(box[0]) is memoryview else None


def owned(box: Box | Relay) -> Any:
    """Return an input as an array in C order that nothing else uses. Call it once for a box."""
    if isinstance(box, Relay):
        is_sole = sole_owner(box.held, 0) is not None and box.held[0].flags.carray
        return box.held.pop() if is_sole else box.held.pop().copy()
    if type(box[0]) is memoryview:
        return _view(box, box[0]).copy()
    if (taken := box[0].take()) is not None:
        return _view(box, taken)
    return box[0].read_into(np.empty(numbers(box[3]), box[1]))


def place(box: Box) -> Any:
    """Return the memory of a result as an array that must not outlive the task."""
    return _view(box, box[0] if type(box[0]) is memoryview else box[0].place())


def _is_given(handover: _core.Handover, chunks: list[Any]) -> bool:
    owner = sole_owner(chunks, 0)
    if owner is None or bytes_of(owner) != chunks[0].nbytes or not chunks[0].flags.c_contiguous:
        return False
    if type(owner) is _core.Memory:
        return handover.give(owner)
    return memory.is_own(owner) and handover.give(chunks[0])


def write(box: Box | Relay, chunks: list[Any]) -> None:
    """Make the only item of `chunks` a result. It has the shape and the dtype of the box."""
    if isinstance(box, Relay):
        box.held = chunks
    elif type(box[0]) is memoryview or not _is_given(box[0], chunks):
        place(box)[...] = chunks[0]
