# SPDX-License-Identifier: Apache-2.0
"""The values that variables had when a compute was started in the background.

Such a compute pickles and translates functions while the program goes on, and perhaps changes
their variables. Pickling and translation therefore read copies of closure cells, globals and
objects, which _graph/reuse/freezing.py makes before the caller continues.
"""

from __future__ import annotations

import contextvars
from types import FunctionType
from typing import Any, TypeVar

T = TypeVar("T")
Copies = dict[int, tuple[Any, Any]]  # each original with its copy, by the id of the original

copies = contextvars.ContextVar[Copies | None]("tessera_bindings", default=None)


def as_started(holder: T) -> T:
    """Return the copy of a cell, a namespace or an object, or the original if there is none.

    The copy of a namespace has only the names that functions read, so it keeps nothing else alive.
    """
    known = copies.get()
    copy: T = known[id(holder)][1] if known and id(holder) in known else holder
    return copy


def function_as_started(function: FunctionType, scopes: dict[int, Any]) -> FunctionType:
    """Return a function with the same code that reads the copies of its variables.

    Functions that share their globals still do so if they get the same `scopes`.
    """
    own = function.__globals__
    if as_started(own) is own:
        return function
    if id(own) not in scopes:
        scopes[id(own)] = own | as_started(own)
    scope = scopes[id(own)]
    cells = tuple(map(as_started, function.__closure__ or ()))
    copy = FunctionType(
        function.__code__, scope, function.__name__, as_started(function.__defaults__), cells
    )
    for name in ("__module__", "__qualname__", "__doc__", "__kwdefaults__", "__annotations__"):
        setattr(copy, name, as_started(getattr(function, name)))
    vars(copy).update(vars(function))
    return copy
