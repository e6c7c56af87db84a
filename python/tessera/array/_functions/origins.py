# SPDX-License-Identifier: Apache-2.0
"""How an array was made, for a compute that has to make it again.

The engine needs all dtypes and sizes before it runs. For the results of a Python function, those
are only declared. Such a result therefore has an *origin*, and so do the results of some operations
on it. If a declaration turns out to be false, `resolver.py` corrects it and repeats the operations.
"""

from __future__ import annotations

import math
from collections import UserList
from collections.abc import Callable, Sequence
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.annotations import annotated_retries
from tessera._graph.collections import (
    Masked,
    arrays_of,
    has_grid,
    is_expression,
    tasks_of,
    with_arrays_changed,
)
from tessera._graph.expressions import handles_of, live_handles, uncorrectable
from tessera._graph.layout.parts import build_parts, in_parts, with_chunks_of
from tessera._graph.retries import Retries
from tessera._graph.scheduling import Scheduling
from tessera._graph.task_graph import Calls, Deferred
from tessera._runtime.dry_run import dry_run
from tessera._runtime.errors import UndeclaredValueError
from tessera._serialize.identity import serial_of
from tessera._serialize.tokens import given_name, key_of, with_name
from tessera.array._base.adapt import has_mask
from tessera.array._base.dtypes import StrictCheck
from tessera.array._base.encoded import with_origin
from tessera.array._functions.apply import Kernel, Result, bound_arguments
from tessera.array._functions.layouts import (
    Layout,
    Output,
    Step,
    axes_of_chunks,
    is_pending,
    layout_of,
)
from tessera.array._functions.marshal import plain_type
from tessera.array._functions.recorded import postponed

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

DEPTH_MAX = 256  # of the operations that are recorded after a function; recording slows loops down

# Applies a kernel to arrays, and returns arrays of the given types and chunks.
Build = Callable[[Kernel, Sequence[Any], Sequence[Result]], list[Any]]


def arrays_in(args: Sequence[Any]) -> list[Any]:
    """Return the arrays among the arguments of a call of the extension, which may be in lists."""
    flat = (x for arg in args for x in (arg if type(arg) in (list, tuple) else (arg,)))
    return [x for x in flat if isinstance(x, _core.Array)]


def changed_arrays(change: Callable[[Any], Any], arg: Any) -> Any:
    """Apply `change` to the arrays in an argument."""
    if type(arg) in (list, tuple):
        return type(arg)([changed_arrays(change, part) for part in arg])
    return change(arg) if isinstance(arg, _core.Array) else arg


def bare(value: Any) -> Any:
    """Return `value` with arrays that have no origin."""
    return changed_arrays(lambda x: x if x._origin is None else with_origin(x, None), value)


def is_recorded(x: Any) -> bool:
    """Whether `x` comes from a function whose results may differ from their declaration."""
    return isinstance(x, _core.Array) and x._origin is not None


def _is_confirmed(x: Any) -> bool:
    """Whether a loop has kept `x`. Its origin would hold all earlier states, and be visited again."""
    return is_recorded(x) and x._backing is None and _core.is_cached(x)


def unless_confirmed(x: Any) -> Any:
    """Return an array that does not refer to earlier states, if a loop has kept its chunks."""
    if not any(map(_is_confirmed, arrays_of(x))):
        return x
    return with_arrays_changed(lambda one: bare(one) if _is_confirmed(one) else one, x)


def forget_settled_origin(x: Any) -> None:
    """Drop the origin of a selection whose count has persisted the results of all its functions.

    In a loop, the origin would hold the persisted results of all earlier iterations.
    """
    is_made = is_recorded(x) and is_expression(x) and x._is_counted
    if is_made and not handles_of([x], Scheduling(x.session)):
        name = given_name(x)
        _core.replace(x, with_origin(x, None))
        with_name(x, name)


class Grids:
    """The results of a function as Python tasks, which can hold chunks of any type and size."""

    def __init__(self, made: Sequence[Any] = ()) -> None:
        self._made = list(made)

    def grids(self) -> list[Any]:
        """Return a grid for each result."""
        return self._made

    def forget_confirmed(self) -> None:
        """Apply `unless_confirmed` to the arrays that it holds."""


