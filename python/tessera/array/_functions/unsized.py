# SPDX-License-Identifier: Apache-2.0
"""Functions on chunks whose results have sizes that are unknown, or not those that were declared.

The engine needs all sizes before it runs. So such a function is first *measured*: a compute of its
own runs it and returns the shape of each chunk. The same tasks put the elements into padded chunks,
which are persisted if there is room. Otherwise the function runs a second time.

An array of unknown size is *pending*: a placeholder, whose origin tells how to make the real array.
`recorded.py` turns calls on it into further placeholders. Arrays with declared sizes record some
operations too, so that a compute that finds a declaration wrong can measure and start again.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable, Sequence
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Masked, as_deferred, has_grid, is_expression, tasks_of
from tessera._graph.plan import PINNED_BYTES_MAX, elements, persisted
from tessera._graph.scheduling import Scheduling, inheriting, scheduling_of
from tessera._runtime.dry_run import ComputeNeeded, check_may_compute
from tessera._runtime.errors import UndeclaredError, UndeclaredValueError
from tessera._serialize.registry import registered
from tessera._serialize.tokens import given_name, tokenize, with_name
from tessera._util import hooks, mode
from tessera.array._base.chunk_types import is_foreign
from tessera.array._base.dtypes import fitted
from tessera.array._base.encoded import with_origin
from tessera.array._functions import marshal
from tessera.array._functions.apply import Kernel, Task, chunk_index
from tessera.array._functions.layouts import (
    Layout,
    Pending,
    axes_of_chunks,
    is_pending,
    layout_of,
    placeholder,
)
from tessera.array._functions.layouts import declared_chunks as declared_chunks
from tessera.array._functions.marshal import MaskedType, parts_of, plain_type
from tessera.array._functions.recorded import Call, Output, postponed, recorded
from tessera.array._functions.recorded import apply as apply

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

DEPTH_MAX = 32  # of recorded operations on arrays with declared sizes
CAPACITY_MIN = 2**18  # for one chunk of a function with inputs
CAPACITY_OF_SOURCE = 2**24  # and for one without


def arrays_in(args: Sequence[Any]) -> list[Any]:
    """Return the arrays among the arguments of a call of the extension, which may be in lists."""
    flat = (x for arg in args for x in (arg if type(arg) in (list, tuple) else (arg,)))
    return [x for x in flat if isinstance(x, _core.Array)]


def _changed(change: Callable[[Any], Any], arg: Any) -> Any:
    """Apply `change` to the arrays in an argument."""
    if type(arg) in (list, tuple):
        return type(arg)([_changed(change, part) for part in arg])
    return change(arg) if isinstance(arg, _core.Array) else arg


def _squeezed(shape: Sequence[Any]) -> list[Any]:
    return [size for size in shape if size != 1]


@registered
def _run_measured(
    kernel: Kernel, declared: Any, descr: Any, capacity: int, task: Task
) -> list[Any]:
    """Return the shape of a chunk and whether it has a mask; its padded elements; and its mask."""
    from tessera.array._functions.execution import dense

    (value,) = kernel(task)
    if value is None:
        raise TypeError("a function on chunks returned None")
    dtype = np.lib.format.descr_to_dtype(descr)
    is_plain = isinstance(value, np.ndarray) and not value.dtype.hasobject and not is_foreign(value)
    chunk = value if is_plain else dense(value, dtype)
    index = chunk_index(task.number, [len(sizes) for sizes in declared])
    shape = [sizes[i] for sizes, i in zip(declared, index, strict=True)]
    if _squeezed(chunk.shape) != _squeezed(shape):
        if chunk.ndim > len(shape):
            raise ValueError(
                f"a function returned a chunk of shape {chunk.shape} where {len(shape)} axes were "
                "declared; declare the new axes with new_axis="
            )
        shape = [*[1] * (len(shape) - chunk.ndim), *chunk.shape]  # as in Dask
    data, mask = np.zeros(capacity, dtype), np.zeros(capacity, bool)
    if 0 < chunk.size <= capacity:
        data[: chunk.size] = fitted(np.ma.getdata(chunk), data.dtype).ravel()
        mask[: chunk.size] = np.ma.getmask(chunk).ravel()
    return [np.array([*shape, np.ma.is_masked(chunk)]), data, mask]


@registered
def _run_unpadded(is_masked: bool, task: Task) -> list[Any]:
    shape = [part.stop - part.start for part in task.region]
    data, mask = (block.ravel()[: math.prod(shape)].reshape(shape) for block in task.blocks)
    return [np.ma.masked_array(data, mask) if is_masked else data]


class _Function(Pending):
    """The origin of the result of a function. `build(kernel, results=)` applies it to its inputs."""

    depth = 0

    def __init__(
        self, build: Any, kernel: Kernel, kind: Any, chunks: Any, input_bytes: int, make_grid: Any
    ) -> None:
        self.build, self.kernel, self.kind, self.chunks = build, kernel, kind, chunks
        self.wish_bytes = max(2 * input_bytes, CAPACITY_MIN) if input_bytes else CAPACITY_OF_SOURCE
        self.make_grid = make_grid
        self.count = math.prod(map(len, chunks))
        self.made: Any = None

    @cached_property
    def layout(self) -> Layout:  # type: ignore[override]
        return Layout(plain_type(self.kind), axes_of_chunks(self.chunks))

    def real(self) -> Any:
        return self.made

    def token(self) -> str:
        return tokenize(self.probes(0)[0])

    def probes(self, share_bytes: int) -> Any:
        """Return the results of `_run_measured`, with at most `share_bytes` for a chunk."""
        dtype = plain_type(self.kind)
        capacity = max(1, min(self.wish_bytes, share_bytes) // (dtype.itemsize + 1))
        grid = tuple((1,) * len(sizes) for sizes in self.chunks)
        kinds = ("int64", len(grid) + 1), (dtype, capacity), (bool, capacity)
        results = [(kind, (*grid, (size,))) for kind, size in kinds]
        descr = dtype.name if dtype.name == "bfloat16" else np.lib.format.dtype_to_descr(dtype)
        return self.build(
            partial(_run_measured, self.kernel, self.chunks, descr, capacity), results=results
        )

    def _sizes(self, shapes: Any) -> tuple[tuple[int, ...], ...]:
        found = []
        for axis in range(len(self.chunks)):
            sizes = np.moveaxis(shapes[..., axis], axis, 0).reshape(len(self.chunks[axis]), -1)
            if (sizes != sizes[:, :1]).any():
                raise ValueError(
                    "a function returned chunks that cannot be joined: neighbouring chunks have "
                    f"lengths from {sizes.min()} to {sizes.max()} along axis {axis}"
                )
            found.append(tuple(sizes[:, 0].tolist()))
        return tuple(found)

    def finish(self, told: Any, data: Any, mask: Any) -> bool:
        """Make the array from the computed probes. Return whether it reads the padded chunks."""
        kind, chunks = self.kind, self._sizes(told)
        if told[..., -1].any() and not isinstance(kind, MaskedType):
            kind = MaskedType(plain_type(kind))
        fits = told[..., :-1].prod(-1).max() <= data.shape[-1]
        unpad = partial(_run_unpadded, isinstance(kind, MaskedType))
        make = (
            partial(marshal.apply, unpad, [data, mask])
            if fits
            else partial(self.build, self.kernel)
        )
        self.made = make(results=[(kind, chunks)])[0]
        return bool(fits)


class _Operation:
    """The origin of the result of `replay(*args)`, where no argument is pending."""

    def __init__(self, replay: Callable[..., Any], args: tuple[Any, ...], depth: int) -> None:
        self.replay, self.depth = replay, depth
        self.args = _changed(_core.alias, args)


def is_recorded(x: Any) -> bool:
    """Whether `x` comes from a function whose results may differ from their declaration."""
    return isinstance(x, _core.Array) and isinstance(x._origin, (Pending, _Operation))


def _bare(value: Any) -> Any:
    """Return `value` with arrays that have no origin."""
    return _changed(lambda x: x if x._origin is None else with_origin(x, None), value)


def _run_all(run: Callable[[list[Any]], Any], arrays: Sequence[Any], join: Any) -> list[Any]:
    """Call `run` with the parts of arrays, and `join(x, data, mask)` for each masked one."""
    done = iter(run([part for x in arrays for part in parts_of(x)]))
    return [
        join(x, next(done), next(done)) if isinstance(x, Masked) else next(done) for x in arrays
    ]


def _like(x: Any, data: Any, mask: Any) -> Any:
    return x.like(data, mask)


def _measure_together(functions: list[_Function], how: Scheduling) -> None:
    """Measure functions in one plan, in which they share the room for their elements."""
    share_bytes = PINNED_BYTES_MAX // sum(function.count for function in functions)
    probes = persisted([x for function in functions for x in function.probes(share_bytes)], how)
    each = zip(functions, elements(probes[::3], how), probes[1::3], probes[2::3], strict=True)
    kept = [function for function, *found in each if function.finish(*found)]
    # The padding is freed when the chunks themselves are persisted.
    held = _run_all(partial(persisted, how=how), [one.made for one in kept], _like) if kept else []
    for function, x in zip(kept, held, strict=True):
        function.made = x


def _measure(functions: list[_Function], how: Scheduling) -> None:
    """Make the arrays of functions. Chunks that the engine cannot hold go into a grid."""
    try:
        _measure_together(functions, how)
    except UndeclaredError as error:
        if isinstance(error, ValueError) and not mode.is_dask:  # an input has a wrong shape
            raise
        for function in functions:
            if len(functions) > 1:
                _measure([function], how)
            else:
                with inheriting(how):
                    function.made = hooks.grid.probed(function.make_grid())


def _latest(x: Any) -> Any:
    """Return what `x` stands for, as far as that has been made."""
    while is_pending(x) and (made := x._origin.real()) is not None:
        x = made
    return x


def _unmade(arrays: Sequence[Any]) -> list[_Function | Call]:
    """Return the functions and calls that the placeholders among the arrays still need."""
    found: dict[_Function | Call, None] = {}
    waiting = list(arrays)
    while waiting:
        if is_pending(x := _latest(waiting.pop())):
            step = x._origin.call if isinstance(x._origin, Output) else x._origin
            waiting += step.arrays if isinstance(step, Call) and step not in found else []
            found[step] = None
    return sorted(found, key=lambda step: step.depth)


def _real(arrays: Sequence[Any], how: Scheduling) -> list[Any]:
    """Return what the arrays stand for. A replayed call may return a placeholder in turn."""
    check_may_compute()
    while steps := _unmade(arrays):
        if functions := [step for step in steps if isinstance(step, _Function)]:
            _measure(functions, how)
        for call in (step for step in steps if isinstance(step, Call)):
            if not any(map(is_pending, inputs := list(map(_latest, call.arrays)))):
                with inheriting(how):
                    call.replay(inputs)
    return list(map(_latest, arrays))


def remade(arrays: Sequence[Any], how: Scheduling) -> list[Any]:
    """Measure the functions with declared sizes, and make the arrays anew from the results."""
    origins: dict[Any, None] = {}
    waiting = list(arrays)
    while waiting:
        x = waiting.pop()
        if is_recorded(x) and x._origin not in origins:
            origins[x._origin] = None
            waiting += arrays_in(getattr(x._origin, "args", ()))
    if functions := [one for one in origins if isinstance(one, _Function) and one.made is None]:
        _measure(functions, how)
    made: dict[Any, Any] = {}

    def real(x: Any) -> Any:
        return made[x._origin] if is_recorded(x) else x

    for one in sorted(origins, key=lambda origin: origin.depth):
        made[one] = (
            one.made if isinstance(one, _Function) else one.replay(*_changed(real, one.args))
        )
    for function in functions:
        function.made = None  # the next compute reads the sources again
    return list(map(real, arrays))


def resolve(*arrays: Any, how: Scheduling | None = None) -> None:
    """Replace the placeholders among the arrays by what they stand for."""
    pending = list(filter(is_pending, arrays))
    real = _real(pending, how or scheduling_of({})) if pending else []
    for x, made in zip(pending, real, strict=True):
        if isinstance(made, Masked):
            raise TypeError(
                "a function returned masked chunks; declare that with meta=numpy.ma.array([])"
            )
        if has_grid(made):
            raise TypeError(
                f"a function returned chunks of type {type(made._meta).__name__}; declare that "
                "with meta="
            )
        # A graph may already refer to the chunks of `x` by its name.
        was_named = given_name(x) or (isinstance(x._origin, Output) and x._origin.call.token)
        name = x.name if was_named else None
        _core.replace(x, _core.alias(made))
        with_name(x, name)


def _joined(x: Any, data: Any, mask: Any) -> Any:
    made: Any = np.ma.masked_array(data, mask, fill_value=x._fill)
    return made if made.ndim > 0 else made[()]


def _values(run: Callable[[list[Any]], Any], arrays: Sequence[Any], how: Scheduling) -> list[Any]:
    if any(map(tasks_of, arrays)):
        return list(hooks.evaluation.evaluate(list(map(as_deferred, arrays)), (), how)[0])
    return _run_all(run, arrays, _joined)


def computed(run: Callable[[list[Any]], Any], arrays: Sequence[Any], how: Scheduling) -> list[Any]:
    """Compute arrays by `run`. If a function made something else than was declared, measure the
    functions and try once more."""
    arrays = _real(arrays, how)
    try:
        return _values(run, arrays, how)
    except UndeclaredError:
        if not any(map(is_recorded, arrays)):
            raise
    return _values(run, remade(arrays, how), how)


def _depth_after(args: Any) -> int:
    return 1 + max((x._origin.depth for x in arrays_in(args) if is_recorded(x)), default=0)


def derived(
    name: str, function: Callable[..., Any], args: Any, replay: Callable[..., Any] | None
) -> Any:
    """Return `function(*args)`, where an array among the arguments has an origin.

    `replay` does the same for the real arrays, and None means that the call needs them now.
    """
    arrays = arrays_in(args)
    if any(map(is_pending, arrays)):
        if replay is not None:
            with contextlib.suppress(ComputeNeeded):
                return recorded(name, function, replay, args, {})
        resolve(*arrays)
    elif replay and any(map(is_recorded, arrays)) and (depth := _depth_after(args)) <= DEPTH_MAX:
        return with_origin(function(*_bare(args)), _Operation(replay, args, depth))
    return function(*_bare(args))


def _for_same_shapes(name: str, function: Callable[..., Any], shapes: Any, *args: Any) -> Any:
    for x, shape in zip(arrays_in(args), shapes, strict=True):
        if x.shape != shape:
            raise UndeclaredValueError(
                f"{name}: a function made an array of shape {x.shape} where {shape} was declared; "
                "chunks=, drop_axis= and new_axis= describe its result, with NaN for an unknown size"
            )
    return function(*args)


def derived_by_shape(name: str, function: Callable[..., Any], args: Any) -> Any:
    """Like `derived` for counted arrays, but the arguments are valid only for their shapes."""
    made, depth = function(*_bare(args)), _depth_after(args)
    if not is_expression(made) or not made._is_counted or depth > DEPTH_MAX:
        return made
    replay = partial(_for_same_shapes, name, function, [x.shape for x in arrays_in(args)])
    return with_origin(made, _Operation(replay, args, depth))


def with_fallback(x: Any, replay: Callable[..., Any], args: tuple[Any, ...]) -> Array:
    """Return `x`. A compute that fails with an UndeclaredError tries `replay(*args)`."""
    made: Array = (
        postponed(replay, args, layout_of(x))
        if any(map(is_pending, arrays_in(args)))
        else with_origin(x, _Operation(replay, args, _depth_after(args)))
    )
    return made


def _applied_to(
    build: Any, kernel: Kernel, kind: Any, chunks: Any, make_grid: Any, inputs: Sequence[Any]
) -> Any:
    build = partial(
        build,
        inputs=[
            (with_origin(x, None) if x._backing is None else x.copy(), labels)
            for x, labels in inputs
        ],
    )
    input_bytes = sum(x.itemsize * math.prod(x.chunksize) for x, _ in inputs)
    origin = _Function(build, kernel, kind, chunks, input_bytes, make_grid)
    if not math.isnan(sum(map(sum, chunks))):
        made = build(kernel, results=[(kind, tuple(chunks))])[0]
        return made if isinstance(made, Masked) else with_origin(made, origin)
    if isinstance(kind, MaskedType):  # a masked array needs its shape at once
        _measure([origin], scheduling_of({}))
        return origin.made
    return placeholder(origin)


def applied(
    build: Any, kernel: Kernel, inputs: Sequence[Any], kind: Any, chunks: Any, make_grid: Any
) -> Any:
    """Return the result of a function, where NaN in `chunks` stands for an unknown size.

    `build(kernel, inputs=, results=)` applies a kernel to `inputs`, which are arrays with labels.
    `make_grid()` applies it in Python tasks, which can hold chunks of any type.
    """
    make = partial(_applied_to, build, kernel, kind, chunks, make_grid)
    must_wait = any(is_expression(x) and not x._is_counted for x, _ in inputs)
    if must_wait and not isinstance(kind, MaskedType):
        return postponed(make, [list(inputs)], Layout(plain_type(kind), axes_of_chunks(chunks)))
    return make(inputs)
