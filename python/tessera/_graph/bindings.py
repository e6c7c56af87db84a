# SPDX-License-Identifier: Apache-2.0
"""Refuses a deferred call whose function would see the variables of a later call.

A function reads its globals and its closure when it runs, so a program may change them between two
computes. But in

    for i in range(3):
        parts.append(x.map_blocks(lambda block: block + i))

each call is meant for its own `i`. That shows when the same code is deferred again with other values.
The earlier calls can then run only while their variables have the earlier values.
"""

import functools
import operator
import weakref
from collections.abc import Iterable
from pathlib import PurePath
from types import CodeType, FunctionType
from typing import Any

import numpy as np

from tessera._serialize.bytecode import usage_of
from tessera._util.libraries import is_library_function
from tessera._util.nested import MAPPINGS, SCALARS, SEQUENCES, parts_of

LAYOUT = ("dtype", "ndim", "shape", "size")  # which the successive arrays of a loop usually share
COMPARED = (*SCALARS, np.generic, np.ufunc, PurePath, range, slice)
DATA = (*COMPARED, np.ndarray, *SEQUENCES, *MAPPINGS)


@functools.lru_cache(1024)
def _inputs_of(code: CodeType) -> tuple[tuple[str, int | None], ...]:
    """Return the variables that some code only reads, with their positions in its closure."""
    usage = usage_of(code)
    places = dict.fromkeys(usage.globals) | {name: i for i, name in enumerate(code.co_freevars)}
    return tuple(
        (name, place)
        for name, place in places.items()
        if name not in usage.changed
        and not all(path and path[0].key in LAYOUT for path in usage.paths.get(name, ()))
    )


def _values_of(function: FunctionType) -> dict[str, Any]:
    """Return the variables of a function that hold plain data."""
    found, cells = {}, function.__closure__ or ()
    for name, place in _inputs_of(function.__code__):
        try:
            value = function.__globals__[name] if place is None else cells[place].cell_contents
        except KeyError, ValueError:  # it is built in, or not assigned yet
            continue
        if issubclass(type(value), DATA):
            found[name] = value
    return found


def _differs(old: Any, new: Any) -> bool:
    """Objects that are not plain data count as equal."""
    if old is new or not issubclass(type(old), DATA) or not issubclass(type(new), DATA):
        return False
    if isinstance(old, np.ndarray) and isinstance(new, np.ndarray):
        return not np.array_equal(old, new, equal_nan={old.dtype.kind, new.dtype.kind} <= {*"fcmM"})
    if (ours := parts_of(old)) is not None and (theirs := parts_of(new)) is not None:
        return len(ours) != len(theirs) or any(map(_differs, ours, theirs))
    if isinstance(old, COMPARED) and isinstance(new, COMPARED):
        return bool(old != new) and repr(old) != repr(new)  # NaN is unequal to itself
    return type(old) is not type(new)


class Bindings:
    """The values of a function's variables, at the calls that share this object."""

    def __init__(self, values: dict[str, Any]) -> None:
        self.values = values

    def __reduce__(self) -> tuple[Any, ...]:
        return Bindings, ({},)  # a pickle of a function has its own variables

    def are(self, values: dict[str, Any]) -> bool:
        own = self.values
        return own.keys() == values.keys() and all(map(operator.is_, own.values(), values.values()))


Bound = tuple[FunctionType, Bindings]

_newest = weakref.WeakValueDictionary[CodeType, Bindings]()
superseded = weakref.WeakSet[Bindings]()


def bound_among(parts: Iterable[Any]) -> tuple[Bound, ...]:
    """Note the variables of the user's functions among the parts of a call that is deferred now."""
    found = []
    for part in parts:
        function = part.func if type(part) is functools.partial else part
        if type(function) is not FunctionType or is_library_function(function):
            continue
        if not (values := _values_of(function)):
            continue
        bindings = _newest.get(function.__code__)
        if bindings is None or not bindings.are(values):
            if bindings is not None:
                superseded.add(bindings)
            bindings = _newest[function.__code__] = Bindings(values)
        found.append((function, bindings))
    return tuple(found)


def require_own_values(bound: Iterable[Bound]) -> None:
    """Raise if a function would run with the variables of a later call."""
    for function, bindings in bound:
        if bindings not in superseded:
            continue
        for name, value in _values_of(function).items():
            if _differs(bindings.values.get(name, value), value):
                raise RuntimeError(
                    f"compute: `{name}` has changed since the function {function.__name__} "
                    f"({function.__code__.co_filename}:{function.__code__.co_firstlineno}) was "
                    "passed to a lazy call, and a later call has another value of it. All calls "
                    f"would see the last value; pass it as an argument, or bind it with {name}={name}"
                )
