# SPDX-License-Identifier: Apache-2.0
"""Divides the state of a function into named variables, each with a digest (_serialize/capture.py).

A program may change parts of an object that its function does not read. If the code uses a variable
only as in `settings["gain"]` or `self.gain`, just that part counts. In all other cases, the whole
value does.
"""

import functools
import inspect
import mmap
import os
import sys
import types
from collections import Counter, deque
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Calls
from tessera._serialize import contents, tokens
from tessera._serialize.bytecode import Path, Step, imports_of, usage_of
from tessera._serialize.capture import Capture, UnknownError, check_static
from tessera._serialize.contents import Contents, OpaqueError
from tessera._util.file_version import version_of
from tessera._util.libraries import is_library_function, is_library_module, package_of
from tessera._util.nested import SCALARS

# A variable is examined twice for each compute of a loop. Beyond these limits, it is unknown.
OBJECTS_MAX, ARRAY_BYTES_MAX = 50_000, 2**30
# A function may read these of the loop's own state, which is another array in each iteration.
ARRAY_METADATA = ("chunks", "chunksize", "dtype", "ndim", "numblocks", "shape", "size")
COMPILED_PACKAGES = ("ctypes", "_ctypes", "cffi", "_cffi_backend")
MISSING = object()


class Variable(NamedTuple):
    """A value that a function reads. `owner` is the namespace or object that leads to it."""

    owner: Any
    digest: str
    address: int = 0  # of the value, unless it is an item of a container
    is_collector: bool = True  # it is a number, container or array, in which outputs are kept


class State:
    """The variables of a function, by their names and by how many earlier ones have that name."""

    def __init__(self) -> None:
        self.variables: dict[tuple[str, int], Variable] = {}
        self.unknown: dict[str, str] = {}  # why other variables could not be examined
        self.assigned: set[str] = set()  # the names that the code itself assigns to
        self._counts = Counter[str]()

    def add(self, name: str, variable: Variable) -> None:
        self.variables[name, self._counts[name]] = variable
        self._counts[name] += 1

    def replaced_in(self, later: State) -> list[str]:
        """Return the names to which other values have been assigned."""
        triples = ((key[0], x, later.variables.get(key, x)) for key, x in self.variables.items())
        return [name for name, x, y in triples if x.address != y.address and x.digest != y.digest]


def _is_compiled(value: Any) -> bool:
    """Whether an object is a function or a library in machine code, such as those of ctypes."""
    kind = type(value)
    is_function = callable(value) and type(kind.__call__) is types.WrapperDescriptorType
    return is_function or package_of(kind) in COMPILED_PACKAGES or kind.__name__ == "PyCapsule"


class _LocalCapture(Capture):
    """Digests that are compared only within this process."""

    _count = 0

    def elements(self, array: np.ndarray[Any, Any]) -> Any:
        owner = tokens.owner_of(array)
        if isinstance(owner.base, mmap.mmap) and getattr(owner, "mode", None) == "r":
            return tokens.normalize_token(array)
        distinct = array[(*(slice(None if step else 1) for step in array.strides), ...)]
        if distinct.nbytes > ARRAY_BYTES_MAX:
            raise UnknownError("an array that is too large to be compared")
        return array.strides, array.nbytes and _core.checksum(distinct.ravel("K").view(np.uint8))

    def contents(self, value: Any) -> Contents:
        self._count += 1
        if self._count > OBJECTS_MAX:
            raise UnknownError("too many objects to be compared")
        if package_of(type(value)) == "tessera" and type(value) is not contents.ModuleView:
            return Contents()
        if issubclass(type(value), _core.Array):
            return Contents()
        try:
            return super().contents(value)
        except OpaqueError:
            if not _is_compiled(value):
                raise
            return Contents(id(value))


def _file_states(texts: Iterable[str]) -> dict[str, Any]:
    return {text: version_of(text) for text in sorted(filter(os.path.isfile, texts))}


