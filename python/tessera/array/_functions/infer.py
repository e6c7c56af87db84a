# SPDX-License-Identifier: Apache-2.0
"""Finds out the dtype and the type of the chunks that a function makes."""

import contextlib
import inspect
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Call, Calls, ResultReference, run_all
from tessera._util.nested import mapped
from tessera.array._base.chunk_types import (
    ChunkType,
    declares_foreign,
    is_foreign,
    leading,
    meta_of,
    sample_like,
)
from tessera.array._base.dtypes import dtype_of
from tessera.array._functions.apply import Task, declared_dtype, quietly, tried
from tessera.array._functions.marshal import MaskedType, type_of


def declared_type(dtype: Any, meta: Any) -> Any:
    """Return the dtype, MaskedType or ChunkType of chunks that are like `meta`, but of `dtype`."""
    dtype, meta = dtype_of(dtype), getattr(meta, "_meta", meta)
    if declares_foreign(meta):
        return ChunkType(dtype, meta)
    if hasattr(type(meta), "mask") and isinstance(meta, np.ndarray):
        return MaskedType(dtype, type_of(meta).fill_value if meta.dtype == dtype else None)
    is_masked = isinstance(meta, type) and issubclass(meta, np.ndarray) and hasattr(meta, "mask")
    return MaskedType(dtype) if is_masked else dtype


def _type_of_sample(dtype: Any, made: Any) -> Any:
    """Python tasks can pass on a value that is no array, such as a dict of partial results."""
    is_array = (
        made is None
        or hasattr(made, "__array__")
        or isinstance(made, (int, float, complex, list, tuple, str))
    )
    return (
        declared_type(dtype, made)
        if is_array or is_foreign(made)
        else ChunkType(dtype_of(dtype), None)
    )


def _type_of_result(made: Any) -> Any:
    try:
        return type_of(made)
    except ValueError:  # a sequence of parts with different shapes
        return np.dtype(object)


def keywords_of(function: Any, *names: str) -> list[str]:
    """Those of the names that the function has as parameters."""
    try:
        return [name for name in names if name in inspect.signature(function).parameters]
    except TypeError, ValueError:
        return []


def _is_in_memory(x: Any) -> bool:
    return (isinstance(x, np.ndarray) or is_foreign(x)) and getattr(x, "ndim", 0) > 0


def _empty(x: Any) -> Any:
    return meta_of(x, x.ndim, x.dtype)


def _ones(x: Any) -> Any:
    return sample_like(_empty(x), (1,) * x.ndim)


def _zeros(x: Any) -> Any:
    ones = _ones(x)
    return np.zeros_like(ones) if isinstance(ones, np.ndarray) else ones


def _value_of(argument: Any) -> Any:
    return argument.snapshot if type(argument) is Captured else argument


def _shrunk(argument: Any, like: Callable[[Any], Any]) -> Any:
    return like(value) if _is_in_memory(value := _value_of(argument)) else argument


def _run_bare(calls: Sequence[Call], task: Task) -> list[Any]:
    return [run_all(calls, task.blocks)]


