# SPDX-License-Identifier: Apache-2.0
"""The premises of sizes that were found from values, and are kept for later computes.

A selection is computed anew each time, so it needs only the same count in each chunk. Other results,
such as those of `unique`, keep the values that gave their size, so their inputs must stay the same.
Neither costs a compute while the sources are known to be unchanged.

The user's functions do not run again for a check. Their results are kept, or are counted in passing.
"""

import contextlib
import weakref
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph import plan
from tessera._graph.expressions import handles_of
from tessera._graph.results import Results
from tessera._graph.reuse.premises import (
    Premise,
    SourceState,
    counted_parts,
    expressions_in,
    premises_of,
    rest_on,
    watch,
)
from tessera._graph.scheduling import Scheduling, scheduling_of
from tessera._runtime.dry_run import ComputeNeeded, dry_run, is_dry_run
from tessera.array._base.encoded import stored, with_origin
from tessera.array._functions.rereading import rereading_of
from tessera.array._functions.watched import is_slicing, without_watch

CHANGED = (
    "compute: a source has changed since the size of an array was found; build that array again, "
    "or persist it before the change"
)


def _numbers_of(x: Any) -> Any:
    return stored(with_origin(x, None))


def _functions_in(arrays: Sequence[Any]) -> list[Any]:
    """Return the handles of the Python functions that run for the arrays."""
    handles = handles_of(arrays, Scheduling(arrays[0].session))
    return [one for one in handles if rereading_of(without_watch(one.kernel)) is None]


def _only_reads(handle: Any) -> bool:
    return is_slicing(handle.kernel)


def _is_repeatable(x: Any) -> bool:
    return all(map(_only_reads, _functions_in([x])))


def _repeatable_parts(x: Any) -> list[Any]:
    """Return `x`, or the inputs of the first functions of the user if it calls any."""
    if _is_repeatable(x):
        return [x]
    results = (result for _, _, result in _core.function_results(x.session, (x,)))
    inputs = (one for result in results for one in _core.call_inputs(result) or ())
    return list(filter(_is_repeatable, inputs))


class _SameCounts(Premise):
    """Each chunk of a mask selects as many rows as it did. `state` is None if it proves nothing."""

    def __init__(self, counts: Any, sizes: Sequence[int], state: SourceState | None) -> None:
        self._counts, self._sizes, self._state = counts, np.array(sizes), state

    def is_certain(self) -> bool:
        return self._state is not None and self._state.is_current()

    def confirm(self, how: Scheduling) -> Sequence[Any]:
        return self.lazy_checks()

    def lazy_checks(self) -> Sequence[Any]:
        counts, sizes = self._counts, self._sizes
        if counts.shape != sizes.shape:  # the result is empty, or has chunks of its own
            counts, sizes = counts.sum(), sizes.sum()
        holds = (counts == sizes).all()
        return [_core.routines.require(holds, holds, CHANGED)]


class _SameValues(Premise):
    """Some arrays have the values that they had. Those of `unwatched` are compared by checksum."""

    def __init__(self, state: SourceState, unwatched: Sequence[Any]) -> None:
        self._state = state
        self._checksums = [_core.routines.checksum(_numbers_of(x)) for x in unwatched]
        self._expected = self._computed(scheduling_of({})) if unwatched else None

    def _computed(self, how: Scheduling) -> list[Any]:
        """A plan of their own gives the same bits each time. It confirms no other premises."""
        alone = how._replace(memo=None, through=None, observer=None, disabled=(), queued=None)
        return plan.elements(self._checksums, alone, Results())

    def is_certain(self) -> bool:
        return not self._checksums and self._state.is_current()

    def confirm(self, how: Scheduling) -> Sequence[Any]:
        if not self._checksums or self._computed(how) != self._expected:
            raise ValueError(CHANGED)
        return ()


def _watch_in_loop(outputs: Sequence[Any], read: Sequence[Any]) -> bool:
    """Leave the sources of a loop to the engine, since a premise would hold the loop's states."""
    if not any(map(_core.is_in_loop, read)):
        return False
    for x in read:
        watch(outputs, x)
    return True


def note_values(outputs: Sequence[Any], inputs: Sequence[Any]) -> None:
    """Declare that the outputs keep something that was computed from the inputs."""
    if not (read := counted_parts(inputs)):
        return
    state, premises = SourceState(read), premises_of(read)
    if not state.is_current() or any(map(_only_reads, _functions_in(read))):
        parts = {one._node: one for x in read for one in _repeatable_parts(x) if one.size > 0}
        premises += [_SameValues(state, list(parts.values()))] if parts else []
    elif not state.is_empty and not _watch_in_loop(outputs, read):
        premises.append(_SameValues(state, ()))
    rest_on(outputs, premises)


def built_on(build: Callable[[], Any], operands: Sequence[Any]) -> Any:
    """Return `build()`, for which the engine may compute the operands at once."""
    if is_dry_run():
        return build()
    with contextlib.suppress(ComputeNeeded):
        return dry_run(build)
    note_values([made := build()], operands)
    return made


def pass_on(outputs: Sequence[Any], inputs: Sequence[Any]) -> None:
    """Give the outputs the premises that their inputs have got since they were built."""
    read = counted_parts(inputs)
    if any(map(_core.watched, read)) and not _watch_in_loop(outputs, read):
        rest_on(outputs, premises_of(read))


# Selections by one mask may share a count, so they share the state from before the first one.
_states = weakref.WeakValueDictionary[tuple[_core.Session, int], SourceState]()


class _Selection:
    """A selection that is about to be counted."""

    def __init__(self, x: Any, elements: Any, mask: Any, axis: int) -> None:
        self._x, self._operands = x, (elements, mask, axis)
        earlier = _states.get(key := (mask.session, mask._node))
        earlier = earlier if earlier is not None and earlier.is_current() else None
        self._state = _states[key] = earlier or SourceState([mask])
        self._has_handles = bool(handles_of([mask], Scheduling(mask.session)))
        is_plain = not (earlier or self._has_handles or _core.is_in_loop(mask))
        self._may_be_stale = is_plain and not self._state.is_empty and self._state.is_current()

    def count_anew(self) -> None:
        """Keep it from sharing the count of an earlier compute, whose sources are not known."""
        if self._may_be_stale:
            _core.routines.settle(new := _core.alias(self._x, True))
            _core.routines.settle(self._x)
            del new  # which has held the count

    def add_premise(self) -> None:
        x, (elements, mask, axis) = self._x, self._operands
        if self._has_handles and x.size > 0 and not handles_of([x], Scheduling(x.session)):
            note_values([x], [elements, mask])  # the count has persisted them
            return
        functions = _functions_in([mask]) if self._has_handles else []
        if self._state.is_empty and not functions:
            return
        is_read = any(one.is_source for one in functions)
        if _core.is_in_loop(mask) and not is_read and self._state.is_current():
            watch([x], mask)
        else:
            counts = _core.routines.selection_counts(_numbers_of(elements), _numbers_of(mask), axis)
            rest_on([x], [_SameCounts(counts, x.chunks[axis], None if functions else self._state)])


def count(x: Any, run: Callable[[Callable[[], None]], object]) -> None:
    """Count the selections in `x` for good. `run` calls the routine that it is given as a compute."""
    found = ((part, _core.selection_operands(part)) for part in expressions_in([x]))
    selections = [_Selection(part, *operands) for part, operands in found if operands]

    def settle() -> None:
        for selection in selections:
            selection.count_anew()
        _core.routines.settle(x)

    run(settle)
    for selection in selections:
        selection.add_premise()