def _attribute(owner: Any, name: str) -> Any:
    """Return an attribute, or MISSING if that would run code. A property becomes a method."""
    kind = type(owner)
    if type(kind.__getattribute__) is not types.WrapperDescriptorType:
        return MISSING
    found = inspect.getattr_static(owner, name, MISSING)
    if not hasattr(type(found), "__get__") or found is not inspect.getattr_static(kind, name, None):
        return MISSING if type(found) is classmethod else found
    if type(found) is types.MemberDescriptorType:
        return getattr(owner, name, MISSING)
    method: Any = found.fget if type(found) is property else found
    is_users = type(method) is types.FunctionType and not is_library_function(method)
    return types.MethodType(method, owner) if is_users else MISSING


def _part(value: Any, step: Step) -> Any:
    """Return the part of a value that a step selects, or MISSING if the whole value counts."""
    if step.is_item:
        return value.get(step.key, MISSING) if type(value) is dict else MISSING
    if type(value) is types.ModuleType and not contents.is_users_module(value):
        return os.environ if value is os and step.key in ("environ", "getenv") else MISSING
    return MISSING if type(value) is types.MethodType else _attribute(value, str(step.key))


def _is_constant(value: Any) -> bool:
    kind = type(value)
    return kind in tokens.PLAIN or issubclass(kind, (np.number, np.bool_, np.dtype, slice))


def _is_library_code(value: Any) -> bool:
    if type(value) is types.ModuleType:
        return not contents.is_users_module(value)
    return issubclass(type(value), type) and is_library_module(value.__module__)


