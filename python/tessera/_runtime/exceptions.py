# SPDX-License-Identifier: Apache-2.0
"""Exceptions as text, for callers that unpickle nothing.

The receiver imports nothing and runs no `__init__` of a user's class. It takes the class from the
modules that it has loaded, and gives it the arguments and attributes of the original.
"""

import contextlib
import json
from typing import Any

import numpy as np

from tessera._runtime.stored import exception_class

MARK = "\fdetails:"
CAPACITY_MIN = 50  # characters for one value
ARRAY_SIZE_MAX = 5000  # more elements fit in no message

# Attributes of built-in exceptions that are in neither `args` nor `__dict__`.
FIELDS: tuple[tuple[type[BaseException], tuple[str, ...]], ...] = (
    (OSError, ("filename", "filename2")),
    (ImportError, ("name", "path")),
    (AttributeError, ("name",)),
    (NameError, ("name",)),
)


def _written(value: Any) -> Any:
    """Convert a value for JSON. Lists stand for everything but scalars, and begin with a tag."""
    if value is None or isinstance(value, (bool, int, float, str)):
        return value
    if isinstance(value, (list, tuple)):
        return ["list" if isinstance(value, list) else "tuple", *map(_written, value)]
    if isinstance(value, dict):
        return ["dict", *map(_written, value.items())]
    if isinstance(value, bytes):
        return ["bytes", value.decode("latin-1")]
    if isinstance(value, BaseException):
        return ["exception", _written(_parts(value))]
    if type(value).__module__ == "numpy" and getattr(value, "shape", None) == ():
        return _written(value.item())
    if type(value) is np.ndarray and value.dtype.kind in "biuf":
        if value.size > ARRAY_SIZE_MAX:
            return repr(value)
        return ["array", value.dtype.str, _written(value.shape), _written(value.ravel().tolist())]
    from tessera._util.tagged import tagged

    pair = tagged(value)
    return repr(value) if pair is None else [pair[0], _written(pair[1])]


def _read(value: Any) -> Any:
    if not isinstance(value, list):
        return value
    tag, items = value[0], list(map(_read, value[1:]))
    containers: dict[str, Any] = {"list": list, "tuple": tuple, "dict": dict}
    if tag in containers:
        return containers[tag](items)
    if tag == "bytes":
        return items[0].encode("latin-1")
    if tag == "array":
        return np.array(items[2], items[0]).reshape(items[1])
    if tag == "exception":
        return _made(*items[0]) or Exception(*items[0][2])
    from tessera._util.tagged import untagged

    return untagged(tag, items[0])


def _parts(error: BaseException) -> tuple[str, str, tuple[Any, ...], dict[str, Any]]:
    kind = type(error)
    names = [name for base, fields in FIELDS if isinstance(error, base) for name in fields]
    for base in kind.__mro__:
        slots = vars(base).get("__slots__", ())
        names += [slots] if isinstance(slots, str) else slots
    fields = {name: getattr(error, name, None) for name in names if not name.startswith("__")}
    state = {name: value for name, value in fields.items() if value is not None} | vars(error)
    return kind.__module__, kind.__qualname__, error.args, state


def _shortened(value: Any, capacity: int) -> Any:
    """Return `value`, or the start of its text if it needs more than `capacity` characters."""
    with contextlib.suppress(RecursionError):
        if len(json.dumps(_written(value))) <= capacity:
            return value
    text = value if isinstance(value, str) else repr(value)
    text = text[:capacity]
    while len(json.dumps(text)) > capacity:
        text = text[: len(text) * 3 // 4]
    return text + "..."


def describe(error: BaseException, size_max: int) -> bytes:
    """Return the end of a failure's text, in `size_max` bytes at most. Large values are cut."""
    with contextlib.suppress(Exception):  # the repr of an attribute may raise
        module, name, args, state = _parts(error)
        capacity = size_max
        while capacity >= CAPACITY_MIN:
            some = tuple(_shortened(value, capacity) for value in args)
            fields = {key: _shortened(value, capacity) for key, value in state.items()}
            text = MARK + json.dumps(_written((module, name, some, fields)), separators=(",", ":"))
            if len(text) <= size_max:
                return text.encode()
            capacity = capacity * 3 // 4
    return b""


def _made(module: str, name: str, args: tuple[Any, ...], state: dict[str, Any]) -> Exception | None:
    if (kind := exception_class(module, name)) is None:
        return None
    builtin: Any = next(base for base in kind.__mro__ if base.__module__ == "builtins")
    error: Exception = builtin.__new__(kind, *args)
    with contextlib.suppress(TypeError):  # the subclass may have other arguments
        builtin.__init__(error, *args)
    error.args = args
    for key, value in state.items():
        if not key.startswith("__") or key == "__notes__":
            object.__setattr__(error, key, value)
    return error


def split_remark(details: str) -> tuple[str, str]:
    """Separate what follows `MARK` from the remark that the scheduler has added to it."""
    try:
        end = json.JSONDecoder().raw_decode(details)[1]
    except ValueError:  # there are no details, or they were cut off
        return details, ""
    return details[:end], details[end:]


def rebuild(text: str) -> Exception | None:
    """Return the exception that the text of a failure describes, if its class is loaded here."""
    try:
        error = _made(*_read(json.loads(text.partition(MARK)[2])))
        str(error)
    except Exception:  # there is no description, or the class needs more than it has
        return None
    return error
