# SPDX-License-Identifier: Apache-2.0
"""Finds the variables that a function on chunks may read, without running any of its code.

The search follows closures, defaults, arguments, the globals and attributes that the code names,
and the items of containers. It does not read the code of installed libraries. It is bounded, so it
can show that something has changed, but never that nothing has.
"""

from __future__ import annotations

import collections
import contextlib
import dis
import functools
import inspect
import itertools
import os
import pathlib
import stat
import sys
import types
import zlib
from collections.abc import Callable, Hashable, Iterable
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.collections import variables_of
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Calls

OBJECTS_MAX = 256  # that one search looks into
ITEMS_MAX = 64  # of one container
CHECKED_BYTES_MAX = 2**20  # of a larger array, only a sample is checked
SAMPLE_SIZE = 4093  # a prime, so that the sample rarely falls into few columns
PLAIN = (types.NoneType, int, float, complex, str, bytes, range, np.generic, pathlib.PurePath)
SEQUENCES = (list, tuple, set, frozenset, collections.deque)
OWN_PACKAGES = ("tessera", "dask", "distributed")  # in Dask mode, the last two have no file
LABELLED = ("Series", "DataFrame", "Variable", "DataArray", "Dataset")


class Variable(NamedTuple):
    """A place whose value is `read(owner, key)`. `name` describes it in a message."""

    read: Callable[[Any, Any], Any]
    owner: Any
    key: Hashable
    name: str

    @property
    def place(self) -> Hashable:
        """A key that is equal for the same variable, as long as its owner lives."""
        return self.read, id(self.owner), self.key

    def value(self) -> Any:
        """Return the current value, or None if there is none."""
        try:
            return self.read(self.owner, self.key)
        except (AttributeError, OSError, ValueError):
            return None


def _itself(owner: Any, _: None) -> Any:
    return owner


def _attribute(owner: Any, name: str) -> Any:
    found = inspect.getattr_static(owner, name)
    is_slot = type(found) is types.MemberDescriptorType and not issubclass(type(owner), type)
    return found.__get__(owner) if is_slot else found


def _file_state(_: None, path: str) -> Hashable:
    found = os.stat(path)
    return (found.st_ino, found.st_size, found.st_mtime_ns) if stat.S_ISREG(found.st_mode) else None


def _items(container: Any) -> list[Any]:
    """Return the first items. The methods of a subclass are not used."""
    base: Any = next(one for one in (dict, *SEQUENCES) if issubclass(type(container), one))
    items = dict.items(container) if base is dict else base.__iter__(container)
    return list(itertools.islice(items, ITEMS_MAX))


