# SPDX-License-Identifier: Apache-2.0
"""Gives the arrays of a call's result to the next call of the same runner, without a copy.

The result is stored on the workers in any case, and that copy is the value. The runner's own arrays
are a spare, which one call may take and change. They are kept only if no other object can reach
them, and only until the next call has read its inputs, or for about a second.
"""

from __future__ import annotations

import sys
import time
import weakref
from collections.abc import Sequence
from typing import Any, NamedTuple

from tessera._distributed.calls.cache import runner_bytes
from tessera._runtime import memory

KEPT_SECONDS = 1.0


class Spare(NamedTuple):
    """A stored result: its pickle, the buffers of that pickle, and the arrays behind each."""

    token: int
    data: bytes
    buffers: Sequence[memoryview]
    chains: list[list[Any]]


_kept: dict[int, tuple[bytes, list[Any], float]] = {}


def _chain(buffer: memoryview) -> list[Any]:
    """Return the array of `buffer` and its bases, if the last one owns exactly that memory."""
    ndarray: Any = getattr(sys.modules.get("numpy"), "ndarray", None)
    chain: list[Any] = [buffer.obj]
    while type(chain[-1]) is ndarray and chain[-1].base is not None:
        chain.append(chain[-1].base)
    last = chain[-1]
    is_whole = type(last) is ndarray and last.flags.owndata and last.nbytes == buffer.nbytes
    return chain if is_whole and last.flags.forc and last.flags.writeable else []


def spares_of(token: int, data: bytes, buffers: Sequence[memoryview]) -> list[Spare]:
    """Return the spare of a result that was just stored, or nothing if it cannot have one."""
    chains = [_chain(buffer) for buffer in buffers]
    is_wanted = memory.is_reused(is_small=sum(map(len, buffers)) <= runner_bytes() // 8)
    return [Spare(token, data, buffers, chains)] if is_wanted and all(chains) else []


def _references(chain: list[Any]) -> set[int]:
    return {sys.getrefcount(one) + weakref.getweakrefcount(one) for one in chain}


# Besides its chain, an array has one referrer: the buffer, or the view before it.
_SOLE = {count + 1 for count in _references([set()])}


def keep(spare: Spare) -> None:
    """Keep `spare`, unless something else refers to one of its arrays after the call has ended."""
    if all(_references(chain) == _SOLE for chain in spare.chains):
        _kept[spare.token] = spare.data, [chain[-1] for chain in spare.chains], time.monotonic()


def take(token: int) -> tuple[bytes, list[Any]] | None:
    """Give away the pickle and the buffers of a stored result, if this runner has them."""
    if (found := _kept.pop(token, None)) is None:
        return None
    return found[0], [array.ravel("K").view("u1") for array in found[1]]


def drop(age: float = 0) -> None:
    """Forget the spares that have been kept for `age` seconds."""
    for token, (_, _, since) in _kept.copy().items():
        if time.monotonic() - since >= age:
            _kept.pop(token, None)
