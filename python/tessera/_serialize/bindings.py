# SPDX-License-Identifier: Apache-2.0
"""Refuses a deferred call whose function would see the variables of a later call.

A function reads its globals and its closure when it runs, so a program may change them between two
computes. But in

    for i in range(3):
        parts.append(x.map_blocks(lambda block: block + i))

each call is meant for its own `i`. That shows when the same code is deferred again with other values.
The earlier calls can then run only while their variables have the earlier values.
"""

import contextlib
import functools
import os
import weakref
from collections.abc import Hashable, Iterable, Iterator
from types import CodeType, FunctionType
from typing import Any, NamedTuple

import numpy as np

from tessera._serialize.bytecode import reported_only, usage_of
from tessera._serialize.contents import defaults_of
from tessera._serialize.pickling import recording
from tessera._util.libraries import is_library_function
from tessera._util.nested import MAPPINGS, SCALARS, SEQUENCES, parts_of

LAYOUT = ("dtype", "ndim", "shape", "size")  # which the successive arrays of a loop usually share
COMPARED = (*SCALARS, np.generic, np.ufunc, range, slice, os.PathLike)
DATA = (*COMPARED, np.ndarray, *SEQUENCES, *MAPPINGS)
COPIED_BYTES_MAX = 2**16  # of an array in which a change in place is noticed


@functools.lru_cache(1024)
def _inputs_of(code: CodeType) -> tuple[tuple[str, int | None], ...]:
    """Return the variables that some code computes with, and their positions in its closure."""
    usage = usage_of(code)
    ignored = usage.changed | reported_only(code)
    places = dict.fromkeys(usage.globals) | {name: i for i, name in enumerate(code.co_freevars)}
    return tuple(
        (name, place)
        for name, place in places.items()
        if name not in ignored
        and not all(path and path[0].key in LAYOUT for path in usage.paths.get(name, ()))
    )


def _variables_of(function: FunctionType) -> Iterator[tuple[str, Any]]:
    cells = function.__closure__ or ()
    for name, place in _inputs_of(function.__code__):
        with contextlib.suppress(KeyError, ValueError):  # it is built in, or not assigned yet
            yield name, function.__globals__[name] if place is None else cells[place].cell_contents


def _is_copied(value: Any) -> bool:
    return type(value) is np.ndarray and value.nbytes <= COPIED_BYTES_MAX


def _look_into(part: Any, codes: list[Hashable], values: dict[str, Any]) -> None:
    """Add the code of the functions inside a callable, and the plain data that they hold."""
    given: dict[str, Any] = {}
    if type(part) is functools.partial:
        for one in (part.func, *part.args):
            _look_into(one, codes, values)
        given = {f"argument {i}": x for i, x in enumerate(part.args, 1)} | part.keywords
    elif type(part) is np.vectorize:
        _look_into(part.pyfunc, codes, values)
    elif type(part) is FunctionType and not is_library_function(part):
        codes.append(part.__code__)
        values.update(x for x in _variables_of(part) if issubclass(type(x[1]), DATA))
        given = defaults_of(part) if part.__defaults__ or part.__kwdefaults__ else given
    if given:
        values.update(x for x in given.items() if _is_copied(x[1]))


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


def _is_kept(old: Any, new: Any) -> bool:
    if _is_copied(old) and _is_copied(new):
        return (old.dtype, old.shape, old.tobytes()) == (new.dtype, new.shape, new.tobytes())
    return old is new


class Bindings:
    """The values of a function's variables, at the calls that share this object."""

    def __init__(self, values: dict[str, Any]) -> None:
        self.values = {name: x.copy() if _is_copied(x) else x for name, x in values.items()}

    def __reduce__(self) -> tuple[Any, ...]:
        return Bindings, ({},)  # a pickle of a function has its own variables

    def are(self, values: dict[str, Any]) -> bool:
        own = self.values
        return own.keys() == values.keys() and all(map(_is_kept, own.values(), values.values()))


class Bound(NamedTuple):
    """A callable in a deferred call."""

    part: Any
    bindings: Bindings


_newest = weakref.WeakValueDictionary[Hashable, Bindings]()
superseded = weakref.WeakSet[Bindings]()


def bound_among(parts: Iterable[Any]) -> tuple[Bound, ...]:
    """Note the variables of the user's functions among the parts of a call that is deferred now."""
    found = []
    for part in filter(callable, parts):
        codes: list[Hashable] = []
        values: dict[str, Any] = {}
        _look_into(part, codes, values)
        if not values:
            continue
        bindings = _newest.get(key := tuple(codes))
        if bindings is None or not bindings.are(values):
            if bindings is not None:
                superseded.add(bindings)
            bindings = _newest[key] = Bindings(values)
        found.append(Bound(part, bindings))
    return tuple(found)


def require_own_values(bound: Iterable[Bound]) -> None:
    """Raise if a function would run with the variables of a later call.

    A compute in the background has the variables from its start, where they were checked.
    """
    for part, bindings in bound:
        if bindings not in superseded or recording.get() is not None:
            continue
        codes: list[Any] = []
        values: dict[str, Any] = {}
        _look_into(part, codes, values)
        for name, value in values.items():
            if _differs(bindings.values.get(name, value), value):
                where = [f" {x.co_name} ({x.co_filename}:{x.co_firstlineno})" for x in codes]
                raise RuntimeError(
                    f"compute: `{name}` has changed since the function{''.join(where[:1])} was "
                    "passed to a lazy call, and a later call has another value of it. Pass the "
                    "value, or a copy of an array, as an argument. If all calls should see the last "
                    "value, assign it before the first call"
                )
