# SPDX-License-Identifier: Apache-2.0
"""What a function reads from outside itself: its arguments, globals, closures and attributes.

Each such read leaves a *guard*. A translation is reused only while all its guards hold, so a
function still sees the values of its globals at each compute. Neither a guard nor a fingerprint
keeps an object of the user alive.

A guard belongs to one object. Functions, partials and containers are instead compared by their
parts, so that a translation also serves equal ones. Their parts must therefore include everything
that can be read of them, and a translation that depends on their identity is not kept.
"""

import functools
import inspect
import itertools
import sys
import types
import weakref
from collections.abc import Callable, Hashable, Iterable, Mapping
from typing import Any, cast

import numpy as np

from tessera._util.libraries import is_installed_file
from tessera.array._base.dtypes import has_native_order
from tessera.array._translate import nodes, source
from tessera.array._translate.budget import Budget
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.values import (
    CONTAINERS,
    NUMPY_SCALARS,
    SCALARS,
    Opaque,
    Tracer,
    Value,
)

ITEMS_MAX = 4096  # in the containers and closures of one value
TRUSTED = ("builtins", "numpy", "scipy", "math", "operator", "_operator", "functools", "numbers")
MISSING = object()
CODE = (types.ModuleType, types.FunctionType, types.BuiltinFunctionType, type, np.ufunc)
DISPATCHER = type(np.concatenate)  # of NumPy's functions that other array types can override
# The descriptors of slots and of named tuples.
FIELDS = types.MemberDescriptorType, type(inspect.getattr_static(inspect.ArgInfo, "args"))
DESCRIPTORS = (
    types.WrapperDescriptorType,
    types.MethodDescriptorType,
    types.GetSetDescriptorType,
    *FIELDS,
)
# These have no weak references.
KEPT_TYPES = (
    dict,
    object,
    types.MappingProxyType,
    *DESCRIPTORS,
    *map(type, (np.s_, np.r_, np.c_, np.mgrid, np.ogrid)),
)
# What the interpreter may read of a function, apart from the attributes in its dict.
FUNCTION_FIELDS = (
    "__name__",
    "__qualname__",
    "__module__",
    "__doc__",
    "__defaults__",
    "__kwdefaults__",
)


class Unique(Exception):
    """A value has no fingerprint, so a translation that reads it is not kept."""


class Identity:
    """Equals another instance that was made of the same object, while that object lives."""

    __slots__ = ("_address", "target")

    def __init__(self, value: Any, is_kept: bool) -> None:
        self._address = id(value)
        try:
            self.target: Callable[[], Any] = (lambda: value) if is_kept else weakref.ref(value)
        except TypeError:
            raise Unique from None

    def __hash__(self) -> int:
        return self._address

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Identity) and self.target() is other.target() is not None


def _identity(value: Any) -> Identity:
    is_kept = type(value) in KEPT_TYPES or is_trusted(value)
    return Identity(value, is_kept)


def _is_record(value: Any) -> bool:
    """Whether a value is a named tuple, which has nothing but its class and its items."""
    kind = type(value)
    return kind is not tuple and issubclass(kind, tuple) and kind.__dictoffset__ == 0


def is_trusted(value: Any) -> bool:
    """Whether a module, class or function belongs to Python, NumPy or SciPy."""
    kind = type(value)
    if not issubclass(kind, CODE):
        return kind is DISPATCHER
    if kind is types.FunctionType or kind is types.ModuleType:  # a decorator may copy `__module__`
        name = (vars(value) if kind is types.ModuleType else value.__globals__).get("__name__")
    else:
        name = "numpy" if kind is np.ufunc else value.__module__
    return type(name) is str and name.partition(".")[0] in TRUSTED


def is_library(module: types.ModuleType) -> bool:
    """Whether the `__getattr__` of a module may run. Libraries import their members with it."""
    return is_trusted(module) or is_installed_file(str(vars(module).get("__file__")))


def contents(cell: types.CellType) -> Any:
    """Return the value of a variable of a closure, or MISSING."""
    try:
        return cell.cell_contents
    except ValueError:
        return MISSING


def _parts(value: Any) -> Any:
    """Return all that the interpreter can read of an object, or None if its identity counts."""
    kind = type(value)
    if kind in CONTAINERS:
        return value
    if kind is dict:
        return itertools.chain.from_iterable(value.items())
    if _is_record(value):
        return tuple.__iter__(value)
    if kind is slice:
        return value.start, value.stop, value.step
    if kind is functools.partial:
        return value.func, value.args, value.keywords, vars(value)
    if kind in (property, staticmethod, classmethod):
        return (value.fget if kind is property else value.__func__,)
    if kind is types.MethodType:
        return value.__func__, value.__self__
    if kind is types.FunctionType and not is_trusted(value):
        fields = (getattr(value, name) for name in FUNCTION_FIELDS)
        return *map(contents, value.__closure__ or ()), *fields, vars(value)
    return None


