# SPDX-License-Identifier: Apache-2.0
"""Finds the real arrays of one compute: those with true sizes, dtypes and types of chunks.

The resolver follows the origins of an array. It replays recorded calls, measures the functions
whose sizes are unknown, and applies again those whose declarations `corrections.py` has changed.
Whatever would run a Python function has to wait for a step of the compute, which keeps the results
that are needed later. What depends on a Python function is made anew in each compute.
`renewals.py` decides that for the other calls.
"""

import operator
from collections.abc import Hashable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.annotations import with_retries
from tessera._graph.collections import (
    Masked,
    arrays_of,
    has_grid,
    is_expression,
    tasks_of,
    with_arrays_changed,
)
from tessera._graph.expressions import handles_of, in_form_of, uncorrectable
from tessera._graph.reuse.result_log import ResultLog
from tessera._graph.scheduling import Scheduling, inheriting
from tessera._runtime import sessions
from tessera._runtime.dry_run import ComputeNeeded
from tessera._runtime.errors import UndeclaredError
from tessera._serialize import pickling
from tessera._serialize.registry import registered
from tessera.array._base import mask_flags
from tessera.array._base.adapt import has_mask
from tessera.array._base.encoded import stored
from tessera.array._base.mask_flags import with_invalid_as_nan
from tessera.array._functions import marshal
from tessera.array._functions.apply import Task
from tessera.array._functions.clear_masks import MaskCheck
from tessera.array._functions.corrections import Corrections, operand_keys, producer_keys
from tessera.array._functions.known_sizes import note_values, pass_on
from tessera.array._functions.layouts import Step
from tessera.array._functions.marshal import MaskedType, needs_grid, plain_type
from tessera.array._functions.origins import Function, Operation, bare
from tessera.array._functions.recorded import Call
from tessera.array._functions.renewals import Renewals
from tessera.array._functions.watched import Watch, watch_of, watched

UNCHANGED: list[Any] = []  # in place of the outputs of a step whose declarations hold


def _steps_of(arrays: Sequence[Any]) -> list[Step]:
    return [part._origin.step for x in arrays for part in arrays_of(x) if part._origin is not None]


def _calls_python(arrays: Sequence[Any], how: Scheduling) -> bool:
    parts = [part for x in arrays for part in arrays_of(x)]
    return any(map(has_grid, parts)) or bool(handles_of(list(map(_core.alias, parts)), how))


@registered
def _run_as_declared(task: Task) -> list[Any]:
    return task.blocks


def _unless_clear(x: Any) -> Any:
    """Return `x` without a mask that is known to hide nothing."""
    return x.data if isinstance(x, Masked) and x._hides_nothing else x


def without_cutting(x: Any, declared: Any) -> Any:
    """Convert a corrected array to a lower kind of numbers. A value that changes is an error."""
    may_cut = declared.kind in "biu" or x.dtype.kind == "c" != declared.kind
    if not may_cut or np.can_cast(x.dtype, declared) or not is_expression(x):
        return x
    return marshal.apply(_run_as_declared, [x], [(declared, x.chunks)])[0]


def _as_declared(x: Any, dtype: Any, chunks: Any) -> Any:
    """Return a corrected result as the engine held it at first, or None if it cannot."""
    if has_grid(x) or x.chunks != chunks:
        return None
    x = _unless_clear(x)
    if not is_expression(x) or x.dtype != dtype:
        (x,) = marshal.apply(_run_as_declared, [x], [(dtype, chunks)])
    return stored(bare(x))