class Function(Step):
    """A kernel that was applied to arrays. Its outputs are the `arrays_of` its results.

    Without `in_tasks`, only dtypes and masks can be corrected. If there is `instead`, then
    `instead(*arrays)` takes the place of the result after any misfit. The memo and the errors of a
    compute know the function by its `key`. A source of Python tasks has a key, but no kernel.
    """

    retries: Retries = None  # of its annotation; the pickles of earlier releases have none

    def __init__(
        self,
        build: Build,
        kernel: Any,
        arrays: Sequence[Any],
        results: Sequence[Result],
        in_tasks: Grids | None = None,
        key: str | None = None,
    ) -> None:
        self.key: str = key or serial_of(kernel)
        self.build, self.kernel, self.results, self.in_tasks = build, kernel, results, in_tasks
        self.arrays = [x.copy() for x in arrays]
        self.retries = annotated_retries()
        self.instead: Callable[..., Any] | None = None
        self.is_sized = not any(math.isnan(sum(map(sum, chunks))) for _, chunks in results)

        # The kernel lets go of these when it is persisted, but its unpersisted results need them.
        calls = [one for one in bound_arguments(kernel) if type(one) is Calls]
        self._calls = [call for one in calls for call in one.origins.values()]
        self.forget_confirmed()

    @property
    def calls(self) -> list[Deferred]:
        return self._calls

    @cached_property
    def layouts(self) -> list[Layout]:  # type: ignore[override]
        return [Layout(plain_type(kind), axes_of_chunks(chunks)) for kind, chunks in self.results]

    def grids(self) -> list[Any]:
        assert self.in_tasks is not None
        return self.in_tasks.grids()

    def forget_confirmed(self) -> None:
        self.arrays = list(map(unless_confirmed, self.arrays))
        if self.in_tasks is not None:
            self.in_tasks.forget_confirmed()

    def hashed(self) -> str:
        return key_of(self.build, self.kernel, self.arrays, repr(self.results))

    def recorded(self, made: Sequence[Any]) -> list[Any]:
        """Make this step the origin of the arrays that `build` has returned."""
        for index, part in enumerate(part for x in made for part in arrays_of(x)):
            _core.replace(part, with_origin(part, Output(self, index)))
        for number, x in enumerate(made):
            if has_mask(x) and x.dtype.kind in "biuf":
                x._fill_source = self.key, number
        return list(made)


def declared(
    build: Build,
    kernel: Kernel,
    arrays: Sequence[Any],
    results: Sequence[Result],
    in_tasks: Grids | None = None,
) -> list[Any]:
    """Return the results of a function with known sizes, whose declarations a compute may correct."""
    made = build(kernel, [x if tasks_of(x) else bare(x) for x in arrays], results)
    if any(has_grid(x) or tasks_of(x) for x in made):  # these have origins of their own
        return made
    return Function(build, kernel, arrays, results, in_tasks).recorded(made)


def _unchanging(x: Any) -> Any:
    """Return a handle that later assignments to `x` do not affect."""
    return x.copy() if isinstance(x, Masked) else _core.alias(x)


class Operation(Step):
    """`replay(*args)`, where no argument is pending. If it `moves`, it only rearranges elements."""

    def __init__(self, replay: Callable[..., Any], args: Any, depth: int, moves: bool) -> None:
        self._replay, self.depth, self.moves = replay, depth, moves
        self._args = changed_arrays(_unchanging, args)

    @property
    def call(self) -> tuple[Any, Any]:
        return self._replay, self._args

    @cached_property
    def arrays(self) -> list[Any]:  # type: ignore[override]
        return arrays_in(self._args)

    def forget_confirmed(self) -> None:
        if any(_is_confirmed(part) for x in self.arrays for part in arrays_of(x)):
            self._args = changed_arrays(unless_confirmed, self._args)
            self.arrays = arrays_in(self._args)

    def replay(self, arrays: Sequence[Any], *, may_compute: bool) -> list[Any]:
        """Return the results for other arrays, or raise ComputeNeeded."""
        rest = iter(arrays)
        # Its readers were built for the chunks that the engine has chosen, and not for Dask's.
        call = partial(build_parts, self._replay, *changed_arrays(lambda _: next(rest), self._args))
        made = call() if may_compute else dry_run(call)
        return list(made) if type(made) in (list, tuple) else [made]


class Redeclaration(Step):
    """Its output is declared with another dtype than that of `real`, which every compute takes."""

    def __init__(self, real: Any) -> None:
        self.arrays = self.made = [_core.alias(real)]
        self.depth = _depth_after([real])


def _depth_after(args: Any) -> int:
    origins = (part._origin for x in arrays_in(args) for part in arrays_of(x))
    return 1 + max((origin.step.depth for origin in origins if origin is not None), default=0)


def _key_of_handle(handle: Any) -> Any:
    return handle.source.form.key if handle.source else handle.key