def fingerprint(value: Any, seen: dict[int, Any] | None = None) -> Any:
    """Return a key that is equal for values that the interpreter treats alike, or raise Unique."""
    kind, seen = type(value), {} if seen is None else seen
    if kind is int:  # Python refuses to print very long ones
        return kind, value
    if kind in SCALARS:
        return kind, value.tobytes() if kind in NUMPY_SCALARS else repr(value)
    if kind is np.ndarray:
        if value.nbytes > nodes.COMPARED_BYTES_MAX or value.dtype.hasobject:
            raise Unique
        return value.dtype.str, value.shape, value.tobytes()
    if issubclass(kind, np.dtype):
        return repr(value)
    if (parts := _parts(value)) is None:
        return _identity(value)
    if id(value) in seen:
        return int(seen[id(value)][0])
    seen[id(value)] = len(seen), value
    parts = list(itertools.islice(parts, ITEMS_MAX + 1))
    if len(seen) + len(parts) > ITEMS_MAX:
        raise Unique
    if kind is types.FunctionType:
        own: Any = value.__code__, _identity(value.__globals__)
    else:
        own = _identity(kind) if _is_record(value) else kind
    return own, *(fingerprint(part, seen) for part in parts)


def _global(namespace: dict[str, Any], name: str) -> Any:
    if name in namespace:
        return namespace[name]
    builtins = namespace.get("__builtins__", sys.modules["builtins"])
    return (builtins if type(builtins) is dict else vars(builtins)).get(name, MISSING)


def _attribute(owner: Any, name: str) -> Any:
    """Return an attribute without running any code of the user. Descriptors are not applied."""
    if type(owner) is types.ModuleType:
        found = vars(owner).get(name, MISSING)
        return getattr(owner, name, MISSING) if found is MISSING and is_library(owner) else found
    found = inspect.getattr_static(owner, name, MISSING)
    is_field = type(found) in FIELDS
    return getattr(owner, name, MISSING) if is_field and not isinstance(owner, type) else found


def _setting(module: Any, name: str) -> Any:
    return getattr(module, name)()


class Guards:
    """The reads of one translation."""

    def __init__(self) -> None:
        self.are_complete = True
        self.names: set[str] = set()
        self.constants: dict[tuple[str, str], str] = {}  # as in _graph/reuse/translations.py
        self._guards: dict[Hashable, tuple[Any, Identity, str, Hashable]] = {}

    def read(self, reader: Callable[[Any, str], Any], owner: Any, name: str) -> Any:
        value = reader(owner, name)
        self.names.add(name)
        if _is_record(owner):  # the guard that has led to it covers its items
            self.read(reader, type(owner), name)
            return value
        try:
            if (key := (reader, id(owner), name)) not in self._guards:
                self._guards[key] = reader, _identity(owner), name, fingerprint(value)
        except Unique:
            self.are_complete = False
        return value

    def note_identity(self, value: Any) -> None:
        """Note that the translation depends on whether `value` is some other object."""
        if type(value) is np.ndarray or _parts(value) is not None:
            self.are_complete = False

    def hold(self) -> bool:
        """Whether all reads would give the same values again."""
        identities = (identity for _, identity, _, _ in self._guards.values())
        return all(one.target() is not None for one in identities) and not self.have_changed()

    def have_changed(self) -> bool:
        """Whether an object has another value than was read. Temporary ones are gone by now."""
        try:
            return any(
                (owner := identity.target()) is not None and fingerprint(reader(owner, name)) != key
                for reader, identity, name, key in self._guards.values()
            )
        except Unique:
            return True


def _is_importable(namespace: dict[str, Any]) -> bool:
    """Whether workers import a module by themselves, instead of receiving its values."""
    name = namespace.get("__name__")
    is_loaded = type(name) is str and getattr(sys.modules.get(name), "__dict__", None) is namespace
    return is_loaded and name != "__main__" and str(name).partition(".")[0] not in TRUSTED


