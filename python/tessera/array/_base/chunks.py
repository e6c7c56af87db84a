# SPDX-License-Identifier: Apache-2.0
"""Shapes and chunks as Dask's users write them, brought to the form that the extension takes: for
each axis a step (-1: the whole axis, 0: the library's choice), or the sizes as int64 in bytes."""

import contextlib
import math
import operator
import re
from array import array
from collections.abc import Hashable, Iterable, Mapping, Sequence
from itertools import accumulate, pairwise
from typing import Any, SupportsIndex

import numpy as np

from tessera import _core, config
from tessera._graph.expressions import packed as packed
from tessera._graph.layout.parts import follows_dask
from tessera._runtime.chunk_sizes import axis_for_engine, closed_form, largest, regular_sizes, total
from tessera._util.thresholds import threshold
from tessera.array._base import auto_chunks
from tessera.utils import parse_bytes

# Entries are Any, since mypy infers `object` for a list or a dict such as {0: "auto", 1: -1}.
Chunks = (
    SupportsIndex | float | str | Sequence[Any] | Mapping[Any, Any] | np.ndarray[Any, Any] | None
)
Size = SupportsIndex | float | Sequence[SupportsIndex | float] | np.ndarray[Any, Any]
Axes = SupportsIndex | Sequence[SupportsIndex]
AxisChunks = tuple[int | bytes, ...]
Sizes = tuple[tuple[int, ...], ...]  # of all chunks on each axis
Chunking = dict[Hashable, tuple[int, ...]]  # the chunks of axes, by their labels

AUTO_BYTES = threshold(2**24, least=16)
NDIM_MAX = 16  # TESS_NDIM_MAX
WHOLE = -1
AUTO = 0


def shape_of(size: Any) -> tuple[int, ...]:
    """A shape from a size: an int is an array of one axis, None a single element."""
    if size is None:
        return ()
    if isinstance(size, np.ndarray):
        size = size.tolist()
    if isinstance(size, Sequence):
        return tuple(operator.index(n) for n in size)
    return (operator.index(size),)


def sizes_of(size: Any) -> tuple[int, ...]:
    """The shape of a new array, whose sizes may be written as 1e6."""
    if isinstance(size, np.ndarray):
        size = size.tolist()
    if size is None:
        size = ()
    given = size if isinstance(size, Sequence) else (size,)
    return tuple(_whole(n, "shape") for n in given)


def _bytes_of(text: str) -> int:
    with contextlib.suppress(ValueError, OverflowError):
        if re.match(r"\s*[\d.]", text):
            return parse_bytes(text)
    raise ValueError(f"chunks: {text!r} is neither 'auto' nor a size such as '16MiB'")


def axes_in(axes: Any, ndim: int, what: str) -> tuple[int, ...]:
    """An axis, several or None as numbers from 0, each once."""
    given = shape_of(axes)
    for axis in given:
        if not -ndim <= axis < ndim:
            raise np.exceptions.AxisError(axis, ndim, what)
    found = tuple(axis % ndim for axis in given)
    if len(set(found)) < len(found):
        raise ValueError(f"{what}: an axis is named twice in {given}")
    return found


def is_unknown(sizes: Iterable[Any]) -> bool:
    """Whether one of some sizes is NaN, which stands for a size that is not known."""
    if type(sizes) is tuple and closed_form(sizes):
        return False
    return any(size != size for size in sizes)


class UnknownSizes(tuple[Any, ...]):
    """NaN for each chunk of an axis. Axes with equal causes have equal sizes."""

    cause: Hashable

    @classmethod
    def of(cls, count: int, cause: Hashable) -> UnknownSizes:
        made = cls([np.nan] * count)
        made.cause = cause
        return made


