# SPDX-License-Identifier: Apache-2.0
"""Calls that are recorded because they need a size that is not known yet.

A public call is first made in a dry run, which succeeds wherever the engine needs no size, as for
the sum of a selection. Otherwise the call returns placeholders, and the first compute that needs
one of them replays it with the real arrays.
"""

import contextlib
import threading
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.annotations import annotated_retries, with_retries
from tessera._graph.collections import has_grid, is_expression
from tessera._graph.evaluation import resolve
from tessera._graph.expressions import handles_of
from tessera._graph.plan import run_routine
from tessera._graph.retries import Retries
from tessera._graph.scheduling import Scheduling
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred
from tessera._runtime import sessions
from tessera._runtime.dry_run import ComputeNeeded, dry_run, is_dry_run
from tessera._serialize.tokens import given_name, key_of, with_name
from tessera._util import scoped
from tessera._util.nested import SCALARS, leaves, mapped
from tessera.array._base.catalog import traits_of
from tessera.array._base.traits import Kind
from tessera.array._functions import known_sizes
from tessera.array._functions.forms import Known, form_of, recall, remember
from tessera.array._functions.layouts import (
    Layout,
    Output,
    Step,
    is_pending,
    layout_of,
    placeholder,
    with_layout,
)
from tessera.array._functions.stand_ins import inferred


class _Thread(threading.local):
    is_replaying = False


_thread = _Thread()


def _at_once(call: Callable[[], Any]) -> Any:
    """Return `call()`, during which public calls compute the sizes that they need."""
    with scoped.attribute(_thread, "is_replaying", True):
        return call()


def _counted(x: Any) -> Any:
    if is_expression(x) and not x._is_counted:
        run_routine([x], partial(_core.routines.settle, x))
    return x


def _calls_no_python(x: Any) -> bool:
    """Whether the engine alone can compute `x`, after the calls that it waits for have been made."""
    waiting, seen = [x], set()
    while waiting:
        if not is_expression(x := waiting.pop()):
            return False
        if x._origin is None:
            if handles_of([x], Scheduling(x.session)):
                return False
        elif type(step := x._origin.step) is not Call or step.has_function or step.calls:
            return False
        elif step not in seen:
            seen.add(step)
            waiting += step.arrays
    return True


def count_in_loop(args: Sequence[Any]) -> bool:
    """Find the sizes among `args` now, if one of them is in a loop that computes anyway.

    Recording the call would hold the state of this iteration. Returns whether all sizes are known.
    """
    arrays = _distinct_arrays(args)
    unsized = [x for x in arrays if not x._is_counted]
    is_due = any(is_expression(x) and not x._is_pending and _core.is_in_loop(x) for x in arrays)
    if not unsized or not is_due or not all(map(_calls_no_python, unsized)):
        return False
    resolve(*unsized)
    for x in unsized:
        if is_expression(x) and not x._is_counted:
            known_sizes.count(x, partial(run_routine, [x]))
    return all(x._is_counted for x in unsized)


class _Slot(int):
    """The position of an array among those of a call."""


class _Claim:
    """Frees the outputs of a call when nothing can ask for them any more.

    All placeholders of the call share it, except those in calls that will not be made again. A
    chain of calls therefore keeps only its current arrays, and not those of all earlier steps.
    """

    def __init__(self, call: Call) -> None:
        self._call = call

    def __del__(self) -> None:
        if self._call.is_final and self._call.made is not None:
            self._call.made.clear()


def _without_claim(x: Any) -> Any:
    """Return a handle that has only the token of a placeholder. Other arrays stay."""
    if not is_pending(x):
        return x
    nothing = _core.full(sessions.current(), (), (), "bool", 0)
    return _core.annotated(nothing, None, False, Output(x._origin.step, x._origin.number), True)