class Trial:
    """The ways in which a function can be called on samples.

    `kernel` is a partial function whose first argument is the calls of a task. With `is_told` it
    gives the function positions or lists of chunks, which Dask omits for samples. An array in memory
    among the arguments is replaced by a sample too, so that it fits the others and is not written to.
    """

    def __init__(
        self,
        kernel: partial[Any],
        inputs: Sequence[Any],
        shapes: Sequence[tuple[int, ...]] | None = None,
        *,
        is_told: bool = False,
    ) -> None:
        self.metas = [x._meta for x in inputs]
        self._shapes = shapes or [(1,) * x.ndim for x in inputs]
        self._calls: Calls = kernel.args[0]
        self._kernel = kernel
        self._is_told = is_told
        self.has_delayed = len(self._calls) > 1

    def _run(self, calls: Sequence[Call], task: Task) -> Any:
        return self._kernel.func(calls, *self._kernel.args[1:], task)

    def _run_bare(self, calls: Sequence[Call], task: Task) -> Any:
        return _run_bare(calls, task) if self._is_told else self._run(calls, task)

    def _with(self, like: Callable[[Any], Any], **keywords: Any) -> list[Call]:
        function, args, own = self._calls[-1]
        return [
            *self._calls[:-1],
            (function, tuple(_shrunk(x, like) for x in args), own | keywords),
        ]

    def _task(self) -> Task:
        return Task(0, (), list(map(sample_like, self.metas, self._shapes)))

    def on_ones(self) -> Any:
        return self._run(self._with(_ones), self._task())

    def on_zeros(self) -> Any:
        """Call it as Dask does to find a dtype."""
        return self._run_bare(self._with(_zeros), Task(0, (), list(map(_zeros, self.metas))))

    def on_empty(self) -> Any:
        """Call it as Dask does to find the type of chunks."""
        function, _, own = self._calls[-1]
        keywords = {name: _shrunk(x, _empty) for name, x in own.items()}
        keywords |= dict.fromkeys(keywords_of(function, "computing_meta"), True)
        try:
            return self._run_bare(self._with(_empty, **keywords), Task(0, (), list(self.metas)))
        except ValueError as error:
            if len(self.metas) != 1 or "zero-size array to reduction" not in str(error):
                raise
            return self.metas

    def with_whole_arguments(self) -> Any:
        return self._run(self._calls, self._task())

    def without_delayed_calls(self) -> Any:
        """Pass the delayed values themselves, which is enough if the dtype does not depend on them."""
        origins = self._calls.origins
        last = mapped(
            lambda x: origins[x.number] if type(x) is ResultReference else x, self._with(_ones)[-1]
        )
        made = self._run([last], self._task())
        if not all(isinstance(x, np.ndarray) and not x.dtype.hasobject for x in made):
            raise TypeError("the result depends on a delayed value")
        return made

    def for_dtypes(self, may_be_empty: bool) -> list[Callable[[], Any]]:
        """Return the calls that may tell the dtypes, in the order in which they are tried."""
        calls: list[Callable[[], Any]] = []
        if self.has_delayed:
            calls.append(self.without_delayed_calls)
        calls.append(self.on_ones)
        if may_be_empty:
            calls.append(self.on_empty)
        calls.append(self.on_zeros)
        if any(_is_in_memory(_value_of(x)) for x in self._calls[-1][1]):
            calls.append(self.with_whole_arguments)
        return calls


def _first_results(attempts: Sequence[Callable[[], Any]]) -> list[Any]:
    """Return the results of the first call that works, or raise the error of the first."""
    errors = []
    try:
        for attempt in attempts:
            try:
                return list(attempt())
            except Exception as error:
                errors.append(error)
        raise errors[0]
    finally:
        errors.clear()  # their tracebacks refer to this frame, and would keep the operands alive


def result_types(
    name: str, dtypes: Sequence[Any] | None, trial: Trial, *, is_cheap: bool = True
) -> list[Any]:
    """Return the types of a function's results, trying it on samples if necessary.

    Unless the function `is_cheap` and has no delayed arguments, it is tried only if `dtypes` is None.
    """
    metas = trial.metas
    are_plain = all(type(meta) is np.ndarray for meta in metas)
    if dtypes is None:
        keyword = "output_dtypes" if name == "apply_gufunc" else "dtype"
        attempts = trial.for_dtypes(name == "blockwise" or not are_plain)
        return list(map(_type_of_result, tried(name, keyword, partial(_first_results, attempts))))
    made: Sequence[Any] = ()
    is_wanted = not are_plain or any(meta.ndim for meta in metas)
    if is_wanted and is_cheap and not trial.has_delayed:
        with contextlib.suppress(Exception), quietly():  # as in Dask, it may fail on samples
            attempts = [trial.on_empty] if are_plain else [trial.on_ones, trial.on_empty]
            made = _first_results(attempts)
    if len(made) == len(dtypes):
        return list(map(_type_of_sample, dtypes, made))
    return [declared_type(dtype, None if are_plain else leading(metas)) for dtype in dtypes]


def result_type(name: str, dtype: Any, meta: Any, trial: Trial, *, is_cheap: bool = True) -> Any:
    """The same for a function with one result, and the arguments `dtype` and `meta`."""
    dtype = declared_dtype(dtype, meta)
    if dtype is not None and meta is not None:
        return declared_type(dtype, meta)
    return result_types(name, None if dtype is None else [dtype], trial, is_cheap=is_cheap)[0]