def at_least(sizes: Sequence[int], least: int) -> tuple[int, ...]:
    """Return the chunks that Dask makes for a depth of `least`.

    A short chunk takes what it lacks from the one before, or joins it if that has too little to spare.
    """
    if min(sizes) >= least or is_unknown(sizes):
        return tuple(sizes)
    found, is_open = [0], True  # a short chunk closes the one that it has joined, once that is long
    for size in sizes:
        if not is_open or size >= least <= found[-1]:
            found.append(size)
        elif size < least < (rest := found[-1] + size - least):
            found[-1:] = rest, least
        else:
            found[-1] += size
        is_open = size >= least or found[-1] < least
    return tuple(found if found[-1] >= least else [*found[:-2], sum(found[-2:])])


def grid_sizes(sizes: Iterable[Any]) -> tuple[Any, ...]:
    """Return the sizes of the chunks along an axis as integers and NaN."""
    if type(sizes) is UnknownSizes or (type(sizes) is tuple and closed_form(sizes)):
        return sizes
    return tuple(np.nan if size != size else int(size) for size in sizes)


def _whole(number: Any, what: str = "chunks") -> int:
    """A size that may be written as 1e6."""
    if not isinstance(number, (float, np.floating)):
        return operator.index(number)
    if not float(number).is_integer():
        raise ValueError(f"{what}: {number} is not a whole number")
    return int(number)


def _axis(chunks: Any, size: int) -> Any:
    """A text as it is, the sizes, or a step of 1 at least."""
    if isinstance(chunks, str):
        return chunks
    if isinstance(chunks, (tuple, list)) and (closed_form(chunks) or {*map(type, chunks)} == {int}):
        return tuple(chunks)
    if isinstance(chunks, (tuple, list, np.ndarray)):
        return tuple(map(_whole, chunks))
    step = WHOLE if chunks is None else _whole(chunks)
    if step < WHOLE or (step == 0 and size != 0):
        raise ValueError(f"chunks: {step} is not a valid chunk size for an axis of length {size}")
    return step if step > 0 else max(1, size)


def _by_axes(chunks: Any, shape: tuple[int, ...]) -> list[Any]:
    if isinstance(chunks, np.ndarray):
        chunks = chunks.tolist()
    if isinstance(chunks, (tuple, list)):
        parts = list(chunks)
        if len(shape) == 1 and len(parts) > 1 and not isinstance(parts[0], Sequence):
            parts = [parts]
        elif (not parts and not any(shape)) or (not shape and len(parts) == 1):
            parts = [WHOLE] * len(shape)
    elif isinstance(chunks, Mapping):
        named = dict(zip(axes_in(list(chunks), len(shape), "chunks"), chunks.values(), strict=True))
        parts = [named.get(axis) for axis in range(len(shape))]
    else:
        parts = [chunks] * len(shape)
    if len(parts) != len(shape):
        raise ValueError(
            f"chunks: {chunks!r} is for {len(parts)} axes, but the array has {len(shape)}"
        )
    return list(map(_axis, parts, shape))


def _steps(parts: list[Any]) -> tuple[int, ...]:
    """The size of the largest chunk on each axis, or AUTO."""
    steps = []
    for part in parts:
        if isinstance(part, str):
            steps.append(AUTO)
        elif isinstance(part, tuple):
            steps.append(max(1, largest(part)))
        else:
            steps.append(part)
    return tuple(steps)


def _chosen(
    parts: list[Any], shape: tuple[int, ...], limit: int, itemsize: int, previous: Any = None
) -> list[Any]:
    """Replace the texts among `parts` by the steps that the library chooses."""
    before = _steps(_by_axes(previous, shape)) if previous else ()
    steps = array("q", _core.choose_chunks(shape, _steps(parts), max(1, itemsize), limit, before))
    return [steps[axis] if isinstance(part, str) else part for axis, part in enumerate(parts)]


def _chosen_like_dask(
    parts: list[Any], shape: tuple[int, ...], limit: int, itemsize: int, previous: Any
) -> list[Any]:
    """Replace the texts among `parts` by the sizes that Dask chooses."""
    free = [axis for axis, part in enumerate(parts) if isinstance(part, str)]
    fixed = math.prod(step for step in _steps(parts) if step != AUTO)
    elements = (limit or auto_bytes()) / max(1, itemsize) / fixed
    if previous:
        # A single size in a tuple stands for a step here.
        given = [
            x[0] if isinstance(x, tuple) and len(x) == 1 else x for x in _by_axes(previous, shape)
        ]
        found = auto_chunks.scaled({a: _sizes(given[a], shape[a]) for a in free}, elements)
    else:
        found = auto_chunks.equal_sides({axis: shape[axis] for axis in free}, elements)
    return [found.get(axis, part) for axis, part in enumerate(parts)]


