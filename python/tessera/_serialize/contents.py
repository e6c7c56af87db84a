# SPDX-License-Identifier: Apache-2.0
"""Takes one object apart, as pickle does. Every search of a function's state is built on this.

Pickle refers to importable functions, classes and modules by name. Those of the user may be edited
or assigned to, so here they are taken apart too. Those of libraries count by name and version.
"""

import contextvars
import copyreg
import functools
import gc
import io
import os
import sys
import threading
import types
import weakref
from collections.abc import Callable, Collection, Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera._serialize.bytecode import usage_of
from tessera._util.libraries import is_library_function, is_library_module, package_of

# Python and the standard library add these to a class, some of them only when it is first used.
CLASS_DETAILS = (
    "__annotate_func__",
    "__annotations__",
    "__annotations_cache__",
    "__dataclass_fields__",
    "__dict__",
    "__firstlineno__",
    "__slotnames__",
    "__weakref__",
    "_abc_impl",
)
LOCKS = (
    type(threading.Lock()),
    type(threading.RLock()),
    threading.Condition,
    threading.Event,
    threading.Semaphore,
)
LOCK_NAMES = ("SerializableLock", "CombinedLock", "DummyLock")
CACHED_FUNCTION = type(functools.cache(abs))


class OpaqueError(Exception):
    """An object does not show its contents."""

    def __init__(self, value: object) -> None:
        kind = type(value).__qualname__
        super().__init__(f"an object of the class {kind}, whose contents cannot be examined")


class Contents(NamedTuple):
    """Plain data that describes an object, and the other objects that it consists of."""

    label: Any = None
    parts: Sequence[Any] = ()


def reduction_of(value: Any) -> list[Any] | str:
    """Return the parts from which pickle would rebuild an object, or the name that it would store."""
    reduce = copyreg.dispatch_table.get(type(value))
    try:
        parts = reduce(value) if reduce else value.__reduce_ex__(4)
        if isinstance(parts, str):
            return parts
        return [*parts[:3], *(list(items or ()) for items in parts[3:5])]
    except Exception as error:
        raise OpaqueError(value) from error


def import_path(value: Any) -> str | None:
    """Return the name by which any process finds a class or function, if there is one."""
    found: Any = None if value.__module__ == "__main__" else sys.modules.get(value.__module__)
    for name in value.__qualname__.split("."):
        found = getattr(found, name, None)
    return f"{value.__module__}:{value.__qualname__}" if found is value else None


def cells_of(function: types.FunctionType) -> dict[str, types.CellType]:
    """Return the cells of a function's closure that have values, by the names of their variables."""
    pairs = zip(function.__code__.co_freevars, function.__closure__ or (), strict=True)
    return {name: cell for name, cell in pairs if cell != types.CellType()}


def defaults_of(function: types.FunctionType) -> dict[str, Any]:
    """Return the default arguments of a function, by their names."""
    names = function.__code__.co_varnames[: function.__code__.co_argcount]
    pairs = zip(reversed(names), reversed(function.__defaults__ or ()), strict=False)
    return dict(pairs) | (function.__kwdefaults__ or {})


def globals_of(function: types.FunctionType) -> dict[str, Any]:
    """Return the globals that a function reads."""
    scope = function.__globals__
    return {name: scope[name] for name in usage_of(function.__code__).globals if name in scope}


def attributes_of(kind: type) -> dict[str, Any]:
    """Return the attributes that a class itself defines."""
    return {name: value for name, value in vars(kind).items() if name not in CLASS_DETAILS}


def is_users_module(value: object) -> bool:
    return type(value) is types.ModuleType and not is_library_module(value.__name__)


class ModuleView(NamedTuple):
    """Those attributes of one of the user's modules that some code names."""

    name: str
    attributes: dict[str, Any]


def narrowed(value: Any, words: Collection[str], outer: tuple[Any, ...] = ()) -> Any:
    """Return a view in place of one of the user's modules. Other values stay as they are."""
    if not is_users_module(value):
        return value
    if "getattr" in words or "vars" in words or "__dict__" in words:
        words = {*words, *_data_of(value)}
    scope = {} if value in outer else vars(value)
    names = sorted(name for name in words if name in scope and not name.startswith("__"))
    attributes = {name: narrowed(scope[name], words, (*outer, value)) for name in names}
    return ModuleView(value.__name__, attributes)


def _version_of(package: str) -> str:
    return str(getattr(sys.modules.get(package), "__dict__", {}).get("__version__"))


def _data_of(module: types.ModuleType) -> dict[str, Any]:
    return {
        name: value
        for name, value in vars(module).items()
        if not (name.startswith("__") or callable(value) or type(value) is types.ModuleType)
    }


def _of_module(module: types.ModuleType) -> Contents:
    if is_users_module(module):
        return Contents(parts=[ModuleView(module.__name__, _data_of(module))])
    return Contents((module.__name__, _version_of(module.__name__.partition(".")[0])))


