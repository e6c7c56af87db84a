# SPDX-License-Identifier: Apache-2.0
"""Python objects as values of the task queue.

A payload is a small scalar itself, or a tuple of a pickle, a detail and the references. A large
pickle is stored on the workers as an array of bytes, so the scheduler sees only its token. The
references are the persisted arrays and the inputs of a call that the object contains.

The detail of an argument is the hash of its pickle. That of a result is one of these:

- None;
- a span, if the array is a pack (packs.py): the start and end of a chunk, and those of the pickle;
- a size, if the result has stayed an object (objects.py). Its token is then negative;
- a text, in older journals, if the result could not be pickled and the array has that error.

A call with several results returns a dict of their payloads.
"""

import functools
import io
import itertools
import marshal
import pickle
import threading
from collections.abc import Callable, Sequence
from typing import Any

from tessera import _core
from tessera._distributed.calls import exports
from tessera._distributed.calls.cache import cache
from tessera._runtime import memory
from tessera._serialize import failures, pickling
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


class Unpicklable(Exception):
    """Pickling a value has raised `error`."""

    def __init__(self, error: Exception) -> None:
        self.error = error


class TooLarge(Exception):
    """A pickle has at least `size` bytes, and was not to be stored."""

    def __init__(self, size: int) -> None:
        self.size = size


class Packed(tuple[Any, ...]):
    """A payload that a call returns in place of its result."""

    __slots__ = ()


class Parts(dict[int, Any]):
    """The payloads of the results of a call that has several."""


def is_scalar(value: Any) -> bool:
    """Whether the queue carries `value` exactly, and cheaply."""
    return type(value) in NUMBERS or (type(value) is str and len(value) < 256 and value.isascii())


def _referenced(number: int) -> Any:
    return _loading.references[number]


class Persisted:
    """Marks an array that travels by its token."""

    def __init__(self, array: Any) -> None:
        self.array = array


class ObjectReference:
    """Is unpickled as the token of an object, which the payload keeps alive."""

    def __init__(self, token: PersistedArray) -> None:
        self.token = token

    def __reduce__(self) -> tuple[Any, ...]:
        return PersistedArray, (self.token.dtype, self.token.token)


class _BoundedFile(io.BytesIO):
    bytes_max = 0

    def write(self, data: Any) -> int:
        if (size := self.tell() + memoryview(data).nbytes) > self.bytes_max:
            raise TooLarge(size)
        return super().write(data)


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
            found = value.token if type(value) is ObjectReference else self.reference(value)
            if found is None:
                return super().reducer_override(value)
            self.references.append(found)
            return _referenced, (len(self.references) - 1,)

    return Pickler


def dumps(
    value: Any,
    reference: Reference,
    equivalent: Callable[[Any], Any] | None = None,
    buffers: list[memoryview] | None = None,
    bytes_max: int | None = None,
) -> tuple[bytes, list[Any]]:
    """Return the pickle of `value`, and what `reference` returned for the objects in it.

    An array of Tessera, or its `equivalent`, stays lazy. What it reads of persisted arrays is given
    to `reference` as Persisted. If there is a list of `buffers`, large ones go there, uncopied.
    A pickle that would exceed `bytes_max` raises TooLarge.
    """

    def is_in_band(buffer: pickle.PickleBuffer) -> bool:
        if buffers is None or buffer.raw().nbytes < BUFFER_BYTES_MIN:
            return True
        buffers.append(buffer.raw())
        return False

    file = io.BytesIO() if bytes_max is None else _BoundedFile()
    vars(file)["bytes_max"] = bytes_max
    file.write(pickling.header())
    pickler = _pickler()(file, 5, buffer_callback=is_in_band)
    pickler.reference, pickler.references, pickler.equivalent = reference, [], equivalent
    with for_cluster():
        pickler.dump(value)
    return file.getvalue(), pickler.references