def _checksum(array: Any) -> int:
    if array.nbytes > CHECKED_BYTES_MAX:
        array = array.flat[np.arange(SAMPLE_SIZE) * array.size // SAMPLE_SIZE]
    return zlib.crc32(array.tobytes())


def _is_labelled(kind: type) -> bool:
    """Whether `kind` is a container of pandas or xarray, which keep their values private."""
    return (
        str(kind.__module__).partition(".")[0] in ("pandas", "xarray") and kind.__name__ in LABELLED
    )


def _summary_of_labelled(value: Any) -> Hashable:
    if not hasattr(type(value), "iloc"):
        variables = itertools.islice(variables_of(value), ITEMS_MAX)
        return id(value), *(summary(one._data) for one in variables)
    rows = value.iloc[:: max(1, value.size * 8 // CHECKED_BYTES_MAX)]
    try:
        return value.shape, _checksum(sys.modules["pandas"].util.hash_pandas_object(rows).values)
    except (TypeError, ValueError):  # it holds objects that cannot be hashed
        return id(value)


def summary(value: Any, depth: int = 2) -> Hashable:
    """Return a key that differs after most changes of a value, apart from its attributes."""
    kind = type(value)
    if kind in (int, str, bytes):
        return kind, value
    if issubclass(kind, PLAIN) and is_library(kind.__module__):
        return repr(value)
    if issubclass(kind, np.ndarray):
        array = np.asarray(value)
        return array.dtype, array.shape, _checksum(array)
    if issubclass(kind, _core.Array):  # usually the loop's state, of which only the shape is read
        return None
    if _is_labelled(kind):
        return _summary_of_labelled(value)
    if kind is types.FunctionType:
        return kind, value.__code__
    if issubclass(kind, SEQUENCES) and depth > 0:
        length = len(value) if kind in SEQUENCES else None
        return length, *(summary(item, depth - 1) for item in _items(value))
    return id(value)


@functools.lru_cache(1024)
def is_library(module: str | None) -> bool:
    if not isinstance(module, str) or module == "__main__":
        return False
    package = module.partition(".")[0]
    path = getattr(sys.modules.get(package), "__file__", None) or ""
    is_installed = "/site-packages/" in path or "/dist-packages/" in path
    return is_installed or package in OWN_PACKAGES or package in sys.stdlib_module_names


class _Names(NamedTuple):
    """The globals that some code reads, and its strings with the attributes that it reads."""

    globals: frozenset[str]
    words: frozenset[str]
    assigned: frozenset[str]  # the globals and variables of closures that it sets


@functools.lru_cache(1024)
def names_in(code: types.CodeType) -> _Names:
    instructions = list(dis.get_instructions(code))
    names = {one.argval for one in instructions if one.opname == "LOAD_GLOBAL"}
    words = {one.argval for one in instructions if one.opname in ("LOAD_ATTR", "LOAD_METHOD")}
    assigned = {one.argval for one in instructions if one.opname in ("STORE_GLOBAL", "STORE_DEREF")}
    for constant in code.co_consts:
        if type(constant) is types.CodeType:
            names |= names_in(constant).globals
            words |= names_in(constant).words
            assigned |= names_in(constant).assigned
        elif type(constant) is str:
            words.add(constant)
    return _Names(frozenset(names), frozenset(words), frozenset(assigned))


def _dict_items(owner: Any, _: None) -> Any:
    return [dict.__len__(owner), *_items(owner)]


def _parameters_of(instance: Any) -> list[str]:
    """Return the attributes on which the methods of a library's object probably depend."""
    with contextlib.suppress(AttributeError):
        return [
            name
            for name, value in _items(object.__getattribute__(instance, "__dict__"))
            if not str(name).startswith("_")
            and (issubclass(type(value), (*PLAIN, np.ndarray)) or callable(value))
        ]
    return []


class _Search:
    """Attributes and keys count only if some code names them, and code is found along the way."""

    def __init__(self) -> None:
        self.variables: dict[Hashable, Variable] = {}
        self._seen: dict[int, Any] = {}
        self._waiting = collections.deque[tuple[Any, str]]()
        self._words = {"__call__", "__getitem__"}
        self._owners: list[tuple[Any, str, set[str]]] = []  # with the words that were tried

    def _add(self, read: Any, owner: Any, key: Hashable, name: str) -> None:
        variable = Variable(read, owner, key, name)
        if variable.place not in self.variables:
            self.variables[variable.place] = variable
            self._waiting.append((variable.value(), name))

    def _add_constants(self, values: Iterable[Any], name: str) -> None:
        """Add values that cannot be replaced, although their contents may change."""
        for value in values:
            if type(value) is tuple:
                self._add_constants(_items(value), name)
            elif issubclass(type(value), (np.ndarray, *SEQUENCES)) or _is_labelled(type(value)):
                self._add(_itself, value, None, name)
            else:
                self._waiting.append((value, name))

    def add_kernel(self, value: Any) -> None:
        """Look through the containers and snapshots that belong to the package."""
        kind = type(value)
        if kind is Captured and value.snapshot is value.original:
            self._add_constants([value.original], "argument")
        elif kind is Captured:
            self.add_kernel(value.snapshot)
        elif kind is functools.partial and is_library(getattr(value.func, "__module__", None)):
            self.add_kernel((value.func, value.args))
            self._add_constants(value.keywords.values(), "argument")
        elif kind in (tuple, list, dict, Calls) and id(value) not in self._seen:
            self._seen[id(value)] = value
            for item in _items(value):
                self.add_kernel(item)
        else:
            self._waiting.append((value, "argument"))

    def _add_file(self, path: str) -> None:
        variable = Variable(_file_state, None, path, path)
        if ("." in path or os.sep in path) and variable.value() is not None:
            self.variables[variable.place] = variable

    def _visit_function(self, function: types.FunctionType) -> None:
        code = function.__code__
        cells = zip(code.co_freevars, function.__closure__ or (), strict=True)
        variables = [Variable(getattr, cell, "cell_contents", name) for name, cell in cells]
        if is_library(function.__globals__.get("__name__")):  # it may be a decorator's wrapper
            self._waiting += [(one.value(), one.name) for one in variables if callable(one.value())]
            return
        names = names_in(code)
        self._words |= names.words
        self._owners.append((function, function.__name__, set()))
        for variable in variables:
            self._add(*variable)
        for name in sorted(names.globals):
            self._add(dict.get, function.__globals__, name, name)
        for word in names.words:
            self._add_file(word)
        defaults = [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]
        self._add_constants(defaults, "default")

    def _visit_object(self, value: Any, name: str) -> None:
        kind = type(value)
        if kind is types.ModuleType or issubclass(kind, type):
            if is_library(value.__name__ if kind is types.ModuleType else value.__module__):
                return
        elif is_library(kind.__module__) and not kind.__name__.endswith("Namespace"):
            for attribute in _parameters_of(value):
                self._add(_attribute, value, attribute, f"{name}.{attribute}")
        self._owners.append((value, name, set()))

    def _visit(self, value: Any, name: str) -> None:
        kind = type(value)
        if kind is types.FunctionType:
            self._visit_function(value)
        elif kind is types.MethodType:
            self._waiting += [(value.__func__, name), (value.__self__, "self")]
        elif kind is functools.partial:
            self._add_constants([value.func, *value.args, *value.keywords.values()], "argument")
        elif kind in (property, staticmethod, classmethod):
            self._waiting.append((value.fget if kind is property else value.__func__, name))
        elif issubclass(kind, SEQUENCES):
            self._waiting += [(item, f"{name}[...]") for item in _items(value)]
        elif not str(kind.__module__).startswith("tessera."):
            self._visit_object(value, name)

    def _add_named_parts(self) -> None:
        for owner, name, tried in self._owners:
            for word in sorted(self._words - tried):
                if issubclass(type(owner), dict) and dict.__contains__(owner, word):
                    self._add(dict.get, owner, word, f"{name}[{word!r}]")
                elif type(owner) is types.FunctionType and word not in vars(owner):
                    continue
                elif inspect.getattr_static(owner, word, self) is not self:
                    self._add(_attribute, owner, word, f"{name}.{word}")
            tried.update(self._words)

    def _add_whole_dicts(self) -> None:
        """A function that names no key of a dict may read all of them."""
        for owner, name, _ in self._owners:
            if issubclass(type(owner), dict) and dict.keys(owner).isdisjoint(self._words):
                self._add(_dict_items, owner, None, name)

    def run(self) -> None:
        count = 0
        while self._waiting and count < OBJECTS_MAX:
            value, name = self._waiting.popleft()
            if type(value) in (str, pathlib.PosixPath):
                self._add_file(str(value))
            elif not issubclass(type(value), (*PLAIN, np.ndarray)) and id(value) not in self._seen:
                self._seen[id(value)] = value
                self._visit(value, name)
                count += 1
            if not self._waiting:
                self._add_named_parts()
            if not self._waiting:
                self._add_whole_dicts()


def variables_of_kernel(kernel: Any) -> list[Variable]:
    """Return the variables that the user's functions inside a kernel may read."""
    search = _Search()
    search.add_kernel(kernel)
    search.run()
    return list(search.variables.values())
