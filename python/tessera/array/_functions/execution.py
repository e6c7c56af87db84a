# SPDX-License-Identifier: Apache-2.0
"""How a task of the library runs a function of Python's, here or in a worker.

A kernel takes a Task and returns a chunk for each result. It may change and keep its inputs
(boxes.py). Only a ufunc works on memory that the library still uses.
"""

import atexit
import contextvars
import functools
import os
import sys
import weakref
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import has_grid
from tessera._graph.expressions import Handle, Source, live_handles, with_delayed_calls
from tessera._graph.labels import label_of, label_of_call, label_of_source
from tessera._graph.retries import Retries, chunk_keys, count_for
from tessera._graph.scheduling import Gate
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Call, Calls
from tessera._runtime import errors, helper_threads, memory, sessions, undoing
from tessera._serialize.bindings import Bound
from tessera._serialize.identity import serial_of
from tessera._util.nested import leaves
from tessera.array._base.chunk_types import evaluated, is_foreign_type, is_masked
from tessera.array._base.dtypes import fitted
from tessera.array._base.mask_flags import undeclared_mask
from tessera.array._functions import boxes, describe
from tessera.array._functions.apply import Kernel, Task, apply, bound_arguments, results_of
from tessera.array._functions.boxes import Box, Relay, numbers
from tessera.array._functions.rereading import file_condition_of, switch_to_library
from tessera.array._functions.ufunc_calls import call_ufunc, is_ufunc_call, run_ufunc
from tessera.array._functions.watched import (
    innermost,
    kernel_in,
    unwatched,
    watch_of,
    without_watch,
)

Selection = Sequence[tuple[int, int]]  # the start and step of each axis of a sliced source

atexit.register(_core.await_functions)  # those of a failed compute may hold a lock, such as h5py's


class _Misfit(str):
    """The report of a task whose result does not fit its declaration. A retry would not help."""


@unwatched
def delayed_calls(receive: Callable[..., bytes | None], task: Task) -> list[Any]:
    """The kernel of a tap, whose name plans show."""
    data = receive(task.number, task.blocks) or b""
    made = np.zeros([part.stop - part.start for part in task.region], np.uint8)
    made[..., : len(data)] = np.frombuffer(data, np.uint8)
    return [made]


class FunctionHandle(Handle):
    """Memory that holds a kernel. It is lent to the library, which knows how long it is needed."""

    def __init__(self, kernel: Kernel, task_count: int, is_source: bool) -> None:
        super().__init__()
        self.kernel, self.task_count, self.is_source = kernel, task_count, is_source
        self.token = int.from_bytes(os.urandom(7)) + 1  # no other process has the same
        self.calls = next((x for x in bound_arguments(kernel) if type(x) is Calls), Calls())
        parts = (kernel, *bound_arguments(kernel))
        self.source: Any = next((x for x in parts if isinstance(x, Source)), None)
        # The kernel as running computes have wrapped it, by their inner sessions or else by None.
        self.running: dict[_core.Session | None, Kernel] = {}
        self.gate: Gate | None = None  # of the compute that is running
        self.workers: int | None = None  # the limit of the running compute on its tasks at once
        self.context: contextvars.Context | None = None  # of its caller
        live_handles[self.token] = self
        if len(self.calls) > 1 or self.source is not None:
            with_delayed_calls[self.token] = self

    @functools.cached_property
    def key(self) -> str | None:
        """The key of the user's kernel, unless a compute has applied that for a correction."""
        return (
            None
            if without_watch(inner := innermost(self.kernel)) is not inner
            else serial_of(inner)
        )

    @property
    def label(self) -> str:
        """The name of the function in plans and messages."""
        if self.calls:
            return label_of_call(*self.calls[-1][:2])
        return label_of(self.kernel) or label_of_source(innermost(self.kernel))

    @property
    def bound(self) -> Sequence[Bound]:
        """The user's functions in the kernel, with the values of their variables at the call."""
        return self.calls.bound or getattr(innermost(self.kernel), "bound", ())

    @property
    def is_read_again(self) -> bool:
        """Whether it reads a large file, so that a second pass is better than holding its chunks."""
        return bool(getattr(innermost(self.kernel), "is_read_again", False))

    def task_keys(self) -> Iterator[Hashable]:
        chunks = self.results[0][1] if self.results else ()
        return chunk_keys(f"{self.label or 'array'}-{self.token:x}", chunks)

    def annotate(self, retries: Retries) -> None:
        """Give its tasks their own retries, which override those of a compute. None does nothing."""
        if retries is not None:
            self.retries = count_for(retries, self.task_keys())
            _core.annotate_retries(self.token, self.retries)
            weakref.finalize(self, _core.annotate_retries, self.token, -1)

    @property
    def files(self) -> Sequence[str]:
        if (condition := file_condition_of(self.kernel)) is not None:
            return condition.paths
        found: Sequence[str] = getattr(innermost(self.kernel), "files", ())
        return found

    def has_changed_files(self) -> bool:
        condition = file_condition_of(self.kernel)
        return condition is not None and condition.has_changed_since_plan()

    def switch_reader(self, error: errors.FormatError) -> bool:
        return switch_to_library(self.kernel, error)

    def stand_in(self, result: Any) -> Any:
        return apply(lambda _: (), [], [(result.dtype, result.chunks)])[0]

    def tap(self, receive: Callable[..., bytes | None], inputs: Sequence[Any], size: int) -> Any:
        *outer, last = inputs[0].numblocks
        chunks = *((1,) * count for count in outer), (size,) * last
        return apply(functools.partial(delayed_calls, receive), inputs, [(np.uint8, chunks)])[0]

    def applied_to(self, inputs: Sequence[Any]) -> list[Any]:
        return results_of(self, inputs)

    def watched_by(self, memo: Any) -> Kernel:
        """Return the kernel for a compute with this memo."""
        return kernel_in(memo, self)

    @property
    def objects(self) -> list[Any]:
        """The objects that the kernel is known to read."""
        captured = leaves(list(self.calls), Captured)
        return [*bound_arguments(self.kernel), *(one.original for one in captured)]


