# SPDX-License-Identifier: Apache-2.0
"""Makes the recorded calls that need no Python function, and makes them again after a change.

A call such as `unique` reads its input when it is made. If that input comes from memory that the
program may change, a Zarr store or a server, the call is *renewed*: each compute makes it again,
unless its sources are known to be unchanged. Any other call keeps its outputs. So does a call whose
size was asked for, and one in a loop; their computes fail after a change (known_sizes.py).
"""

import weakref
from collections.abc import Sequence
from typing import Any, NamedTuple

from tessera import _core
from tessera._graph.collections import is_expression
from tessera._graph.reuse.premises import SourceState, counted_parts, expressions_in
from tessera._runtime.dry_run import ComputeNeeded
from tessera.array._functions.known_sizes import note_values
from tessera.array._functions.layouts import Step
from tessera.array._functions.recorded import Call

CHAIN_MAX = 32  # a longer chain of calls is the state of a loop, and is kept


def _may_be_written(x: Any) -> bool:
    if _core.reads_memory(x) or _core.zarr_sources(_core.alias(x)):
        return True
    return not SourceState(counted_parts([x])).is_current()


class _Made(NamedTuple):
    """What a call has returned for the inputs with these nodes."""

    nodes: list[int]
    outputs: list[Any]
    has_read: bool  # the values of its inputs
    is_mutable: bool  # those values may change
    state: SourceState | None = None  # of their sources, if they are watched

    def holds_for(self, inputs: Sequence[Any]) -> bool:
        if self.nodes != [x._node for x in inputs]:
            return False
        return not self.is_mutable or (self.state is not None and self.state.is_current())


def _own(x: Any) -> Any:
    """Counting must not fix the size of a selection that later computes have to count again."""
    is_open = is_expression(x) and not x._is_counted and _may_be_written(x)
    return _core.alias(x, True) if is_open else x


def _make(call: Call, inputs: list[Any], *, is_watched: bool) -> _Made:
    nodes, own = [x._node for x in inputs], list(map(_own, inputs))
    try:
        return _Made(nodes, call.replay(own, may_compute=False), False, False)
    except ComputeNeeded:
        is_mutable = any(map(_may_be_written, expressions_in(inputs)))
        state = SourceState(counted_parts(inputs)) if is_mutable and is_watched else None
        return _Made(nodes, call.replay(own, may_compute=True), True, is_mutable, state)


# Watching memory costs a pass over it, so a call that is made for the first time has only None.
_recent = weakref.WeakKeyDictionary[Step, _Made | None]()


class Renewals:
    """The calls that one compute has renewed. If it `is_lasting`, it renews none."""

    def __init__(self, is_lasting: bool) -> None:
        self._is_lasting = is_lasting
        self._lengths: dict[Step, int] = {}  # of the chains that end in them
        self._read: dict[Step, list[Any]] = {}  # by them and by those chains

    def outputs(self, call: Call, earlier: Sequence[Step], inputs: list[Any]) -> list[Any]:
        """Return the outputs of a call for its real inputs, which the `earlier` steps have made."""
        is_watched = bool(earlier) or call in _recent
        if (made := _recent.get(call)) is None or not made.holds_for(inputs):
            made = _make(call, inputs, is_watched=is_watched)
        read = list({id(x): x for step in earlier for x in self._read.get(step, ())}.values())
        read += inputs if made.has_read else []
        lengths = [self._lengths.get(step, 0) for step in earlier]
        length = 1 + max(lengths, default=0)
        is_renewed = all(lengths) if earlier else made.is_mutable
        is_last = self._is_lasting or length > CHAIN_MAX
        if not is_renewed or is_last or any(map(_core.is_in_loop, expressions_in(inputs))):
            _recent.pop(call, None)
            note_values(made.outputs, read)
            call.keep(made.outputs)
        else:
            self._lengths[call], self._read[call] = length, read
            _recent[call] = made if is_watched else None
        return made.outputs