class _Search:
    """Finds the variables of one kernel or function."""

    def __init__(self, inspector: Inspector) -> None:
        self.state, self._inspector = State(), inspector
        self._seen: dict[Any, Any] = {}

    def _is_new(self, *values: Any) -> bool:
        key = tuple(map(id, values))
        return self._seen.setdefault(key, values) is values

    def _add_whole(self, name: str, owner: Any, value: Any) -> None:
        try:
            digest = self._inspector.digest_of(value)
        except UnknownError as error:
            self.state.unknown[name] = str(error)
            return
        is_collector = issubclass(type(value), (*SCALARS, list, dict, set, deque, np.ndarray))
        address = 0 if name.endswith("]") else id(value)
        self.state.add(name, Variable(owner, digest, address, is_collector))

    def _add_files(self, texts: Iterable[str]) -> None:
        for path, state in _file_states(texts).items():
            self.state.add(path, Variable(None, repr(state)))

    def _add_path(self, name: str, owner: Any, value: Any, path: Path) -> None:
        while path and (part := _part(value, path[0])) is not MISSING:
            name, value, path = f"{name}{path[0]}", part, path[1:]
        if issubclass(type(value), _core.Array):
            if not path or path[0].key not in ARRAY_METADATA:
                self.state.add(name, Variable(owner, str(value._node), id(value)))
        elif type(value) is types.FunctionType and not is_library_function(value):
            self._add_whole(name, owner, value.__code__)
            self._add_function(value, (), {})
        elif type(value) is types.MethodType:
            self._add_call(value, (), {})
        elif not _is_library_code(value):
            self._add_whole(name, owner, value)

    def _add_argument(self, name: str, value: Any, paths: Sequence[Path] = ((),)) -> None:
        """Add a value that cannot be replaced, although its contents may change."""
        if type(value) is Captured and value.snapshot is value.original:
            value = value.original
        if type(value) is tuple:
            for item in value:
                self._add_argument(name, item)
        elif _is_constant(value) or package_of(type(value)) == "tessera":
            self.add_kernel(value)
        elif type(value) in (types.FunctionType, functools.partial):
            self._add_call(value, (), {})
        else:
            for path in paths:
                self._add_path(name, value, value, path)

    def _add_function(
        self, function: types.FunctionType, args: Sequence[Any], keywords: Mapping[str, Any]
    ) -> None:
        if not self._is_new(function, *args, *keywords.values()):
            return
        code, usage = function.__code__, usage_of(function.__code__)
        try:
            check_static(function)
        except UnknownError as error:
            self.state.unknown[function.__name__] = str(error)
        self.state.assigned |= usage.assigned
        self._add_files(usage.texts)
        scope = function.__globals__
        roots: list[tuple[str, Any, Any]] = [
            *(
                (name, cell, cell.cell_contents)
                for name, cell in contents.cells_of(function).items()
            ),
            *((name, scope, value) for name, value in contents.globals_of(function).items()),
        ]
        for name, owner, value in roots:
            for path in usage.paths.get(name, [()]):
                self._add_path(name, owner, value, path)
        for name in imports_of(code, scope.get("__package__")):
            if contents.is_users_module(module := sys.modules.get(name)):
                self._add_whole(name, module, contents.narrowed(module, usage.words))
        named = dict(zip(code.co_varnames[: code.co_argcount], args, strict=False))
        paths = {} if {"super", "locals", "vars"} & usage.words else usage.paths
        for name, value in (contents.defaults_of(function) | named | dict(keywords)).items():
            self._add_argument(name, value, paths.get(name, [()]))
        self._add_argument("argument", tuple(args[code.co_argcount :]))

    def _add_call(self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]) -> None:
        kind = type(function)
        if kind is Captured:
            self._add_call(function.snapshot, args, keywords)
        elif kind is functools.partial:
            self._add_call(function.func, (*function.args, *args), function.keywords | keywords)
        elif kind is types.MethodType:
            self._add_call(function.__func__, (function.__self__, *args), keywords)
        elif kind is types.FunctionType and not is_library_function(function):
            self._add_function(function, args, keywords)
        elif type(method := _attribute(function, "__call__")) is types.MethodType:
            self._add_call(method, args, keywords)
        else:
            self._add_library_call(function, args, keywords)

    def _add_library_call(
        self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]
    ) -> None:
        if type(function) is types.FunctionType:
            if self._is_new(function):
                self.add_kernel(contents.contents_of(function).parts)
        else:
            self._add_argument("function", function)
        if package_of(function) == "tessera":
            self.add_kernel(args)
        else:
            self._add_argument("argument", tuple(args))
        for name, value in keywords.items():
            self._add_argument(name, value)

    def add_kernel(self, value: Any) -> None:
        """Look through the containers and snapshots that belong to the package."""
        kind = type(value)
        if kind is str:
            self._add_files([value])
        elif _is_constant(value) or kind is np.ndarray or not self._is_new(value, self):
            return
        elif kind is Calls:
            for call in value:
                self._add_call(*call)
        elif kind is Captured and value.snapshot is not value.original:
            self.add_kernel(value.snapshot)
        elif kind in (tuple, list, dict, set, frozenset):
            for item in value.values() if kind is dict else value:
                self.add_kernel(item)
        elif kind is Captured or package_of(kind) != "tessera":
            self._add_argument("argument", value)


class Inspector:
    """Examines functions at one moment. An object that several of them hold is hashed once."""

    def __init__(self) -> None:
        self._digests: dict[int, tuple[Any, str]] = {}
        self._states: dict[int, tuple[Any, State]] = {}

    def digest_of(self, value: Any) -> str:
        """Return the digest of a value and of the files that it names, or raise `UnknownError`."""
        if id(value) not in self._digests:
            capture = _LocalCapture()
            digest = capture.digest_of(value)
            self._digests[id(value)] = value, f"{digest}{_file_states(capture.texts)}"
        return self._digests[id(value)][1]

    def state_of(self, kernel: Any) -> State:
        """Return the variables of a function, or of the user's functions inside a kernel."""
        if id(kernel) not in self._states:
            search = _Search(self)
            try:
                search.add_kernel(kernel)
            except RecursionError:
                search.state.unknown["function"] = "calls that are nested too deeply"
            self._states[id(kernel)] = kernel, search.state
        return self._states[id(kernel)][1]