def key_of_function(error: errors.UndeclaredError) -> Any:
    """Return the key of the function that an error complains of, or None."""
    handle = live_handles.get(error.function) if type(error.function) is int else None
    return error.function if handle is None else serial_of(without_watch(innermost(handle.kernel)))


def _undeclared_type(value: Any) -> Exception:
    return errors.UndeclaredTypeError(
        f"a function on chunks or a source of from_array returned a {type(value).__name__} where a "
        "NumPy array was declared; pass meta= with an example of its chunks, or convert them"
    )


def check_dense(value: Any) -> None:
    """Raise UndeclaredTypeError if converting a chunk to NumPy would densify it or drop units."""
    xarray = sys.modules.get("xarray")
    if isinstance(value, (getattr(xarray, "DataArray", ()), getattr(xarray, "Variable", ()))):
        variable: Any = getattr(value, "variable", value)
        value = variable._data
    is_duck = is_foreign_type(type(value))  # type: ignore[arg-type]
    if (is_duck or has_grid(value)) and hasattr(type(value), "_meta"):
        check_dense(value._meta)  # a lazy array converts like its chunks
    elif is_duck:
        raise _undeclared_type(value)


def converted(value: Any) -> Any:
    """Convert an array-like chunk to NumPy with its mask. Anything else is returned as it is."""
    if isinstance(value, (np.ndarray, np.generic)) or not hasattr(type(value), "__array__"):
        return value
    check_dense(value)
    return np.asanyarray(evaluated(value))


def dense(value: Any, dtype: Any) -> Any:
    """Convert a chunk to a NumPy array of `dtype`, or raise an UndeclaredError."""
    if type(value) is np.ndarray and not value.dtype.hasobject:
        return fitted(value, dtype)
    check_dense(value)
    try:
        chunk = np.asarray(value)
    except ValueError as error:
        if isinstance(value, (list, tuple)):  # of parts with different shapes
            raise _undeclared_type(value) from error
        raise
    try:
        return fitted(chunk, dtype)
    except (TypeError, ValueError) as error:
        if chunk.dtype.kind in "OSU":
            raise _undeclared_type(value) from error
        raise


def checked(value: Any, shape: tuple[int, ...], dtype: Any) -> Any:
    """Return what a function made as a NumPy array of the declared shape and dtype."""
    if value is None:
        raise TypeError(
            f"a function on chunks or a source of from_array returned None where {dtype} was "
            "declared; return the chunk, or pass dtype=object if it is called only for its effects"
        )
    if is_masked(value := converted(value)):
        raise undeclared_mask(value, dtype)
    chunk = dense(value, dtype)
    if [size for size in chunk.shape if size != 1] != [size for size in shape if size != 1]:
        raise errors.UndeclaredValueError(
            f"a function made a chunk of shape {chunk.shape} where {shape} was declared; "
            "chunks=, drop_axis= and new_axis= describe its result, with NaN for an unknown size"
        )
    return chunk if chunk.shape == shape else chunk.reshape(shape)


def _direct_call(kernel: Any, inputs: Sequence[Box], results: Sequence[Box]) -> Call | None:
    """Return the call of a ufunc, if its result has exactly the declared shape and dtype."""
    if getattr(kernel, "func", None) is not run_ufunc or not is_ufunc_call(kernel.args[0]):
        return None
    (call,), (_, dtype, _, shape) = kernel.args[0], results[0][:4]
    if len(results) > 1 or not inputs or not shape or any(box[3] != shape for box in inputs):
        return None
    return (
        call if call_ufunc(call, [np.empty(0, box[1]) for box in inputs]).dtype == dtype else None
    )


def _run_directly(call: Call, inputs: Sequence[Box | Relay], result: Box | Relay) -> None:
    """Chunks with gaps are still copied, because a ufunc's bits may depend on its loops' lengths."""
    blocks, spare = [], None
    for box in inputs:
        if (view := boxes.borrowed(box)) is not None and view.flags.c_contiguous:
            blocks.append(view)
        else:
            blocks.append(boxes.owned(box))
            spare = blocks[-1] if box[1] == result[1] else spare
    if isinstance(result, Relay):
        boxes.write(result, [call_ufunc(call, blocks, spare)])
    else:
        call_ufunc(call, blocks, boxes.place(result))