class Environment:
    """Converts objects to values of the interpreter, which may not change them.

    If the function `is_remote`, the modules that it reads may have other values on the workers.
    """

    def __init__(self, guards: Guards, is_remote: bool, budget: Budget) -> None:
        self.budget = budget
        self.returned: list[tuple[int, Any]] = []  # the numbers and dtypes of the traced results
        self.guards, self.is_remote = guards, is_remote
        self._values: dict[int, tuple[object, Value]] = {}
        self.frozen: dict[int, Any] = {}  # containers and iterators, by their identity

    def values(self, given: tuple[object, ...]) -> tuple[Value, ...]:
        """Return the values for positional arguments."""
        return tuple(map(self.value, given))

    def keywords(self, given: Mapping[str, object]) -> dict[str, Value]:
        """Return the values for keyword arguments."""
        return {name: self.value(item) for name, item in given.items()}

    def value(self, given: Any) -> Value:
        """Return the value for an object."""
        kind = type(given)
        is_class = issubclass(kind, type) and is_trusted(given)
        if kind in SCALARS or issubclass(kind, np.dtype) or is_class:
            return cast("Value", given)
        if id(given) not in self._values:
            require(len(self._values) < ITEMS_MAX, "reads a container that is too large")
            self._values[id(given)] = given, Opaque(given)  # for a container that holds itself
            self._values[id(given)] = given, self._converted(given)
        return self._values[id(given)][1]

    def _converted(self, given: Any) -> Any:
        kind = type(given)
        if (
            kind is np.ndarray
            and given.dtype.char in nodes.DTYPES
            and has_native_order(given.dtype)
        ):
            is_small = given.nbytes <= nodes.COMPARED_BYTES_MAX
            chunk = Tracer(nodes.constant(given.copy() if is_small else given.view()))
            chunk.storage.is_own = False
            return chunk
        if kind is slice:
            return slice(*map(self.value, _parts(given)))
        if kind not in CONTAINERS and kind is not dict:
            return Opaque(given, self.guards.note_identity)
        require(len(given) < ITEMS_MAX, "reads a container that is too large")
        if kind is dict:
            result: Any = {self.value(key): self.value(item) for key, item in given.items()}
        else:
            result = kind(map(self.value, given))
        self.frozen[id(result)] = result
        return result

    def note_comparison(self, left: Any, right: Any) -> None:
        """Note that two values are compared with `is`."""
        if type(left) is type(right):
            found = [
                x for one in (left, right) for x, result in self._values.values() if result is one
            ]
            if len(found) == 2 and type(found[0]) is type(found[1]):
                self.guards.note_identity(found[0])

    def _check_shared(self, namespace: dict[str, Any], name: str, value: Any) -> None:
        is_code = issubclass(type(value), CODE) or is_trusted(value)
        if self.is_remote and not is_code and _is_importable(namespace):
            is_constant = (
                source.is_literal_constant(namespace.get("__file__") or "", name, value)
                if type(value) in (*SCALARS, tuple)
                else False
            )
            require(
                is_constant,
                f"reads {name}, which may have another value on the workers; pass it as an argument",
            )
            self.guards.constants[namespace["__name__"], name] = repr(value)

    def _note_shared_attribute(self, owner: Any, name: str, value: Any) -> None:
        """Workers import a class too, so only the attributes of an instance are sent to them."""
        is_class = issubclass(type(owner), type)
        kind = owner if is_class else type(owner)
        module = sys.modules.get(kind.__module__)
        is_shared = (
            module is not None and _is_importable(vars(module)) and "<" not in kind.__qualname__
        )
        is_of_class = is_class or name not in getattr(owner, "__dict__", ())
        if is_shared and is_of_class and inspect.getattr_static(kind, name, MISSING) is value:
            self.guards.constants[kind.__module__, f"{kind.__qualname__}.{name}"] = repr(value)

    def global_value(self, namespace: dict[str, Any], name: str) -> Value:
        """Return the value of a global or built-in name."""
        if (found := self.guards.read(_global, namespace, name)) is MISSING:
            raise Declined(f"reads {name}, which is not defined")
        if name in namespace:
            self._check_shared(namespace, name, found)
        return self.value(found)

    def attribute(self, owner: Any, name: str) -> Any:
        """Return an attribute itself, which may be a descriptor or MISSING."""
        found = self.guards.read(_attribute, owner, name)
        if type(owner) is types.ModuleType and found is not MISSING:
            self._check_shared(vars(owner), name, found)
        elif self.is_remote and type(found) in (*SCALARS, *CONTAINERS, dict):
            self._note_shared_attribute(owner, name, found)
        return found

    def state(self, module: Any, name: str) -> Any:
        """Return the result of a function of NumPy or SciPy that reports a setting."""
        return self.guards.read(_setting, module, name)

    def check_order(self, values: Iterable[Any]) -> None:
        """Decline if one of the values is a set that a worker may iterate over in another order."""
        for value in values if self.is_remote else ():
            if type(value) in (set, frozenset) and len(value) > 1:
                are_numbers = all(isinstance(item, (int, float, np.number)) for item in value)
                require(
                    are_numbers, "depends on the order of a set, which differs between processes"
                )

    def check_own(self, container: Any) -> None:
        """Decline unless the function may change a container or advance an iterator."""
        is_own = id(container) not in self.frozen
        require(is_own, f"changes a {type(container).__name__} that it did not create")
