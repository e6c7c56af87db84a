# SPDX-License-Identifier: Apache-2.0
"""Expressions whose chunks are the results of delayed calls.

Such an expression is one function without inputs. Before it is computed, staging finds the calls
that are needed, and replaces the function by one of the arrays that are made here.
"""

import copy
import functools
import itertools
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.delayed import Delayed
from tessera._graph.expressions import Layout, Source
from tessera._graph.feeds import Misfit, parts_of_box
from tessera._graph.tasks import Block
from tessera._runtime.errors import UndeclaredError
from tessera._serialize import pickling
from tessera.array._base.chunks import Sizes
from tessera.array._base.dtypes import DtypeCheck
from tessera.array._functions import marshal
from tessera.array._functions.apply import Result, Task, apply
from tessera.array._functions.execution import check_dense, checked
from tessera.array._functions.watched import unwatched

Shape = tuple[int, ...]


class ChunkForm:
    """How the engine holds the chunks of a source: as one or two arrays of numbers."""

    key = ""  # as in the journals of earlier releases
    _expected: DtypeCheck | None = None

    def __init__(self, key: str, kind: Any, ndim: int) -> None:
        self.key, self.ndim, self._form = key, ndim, marshal._form(kind)
        self._dtype = marshal.plain_type(kind)
        self._is_plain = self._form[0] is None and not self._form[1]
        declared = marshal._declared(kind, ())
        self.results = [(np.dtype(dtype), tuple(map(sum, inner))) for dtype, inner in declared]

    def in_compute(self, memo: Any) -> ChunkForm:
        """Return the form for a compute, which may adopt the dtype of the chunks."""
        checks = memo.checks_of(self.key)
        if [one.dtype for one in checks] != [self._dtype]:
            return self
        made = copy.copy(self)
        made._expected = checks[0]
        return made

    def declared(self, chunks: Sizes) -> list[Result]:
        return [(dtype, (*chunks, *zip(inner))) for dtype, inner in self.results]

    def zeros(self, shape: Shape) -> list[Any]:
        return [np.zeros(shape + inner, dtype) for dtype, inner in self.results]

    def parts(self, value: Any, shape: Shape) -> list[Any]:
        """Check the result of a task, and return its arrays."""
        try:
            return self._parts(value, shape)
        except UndeclaredError as error:
            error.function = self.key
            raise

    def _parts(self, value: Any, shape: Shape) -> list[Any]:
        if self._expected is not None:
            self._expected.check(value)
        if self._is_plain:
            return [checked(value, shape, self.results[0][0])]
        check_dense(value)
        pairs = zip(marshal._packed(value, self._form), self.results, strict=True)
        return [checked(part, shape + inner, dtype) for part, (dtype, inner) in pairs]

    def _collect(self, chunks: Sizes, *values: Any) -> list[Any]:
        """Return the arrays of a box of chunks, given the results of their tasks in C order."""
        wholes = self.zeros(tuple(map(sum, chunks)))
        ends = (itertools.pairwise([0, *itertools.accumulate(sizes)]) for sizes in chunks)
        regions = itertools.product(*(itertools.starmap(slice, pairs) for pairs in ends))
        for value, shape, region in zip(values, itertools.product(*chunks), regions, strict=True):
            for number, part in enumerate(self.parts(value, shape)):
                wholes[number][region] = part
        return wholes

    def _collect_on_worker(self, chunks: Sizes, *values: Any) -> Any:
        """The same, but results that do not fit are returned, since nothing else has them."""
        try:
            return self._collect(chunks, *values)
        except UndeclaredError as error:
            return Misfit(error.with_traceback(None), values)

    def _chunk_of_box(self, number: int, region: tuple[slice, ...], box: Any) -> Any:
        """Return the result of one of the tasks that a box was collected from."""
        if type(box) is Misfit:
            return box.values[number]
        return marshal._unpacked((part[(*region, ...)].copy() for part in box), self._form, False)


class TaskSource(Source):
    """The kernel of `from_tasks`. It is called only by a compute that was not staged."""

    __name__ = "tasks"
    tasks_per_chunk: float = 1

    def __init__(self, name: str, block: Block, chunks: Sizes, kind: Any) -> None:
        self._name, self._block, self._chunks = name, block, chunks
        self.form, self._itemsize = (
            ChunkForm(name, kind, len(chunks)),
            marshal.plain_type(kind).itemsize,
        )

    @functools.cached_property
    def layout(self) -> Layout:
        return Layout(self._chunks)

    @property
    def chunk_bytes(self) -> int:
        return self.layout.size_max * self._itemsize

    def task(self, number: int) -> Delayed:
        return self._block(self.layout.index(number))

    def as_function(
        self, chunk: Callable[..., Any], memo: Any, numbers: Iterable[int], inputs: Sequence[Any]
    ) -> list[Any]:
        kernel = partial(tasks, self.form.in_compute(memo), chunk, set(numbers))
        return marshal.apply(kernel, inputs, self.form.declared(self._chunks))

    def unpickled(self, data: Any, shape: Shape) -> list[Any]:
        return apply(_unpickled, [data.rechunk(-1)], self.form.declared(tuple(zip(shape))))

    def handed_over(self, parts: list[Any]) -> list[Any]:
        return apply(lambda _: parts, [], [(x.dtype, tuple(zip(x.shape))) for x in parts])

    def __call__(self, task: Task) -> list[Any]:
        return [self.task(task.number).compute(scheduler="sync")]

    def __dask_tokenize__(self) -> str:
        return self._name


def from_tasks(
    name: str, block: Block, chunks: Sizes, kind: Any, tasks_per_chunk: float = 1
) -> Any:
    """Return an array whose chunk `index` is the result of `block(index)`.

    `kind` is a dtype of fixed size or a MaskedType. `name` identifies the calls in tokens.
    """
    source = TaskSource(name, block, chunks, kind)
    source.tasks_per_chunk = tasks_per_chunk
    return marshal.apply(source, [], [(kind, chunks)])[0]


@unwatched
def tasks(form: ChunkForm, chunk: Callable[..., Any], numbers: set[int], task: Task) -> list[Any]:
    """The kernel of `TaskSource.as_function`, whose name plans show."""
    shape = tuple(part.stop - part.start for part in task.region[: form.ndim])
    if task.number not in numbers:  # this plan reads it, but uses no element
        return form.zeros(shape)
    return form.parts(chunk(task.number, *task.blocks), shape)


@unwatched
def _unpickled(task: Task) -> Any:
    return parts_of_box(pickling.loads(memoryview(task.blocks[0]), is_own=True))