def auto_bytes() -> int:
    """The bytes of an automatic chunk."""
    default = auto_chunks.DASK_BYTES if follows_dask() else AUTO_BYTES
    return _bytes_of(str(config.get("array.chunk-size") or default))


def _limit(parts: list[Any], given: int | str | None = None) -> int:
    """The bytes of a chunk, or 0 if they are left to the library."""
    told = [part for part in parts if isinstance(part, str) and part != "auto"]
    limits = {_bytes_of(one) if isinstance(one, str) else one for one in (*told, given) if one}
    if len(limits) > 1:
        raise ValueError(
            f"chunks: got conflicting size limits of {sorted(limits)} bytes; give only one"
        )
    if limits:
        return limits.pop()
    return auto_bytes() if config.get("array.chunk-size") else 0


def _for_extension(part: str | int | tuple[int, ...], size: int) -> int | bytes:
    if not isinstance(part, tuple):
        return AUTO if isinstance(part, str) else part
    return axis_for_engine(part, size)


def normalize(chunks: Chunks, shape: tuple[int, ...], itemsize: int) -> AxisChunks:
    """Return the chunking of an array of `shape` that `chunks` stands for."""
    if type(chunks) is int and chunks > 0:
        return (chunks,) * len(shape)
    parts = _by_axes(chunks, shape)
    if limit := _limit(parts):
        parts = _chosen(parts, shape, limit, itemsize)
    return tuple(map(_for_extension, parts, shape))


def listed_sizes(chunks: Chunks, shape: tuple[int, ...]) -> dict[int, tuple[int, ...]]:
    """Return the sizes on the axes for which `chunks` lists them, by axis."""
    return {a: part for a, part in enumerate(_by_axes(chunks, shape)) if isinstance(part, tuple)}


def _sizes(part: Any, size: int) -> tuple[int, ...]:
    if not isinstance(part, tuple):
        return regular_sizes(size, part, part)
    if total(part) != size or (closed_form(part) is None and min(part, default=-1) < 0):
        raise ValueError(
            f"chunks: the sizes {part} do not add up to the length of the axis, which is {size}"
        )
    return part


def _with_unknown_sizes(chunks: Any, shape: Sequence[Any]) -> Sizes:
    def axis(part: Any, size: Any) -> Any:
        if isinstance(part, str) or (
            size != size and not np.iterable(part) and part not in (WHOLE, None)
        ):
            raise ValueError(
                f"chunks: cannot choose {chunks!r} for the shape {tuple(shape)} with unknown sizes"
            )
        if size == size:
            return normalize_chunks((part,), (size,))[0]
        return tuple(part) if np.iterable(part) else (np.nan,)

    return tuple(
        map(axis, chunks if isinstance(chunks, (tuple, list)) else [chunks] * len(shape), shape)
    )


