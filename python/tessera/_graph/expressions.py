# SPDX-License-Identifier: Apache-2.0
"""What staging needs to know about expressions, and how it replaces parts of them."""

import abc
import itertools
import math
import operator
import weakref
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.scheduling import Scheduling, without_passes
from tessera._runtime import limits
from tessera._runtime.chunk_sizes import packed_sizes
from tessera._runtime.errors import FormatError
from tessera._runtime.sessions import current

TARGET, TOKEN, CHUNK, CHUNK_COUNT, COST, IS_REPEATED = range(6)  # as in tess_planned_task

Box = tuple[range, ...]  # of chunk indices


class Handle(bytearray):
    """Stands for a Python function in expressions (array/_functions/execution.py)."""

    results: Sequence[Any] = ()  # the dtype and the chunks of each
    reads: Any = None  # of its translation, if the last plan has one (reuse/translations.py)
    translations: Any = None  # of the plan that is running
    remark = ""  # whether the last plan has translated the function, or why not
    strict_checks: Any = None  # which keeps its entry in `uncorrectable` alive
    retries: int | None = None  # of its annotation

    def __init__(self) -> None:
        super().__init__(8)  # the number of its current version (reuse/versions.py)
        self.versions: dict[int, Any] = {}  # by their numbers

    def task_keys(self) -> Iterator[Hashable]:
        """Yield keys in Dask's form for its tasks, for a function that chooses their retries."""
        return iter(())

    @property
    def files(self) -> Sequence[str]:
        """The local files that it reads again in each plan, in whichever version it finds."""
        return ()

    def has_changed_files(self) -> bool:
        """Whether a file that the engine reads in its place has changed since the last plan."""
        return False

    def switch_reader(self, error: FormatError) -> bool:
        """Let another library read what the engine reads in its place. Returns whether that is new."""
        return False

    def stand_in(self, result: Any) -> Any:
        """Return a function without inputs that is declared like a result, and is only planned."""
        raise NotImplementedError

    def tap(self, receive: Callable[..., bytes | None], inputs: Sequence[Any], size: int) -> Any:
        """Return `size` bytes for each chunk of the inputs: `receive(number, blocks)`, then zeros.

        They lie along the last axis.
        """
        raise NotImplementedError

    def applied_to(self, inputs: Sequence[Any]) -> list[Any]:
        """Return the results of the function for other inputs with the same numbers of chunks."""
        raise NotImplementedError


class Source(abc.ABC):
    """A kernel whose chunks are the results of Python tasks (array/_functions/from_tasks.py)."""

    @abc.abstractmethod
    def as_function(
        self, chunk: Callable[..., Any], memo: Any, numbers: Iterable[int], inputs: Sequence[Any]
    ) -> list[Any]:
        """Return its arrays, if the tasks with these numbers give `chunk(number, *blocks)`."""

    @abc.abstractmethod
    def unpickled(self, data: Any, shape: tuple[int, ...]) -> list[Any]:
        """Return the arrays of a box of chunks whose pickle is an array of bytes on the workers."""

    @abc.abstractmethod
    def handed_over(self, parts: list[Any]) -> list[Any]:
        """Return arrays that refer only to the list `parts`, which may be cleared once they persist."""


live_handles = weakref.WeakValueDictionary[int, Any]()  # by their tokens
with_delayed_calls = weakref.WeakValueDictionary[int, Handle]()  # by their tokens

# Readers that depend on which chunks a plan needs, by the tokens of the functions that they replace.
# Each has a method `reading(numbers)`, which returns a context for the plan.
choosing_readers = weakref.WeakValueDictionary[int, Any]()

# The checks of functions whose dtypes not all readers can adopt, by the keys of those functions.
uncorrectable = weakref.WeakValueDictionary[str | None, Sequence[Any]]()


def handles_of(arrays: Sequence[Any], how: Scheduling) -> list[Any]:
    """Return the handles of the Python functions that the arrays call."""
    found = _core.lenders(how.session, tuple(arrays)) if arrays else []
    return [x for x in found if isinstance(x, Handle)]


