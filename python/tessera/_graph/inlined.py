# SPDX-License-Identifier: Apache-2.0
"""Expressions whose chunks are computed one by one, inside Python tasks.

Such a chunk is an ordinary task, whose inputs are the tasks that the expression reads. It runs in a
session of its own thread, so it can run anywhere: on a worker, or inside a task of the engine.
"""

import contextvars
import zlib
from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.expressions import lent
from tessera._graph.scheduling import Scheduling
from tessera._runtime import sessions
from tessera._util import hooks
from tessera._util.thresholds import threshold

# of the persisted arrays, or on a cluster of all data, in an expression
COPIED_BYTES_MAX = threshold(2**20)

Inputs = dict[tuple[int, int], Any]  # the results of tasks, by the token of a source and a chunk


def _lent_memory(x: Any, lender: Any) -> Any:
    """Return the NumPy array whose memory the source `x` reads, or None."""
    if not isinstance(lender, np.ndarray):
        return None
    data = lender[..., None].view(lender.real.dtype) if lender.dtype.kind == "c" else lender
    return data if (data.shape, data.itemsize) == (x.shape, x.itemsize) else None


def _given_chunk(inputs: Inputs, token: int, form: Any, task: Any) -> Any:
    shape = tuple(part.stop - part.start for part in task.region[: form.ndim])
    if (token, task.number) not in inputs:  # the plan of a slice reads it, but uses no element
        return form.zeros(shape)
    return form.parts(inputs[token, task.number], shape)


class _Instance:
    """The expression in the session of one thread."""

    def __init__(self, words: bytes, sources: Sequence[Any], encoding: Any) -> None:
        handle_for = hooks.FunctionHandle  # first, since it loads the class of arrays
        self.inputs: Inputs = {}
        self.handles: list[Any] = []
        arrays, tags = [], []
        for what, *details in sources:
            if what == "data":
                arrays.append(lent(*details))
                tags.append(0)
                continue
            kernel = partial(_given_chunk, self.inputs, *details) if what == "tasks" else details[0]
            self.handles.append(handle := handle_for(kernel, 0, is_source=False))
            handle.annotate(details[1] if what == "function" and len(details) > 1 else None)
            arrays.append(_core.from_buffer(sessions.current(), handle, "uint8", (-1,)))
            tags.append(handle.token)
        numbers = memoryview(zlib.decompress(words)).cast("q").tolist()
        made = _core.routines.expression_read(numbers, arrays, tags)
        self.array = _core.annotated(made, *encoding)


class InlinedExpression:
    """A function that computes a region of an expression. It holds no array of a session."""

    def __init__(self, words: bytes, sources: Sequence[Any], encoding: Any) -> None:
        self._definition = words, sources, encoding
        self._instances: dict[_core.Session, _Instance] = {}

    def __reduce__(self) -> tuple[Any, ...]:
        return InlinedExpression, self._definition

    def _compute(self, region: tuple[slice, ...], inputs: Inputs) -> Any:
        if (session := sessions.current()) not in self._instances:
            self._instances[session] = _Instance(*self._definition)
        instance = self._instances[session]
        for handle in instance.handles:
            handle.context = contextvars.copy_context()
        part = instance.array[region]
        out = np.empty(part.shape, part.dtype)
        instance.inputs.update(inputs)
        try:
            _core.compute(session, (part,), (out,), None)
        finally:
            instance.inputs.clear()
        return out

    def __call__(self, region: tuple[slice, ...], keys: Sequence[Any], *values: Any) -> Any:
        """Compute the region. Values beyond those for `keys` only had to exist first."""
        inputs = dict(zip(keys, values, strict=False))
        return _core.run_called_back(partial(self._compute, region, inputs))


def inlined(x: Any, how: Scheduling) -> InlinedExpression | None:
    """Return the function for the chunks of `x`, or None if it would have to copy much data."""
    stored = _core.annotated(x)
    words, found = _core.write_expression(stored)
    sources: list[Any] = []
    copied = 0
    for one, lender in found:
        if hasattr(lender, "kernel"):
            own = lender.source and ("tasks", lender.token, lender.source.form.in_compute(how.memo))
            sources.append(own or ("function", lender.watched_by(how.memo), lender.retries))
            continue
        data = _lent_memory(one, lender)
        copied += one.nbytes if data is None or not sessions.is_local(how.session) else 0
        if copied > COPIED_BYTES_MAX:
            return None
        if data is None:
            data = np.empty(one.shape, one.dtype)
            _core.compute(how.session, (one,), (data,), None)
        sources.append(("data", data, one.dtype_name, one.chunks))
    return InlinedExpression(zlib.compress(words, 1), sources, (x._encoded, stored.ndim > x.ndim))