def _of_function(function: types.FunctionType) -> Contents:
    code = function.__code__
    closure = {name: cell.cell_contents for name, cell in cells_of(function).items()}
    if is_library_function(function):
        # The wrapper that a library's decorator returns may hold a function of the user's.
        label = function.__module__, code.co_qualname, _version_of(package_of(function))
        is_named = is_library_module(function.__module__) and import_path(function)
        return Contents(label, () if is_named else (closure, defaults_of(function)))
    words = usage_of(code).words
    scopes = closure, defaults_of(function), globals_of(function), vars(function)
    variables = [(name, value) for scope in scopes for name, value in scope.items()]
    values = [narrowed(value, words) for _, value in variables]
    return Contents([name for name, _ in variables], [code, *values])


def _of_code(code: types.CodeType) -> Contents:
    arguments = code.co_argcount, code.co_kwonlyargcount, code.co_varnames, code.co_flags
    label = code.co_code, code.co_exceptiontable, code.co_names, arguments
    return Contents(label, code.co_consts)


def _of_class(kind: type) -> Contents:
    if is_library_module(kind.__module__):
        return Contents((kind.__module__, kind.__qualname__, _version_of(package_of(kind))))
    return Contents(kind.__qualname__, (kind.__bases__, attributes_of(kind)))


def _of_ufunc(ufunc: np.ufunc) -> Contents:
    """A result of `frompyfunc` has no attribute for the function that it holds."""
    label = ufunc.__name__, ufunc.types, _version_of(package_of(ufunc))
    return Contents(label, list(filter(callable, gc.get_referents(ufunc))))


def _of_stream(stream: Any) -> Contents:
    is_output = stream in (sys.stdout, sys.stderr) or not (stream.closed or stream.readable())
    return Contents() if is_output else _of_object(stream)


def _of_object(value: Any) -> Contents:
    if not isinstance(parts := reduction_of(value), str):
        return Contents(parts=parts)
    module = str(getattr(value, "__module__", None))
    source = [] if is_library_module(module) else [ModuleView(module, {})]
    wrapped = getattr(value, "__wrapped__", None)
    return Contents((module, parts, _version_of(package_of(value))), [*source, wrapped])


def _made_of(parts: Callable[[Any], Sequence[Any]]) -> Callable[[Any], Contents]:
    return lambda value: Contents(parts=parts(value))


RULES: list[tuple[Any, Callable[[Any], Contents]]] = [
    (type, _of_class),
    (types.FunctionType, _of_function),
    (types.CodeType, _of_code),
    (types.ModuleType, _of_module),
    (np.ufunc, _of_ufunc),
    # The pickles of these change when their `__dict__` is first looked at.
    (functools.partial, _made_of(lambda x: (type(x), x.func, x.args, x.keywords, vars(x)))),
    ((io.BytesIO, io.StringIO), _made_of(lambda x: (type(x), x.getvalue(), x.tell(), vars(x)))),
    (io.IOBase, _of_stream),
    (types.MethodType, _made_of(lambda x: (x.__func__, x.__self__))),
    ((staticmethod, classmethod), _made_of(lambda x: [x.__func__])),
    (property, _made_of(lambda x: (x.fget, x.fset, x.fdel))),
    (functools.cached_property, _made_of(lambda x: [x.func])),
    ((type({}.keys()), type({}.values()), type({}.items())), _made_of(list)),
    (os.PathLike, _made_of(lambda x: [os.fspath(x)])),
    (contextvars.ContextVar, _made_of(lambda x: (x.name, x.get(None)))),
    (weakref.ref, _made_of(lambda x: [x()])),
]
# The pickles of these differ between processes, or do not exist.
PARTS_BY_NAME: dict[str, Callable[[Any], Sequence[Any]]] = {
    "xarray.CachingFileManager": lambda x: (x._args, x._opener, x._kwargs),
    "h5py.File": lambda x: (x.filename,),
    "h5py.Group": lambda x: (x.file, x.name),
    "h5py.Dataset": lambda x: (x.file, x.name),
    "netCDF4.Dataset": lambda x: (x.filepath(),),
    "netCDF4.Group": lambda x: (x.filepath(), x.path),
    "netCDF4.Variable": lambda x: (x.group(), x.name, x.mask, x.scale),
    "numba.CPUDispatcher": lambda x: (x.py_func, x.targetoptions),
    "numba.DUFunc": lambda x: (x._dispatcher.py_func,),
    "numba.GUFunc": lambda x: (x.gufunc_builder.py_func, x.signature),
}


@functools.lru_cache(256)
def _rule_of(kind: type) -> Callable[[Any], Contents]:
    if kind in (tuple, list, set, frozenset):
        return _made_of(list)
    if kind in (dict, types.MappingProxyType):
        return _made_of(lambda x: (list(x), list(x.values())))
    if kind is object or issubclass(kind, LOCKS) or kind.__name__ in LOCK_NAMES:
        return _made_of(lambda _: ())
    if parts := PARTS_BY_NAME.get(f"{package_of(kind)}.{kind.__name__}"):
        return _made_of(parts)
    return next((rule for kinds, rule in RULES if issubclass(kind, kinds)), _of_object)


def contents_of(value: Any) -> Contents:
    """Take an object apart, or raise `OpaqueError`. The caller handles scalars and arrays."""
    kind: type = type(value)
    try:
        return _rule_of(kind)(value)
    except (OSError, RuntimeError, ValueError) as error:  # for example, its file is closed
        raise OpaqueError(value) from error