def loads(data: Any, references: Sequence[Any], *, is_own: bool = False) -> Any:
    outer, _loading.references = getattr(_loading, "references", ()), references
    try:
        return pickling.loads(data, is_own=is_own)
    finally:
        _loading.references = outer


def persisted(home: _core.Session, x: Any) -> Any:
    from tessera._graph import plan, scheduling

    return plan.persisted([x], scheduling.Scheduling(home, is_chosen=True))[0]


def kept(home: _core.Session, x: Any, *, frees_source: bool = False) -> PersistedArray:
    """Let the queue refer to the chunks of an array, which is persisted for that."""
    x = _core.alias(x)
    return PersistedArray(x.dtype.name, _core.keep(home, x, frees_source), x)


def stored(home: _core.Session, *pieces: bytes | memoryview, recovers: bool) -> PersistedArray:
    """Put bytes on the workers. If they `recover`, they survive those while the result is alive."""
    from tessera.array import concatenate

    parts = [_core.from_buffer(home, piece, "uint8", (CHUNK_BYTES,)) for piece in pieces]
    x = concatenate(parts) if len(parts) > 1 else parts[0]
    return kept(home, persisted(home, x) if recovers else x, frees_source=not recovers)


def stored_chunks(home: _core.Session, data: bytes, chunks: tuple[int, ...]) -> PersistedArray:
    """Put bytes on the workers, in chunks of these sizes."""
    import tessera.array  # noqa: F401 - it gives the extension its class of arrays

    x = _core.from_buffer(home, data, "uint8", (-1,)).rechunk((chunks,))
    return kept(home, x, frees_source=True)


def borrowed(home: _core.Session, array: PersistedArray) -> Any:
    if array.is_object:  # of an ObjectReference
        return array
    if array.array is not None and array.array.session is home:  # the queue may not know it
        return _core.alias(array.array)
    try:
        return array.borrowed(home)
    except ConnectionError, TimeoutError:
        raise
    except (OSError, ValueError, RuntimeError) as error:
        raise Lost(array.token) from error


def _computed(home: _core.Session, arrays: Sequence[Any]) -> list[Any]:
    """Raises Lost without tokens."""
    outs = [memory.empty(x.shape, x.dtype) for x in arrays]
    try:
        _core.compute(home, tuple(arrays), tuple(outs), None)
    except ConnectionError, TimeoutError:
        raise
    except (OSError, ValueError, RuntimeError) as error:
        raise Lost() from error
    return outs


def _elements(home: _core.Session, x: Any, array: PersistedArray) -> Any:
    try:
        (out,) = _computed(home, [x])
    except Lost as error:
        raise Lost(array.token) from error.__cause__
    return out if out.ndim > 0 else out[()]


def fetched(home: _core.Session, array: PersistedArray) -> memoryview:
    """Return bytes that are on the workers."""
    return memoryview(_elements(home, borrowed(home, array), array))


def pickles_of(home: _core.Session, wanted: Sequence[Any]) -> list[memoryview]:
    """Fetch the pickles of stored results in one compute. Those that are shared are read-only."""
    keys = [(array.token, span and span[:2]) for array, span, _ in wanted]
    found = {key: cache.find(key) for key in keys}
    missing = {key: one[0] for key, one in zip(keys, wanted, strict=True) if found[key] is None}
    arrays = {array.token: array for array in missing.values()}
    wholes = {token: borrowed(home, array) for token, array in arrays.items()}
    parts = [wholes[token][slice(*ends)] if ends else wholes[token] for token, ends in missing]
    try:
        found.update(zip(missing, _computed(home, parts) if parts else (), strict=True))
    except Lost as error:
        raise Lost(*(arrays if len(arrays) == 1 else ())) from error.__cause__
    pickles = []
    for key, (_, span, _) in zip(keys, wanted, strict=True):
        data = memoryview(found[key])
        if span is not None:
            if len(data) - (span[3] - span[2]) >= pickling.ALIGNMENT:  # it has other results too
                data = cache.add(key, data.toreadonly(), len(data))
            data = data[span[2] - span[0] : span[3] - span[0]]
        pickles.append(data)
    return pickles