class Call(Step):
    """A call with its arguments as they were when it was recorded."""

    has_function = True  # among its arguments; a call from an old pickle does not say
    retries: Retries = None  # of the annotation under which it was made

    def __init__(self, function: Callable[..., Any], args: Any, options: dict[str, Any]) -> None:
        given = [*args, *options.values()]
        arrays = _distinct_arrays(given)
        slots = {id(x): _Slot(i) for i, x in enumerate(arrays)}
        # NumPy operands are copied, but a function on chunks may write to its arguments.
        self.has_function = any(callable(arg) and not isinstance(arg, type) for arg in given)

        def kept(leaf: Any) -> Any:
            is_operand = isinstance(leaf, np.ndarray) and not self.has_function
            return leaf.copy("K") if is_operand else slots.get(id(leaf), leaf)

        self.function, self.keywords = function, list(options)
        self.given = [
            Captured(slots[id(arg)], True) if id(arg) in slots else Captured(mapped(kept, arg))
            for arg in given
        ]
        self.arrays = [x.copy("K") for x in arrays]
        self.changed: list[int] = []  # the arrays that it changes in place
        self.retries = annotated_retries()

    @property
    def calls(self) -> list[Deferred]:
        return leaves([arg.snapshot for arg in self.given], Deferred)

    def hashed(self) -> str:
        given = [arg.snapshot for arg in self.given]
        return key_of(self.function, self.keywords, given, self.arrays)

    def through(self, function: Callable[..., Any], arrays: Sequence[Any]) -> Any:
        """Pass the arguments to `function`, with `arrays` in place of the recorded ones."""
        given = [arg.snapshot for arg in self.given]
        if all(type(arg) is _Slot or type(arg) in SCALARS for arg in given):
            given = [arrays[arg] if type(arg) is _Slot else arg for arg in given]
        else:
            with contextlib.ExitStack() as stack:
                lent = [stack.enter_context(arg.lent()) for arg in self.given]
                given = mapped(lambda leaf: arrays[leaf] if type(leaf) is _Slot else leaf, lent)
        count = len(given) - len(self.keywords)
        return function(*given[:count], **dict(zip(self.keywords, given[count:], strict=True)))

    def run(self, arrays: Sequence[Any]) -> list[Any]:
        """Return the outputs of the call for `arrays`, which it leaves unchanged."""
        own = [x.copy() for x in arrays]
        for x, recorded in zip(own, self.arrays, strict=True):
            if is_expression(x):
                x._is_fortran = recorded._is_fortran
        with with_retries(self.retries):
            result = _at_once(partial(self.through, self.function, own))
        return [*leaves(result, _core.Array), *(own[i] for i in self.changed)]

    def replay(self, arrays: Sequence[Any], *, may_compute: bool) -> list[Any]:
        """Return the arrays that the placeholders stand for, or raise ComputeNeeded."""
        found = None
        if not may_compute:
            found = dry_run(partial(self.run, arrays))
            if any(has_grid(x) and not x._is_counted for x in found):
                raise ComputeNeeded
        elif not all(x._is_counted for x in arrays):
            with contextlib.suppress(ComputeNeeded):
                found = dry_run(partial(self.run, arrays))
        found = found or self.run(list(map(_counted, arrays)))
        sized = [x.compute_chunk_sizes() if has_grid(x) else x for x in found]
        outputs = zip(sized, self.layouts, strict=True)
        return [with_layout(x, layout) if is_expression(x) else x for x, layout in outputs]

    def keep(self, made: list[Any]) -> None:
        """Take the outputs that hold for all computes."""
        self.made = made
        if all(is_expression(x) and x._origin is None for x in made):
            self.is_final = True
            self.arrays = list(map(_without_claim, self.arrays))

    def placeholders(self, layouts: list[Layout]) -> list[Any]:
        """Declare the outputs, and return a placeholder for each."""
        self.layouts, claim = layouts, _Claim(self)
        return [placeholder(Output(self, i, claim)) for i in range(len(layouts))]


def _distinct_arrays(given: Any) -> list[Any]:
    return list({id(x): x for x in leaves(given, _core.Array)}.values())


def postponed(function: Callable[..., Any], args: Any, layout: Layout) -> Any:
    """Return a placeholder for `function(*args)`, whose layout the caller knows."""
    return Call(function, args, {}).placeholders([layout])[0]


def _keeps_chunks(name: str, args: Any) -> bool:
    if name not in ("__getitem__", "slice"):
        return traits_of(name).keeps_chunk_count
    x, key = args[0], args[1] if isinstance(args[1], tuple) else args[1:]
    return _takes_unknown_axes_whole(x, [part for part in key if part is not None])


def _takes_unknown_axes_whole(x: Any, key: list[Any]) -> bool:
    if len(key) == 1 and is_expression(key[0]):
        return bool(key[0].ndim == 1 and key[0].dtype == bool)
    if not is_expression(x) or not all(part is ... or type(part) in (int, slice) for part in key):
        return False
    if ... in key:
        key[key.index(...) : key.index(...) + 1] = [slice(None)] * (x.ndim + 1 - len(key))
    pairs = zip(layout_of(x).axes, key, strict=False)
    return all(axis.is_known or part == slice(None) for axis, part in pairs)


def _as_known(call: Call, known: Known, arrays: Sequence[Any]) -> Any:
    """Return the result of a call whose trials have been made before."""
    call.changed = known.changed
    x = call.placeholders(known.layouts)[-1]
    if not known.changed:
        x._is_fortran = known.is_fortran
        return x
    target = arrays[known.changed[0]]
    _core.replace(target, x)
    return target if known.returns else None


def recorded(
    name: str, tried: Callable[..., Any], replay: Callable[..., Any], args: Any, options: Any
) -> Any:
    """Return the result of `replay(*args, **options)` with placeholders for its arrays.

    `tried` does the same for stand-ins. Raises ComputeNeeded if the call cannot wait.
    """
    arrays = _distinct_arrays([*args, *options.values()])
    if is_dry_run() or not all(map(is_expression, arrays)):
        raise ComputeNeeded
    call = Call(replay, args, options)
    form = None if options else form_of(name, args, arrays)
    if (known := recall(form)) is not None:
        return _as_known(call, known, arrays)
    outcome = inferred(partial(call.through, tried), arrays, _keeps_chunks(name, args))
    remember(form, outcome)
    call.changed = outcome.changed
    made = iter(call.placeholders(outcome.layouts))
    targets = {id(outcome.operands[i]): arrays[i] for i in call.changed}

    def pending(leaf: Any) -> Any:
        if not is_expression(leaf):
            return leaf
        x = with_name(next(made), given_name(leaf))
        x._is_fortran = leaf._is_fortran
        return targets.get(id(leaf), x)

    result = mapped(pending, outcome.result)
    for target, x in zip(targets.values(), made, strict=True):
        _core.replace(target, x)
    return result


def _with_sizes_computed(call: Callable[[], Any]) -> Any:
    """Make a call that cannot be recorded. `--report` lists these calls."""
    return _at_once(call)


def may_record(name: str, args: Any, options: dict[str, Any]) -> bool:
    """Whether a public call may be tried in a dry run, and be made again later."""
    is_repeatable = not any(isinstance(arg, Iterator) for arg in (*args, *options.values()))
    writes = traits_of(name).kind is Kind.WRITE  # which needs the real arrays, once
    return is_repeatable and not (writes or _thread.is_replaying or is_dry_run())


def must_wait(name: str, args: Any, options: dict[str, Any]) -> bool:
    """Whether a dry run is pointless, because the call reads the elements of a placeholder."""
    return name in _core.ELEMENTWISE and not options and any(map(is_pending, args))
