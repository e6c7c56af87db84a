# SPDX-License-Identifier: Apache-2.0
"""The values of tasks and messages that the extension does not convert by itself. Nothing is
unpickled here: what arrives is data, whoever sent it."""

import struct
import sys
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

from tessera import _core
from tessera._runtime import tickets
from tessera._runtime.tickets import Promise
from tessera._util import nested

# Kinds of include/tessera/value.h.
BYTES, BIG_INT, MAP, KEYWORDS, ARRAY, PERSISTED, TICKET, TAGGED = 5, 6, 9, 10, 11, 12, 13, 14

# Kind, dtype, integer, shape, and bytes or items.
Parts = tuple[int, Any, int, bytes, Any]

COPIED_BYTES_MAX = 2**25  # a larger value is shared with a call in this process

# In place of a session: arrays of Tessera arrive as PersistedArray.
TOKENS: Any = SimpleNamespace(takes_tokens=True)


class PersistedArray:
    """An array on the workers, by its token. `array` is the handle that keeps it there, if any."""

    __slots__ = ("__weakref__", "array", "dtype", "token")

    def __init__(self, dtype: str, token: int, array: Any = None) -> None:
        self.dtype, self.token, self.array = dtype, token, array

    @classmethod
    def of_object(cls, token: int) -> PersistedArray:
        """Return the value that names an object in a worker's interpreter, as if it were an array."""
        return cls("bool", token)

    @property
    def is_object(self) -> bool:
        """Only arrays of earlier releases have negative tokens too, and their pickles are uint8."""
        return self.token < 0 and self.dtype == "bool"

    def borrowed(self, home: _core.Session) -> Any:
        import tessera.array  # noqa: F401 - it gives the extension its class of arrays

        return _core.borrow(home, self.dtype, self.token)


def _copy(value: Any, other: Callable[[Any], Any] | None) -> Any:
    kind = type(value)
    if kind is getattr(sys.modules.get("numpy"), "ndarray", None):
        return value.copy("K") if value.nbytes <= COPIED_BYTES_MAX else value
    parts = nested.parts_of(value) if other or kind in (list, tuple, dict) else None
    if parts is None:
        return other(value) if other else value
    copies = [part if type(part) in nested.SCALARS else _copy(part, other) for part in parts]
    return nested.rebuilt(value, copies)


def copied(value: Any, other: Callable[[Any], Any] | None = None) -> Any:
    """Copy plain values, as sending them would. Other objects are shared, or go through `other`."""
    try:
        return value if type(value) in nested.SCALARS else _copy(value, other)
    except RecursionError:  # a list that holds itself
        return value


def _elements(value: Any) -> Parts:
    import numpy as np

    array = np.asarray(value)
    array = array.astype(array.dtype.newbyteorder("="), copy=False)
    shape = struct.pack(f"{array.ndim}q", *array.shape)
    return ARRAY, array.dtype.name, 0, shape, array.tobytes()


def _has_elements(value: Any) -> bool:
    numpy = sys.modules.get("numpy")
    if numpy is not None and isinstance(value, numpy.ndarray):
        # Other subclasses, such as matrices and masked arrays, mean more than their elements.
        return type(value) in (numpy.ndarray, numpy.memmap)
    return isinstance(value, complex if numpy is None else (complex, numpy.generic))


def can_travel(value: Any) -> bool:
    """Whether something that is no list, tuple or dict is a value."""
    from tessera._util.tagged import tagged

    kinds = (int, float, str, bytes, bytearray, memoryview, PersistedArray, Promise, tickets.Ticket)
    is_array = _has_elements(value) or _is_expression(value)
    return value is None or isinstance(value, kinds) or is_array or tagged(value) is not None


def _is_expression(value: Any) -> bool:
    return issubclass(type(value), _core.Array) and value._backing is None


def parts_of(value: Any, home: _core.Session | None) -> Parts:
    if isinstance(value, dict):
        kind = KEYWORDS if isinstance(value, tickets.Keywords) else MAP
        return kind, None, 0, b"", [part for pair in value.items() for part in pair]
    if isinstance(value, PersistedArray):
        return PERSISTED, value.dtype, value.token, b"", b""
    if isinstance(value, Promise):
        return TICKET, None, 0, b"", value._as_argument()
    if isinstance(value, tickets.Ticket):
        return TICKET, None, 0, b"", value.handle
    if isinstance(value, (bytes, bytearray, memoryview)):
        return BYTES, None, 0, b"", bytes(value)
    if isinstance(value, int):
        return BIG_INT, None, 0, b"", hex(value).encode()
    if _has_elements(value):
        return _elements(value)
    if _is_expression(value):
        from tessera._graph.evaluation import kept

        token = kept(tickets.for_arrays(home), value)
        return PERSISTED, value.dtype.name, token, b"", b""
    from tessera._util.tagged import tagged

    if (pair := tagged(value)) is not None:
        return TAGGED, None, 0, b"", pair
    raise TypeError(
        f"a {type(value).__name__} cannot be sent: tasks and messages accept only None, "
        "numbers, str, bytes, dates and times, Decimal, UUID, paths, plain arrays, and lists, "
        "tuples, sets and dicts of these"
    )


def object_of(parts: Parts, home: Any) -> Any:
    kind, dtype, integer, shape, contents = parts
    if kind == PERSISTED:
        if getattr(home, "takes_tokens", False):
            return PersistedArray(dtype, integer)
        given = home if isinstance(home, _core.Session) else None  # or the registration of a runner
        return PersistedArray(dtype, integer).borrowed(tickets.for_arrays(given))
    if kind == ARRAY:
        import numpy as np

        return np.frombuffer(contents, dtype).reshape(np.frombuffer(shape, np.int64).tolist())[()]
    if kind == TAGGED:
        from tessera._util.tagged import untagged

        return untagged(*contents)
    pairs = zip(contents[::2], contents[1::2], strict=True)
    return tickets.Keywords(pairs) if kind == KEYWORDS else dict(pairs)
