# SPDX-License-Identifier: Apache-2.0
"""Runs all tasks of a grid, keeps their results, and finds the array that those really are.

On a cluster the results stay on the workers. In this process, the first 256 MiB stay in memory, and
the rest goes to a temporary file.
"""

import contextlib
import itertools
import operator
import os
import pickle
import tempfile
import threading
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple, NoReturn

import numpy as np

from tessera._graph.collections import with_arrays_changed
from tessera._graph.delayed import Delayed, _itself
from tessera._graph.plan import persisted
from tessera._graph.reuse.memo import holding
from tessera._graph.reuse.result_log import size_of
from tessera._graph.scheduling import Scheduling
from tessera._graph.task_graph import Constant
from tessera._graph.tasks import task
from tessera._runtime import settings
from tessera._runtime.tickets import Promise
from tessera._serialize.identity import unique_key
from tessera.array._base.chunk_types import is_foreign, is_frame, is_masked_array, leading, meta_of
from tessera.array._base.chunks import is_unknown
from tessera.array._base.dtypes import can_replace, cast_exactly
from tessera.array._functions.execution import converted
from tessera.array._grid.arrays import Backing, array_of, is_dense
from tessera.array._grid.grid import Grid, listed

MEMORY_BYTES_MAX = 2**28


class _Shelf:
    """Keeps results in this process. On a worker it does nothing, since the worker keeps them."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._file: Any = None
        self._room = MEMORY_BYTES_MAX

    def __reduce__(self) -> tuple[Any, ...]:
        return operator.getitem, ([_itself], 0)

    def __call__(self, value: Any) -> Any:
        with self._lock:
            self._room -= size_of(value) or 0
            if self._room >= 0 or not isinstance(value, np.ndarray) or value.dtype.hasobject:
                return value
            if self._file is None:  # it is closed when the last result in it is dropped
                self._file = tempfile.TemporaryFile(dir=settings.temporary_directory())  # noqa: SIM115
            start = self._file.tell()
            pickle.dump(value, self._file, pickle.HIGHEST_PROTOCOL)
            self._file.flush()
            return _Stored(self._file, start, self._file.tell() - start)


class _Stored:
    """A result in the file of a shelf. It is pickled as a function that returns the result."""

    def __init__(self, file: Any, start: int, size: int) -> None:
        self._file, self._start, self._size = file, start, size

    def __call__(self) -> Any:
        data = memoryview(bytearray(self._size))
        done = 0
        while done < self._size:
            done += os.preadv(self._file.fileno(), [data[done:]], self._start + done)
        return pickle.loads(data)

    def __reduce__(self) -> tuple[Any, ...]:
        return Constant, (self(),)


class _Form(NamedTuple):
    """What a chunk is. It has no shape if it is no array, and a meta only if that is special."""

    shape: tuple[int, ...] | None
    dtype: Any = None  # unless it is simply converted to the declared one
    meta: Any = None
    rows: int | None = None  # of a data frame or a series


def _form_of(value: Any, ndim: int, dtype: Any) -> _Form:
    if not is_frame(value):
        return _form_of_array(value, ndim, dtype)
    form = _form_of_array(value, ndim, dtype) if value.ndim == ndim else _Form(None)
    return form._replace(rows=len(value))


def _form_of_array(value: Any, ndim: int, dtype: Any) -> _Form:
    if is_foreign(value):
        return _Form(value.shape, None, meta_of(value, ndim, dtype))
    try:
        chunk = np.asanyarray(converted(value))
    except TypeError, ValueError:  # such as a list of arrays with different shapes
        return _Form(None)
    is_array = isinstance(value, np.ndarray)
    if chunk.dtype.hasobject or (chunk.dtype.kind in "SU") != (dtype.kind in "SU"):
        return _Form(chunk.shape, object) if is_array and chunk.dtype.hasobject else _Form(None)
    is_typed = chunk.size > 0 and can_replace(getattr(value, "dtype", None), dtype)
    is_kept = is_typed or cast_exactly(np.asarray(chunk), dtype) is None
    meta = meta_of(chunk, ndim, chunk.dtype) if is_masked_array(chunk) else None
    return _Form(chunk.shape, chunk.dtype if is_kept else None, meta)


def _as_list(*values: Any) -> list[Any]:
    return list(values)


def _shape_of(form: _Form, declared: tuple[Any, ...], is_only: bool) -> tuple[int, ...]:
    """Axes of length 1 may be missing or superfluous.

    Other axes may be missing only where that cannot be a loss: in a single number, in the only
    chunk, and in front of sizes that were not declared.
    """
    found = form.shape
    if found is None and form.rows is not None and declared:
        return form.rows, *(1 if is_unknown((n,)) else n for n in declared[1:])
    if found is None and is_unknown(declared):
        raise TypeError("a function on chunks returned no array where an unknown size was declared")
    if found is None or [n for n in found if n != 1] == [n for n in declared if n != 1]:
        return declared
    if len(found) > len(declared):
        raise ValueError(
            f"a function returned a chunk of shape {found} where {len(declared)} axes were "
            "declared; declare the new axes with new_axis="
        )
    if 0 < len(found) < len(declared) and not (is_only or is_unknown(declared)):
        raise ValueError(
            f"a function returned a chunk of shape {found} where {declared} was declared; declare "
            "the axes that it removes with drop_axis=, or check that it returns all of its data"
        )
    return (1,) * (len(declared) - len(found)) + found


def _chunks_of(grid: Grid, forms: Sequence[_Form]) -> tuple[tuple[int, ...], ...]:
    pairs = zip(forms, itertools.product(*grid.chunks), strict=True)
    shapes = np.array([_shape_of(*pair, len(forms) == 1) for pair in pairs], np.int64)
    found = []
    for axis, count in enumerate(grid.numblocks):
        sizes = np.moveaxis(shapes[:, axis].reshape(grid.numblocks), axis, 0).reshape(count, -1)
        if (sizes != sizes[:, :1]).any():
            raise ValueError(
                "a function returned chunks that cannot be joined: neighbouring chunks have "
                f"lengths from {sizes.min()} to {sizes.max()} along axis {axis}"
            )
        found.append(tuple(sizes[:, 0].tolist()))
    return tuple(found)


class _Unjoinable(Backing):
    """Chunks that other tasks can read, but that do not form an array."""

    error: ValueError

    def whole(self, *, as_array: bool = False) -> NoReturn:
        raise self.error


class Measurement:
    """`tasks` must be computed with their results kept, and those passed to `array`.

    `known` has the chunks that an earlier attempt has made, by their numbers.
    """

    def __init__(self, grid: Grid, known: Mapping[Any, Any]) -> None:
        self._grid, name, shelf = grid, unique_key(), _Shelf()
        blocks = [holding(known[i]) if i in known else x for i, x in enumerate(grid.blocks())]
        details = grid.ndim, grid.dtype
        forms = [task((name, "form", i), _form_of, x, *details) for i, x in enumerate(blocks)]
        kept = [task((name, i), shelf, x) for i, x in enumerate(blocks)]
        self.tasks = [*kept, task(name, _as_list, *forms)]

    def _dtype_of(self, forms: Sequence[_Form]) -> Any:
        declared = self._grid.dtype
        filled = (form for form in forms if form.dtype is not None or 0 not in (form.shape or ()))
        found = {declared if form.dtype is None else form.dtype for form in filled}
        if found - {declared}:
            with contextlib.suppress(TypeError):  # the compute then says what does not fit
                return np.result_type(*found)
        return declared

    def array(self, results: Iterator[Any], how: Scheduling, is_lasting: bool) -> Any:
        """Return the array. If it `is_lasting`, dense chunks move into the engine."""
        grid, blocks = self._grid, list[Delayed]()
        for old, result in zip(grid.blocks(), results, strict=False):
            blocks.append(
                task(unique_key(), result) if type(result) is _Stored else holding(result)
            )
            how.memo.known[old._identity] = blocks[-1]
        forms = last._value() if isinstance(last := next(results), Promise) else last
        dtype = self._dtype_of(forms)
        meta = leading([*(form.meta for form in forms if form.meta is not None), grid.meta])
        try:
            made = listed(_chunks_of(grid, forms), dtype, meta, blocks)
        except ValueError as error:
            if not grid.is_sized:
                raise
            x = array_of(made := listed(grid.chunks, dtype, meta, blocks), is_certain=True)
            x._alternative = _Unjoinable(made)
            x._alternative.error = error.with_traceback(None)
            return x
        if not is_dense(made) or any(form.shape is None for form in forms):
            return array_of(made, is_certain=True)._as_tasks().declared()
        if 0 in made.shape:  # the engine has a single chunk on an empty axis
            chunks = [sizes if any(sizes) else (0,) for sizes in made.chunks]
            made = Grid(chunks, dtype, meta, made.block, [made])
        x = array_of(made, is_certain=True)
        if all(form.rows is not None for form in forms):  # whose labels only the tasks have
            return x
        x._alternative = None
        return with_arrays_changed(lambda part: persisted([part], how)[0], x) if is_lasting else x
