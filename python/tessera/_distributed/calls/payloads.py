# SPDX-License-Identifier: Apache-2.0
"""Python objects as values of the task queue.

A payload is a small scalar itself, or a tuple of a pickle, its hash and its references. A large
pickle is stored on the workers as an array of bytes, so the scheduler sees only its token. The
references are the persisted arrays and the inputs of a call that the object contains.
"""

from __future__ import annotations

import functools
import io
import itertools
import pickle
import threading
from collections.abc import Callable, Sequence
from typing import Any

from tessera import _core
from tessera._distributed.calls import handover
from tessera._runtime import memory
from tessera._serialize import pickling
from tessera._serialize.secrets import for_cluster
from tessera._serialize.values import PersistedArray

INLINE_BYTES_MAX = 2**17
CHUNK_BYTES = 2**24
BUFFER_BYTES_MIN = 2**20  # of a buffer that is not copied into the pickle of a result
NUMBERS = {type(None), bool, int, float}

Reference = Callable[[Any], Any]  # returns what stands for an object, or None to pickle it

_loading = threading.local()


class Lost(RuntimeError):
    """Values were lost with a worker. The arguments are their tokens."""

    def __str__(self) -> str:
        return "a value was lost with a worker or the scheduler, and cannot be computed again"


def is_scalar(value: Any) -> bool:
    """Whether the queue carries `value` exactly, and cheaply."""
    return type(value) in NUMBERS or (type(value) is str and len(value) < 256 and value.isascii())


def _referenced(number: int) -> Any:
    return _loading.references[number]


class Persisted:
    """Marks an array that travels by its token."""

    def __init__(self, array: Any) -> None:
        self.array = array


@functools.cache
def _pickler() -> type:
    class Pickler(pickling.pickler_class()):  # type: ignore[misc]
        reference: Reference
        references: list[Any]
        equivalent: Callable[[Any], Any] | None

        def reducer_override(self, value: Any) -> Any:
            if isinstance(value, _core.Array) and value._backing is None:
                from tessera.array._classes.transport import reduced

                return reduced(self.equivalent(value) if self.equivalent else value, Persisted)
            if (found := self.reference(value)) is None:
                return super().reducer_override(value)
            self.references.append(found)
            return _referenced, (len(self.references) - 1,)

    return Pickler


def dumps(
    value: Any,
    reference: Reference,
    equivalent: Callable[[Any], Any] | None = None,
    buffers: list[memoryview] | None = None,
) -> tuple[bytes, list[Any]]:
    """Return the pickle of `value`, and what `reference` returned for the objects in it.

    An array of Tessera, or its `equivalent`, stays lazy. What it reads of persisted arrays is given
    to `reference` as Persisted. If there is a list of `buffers`, large ones go there, uncopied.
    """

    def is_in_band(buffer: pickle.PickleBuffer) -> bool:
        if buffers is None or buffer.raw().nbytes < BUFFER_BYTES_MIN:
            return True
        buffers.append(buffer.raw())
        return False

    file = io.BytesIO()
    file.write(pickling.header())
    pickler = _pickler()(file, 5, buffer_callback=is_in_band)
    pickler.reference, pickler.references, pickler.equivalent = reference, [], equivalent
    with for_cluster():
        pickler.dump(value)
    return file.getvalue(), pickler.references


def loads(
    data: Any, references: Sequence[Any], *, is_own: bool = False, apart: Sequence[Any] = ()
) -> Any:
    outer, _loading.references = getattr(_loading, "references", ()), references
    try:
        return pickling.loads(data, is_own=is_own, apart=apart)
    finally:
        _loading.references = outer


def persisted(home: _core.Session, x: Any) -> Any:
    from tessera._graph import plan, scheduling

    return plan.persisted([x], scheduling.Scheduling(home, is_chosen=True))[0]


def kept(home: _core.Session, x: Any) -> PersistedArray:
    """Let the queue refer to the chunks of an array, which is persisted for that."""
    x = _core.alias(x)
    return PersistedArray(x.dtype.name, _core.keep(home, x), x)


def stored(home: _core.Session, *pieces: bytes | memoryview, recovers: bool) -> PersistedArray:
    """Put bytes on the workers. If they `recover`, they survive those while the result is alive."""
    from tessera.array import concatenate

    parts = [_core.from_buffer(home, piece, "uint8", (CHUNK_BYTES,)) for piece in pieces]
    x = concatenate(parts) if len(parts) > 1 else parts[0]
    return kept(home, persisted(home, x) if recovers else x)


def borrowed(home: _core.Session, array: PersistedArray) -> Any:
    try:
        return array.borrowed(home)
    except (ConnectionError, TimeoutError):
        raise
    except (OSError, ValueError, RuntimeError) as error:
        raise Lost(array.token) from error


def _elements(home: _core.Session, x: Any, array: PersistedArray) -> Any:
    out = memory.empty(x.shape, x.dtype)
    try:
        _core.compute(home, (x,), (out,), None)
    except (ConnectionError, TimeoutError):
        raise
    except (OSError, ValueError, RuntimeError) as error:
        raise Lost(array.token) from error
    return out if out.ndim > 0 else out[()]


def fetched(home: _core.Session, array: PersistedArray) -> memoryview:
    """Return bytes that are on the workers."""
    return memoryview(_elements(home, borrowed(home, array), array))


def is_lost(home: _core.Session, array: PersistedArray) -> bool:
    """Whether a chunk of stored bytes is gone."""
    try:
        x = borrowed(home, array)
        _elements(home, x[[0, *itertools.accumulate(x.chunks[0][:-1])]], array)
    except Lost:
        return True
    return False


def elements(payload: Any, home: _core.Session) -> Any:
    """Return the NumPy array for the payload of an array of Tessera."""
    return _elements(home, unpack(payload, lambda: home), payload[2][0])


def pack(
    value: Any,
    home: Callable[[], _core.Session],
    *,
    recovers: bool = False,
    spares: list[handover.Spare] | None = None,
) -> Any:
    """Return the payload of a result. What could be handed over of it is added to `spares`."""
    if is_scalar(value):
        return value

    def reference(part: Any) -> PersistedArray | None:
        return kept(home(), part.array) if type(part) is Persisted else None

    buffers: list[memoryview] = []
    data, arrays = dumps(value, reference, buffers=None if recovers else buffers)
    if buffers:
        whole = stored(home(), *pickling.with_buffers(data, buffers), recovers=False)
        if spares is not None:
            spares += handover.spares_of(whole.token, data, buffers)
        return whole, None, arrays
    is_small = len(data) <= INLINE_BYTES_MAX
    return data if is_small else stored(home(), data, recovers=recovers), None, arrays


def unpack(payload: Any, home: Callable[[], _core.Session]) -> Any:
    """Return the value that `pack` was given."""
    if type(payload) is not tuple:
        return payload
    data, _, arrays = payload
    apart: Sequence[Any] = ()
    if type(data) is PersistedArray:
        data, apart = handover.take(data.token) or (fetched(home(), data), ())
    return loads(data, [borrowed(home(), array) for array in arrays], is_own=True, apart=apart)


def tokens_of(payload: Any) -> list[int]:
    """The tokens of the arrays without which a payload cannot be read."""
    parts = [payload[0], *payload[2]] if type(payload) is tuple else []
    return [part.token for part in parts if type(part) is PersistedArray]
