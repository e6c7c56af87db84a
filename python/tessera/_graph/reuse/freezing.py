# SPDX-License-Identifier: Apache-2.0
"""Copies the variables of the user's functions before a compute goes to the background.

Dask pickles a graph before `Client.compute` returns, so a loop may then change the variables of its
functions. We pickle later, and use these copies (_serialize/bindings.py). As for the arguments of a
delayed call, containers and small NumPy arrays are copied too, but large arrays are not.
"""

from __future__ import annotations

import contextlib
import functools
import gc
from collections.abc import Iterator
from types import CellType, FunctionType, ModuleType, SimpleNamespace
from typing import Any

from tessera import _core
from tessera._graph.collections import is_expression, lazy_variables
from tessera._graph.expressions import Handle
from tessera._graph.reuse.variables import is_library, names_in
from tessera._graph.snapshots import Captured
from tessera._runtime import sessions
from tessera._serialize import bindings
from tessera._util.nested import SCALARS
from tessera._util.warnings import warn

GRAPH_PACKAGES = ("tessera", "dask", "dask_expr")  # whose objects hold the functions of tasks
CLIENT_PACKAGES = ("tessera._distributed", "tessera.distributed", "tessera._runtime")
CONTAINERS = (tuple, list, dict, set, frozenset, CellType)
SPECIAL_METHODS = {"__del__", "__getattribute__", "__new__", "__reduce__", "__reduce_ex__"}
DISALLOW_INSTANTIATION, IMMUTABLE_TYPE = 1 << 7, 1 << 8  # among the flags of a class


@functools.lru_cache(256)
def _is_plain_class(kind: type) -> bool:
    """Whether an instance consists of its dict, and a copy of it is pickled in the same way."""
    if kind is SimpleNamespace:
        return True
    return kind.__dictoffset__ != 0 and all(map(_is_plain_base, kind.__mro__[:-1]))


def _is_plain_base(base: type) -> bool:
    names = vars(base)
    is_written_in_c = base.__flags__ & (IMMUTABLE_TYPE | DISALLOW_INSTANTIATION)
    has_other_state = names.get("__slots__") or isinstance(names.get("__dict__"), property)
    return not (is_written_in_c or has_other_state or names.keys() & SPECIAL_METHODS)


def _is_of_graph(code: Any) -> bool:
    return str(getattr(code, "__module__", "")).partition(".")[0] in GRAPH_PACKAGES


def _contents(cell: CellType) -> Any:
    """Return the value of a cell, or the cell if it is empty."""
    try:
        return cell.cell_contents
    except ValueError:
        return cell


def _variables_of(function: FunctionType) -> dict[str, Any]:
    code, scope = function.__code__, function.__globals__
    found = {name: scope[name] for name in names_in(code).globals if name in scope}
    values = map(_contents, function.__closure__ or ())
    return found | dict(zip(code.co_freevars, values, strict=True))


def _kernels_of(arrays: list[Any]) -> list[Any]:
    """Return the Python kernels in expressions, without waiting for an array or moving it."""
    by_session: dict[Any, list[Any]] = {}
    for x in arrays:
        if is_expression(x) and not x._is_pending:
            by_session.setdefault(x._home, []).append(x)
    lenders = (one for home, some in by_session.items() for one in _core.lenders(home, tuple(some)))
    return [getattr(one, "kernel", None) for one in lenders if isinstance(one, Handle)]


class FrozenVariables:
    """The variables that the functions inside some lazy values read, as they are now."""

    def __init__(self, values: Any, session: _core.Session) -> None:
        self._is_local = sessions.is_local(session)
        self._copies: bindings.Copies = {}
        self._snapshots: dict[int, Captured] = {}
        self._functions: dict[FunctionType, dict[str, Any]] = {}
        seen: dict[int, Any] = {}
        waiting = [values]
        while waiting:
            arrays = []
            while waiting:
                value = waiting.pop()
                if type(value) in SCALARS or id(value) in seen:
                    continue
                seen[id(value)] = value
                waiting += self._visit(value)
                if issubclass(type(value), _core.Array):
                    arrays.append(value)
            waiting = _kernels_of(arrays)

    def _snapshot(self, value: Any) -> Any:
        if id(value) not in self._snapshots:
            self._snapshots[id(value)] = Captured(value)
        return self._snapshots[id(value)].snapshot

    def _visit(self, value: Any) -> list[Any]:
        """Copy the variables of an object, and return the objects that may lead to more."""
        kind: Any = type(value)
        if kind in CONTAINERS:
            return gc.get_referents(value)
        if kind is FunctionType:
            return self._visit_function(value)
        if kind is functools.partial and not _is_of_graph(value.func):
            self._copy_partial(value)
        if issubclass(kind, _core.Array):
            return [value._origin, value._backing]
        if issubclass(kind, type):
            return [] if is_library(value.__module__) else [*vars(value).values(), *value.__bases__]
        module = str(kind.__module__)
        if issubclass(kind, ModuleType) or module.startswith(CLIENT_PACKAGES):
            return []
        if _is_of_graph(kind):
            return gc.get_referents(value)
        if _is_plain_class(kind):
            copy = kind.__new__(kind)
            vars(copy).update({name: self._snapshot(x) for name, x in vars(value).copy().items()})
            self._copies[id(value)] = value, copy
        if callable(value) or issubclass(kind, CONTAINERS) or not is_library(module):
            return gc.get_referents(value)
        return [variable._data for variable in lazy_variables(value)]

    def _copy_partial(self, value: functools.partial[Any]) -> None:
        args, keywords = self._snapshot(value.args), self._snapshot(value.keywords)
        copy = functools.partial(value.func, *args, **keywords)
        vars(copy).update(vars(value))
        self._copies[id(value)] = value, copy

    def _visit_function(self, function: FunctionType) -> list[Any]:
        scope = function.__globals__
        parts = [function.__closure__, function.__defaults__, function.__kwdefaults__]
        if is_library(scope.get("__name__")):
            return parts
        _, copy = self._copies.setdefault(id(scope), (scope, {}))
        for name in names_in(function.__code__).globals & scope.keys():
            copy[name] = self._snapshot(scope[name])
        for defaults in filter(None, (function.__defaults__, function.__kwdefaults__)):
            self._copies[id(defaults)] = defaults, self._snapshot(defaults)
        for cell in function.__closure__ or ():
            if (value := _contents(cell)) is not cell:
                self._copies[id(cell)] = cell, CellType(self._snapshot(value))
        self._functions[function] = _variables_of(function)
        return [*parts, *self._functions[function].values()]

    def _warn_of_changes(self) -> None:
        """A function that runs in this process reads the variables themselves."""
        outputs = {name for one in self._functions for name in names_in(one.__code__).assigned}
        for function, before in self._functions.items():
            now = _variables_of(function)
            for name in before.keys() - outputs:
                if now.get(name) is not before[name]:
                    warn(
                        f"`{name}` was assigned while the function {function.__name__} was computed "
                        "in the background, so some tasks may have used the new value; pass it as "
                        "an argument, or wait for the result first"
                    )

    @contextlib.contextmanager
    def applied(self) -> Iterator[None]:
        """Let the computes of this thread use the copies."""
        token = bindings.copies.set(self._copies)
        try:
            yield
        finally:
            bindings.copies.reset(token)
        if self._is_local:
            self._warn_of_changes()
