# SPDX-License-Identifier: Apache-2.0
"""mpi4py's ways to specify a buffer. Each becomes flat arrays that are views of its memory."""

import itertools
from typing import Any

import numpy as np

from tessera.mpi._constants import ERR_COUNT, ERR_TRUNCATE
from tessera.mpi._datatypes import BY_DTYPE, BYTE, Datatype
from tessera.mpi._errors import Constant, Error

type Flat = np.ndarray[Any, Any]

IN_PLACE = Constant("IN_PLACE")


def is_in_place(spec: Any) -> bool:
    if isinstance(spec, list | tuple) and spec:
        return spec[0] is IN_PLACE
    return spec is IN_PLACE or spec is None


def _array_of(buffer: Any) -> Flat:
    if isinstance(buffer, np.ndarray):
        return np.asarray(buffer)
    if buffer is None:
        return np.empty(0, np.uint8)
    if hasattr(buffer, "__dlpack__"):
        return np.from_dlpack(buffer)
    return np.asarray(memoryview(buffer))


def _flatten(buffer: Any, datatype: Any, is_counted: bool) -> tuple[Flat, Datatype]:
    array = _array_of(buffer)
    if not array.flags.forc:
        raise BufferError("message: the buffer is not contiguous")
    if datatype is None:
        datatype = BY_DTYPE.get(array.dtype)
        if datatype is None:
            raise ValueError(f"message: cannot infer an MPI datatype from {array.dtype}")
    elif not isinstance(datatype, Datatype):
        datatype = Datatype.fromcode(datatype)
    array = array.ravel("K")
    if array.dtype != datatype._dtype:
        whole = array.nbytes - array.nbytes % datatype.extent
        if whole != array.nbytes and not is_counted:
            raise ValueError(
                f"message: cannot infer count, buffer length {array.nbytes} is not a multiple of "
                f"datatype extent {datatype.extent}"
            )
        array = array.view(np.uint8)[:whole].view(datatype._dtype)
    return array, datatype


def _unpack(spec: Any, pairs: tuple[type, ...]) -> tuple[Any, Any, Any, Any]:
    """The buffer, count, displacement and datatype; None for what is left out."""
    if not isinstance(spec, list | tuple):
        return spec, None, None, None
    if not 1 <= len(spec) <= 4:
        raise ValueError("message: expecting 1 to 4 items")
    buffer, *rest = spec
    has_type = len(rest) > 1 or (len(rest) == 1 and isinstance(rest[0], Datatype | str))
    datatype = rest.pop() if has_type else None
    if len(rest) == 1 and isinstance(rest[0], pairs) and len(pair := list(rest[0])) == 2:  # type: ignore[call-overload]
        rest = pair
    count, displacement, *_ = *rest, None, None
    return buffer, count, displacement, datatype


def _part(array: Flat, start: int, count: int) -> Flat:
    if count < 0:
        raise Error(ERR_COUNT, f"negative count {count}")
    if count > 0 and not 0 <= start <= array.size - count:
        raise ValueError(
            f"message: {count} elements at displacement {start} are outside a buffer of {array.size}"
        )
    return array[start : start + count]


def typed(spec: Any, blocks: int = 1) -> tuple[Flat, Datatype]:
    """The elements of `blocks` equal blocks, and their datatype. A count is that of one block."""
    buffer, count, start, datatype = _unpack(spec, (list, tuple))
    array, datatype = _flatten(buffer, datatype, count is not None)
    start = int(start or 0)
    if count is not None:
        return _part(array, start, int(count) * blocks), datatype
    if not 0 <= start <= array.size:
        raise ValueError(f"message: displacement {start} is outside a buffer of {array.size}")
    if (array.size - start) % blocks != 0:
        raise ValueError(
            f"message: cannot infer count, number of entries {array.size - start} is not a "
            f"multiple of required number of blocks {blocks}"
        )
    return array[start:] if start else array, datatype


def memory(spec: Any) -> Flat:
    """An array with the bytes of a message. The two usual forms need no new view."""
    if type(spec) is np.ndarray:
        if spec.dtype in BY_DTYPE and spec.flags.forc:
            return spec
    elif type(spec) is list and len(spec) == 2:
        array, datatype = spec
        is_usual = type(array) is np.ndarray and type(datatype) is Datatype
        if is_usual and array.dtype is datatype._dtype and array.flags.forc:
            return array  # type: ignore[no-any-return]
    return typed(spec)[0]


def split(array: Flat, counts: list[int], starts: Any = None) -> list[Flat]:
    starts = itertools.accumulate(counts, initial=0) if starts is None else starts
    return [_part(array, start, count) for start, count in zip(starts, counts, strict=False)]


def even_counts(total: int, size: int) -> list[int]:
    return [total // size + (rank < total % size) for rank in range(size)]


def blocks(spec: Any, size: int) -> list[Flat]:
    """A block of the same length for each rank."""
    array = typed(spec, size)[0]
    return split(array, even_counts(array.size, size))


def for_each(numbers: Any, size: int) -> list[int]:
    if len(numbers) != size:
        raise ValueError(f"expecting {size} items, got {len(numbers)}")
    return [int(number) for number in numbers]


def vector(spec: Any, size: int) -> list[Flat]:
    """A block for each rank, with counts and displacements."""
    buffer, counts, starts, datatype = _unpack(spec, (tuple,))
    array, datatype = _flatten(buffer, datatype, counts is not None)
    if counts is None:
        counts = even_counts(array.size, size)
    elif not hasattr(counts, "__len__"):
        counts = [counts] * size
    if starts is not None and not hasattr(starts, "__len__"):
        starts = [starts * rank for rank in range(size)]
    return split(array, for_each(counts, size), None if starts is None else for_each(starts, size))


def copy(source: Flat, target: Flat) -> None:
    """What a message from a rank to itself does."""
    if source.nbytes > target.nbytes:
        raise Error(ERR_TRUNCATE, f"{source.nbytes} bytes do not fit a buffer of {target.nbytes}")
    if source.nbytes > 0:
        target.view(BYTE._dtype)[: source.nbytes] = source.view(BYTE._dtype)