class PlannedTasks(NamedTuple):
    """The tasks of Python functions in a plan, with one row for each."""

    rows: Any
    target_count: int
    repeated_share: float  # the work of the engine that is repeated, relative to the rest

    def by_function(self, handles: Sequence[Any]) -> Iterator[tuple[Any, Any]]:
        """Yield each handle with its rows. Reads that the optimizer has narrowed are left out."""
        rows = self.rows[np.argsort(self.rows[:, TOKEN], kind="stable")]
        tokens = rows[:, TOKEN].copy()
        for handle in handles:
            own = rows[slice(*tokens.searchsorted([handle.token, handle.token + 1]))]
            yield handle, own[own[:, CHUNK_COUNT] == handle.task_count]


def planned_tasks(arrays: Sequence[Any], how: Scheduling, limit: int = 0) -> PlannedTasks | None:
    """Plan arrays without running them. `limit` and the rows are those of tess_visit_tasks()."""
    unfused, session = (*how.disabled, "calls"), how.session
    found = without_passes(unfused, session, _core.planned_tasks, session, tuple(arrays), limit)
    if found is None:
        return None
    rows = np.frombuffer(found[0], np.int64).reshape(-1, IS_REPEATED + 1)
    return PlannedTasks(rows, found[1], found[3] / max(found[2], 1))


def _check_task_count(arrays: Sequence[Any], handle: Any, how: Scheduling) -> None:
    """Refuse a compute that needs too many tasks of a source, without listing them."""
    each = handle.source.tasks_per_chunk if handle.source else 1
    if handle.task_count * each > limits.CHUNK_OBJECTS_MAX:
        unfused, session = (*how.disabled, "calls"), how.session
        asked = session, tuple(arrays), handle.token
        least = without_passes(unfused, session, _core.least_tasks, *asked)
        limits.check_chunk_objects(
            "compute", each * (handle.task_count if least is None else least)
        )


def needed_chunks(
    arrays: Sequence[Any], handles: Sequence[Any], how: Scheduling
) -> dict[int, list[int]]:
    """Return the chunks that the arrays need of each function, by its token, in order of use."""
    counted = [part for x in arrays for part in (_core.selection_operands(x) or [x])[:2]]
    for handle in handles:
        _check_task_count(counted, handle, how)
    if (tasks := planned_tasks(counted, how)) is None:
        return {handle.token: list(range(handle.task_count)) for handle in handles}
    return {one.token: rows[:, CHUNK].tolist() for one, rows in tasks.by_function(handles)}


def substituted(
    arrays: Sequence[Any], substitute: Callable[[Any, int, Any], Any], how: Scheduling
) -> list[Any]:
    """Return the arrays with `substitute(handle, number, result)` for the results of functions.

    A result stays if that is None.
    """
    own = tuple(map(_core.alias, arrays))
    pairs: list[Any] = []
    for handle, number, result in _core.function_results(how.session, own) if own else ():
        other = substitute(handle, number, result) if hasattr(handle, "kernel") else None
        pairs += [] if other is None else [result, other]
    if not pairs:
        return list(arrays)
    return list(_core.substituted(how.session, (*own, *pairs), len(own)))


def with_pairs(
    arrays: Sequence[Any], pairs: Iterable[tuple[Any, Any]], how: Scheduling
) -> Sequence[Any]:
    """Return the arrays with the second array of each pair in place of the first."""
    flat = [x for pair in pairs for x in pair]
    if not flat or not arrays:
        return arrays
    return list(_core.substituted(how.session, (*map(_core.alias, arrays), *flat), len(arrays)))


def substituted_throughout(
    arrays: Sequence[Any], substitute: Callable[[Any, int, Any], Any], how: Scheduling
) -> list[Any]:
    """The same, but also for the functions inside the substitutes."""
    while True:
        made = substituted(arrays, substitute, how)
        if all(map(operator.is_, made, arrays)):
            return made
        arrays = made


def packed(chunks: Sequence[Sequence[int]]) -> tuple[bytes, ...]:
    """Return chunks of these sizes in the form that the extension takes."""
    return tuple(map(packed_sizes, chunks))


def lent(data: Any, dtype: str, chunks: Sequence[Sequence[int]]) -> Any:
    """Return an array that reads the memory of a NumPy array."""
    return _core.from_buffer(current(), data, dtype, packed(chunks))


def zeros(chunks: Sequence[Sequence[int]], dtype: Any) -> Any:
    """Return an array of zeros, for a dtype of the engine."""
    return _core.full(current(), tuple(map(sum, chunks)), packed(chunks), dtype.name, 0)