def _region(box: Box, selection: Selection) -> tuple[slice, ...]:
    """Return the indices that the kernel has to make for a box."""
    starts, sizes = map(numbers, box[2:4])
    region = [slice(start, start + size) for start, size in zip(starts, sizes, strict=True)]
    for axis, (first, step) in enumerate(selection):
        region[axis] = slice(first + step * starts[axis], first + step * region[axis].stop, step)
    return tuple(region)


def _run(
    kernel: Kernel, number: int, inputs: Sequence[Box], results: Sequence[Box], selection: Selection
) -> None:
    if (call := _direct_call(without_watch(kernel), inputs, results)) is not None:
        try:
            return _run_directly(call, inputs, results[0])
        except BaseException as error:
            import traceback

            traceback.clear_frames(error.__traceback__)  # they have views of the library's memory
            raise
    made = list(kernel(Task(number, _region(results[0], selection), [*map(boxes.owned, inputs)])))
    if len(made) != len(results):
        raise ValueError(f"a function made {len(made)} results where {len(results)} were declared")
    for part, box in enumerate(results):
        try:  # a variable that referred to the chunk would cause a copy
            boxes.write(box, [checked(made.pop(0), numbers(box[3]), box[1])])
        except errors.UndeclaredError as error:
            error.part = part
            raise
    return None


def _note_misfit(error: errors.UndeclaredError, token: int, kernel: Kernel | None) -> None:
    """Name the function in the error, and let the other functions of its compute finish."""
    watch = watch_of(kernel)
    error.function = error.function or (token if watch is None else watch.key)
    if watch is not None and watch.log is not None:
        watch.log.note_misfit(error)
        watch.log.wait()


def _attempt(
    token: int,
    find: Callable[[], Kernel],
    report: Callable[[BaseException], str],
    number: int,
    inputs: Sequence[Box],
    results: Sequence[Box],
    selection: Selection = (),
) -> str | None:
    if _core.is_cancelled():  # while this thread waited for the interpreter
        return "its compute has ended"
    kernel = None
    try:
        undoing.run(memory.reusing, _run, kernel := find(), number, inputs, results, selection)
    except BaseException as error:
        if isinstance(error, errors.UndeclaredError):
            _note_misfit(error, token, kernel)
            return _Misfit(report(error))
        return report(error)
    return None


_read = functools.lru_cache(64)(describe.read)


def run_own(token: int, description: bytes, *task: Any) -> str | None:
    """Runs a task of an array that this process made. Returns why it failed, if it did."""
    if token not in live_handles:  # this process is lent as a worker
        return run_described(token, description, *task)
    handle, inner = live_handles[token], sessions.inner_of_thread()
    kernel = handle.running.get(inner, handle.kernel)
    attempt = functools.partial(_attempt, token, lambda: kernel, errors.keep, *task)
    if (context := handle.context) is not None:
        attempt = functools.partial(context.copy().run, attempt)
    gate = handle.gate  # an inner compute runs within a task that has passed it already
    return attempt() if gate is None or inner is not None else gate(attempt)


def run_described(token: int, description: bytes, *task: Any) -> str | None:
    """The same in a worker."""
    if not description:
        return "its function has no name that a worker could offer"
    return _attempt(token, lambda: _read(description), errors.report, *task)


def run_pickled(
    token: int, argument: bytes, number: int, inputs: Sequence[Box], *rest: Any
) -> str | None:
    """The same in a worker that allows pickle."""
    from tessera.array._functions.shipping import part_count, unpack

    count = len(inputs) - part_count(argument)
    parts = [
        box[0] if type(box[0]) is memoryview else boxes.owned(box).data for box in inputs[count:]
    ]
    report = functools.partial(errors.report, with_module=True)
    # Only a function that has a watch can be corrected, so a misfit must not name the token.
    return _attempt(0, lambda: unpack(argument, parts), report, number, inputs[:count], *rest)


def run_stages(
    runner: str,
    stages: Sequence[tuple[int, bytes, str]],
    number: int,
    inputs: Sequence[Box],
    results: Sequence[Box],
    selection: Selection = (),
) -> str | None:
    """Run a task: one function, or a chain that the optimizer has fused.

    `runner` names one of the three functions above. Returns why the task failed, if it did.
    """
    helper_threads.watch()
    run: Callable[..., str | None] = globals()[runner]
    read: Sequence[Any] = inputs
    try:
        for token, argument, dtype in stages[:-1]:
            made = [Relay(dtype, results[0])]
            if (failure := run(token, argument, number, read, made, selection)) is not None:
                return failure
            read, selection = made, ()
        return run(*stages[-1][:2], number, read, results, selection)
    finally:
        for box in (*inputs, *results):  # a traceback may keep them
            box[0].release()