class Resolver:
    """The real arrays of one compute. If it `is_lasting`, placeholders keep them afterwards."""

    def __init__(self, is_lasting: bool) -> None:
        self._is_lasting, self._corrections = is_lasting, Corrections()
        self._outputs: dict[Step, list[Any] | None] = {}  # the real ones, or None if they wait
        self._made: dict[Step, tuple[list[Any], list[Any]]] = {}  # inputs, and outputs for those
        self._volatile: set[Step] = set()  # whose outputs depend on Python functions
        self._renewals = Renewals(is_lasting)
        self._roots: set[Step] = set()
        self._measurements: dict[str, list[Any]] = {}  # by the keys of functions
        self._measured: dict[str, list[Any]] = {}  # the arrays that those have found

        # What waits for the next step: functions, and calls and selections with what they read.
        self._unmeasured: dict[str, Function] = {}
        self._unheld: dict[Hashable, list[Any]] = {}
        self._held: set[Hashable] = set()

    def _latest(self, x: Any) -> Any:
        """Return the real array for one whose steps have been visited, or None."""
        if isinstance(x, Masked):
            parts = list(map(self._latest, arrays_of(x)))
            if any(part is None for part in parts):
                return None
            is_same = all(map(operator.is_, parts, arrays_of(x)))
            made = x if is_same else with_arrays_changed(self._latest, x)
            return self._corrections.fill_values.applied(made)
        if x._origin is None or (outputs := self._outputs[x._origin.step]) is UNCHANGED:
            return x
        return outputs and outputs[x._origin.number]

    def _visit(self, x: Any, how: Scheduling) -> Any:
        stack = _steps_of([x])  # chains of calls are longer than recursion may be
        while stack:
            if (step := stack.pop()) in self._outputs:
                continue
            step.forget_confirmed()
            arrays = step.arrays  # read first, since another thread may make the call
            needed = arrays if (made := step.made) is None else made
            missing = [one for one in _steps_of(needed) if one not in self._outputs]
            if not missing and made is None:
                made = self._outputs_of(step, how)
                missing = [one for one in _steps_of(made or ()) if one not in self._outputs]
            if missing:
                stack += [step, *missing]
            elif made is None or made is UNCHANGED or (step.is_final and made is step.made):
                self._outputs[step] = made
            else:
                real = list(map(self._latest, made))
                self._outputs[step] = None if any(one is None for one in real) else real
                if not self._volatile.isdisjoint(_steps_of(made)):
                    self._volatile.add(step)
        return self._latest(x)

    def _outputs_of(self, step: Any, how: Scheduling) -> list[Any] | None:
        inputs = list(map(self._latest, step.arrays))
        is_same = all(map(operator.is_, inputs, step.arrays))
        how.memo.operands |= operand_keys(step)
        if type(step) is Function:
            self._note(step, inputs, how)
            is_same = is_same and step.is_sized and not self._corrections.changes(step)
        if any(x is None for x in inputs):
            return None
        if is_same and type(step) is not Call:
            return UNCHANGED
        identity = [x._node for x in inputs], self._corrections.version_of(step)
        if step not in self._made or self._made[step][0][0] != identity:
            make: Any = {Call: self._called, Function: self._applied}.get(
                type(step), self._replayed
            )
            with inheriting(how):
                if (made := make(step, inputs, how)) is None:
                    return None
            if step.is_final:  # which has to be able to free its outputs
                return made  # type: ignore[no-any-return]
            self._made[step] = [identity, inputs], made
        return self._made[step][1]

    def _checks(self, function: Function, inputs: list[Any], how: Scheduling) -> list[Any]:
        """Return the checks of a function's chunks.

        One that gets a mask by a correction probably returns it. That is assumed at once, since it
        may run late, and starting again would then repeat the functions before it. If its results
        are only returned, their class changes no element and is not worth that risk.
        """
        pairs = zip(inputs, function.arrays, strict=True)
        gained = [new for new, old in pairs if has_mask(new) and not has_mask(old)]
        if gained and function.key not in how.memo.operands:
            return self._corrections.checks_of(function, finds_masks=False)
        if gained:
            self._corrections.assume_masks(function, gained[0]._fill)
        return self._corrections.checks_of(function)

    def _note(self, function: Function, inputs: list[Any], how: Scheduling) -> None:
        """From now on, the compute may have to start again."""
        self._volatile.add(function)
        if function.is_sized:
            self._corrections.add(function)
            how.memo.checks[function.key] = self._checks(function, inputs, how)
            how.memo.log = how.memo.log or ResultLog(how.threads, how.session.spare_bytes)

    def _replayed(self, step: Operation, inputs: list[Any], how: Scheduling) -> list[Any] | None:
        if not all(x._is_counted for x in inputs):
            return self._without_second_runs(step, inputs, how)
        self._volatile.add(step)
        return step.replay(inputs, may_compute=True)

    def _called(self, call: Call, inputs: list[Any], how: Scheduling) -> list[Any] | None:
        if self._volatile.isdisjoint(_steps_of(call.arrays)) and not _calls_python(inputs, how):
            return self._renewals.outputs(call, _steps_of(call.arrays), inputs)
        return self._without_second_runs(call, inputs, how)

    def _without_second_runs(
        self, step: Call | Operation, inputs: list[Any], how: Scheduling
    ) -> list[Any] | None:
        """Replay a step. If that computes a size, it waits until what it reads is held."""
        self._volatile.add(step)
        if (key := (step, *(x._node for x in inputs))) in self._held:
            bound = partial(self._bound, how=how)
            return step.replay([with_arrays_changed(bound, x) for x in inputs], may_compute=True)
        try:
            return step.replay(inputs, may_compute=False)
        except ComputeNeeded:
            self._unheld[key] = inputs
            return None

    def _bound(self, x: Any, how: Scheduling) -> Any:
        """Return a handle that reads held results, and that can be counted without changing `x`."""
        if not is_expression(x):
            return x
        (made,) = how.memo.bound([bare(x)], how)
        return made if made._is_counted else _core.alias(made, True)

    def _kernel_of(self, function: Function, how: Scheduling, *details: Any) -> Any:
        """Return the kernel with a watch, by which it takes earlier results from the log."""
        if function.kernel is None:
            return None
        takes_code = sessions.is_local(how.session) or pickling.is_open(how.session)
        watch = Watch(how.memo.log, function.key, *details) if takes_code else None
        return watched(function.kernel, watch)

    def _applied(self, function: Function, inputs: list[Any], how: Scheduling) -> list[Any] | None:
        results = self._corrections.results_of(function)
        if self._corrections.is_replaced(function):
            with with_retries(function.retries):
                return [function.instead(*inputs)]  # type: ignore[misc]
        if not function.is_sized or self._corrections.is_measured(function):
            if (made := self._measured.get(function.key)) is None:
                self._unmeasured[function.key] = function
                return None
        else:
            is_in_tasks = needs_grid(inputs, [kind for kind, _ in results])
            checks = () if is_in_tasks else how.memo.checks_of(function.key)
            first = [
                None if new is old or isinstance(old, Masked) else old.dtype
                for new, old in zip(inputs, function.arrays, strict=True)
            ]
            if not self._corrections.has_mixed_chunks:
                first = [
                    None if old is None else new.dtype
                    for new, old in zip(inputs, first, strict=True)
                ]
            kernel = self._kernel_of(function, how, checks, first)
            with with_retries(function.retries):
                made = function.build(kernel, inputs if is_in_tasks else bare(inputs), results)
            is_watched = kernel is None or watch_of(kernel) is not None
            is_checked = is_watched and any(type(one) is MaskCheck for one in checks)
            clear = self._corrections.clear_masks_of(function, is_checked=is_checked)
            for number, fill_value in clear.items():
                if not is_in_tasks and is_expression(made[number]):
                    made[number] = made[number]._with_mask()._confirmed_clear(fill_value)
        return self._in_declared_form(function, made, how) if function.is_sized else made

    def _in_declared_form(self, function: Function, made: list[Any], how: Scheduling) -> list[Any]:
        """Return the outputs. Expressions without origins get them too, as they were declared."""
        for check, result in zip(uncorrectable.get(function.key, ()), made, strict=False):
            check.check_dtype(result.dtype)
        outputs, parts = [], []
        for result, (kind, chunks) in zip(made, function.results, strict=True):
            if isinstance(kind, MaskedType):
                x = result if has_mask(result) else result._with_mask()
                flags = (
                    mask_flags.parts_of(x)[1].astype("uint8") if kind.is_hard is None else x.mask
                )
                hardness = [] if kind.is_hard is False else [x._hardness_array()]
                outputs += [x.data, x.mask, *hardness]
                parts += [
                    _as_declared(x.data, kind.dtype, chunks),
                    _as_declared(flags, flags.dtype, chunks),
                ]
            else:
                outputs.append(result)
                parts.append(_as_declared(result, plain_type(kind), chunks))
        if function.kernel is not None:
            how.memo.corrected |= {(function.key, number): x for number, x in enumerate(parts)}
        return outputs

    def real(self, x: Any, how: Scheduling) -> Any:
        """Return the real array for `x`, or None if that has to wait for a step."""
        self._roots.update(_steps_of([x]))
        made = self._visit(x, how)
        if made is None or made._is_counted or has_grid(made):
            return made
        selections: list[Any] = list(filter(None, map(_core.selection_operands, arrays_of(made))))
        conditions = {mask._node: [mask] for _, mask, _ in selections if _calls_python([mask], how)}
        unheld = {node: one for node, one in conditions.items() if node not in self._held}
        self._unheld |= unheld
        return None if unheld else made

    def check_producers(self, arrays: Sequence[Any], how: Scheduling) -> None:
        """Check the dtypes of the functions behind these arrays, even if they are only written."""
        how.memo.operands |= producer_keys(_steps_of(arrays))

    def for_store(self, x: Any, real: Any, how: Scheduling, *, holds_more: bool) -> Any:
        """Return what a write takes for `x`. Unless its target `holds_more`, nothing is cut off.

        A write may also keep `x`, so that it has the same fingerprint in all attempts. Its plan
        then reads the real array in the declared dtype.
        """
        real = real if isinstance(x, Masked) else _unless_clear(real)
        if not isinstance(x, Masked) and (plain := with_invalid_as_nan(real)) is not real:
            # This is for a write that keeps `x`, and so takes no mask.
            self.for_store(x, plain, how, holds_more=holds_more)
        real = real if holds_more else without_cutting(real, x.dtype)
        wider = None if np.can_cast(real.dtype, x.dtype) else real
        if wider is None or real.dtype.kind == x.dtype.kind == "f":
            real = real.astype(x.dtype, copy=False)
        if not (is_expression(x) and is_expression(real)) or tasks_of(x):
            return real if wider is None else wider
        old = stored(bare(x))
        if old.dtype.char in "?bBhHiIlLqQfd":  # the engine substitutes only these
            new = in_form_of(old, _as_declared(real, x.dtype, x.chunks))
            how.memo.written[x._node] = old, new
        return x if wider is None else wider

    def _still_made(self, step: Step, how: Scheduling) -> list[Any]:
        """Return what this compute has made for a step, unless a correction has outdated that."""
        if step not in self._made:
            return []
        inputs = [self._visit(x, how) for x in step.arrays]
        nodes = [None if x is None else x._node for x in inputs]
        (identity, _), made = self._made[step]
        return made if identity == (nodes, self._corrections.version_of(step)) else []

    def inputs_of(self, x: Any, how: Scheduling) -> list[Any]:
        """Return the real array for `x`, or the lazy values from which later steps will make it."""
        found, seen, stack = [], set[Step](), [x]
        while stack:
            if (made := self._visit(one := stack.pop(), how)) is not None:
                found.append(made)
                continue
            found += (
                [] if one._backing is None else [p for p in arrays_of(one) if p._origin is None]
            )
            for step in (step for step in _steps_of([one]) if step not in seen):
                seen.add(step)
                if type(step) is not Function or step.key not in self._unmeasured:
                    stack += [*step.arrays, *(step.made or self._still_made(step, how))]
                    found += step.calls
        return found

    def next_step(self, how: Scheduling) -> Sizing:
        """Return the work that the waiting arrays need."""
        for key, function in self._unmeasured.items():
            if key not in self._measurements:  # or else a step has failed after some of its tasks
                logged = how.memo.log.earlier.get(key, {}) if how.memo.log else {}
                self._measurements[key] = [
                    grid.measurement({i: made[number] for i, made in logged.items()})
                    for number, grid in enumerate(function.grids())
                ]
        return Sizing(
            {key: self._measurements[key] for key in self._unmeasured}, dict(self._unheld)
        )

    def forget_waiting(self) -> None:
        """Let the arrays that wait be examined again."""
        self._outputs = {step: made for step, made in self._outputs.items() if made is not None}
        self._unmeasured, self._unheld = {}, {}

    def finish_step(self, step: Sizing, results: Sequence[Any], how: Scheduling) -> None:
        """Take the results of the step's tasks. What its arrays read is held now."""
        rest = iter(results)
        with inheriting(how):
            for key, some in step.measurements.items():
                self._measured[key] = [one.array(rest, how, self._is_lasting) for one in some]
        self._held.update(step.reads)
        self.forget_waiting()

    def keep_sizes(self) -> None:
        """Let all later computes use the arrays that placeholders stood for in this one."""
        for step, ((identity, inputs), made) in self._made.items():
            is_measured = type(step) is Function and not step.is_sized
            if is_measured or (step, *identity[0]) in self._held:
                note_values(made, inputs)
            else:
                pass_on(made, inputs)
            if is_measured or (type(step) is Call and not step.is_final):
                step.made = made

    def knows(self, error: UndeclaredError) -> bool:
        """Whether an error complains of a function whose origin has been visited."""
        return self._corrections.function_of(error) is not None

    def correct(self, error: UndeclaredError) -> bool:
        """Change a declaration because of an error. Returns False if no change would help."""
        is_changed = self._corrections.correct(error, self._outputs.keys(), self._roots)
        self._outputs, self._unmeasured, self._unheld = {}, {}, {}
        return is_changed


class Sizing:
    """A step of a compute: it measures functions, and holds what calls and counts will read."""

    def __init__(
        self, measurements: dict[str, list[Any]], reads: dict[Hashable, list[Any]]
    ) -> None:
        self.measurements, self.reads = measurements, reads
        self.tasks = [x for some in measurements.values() for one in some for x in one.tasks]
        self.arrays = [x for arrays in reads.values() for x in arrays]