def normalize_chunks(
    chunks: Any,
    shape: Any = None,
    limit: int | str | None = None,
    dtype: Any = None,
    previous_chunks: Any = None,
) -> Sizes:
    """Expand a chunk specification into the lengths of all chunks.

    Parameters
    ----------
    chunks : int, tuple, dict or str
        Chunk sizes in any form that `rechunk` accepts. None, and an axis that a dict omits, mean
        the whole axis.
    shape : tuple of int, optional
        Shape of the array. You can omit it if `chunks` lists all lengths.
    limit : int or str, optional
        Target size of automatic chunks in bytes. The default is the setting `array.chunk-size`, or
        else 128 MiB.
    dtype : dtype, optional
        Dtype of the array. Automatic chunks require it.
    previous_chunks : tuple, optional
        Existing chunks, which automatic chunks are aligned with.

    Returns
    -------
    tuple of tuple of int
        For each axis, the lengths of its chunks.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.core.normalize_chunks((2, -1), shape=(5, 3))
    ((2, 2, 1), (3,))
    """
    shape = [total(sizes) for sizes in chunks] if shape is None else shape
    if isinstance(shape, (tuple, list)) and is_unknown(shape):
        return _with_unknown_sizes(chunks, shape)
    shape = sizes_of(shape)
    parts = _by_axes(chunks, shape)
    if any(isinstance(part, str) for part in parts):
        if dtype is None:
            raise TypeError("chunks: automatic chunks need a dtype")
        itemsize = np.dtype(dtype).itemsize
        choose = _chosen_like_dask if follows_dask() else _chosen
        parts = choose(parts, shape, _limit(parts, limit), itemsize, previous_chunks)
    return tuple(map(_sizes, parts, shape))


def has_automatic(chunks: Any) -> bool:
    """Whether the argument `chunks` leaves an axis to the library."""
    entries = chunks.values() if isinstance(chunks, Mapping) else chunks
    return any(isinstance(entry, str) for entry in entries) if np.iterable(entries) else False


def chunks_with_parts(
    chunks: Any,
    shape: Any = None,
    limit: int | str | None = None,
    dtype: Any = None,
    previous_chunks: Any = None,
) -> Sizes:
    """Like `normalize_chunks`, but Dask's automatic chunks also carry the engine's parts."""
    found = normalize_chunks(chunks, shape, limit, dtype, previous_chunks)
    if not follows_dask() or not has_automatic(chunks):
        return found
    given = _by_axes(chunks, sizes_of(shape))
    block = _steps(list(found))
    if _limit(given, limit) not in (0, auto_chunks.DASK_BYTES):  # the program has chosen a size
        return found
    units = _steps(_by_axes(previous_chunks or 1, sizes_of(shape)))
    free = [
        part if isinstance(part, str) else size for part, size in zip(given, block, strict=True)
    ]
    steps = _chosen(free, block, 0, np.dtype(dtype).itemsize, units if previous_chunks else None)

    def marked(sizes: tuple[int, ...], step: int, unit: int) -> tuple[int, ...]:
        if step >= largest(sizes):
            return sizes
        made = auto_chunks.Automatic(sizes)
        made.parts = auto_chunks.divided(sizes, step, unit)
        return made

    return tuple(map(marked, found, steps, units))


def count(shape: tuple[int, ...]) -> int:
    """The number of elements."""
    return math.prod(shape)


def axes_of(axis: Any, ndim: int, what: str) -> tuple[int, ...] | None:
    """The axes that `axis` names, for the extension; each once."""
    return None if axis is None else axes_in(axis, ndim, what)


def _common(label: Hashable, one: tuple[int, ...], other: tuple[int, ...]) -> tuple[int, ...]:
    """Return the chunking that has the boundaries of both."""
    if one is other or one == other or (total(other) == 1 and total(one) != 1):
        return one
    if total(one) == 1:
        return other
    if is_unknown((*one, *other)):
        if len(one) != len(other):
            raise ValueError(
                f"the axes with the label {label!r} have unknown chunk sizes and different numbers "
                "of chunks; call x.compute_chunk_sizes() first"
            )
        return one if is_unknown(one) else other
    if sum(one) != sum(other):
        raise ValueError(
            f"the axes with the label {label!r} have different lengths, {sum(one)} and {sum(other)}"
        )
    ends = sorted({0, *accumulate(one), *accumulate(other)})
    return tuple(end - start for start, end in pairwise(ends)) or (0,)


def common_chunking(inputs: Sequence[tuple[Any, tuple[Hashable, ...]]]) -> Chunking:
    """Return, for each label, the chunks that have the boundaries of all inputs."""
    chunking: Chunking = {}
    for x, labels in inputs:
        for label, sizes in zip(labels, x.chunks, strict=True):
            chunking[label] = _common(label, chunking.get(label, sizes), sizes)
    return chunking