def in_form_of(result: Any, x: Any) -> Any:
    """Return `x` as a substitute for the result of a function. None stays None.

    The planner treats it like that result, so the bits of a compute do not depend on the feed.
    """
    form = result.dtype.name, result.shape, packed(result.chunks)
    return None if x is None else _core.apply(None, 0, b"", x, (x,), (form,), 0, ())[0]


def without_origin(x: Any) -> Any:
    """Return a new handle of an expression, which is neither corrected nor made by Python tasks."""
    return _core.annotated(x, x._encoded, _core.annotated(x).ndim > x.ndim)


class Layout:
    """Where the chunks of an array are."""

    def __init__(self, chunks: Sequence[Sequence[int]]) -> None:
        self.chunks, self.counts = chunks, tuple(map(len, chunks))
        self._borders = [[0, *itertools.accumulate(sizes)] for sizes in chunks]
        self.size_max = math.prod(map(max, chunks))

    def number(self, index: Sequence[int]) -> int:
        found = 0
        for i, count in zip(index, self.counts, strict=True):
            found = found * count + i
        return found

    def index(self, number: int) -> tuple[int, ...]:
        found: tuple[int, ...] = ()
        for count in reversed(self.counts):
            found, number = (number % count, *found), number // count
        return found

    def region(self, index: Sequence[int]) -> tuple[slice, ...]:
        return tuple([slice(at[i], at[i + 1]) for at, i in zip(self._borders, index, strict=True)])

    def region_of_box(self, box: Box) -> tuple[slice, ...]:
        pairs = zip(self._borders, box, strict=True)
        return tuple(slice(at[span.start], at[span.stop]) for at, span in pairs)

    def chunks_of_box(self, box: Box) -> tuple[Any, ...]:
        pairs = zip(self.chunks, box, strict=True)
        return tuple(sizes[span.start : span.stop] for sizes, span in pairs)


def _joined(tree: Any, axis: int, piece: Callable[[Box], Any]) -> Any:
    if type(tree) is not list:
        return piece(tree)
    return _core.routines.concatenate([_joined(part, axis + 1, piece) for part in tree], axis)


class Cover:
    """Boxes of at most `count_max` chunks that cover exactly the given chunks of an array."""

    def __init__(self, layout: Layout, numbers: Any, count_max: int) -> None:
        self.layout, self._count_max = layout, count_max
        self.boxes: list[Box] = []
        mask = np.zeros(layout.counts, bool)
        mask.reshape(-1)[list(numbers)] = True
        self._tree = self._divided(mask, tuple(map(range, layout.counts)), 0)

    def _divided(self, mask: Any, box: Box, axis: int) -> Any:
        """Return a box, or a list of the parts of the box along `axis`."""
        if not mask.any():
            return box
        if mask.size <= self._count_max and mask.all():
            self.boxes.append(box)
            return box
        rows = np.moveaxis(mask, axis, 0).reshape(mask.shape[axis], -1)
        ends = [0, *(np.flatnonzero((rows[1:] != rows[:-1]).any(axis=1)) + 1).tolist(), len(rows)]
        parts = []
        for start, stop in itertools.pairwise(ends):
            step = max(1, self._count_max // rows.shape[1]) if rows[start].any() else stop - start
            for first in range(start, stop, step):
                span = range(first, min(first + step, stop))
                part = (*box[:axis], span, *box[axis + 1 :])
                parts.append(self._divided(mask.take(span, axis), part, axis + 1))
        return parts

    def joined(
        self, pieces: Sequence[Any], dtype: Any, inner: tuple[int, ...] = (), rest: Any = None
    ) -> Any:
        """Join an array for each box, with parts of `rest` or else zeros between them.

        `inner` is further, whole axes.
        """
        by_box: Mapping[Box, Any] = dict(zip(self.boxes, pieces, strict=True))
        whole = tuple((size,) for size in inner)

        def piece(box: Box) -> Any:
            chunks = self.layout.chunks_of_box(box) + whole
            if box in by_box:
                return by_box[box].rechunk(chunks)
            if rest is not None:
                return rest[self.layout.region_of_box(box)].rechunk(chunks)
            if dtype.kind in "biufc":
                return zeros(chunks, dtype)
            shape = tuple(map(sum, chunks))  # times and strings have no dtype in the engine
            return pieces[0].__array_namespace__().zeros(shape, dtype=dtype).rechunk(chunks)

        return _joined(self._tree, 0, piece).rechunk((*self.layout.chunks, *whole))