def is_lost(home: _core.Session, array: PersistedArray) -> bool:
    """Whether an object, or a chunk of an array, is gone."""
    if array.is_object:
        return exports.is_lost(home, array.token)
    try:
        x = borrowed(home, array)
        if x.ndim == 1 and x.size > 0:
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
    stores: bool = True,
    inline_max: int = INLINE_BYTES_MAX,
) -> Any:
    """Return the payload of a result. If it is large, and not to be stored, raise TooLarge."""
    if is_scalar(value):
        return value

    def reference(part: Any) -> PersistedArray | None:
        return kept(home(), part.array) if type(part) is Persisted else None

    buffers: list[memoryview] = []
    try:
        data, arrays = dumps(
            value,
            reference,
            None,
            buffers if stores and not recovers else None,
            None if stores else inline_max,
        )
    except ConnectionError, TimeoutError, MemoryError, TooLarge:
        raise
    except Exception as error:
        raise Unpicklable(error) from None
    pieces = pickling.with_buffers(data, buffers) if buffers else [data]
    if sum(map(len, pieces)) <= inline_max:
        return b"".join(pieces), None, arrays
    return stored(home(), *pieces, recovers=recovers), None, arrays


def pack_in_client(value: Any, home: _core.Session, *, recovers: bool = False) -> Any:
    """Return the payload of a value that cannot stay where it is."""
    try:
        return pack(value, lambda: home, recovers=recovers)
    except Unpicklable as failure:
        raise failure.error from None


def is_object(payload: Any) -> bool:
    """Whether a result has stayed an object in some process."""
    return type(payload) is tuple and type(payload[1]) is int


def is_stored(payload: Any) -> bool:
    """Whether the pickle of a result is on the workers."""
    is_array = type(payload) is tuple and type(payload[0]) is PersistedArray
    return is_array and type(payload[1]) not in (int, str)


def exported(home: _core.Session, payload: Any) -> exports.Export:
    """Ask for the pickle of an object."""
    if home.closed:
        raise Lost(payload[0].token)
    return exports.request(home, [payload[0].token])[payload[0].token]


def checked(payload: Any, export: exports.Export) -> Any:
    """Return the payload that stands for an object, or raise why there is none."""
    if export.payload is None:
        raise Lost(payload[0].token)
    if (error := export.error) is not None:
        raise error
    return export.payload


def inline_bytes(payload: Any) -> int:
    """Return the size of the pickles that travel through the scheduler."""
    if type(payload) is dict:
        return sum(map(inline_bytes, payload.values()))
    return len(payload[0]) if type(payload) is tuple and type(payload[0]) is bytes else 0


def unpack(
    payload: Any, home: Callable[[], _core.Session], export: exports.Export | None = None
) -> Any:
    """Return the value that `pack` was given. The `export` of an object may be known already."""
    if type(payload) is dict:
        return {index: unpack(part, home) for index, part in payload.items()}
    if type(payload) is not tuple:
        return payload
    if is_object(payload):
        export = export or exported(home(), payload)
        try:
            return unpack(checked(payload, export), home)
        except Lost as error:  # the client knows the result only by the token of the object
            raise Lost(payload[0].token) from error
    if type(payload[1]) is str:
        raise failures.rebuild(marshal.loads(fetched(home(), payload[0])))
    data = pickles_of(home(), [payload])[0] if is_stored(payload) else memoryview(payload[0])
    arrays = [borrowed(home(), array) for array in payload[2]]
    return loads(data, arrays, is_own=not data.readonly)


def arrays_of(payload: Any) -> list[PersistedArray]:
    """Return the arrays without which a payload cannot be read."""
    if type(payload) is dict:
        return [array for part in payload.values() for array in arrays_of(part)]
    parts = [payload[0], *payload[2]] if type(payload) is tuple else []
    return [part for part in parts if type(part) is PersistedArray]