def declared_dtypes(x: Any, handles: Sequence[Any]) -> list[list[Any]]:
    """Return the dtypes that a compute of `x` checks, for each of some functions that it calls."""
    waiting, seen, layouts = [x], set(), {}
    while waiting:
        for part in filter(is_recorded, arrays_of(waiting.pop())):
            if (step := part._origin.step) not in seen:
                seen.add(step)
                waiting += step.arrays
                if type(step) is Function:
                    layouts[step.key] = step.layouts
    keys = map(_key_of_handle, handles)
    return [[one.dtype for one in layouts.get(key) or uncorrectable.get(key, ())] for key in keys]


def refuse_other_dtypes(handle: Any, dtypes: Sequence[Any]) -> None:
    """Let a function whose results have no origins fail if they do not have these dtypes."""
    checks = UserList(map(StrictCheck, dtypes))
    handle.strict_checks = uncorrectable.setdefault(_key_of_handle(handle), checks)


def _give_up_corrections(arrays: Sequence[Any]) -> None:
    """Let the functions behind some arrays fail if they return other dtypes than were declared."""
    waiting, checks = list(arrays), {}
    while waiting:
        for x in filter(is_recorded, arrays_of(waiting.pop())):
            if not (step := x._origin.step).has_unrecorded_readers:
                step.has_unrecorded_readers = True
                waiting += step.arrays
                if type(step) is Function:
                    checks[step.key] = UserList(StrictCheck(one.dtype) for one in step.layouts)
    uncorrectable.update(checks.items())
    for handle in filter(None, (one() for one in live_handles.valuerefs())) if checks else ():
        handle.strict_checks = uncorrectable.get(_key_of_handle(handle))


def replayable(made: Any, replay: Callable[..., Any], args: Any, *, moves: bool = False) -> Any:
    """Return `made`, which `replay(*args)` makes again, unless the chain of origins is too long."""
    has_several = type(made) in (list, tuple)
    results = made if has_several else [made]
    if not all(map(is_expression, results)):
        return made
    if (depth := _depth_after(args)) > DEPTH_MAX:
        _give_up_corrections(arrays_in(args))
        return made
    step = Operation(replay, args, depth, moves)
    outputs = [with_origin(x, Output(step, number)) for number, x in enumerate(results)]
    return type(made)(outputs) if has_several else outputs[0]


def redeclared(x: Any, dtype: Any) -> Any:
    """Return an array that shows `dtype` and computes to `x`, like a falsely declared function."""
    parts = in_parts(x)
    made = with_origin(bare(parts).astype(dtype), Output(Redeclaration(parts), 0))
    return with_chunks_of(x, made)


def widened(x: Any, declared: Any) -> Any:
    """Convert an array that has turned out narrower than it was declared."""
    is_narrower = x.dtype != declared and np.can_cast(x.dtype, declared)
    return x.astype(declared) if is_narrower else x


def _for_same_shapes(name: str, function: Callable[..., Any], shapes: Any, *args: Any) -> Any:
    for x, shape in zip(arrays_in(args), shapes, strict=True):
        if x.shape != shape:
            raise UndeclaredValueError(
                f"{name}: a function made an array of shape {x.shape} where {shape} was declared; "
                "chunks=, drop_axis= and new_axis= describe its result, with NaN for an unknown size"
            )
    return function(*args)


def for_same_shapes(name: str, function: Callable[..., Any], args: Any) -> Callable[..., Any]:
    """Return a replay of `function` that refuses arrays with other shapes than those in `args`."""
    return partial(_for_same_shapes, name, function, [x.shape for x in arrays_in(args)])


def derived_by_shape(
    name: str, function: Callable[..., Any], args: Any, *, moves: bool = False
) -> Any:
    """Return `function(*args)` for counted arrays, whose other arguments suit only their shapes."""
    replay = for_same_shapes(name, function, args)
    return replayable(function(*bare(args)), replay, args, moves=moves)


def with_fallback(x: Any, replay: Callable[..., Any], args: tuple[Any, ...]) -> Array:
    """Return `x`. If a compute corrects one of the arrays in `args`, it takes `replay(*args)`."""
    made: Array = (
        postponed(replay, args, layout_of(x))
        if any(map(is_pending, arrays_in(args)))
        else with_origin(x, Output(Operation(replay, args, _depth_after(args), False), 0))
    )
    return made


def or_instead(x: Any, make: Callable[..., Any]) -> Any:
    """Return the result `x` of a function. After a misfit, a compute takes `make(*its inputs)`."""
    if is_recorded(x) and type(x._origin.step) is Function:
        x._origin.step.instead = make
    return x
