# SPDX-License-Identifier: Apache-2.0
"""The values of tasks and messages that the extension does not convert by itself. Nothing is
pickled: what arrives is data, whoever sent it."""

from __future__ import annotations

import struct
import sys
from typing import Any

from tessera import _core, _tickets

# Kinds of include/tessera/value.h.
BYTES, BIG_INT, MAP, KEYWORDS, ARRAY, KEPT, TICKET = 5, 6, 9, 10, 11, 12, 13

# Kind, dtype, integer, shape, and bytes or items.
Parts = tuple[int, Any, int, bytes, Any]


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


def parts_of(value: Any, home: _core.Session | None) -> Parts:
    if isinstance(value, dict):
        kind = KEYWORDS if isinstance(value, _tickets.Keywords) else MAP
        return kind, None, 0, b"", [part for pair in value.items() for part in pair]
    if isinstance(value, _tickets.Ticket):
        return TICKET, None, 0, b"", value.handle
    if isinstance(value, (bytes, bytearray, memoryview)):
        return BYTES, None, 0, b"", bytes(value)
    if isinstance(value, int):
        return BIG_INT, None, 0, b"", hex(value).encode()
    if _has_elements(value):
        return _elements(value)
    if issubclass(type(value), _core.Array):
        return KEPT, value.dtype.name, _core.keep(_tickets.for_arrays(home), value), b"", b""
    raise TypeError(
        f"a {type(value).__name__} cannot travel: tasks and messages take None, numbers, str, "
        "bytes, plain arrays, and lists, tuples and dicts of these"
    )


def object_of(parts: Parts, home: _core.Session | None) -> Any:
    kind, dtype, integer, shape, contents = parts
    if kind == KEPT:
        import tessera.array  # noqa: F401

        return _core.borrow(_tickets.for_arrays(home), dtype, integer)
    if kind == ARRAY:
        import numpy as np

        return np.frombuffer(contents, dtype).reshape(np.frombuffer(shape, np.int64).tolist())[()]
    pairs = zip(contents[::2], contents[1::2], strict=True)
    return _tickets.Keywords(pairs) if kind == KEYWORDS else dict(pairs)
