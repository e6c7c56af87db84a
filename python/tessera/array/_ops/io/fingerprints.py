# SPDX-License-Identifier: Apache-2.0
"""Fingerprints: hashes by which a later run of a program recognizes the values of an earlier one.

A token may depend on the process, and names a function that can be imported without looking into
it. A fingerprint is the same in every process. It covers the code of the user's functions and
classes, the globals that they use, the versions of installed packages, and the state of the files
that objects read. What cannot be identified raises `UnidentifiedError`.
"""

from __future__ import annotations

import contextlib
import copyreg
import dis
import functools
import gc
import importlib.util
import itertools
import os
import pathlib
import site
import sys
import sysconfig
import threading
import types
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import arrays_of, has_grid
from tessera._graph.expressions import Handle, Source
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Awaited, Calls, Deferred
from tessera._runtime.sessions import current
from tessera._serialize import tokens
from tessera._serialize.identity import digest, drawn_seeds
from tessera._util.locations import file_locations, is_zarr_array, location_of
from tessera._util.warnings import PACKAGE

# A text with one of these endings is taken for the name of a file that a function reads.
DATA_SUFFIXES = (
    ".bin",
    ".csv",
    ".czi",
    ".dat",
    ".dcm",
    ".fits",
    ".grb",
    ".grib",
    ".grib2",
    ".gz",
    ".h5",
    ".hdf",
    ".hdf5",
    ".jp2",
    ".jpeg",
    ".jpg",
    ".mat",
    ".mrc",
    ".nc",
    ".nc4",
    ".nd2",
    ".nii",
    ".npy",
    ".npz",
    ".parquet",
    ".pickle",
    ".pkl",
    ".png",
    ".raw",
    ".tif",
    ".tiff",
    ".toml",
    ".yaml",
    ".yml",
    ".zarr",
)
# The tokens that these packages define are incomplete, or last only as long as the process.
PARTIAL_TOKENS = (*tokens.PARTIAL_TOKENS, "dask", "tessera")
CLASS_DETAILS = (*tokens.UNHASHED_ATTRIBUTES, "__dict__", "__weakref__", "__firstlineno__")
LOCKS = (type(threading.Lock()), type(threading.RLock()), threading.Condition, threading.Event)
DYNAMIC = ("eval", "exec", "globals")  # with these, a function may use any variable
LOCK_NAMES = ("SerializableLock", "CombinedLock", "DummyLock")


class UnidentifiedError(ValueError):
    """A later run of the program could not tell whether a value has changed."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"to_zarr: the write cannot be made resumable: {reason}")


def _opaque(value: Any) -> UnidentifiedError:
    return UnidentifiedError(
        f"it depends on an object of the class {type(value).__qualname__}, whose contents cannot "
        "be examined; define __dask_tokenize__ for the object that holds it"
    )


@functools.cache
def _library_folders() -> tuple[str, ...]:
    folders = [sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")]
    every = (*folders, *site.getsitepackages(), site.getusersitepackages(), PACKAGE)
    return tuple(os.path.join(os.path.realpath(folder), "") for folder in every)


@functools.lru_cache(maxsize=1024)
def _is_users(path: str | None) -> bool:
    """Whether code is from a file, or a prompt, that may change without a new version."""
    if path is None or path in ("built-in", "frozen") or path.startswith("<frozen"):
        return False
    real = os.path.realpath(path)
    return not real.startswith(_library_folders()) and "/site-packages/" not in real


def _is_users_module(name: Any) -> bool:
    return name == "__main__" or _is_users(getattr(sys.modules.get(name), "__file__", None))


def _package_of(value: Any) -> str:
    return str(getattr(value, "__module__", None)).partition(".")[0]


def _version_of(package: str) -> str:
    if package in sys.stdlib_module_names:
        return ""
    return str(vars(sys.modules[package]).get("__version__") if package in sys.modules else "")


def _file_state(path: str) -> Any:
    try:
        info = os.stat(path)
    except (OSError, ValueError):
        return None
    return info.st_size, info.st_mtime_ns, info.st_ctime_ns


def _names_file(text: str) -> bool:
    return text.lower().rstrip("/").endswith(DATA_SUFFIXES) and "://" not in text


def _is_chunk(key: str) -> bool:
    return not key.startswith(".") and "/." not in key and not key.endswith("zarr.json")


def _state_of(location: str) -> Any:
    """Return what changes with a local file, or with the chunks in a directory."""
    if not os.path.isabs(location):
        raise UnidentifiedError(f"the state of its source {location} is not known")
    if not os.path.isdir(location):
        return _file_state(location)
    walk = os.walk(location, followlinks=True)
    paths = (os.path.join(folder, name) for folder, _, names in walk for name in names)
    return sorted((x, _file_state(x)) for x in paths if _is_chunk(os.path.relpath(x, location)))


def _remote_state(store: Any, path: str) -> Any:
    """Return the versions of the chunks below `path` in a store of fsspec."""
    from zarr.core.sync import sync

    root = f"{store.path}/{path}".rstrip("/")
    store.fs.invalidate_cache(root)
    found = sync(store.fs._find(root, detail=True))
    names = ("size", "ETag", "etag", "generation", "mtime")
    versions = {key: [str(info.get(name)) for name in names] for key, info in found.items()}
    if not found or any(version[1:] == ["None"] * 4 for version in versions.values()):
        raise UnidentifiedError(f"the server of its source {root} reports no versions")
    return sorted((key, x) for key, x in versions.items() if _is_chunk(key[len(root) + 1 :]))


def _codes_in(code: types.CodeType) -> Iterator[types.CodeType]:
    yield code
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            yield from _codes_in(inner)


def _imports_of(code: types.CodeType, package: str | None) -> Iterator[str]:
    """Yield the modules that code may import, each after its packages."""
    for inner in _codes_in(code):
        steps = [one for one in dis.get_instructions(inner) if one.opname != "EXTENDED_ARG"]
        for level, members, step in zip(steps, steps[1:], steps[2:], strict=False):
            if step.opname == "IMPORT_NAME" and (package or not level.argval):
                name = importlib.util.resolve_name("." * level.argval + step.argval, package)
                yield from itertools.accumulate(name.split("."), "{}.{}".format)
                yield from (f"{name}.{member}" for member in members.argval or ())


def _sources_of(modules: Iterable[str]) -> list[tuple[str, str]]:
    """Return the hashes of the user's modules among these, and of those that they import."""
    found: dict[str, str] = {}
    seen, waiting = set(), list(modules)
    while waiting:
        name = waiting.pop(0)
        parent = name.rpartition(".")[0]
        # Looking for a module imports its package, so those of libraries are not searched.
        if name in seen or (parent in seen and parent not in found):
            continue
        seen.add(name)
        with contextlib.suppress(AttributeError, ImportError, OSError, SyntaxError, ValueError):
            spec = importlib.util.find_spec(name)
            if spec is None or (spec.origin is not None and not _is_users(spec.origin)):
                continue
            source = pathlib.Path(spec.origin).read_bytes() if spec.origin else b""
            found[name] = digest(source)
            waiting += _imports_of(compile(source, name, "exec"), spec.parent)
    return sorted(found.items())


def _check_static(function: Any) -> None:
    for inner in _codes_in(function.__code__):
        loads = (one.argval for one in dis.get_instructions(inner) if one.opname == "LOAD_GLOBAL")
        for name in loads:
            if name in DYNAMIC and name not in function.__globals__:
                raise UnidentifiedError(f"its function {function.__qualname__} calls {name}()")


def _check_seeds(x: Any) -> None:
    if drawn_seeds:
        words = np.frombuffer(_core.write_expression(x)[0], np.uint64)
        if np.isin(np.array(drawn_seeds, np.uint64), words).any():
            raise UnidentifiedError("it uses random numbers without a seed; give the generator one")


class Fingerprints:
    """Finds the fingerprints of values, and remembers them while these cannot change."""

    def __init__(self, target: str) -> None:
        self._target = os.path.join(location_of(target), "")
        self._known: dict[int, tuple[Any, str]] = {}
        self._open: dict[int, int] = {}  # the depths of the objects that are being examined

    def of(self, value: Any) -> str:
        """Return the fingerprint of any value."""
        try:
            return digest(repr(self._reduced(value)).encode())
        except RecursionError:
            raise UnidentifiedError("it depends on objects that are nested too deeply") from None

    def key_of(self, x: Any) -> str:
        """Return the `resume_key` of an expression, which covers what the engine cannot see."""
        _check_seeds(x)

        def of_lender(lender: Any) -> bytes:
            if isinstance(lender, Handle):
                return self.of(lender.kernel).encode()  # type: ignore[attr-defined]
            return repr(self._files_in(lender)).encode()

        return tokens.digest_of_steps(x, lambda words: b"", of_lender, lambda number: b"")

    def _named_file(self, name: str) -> Any:
        """Return the state of a file or a store, unless the write itself changes that store."""
        location = location_of(name)
        return None if self._target.startswith(os.path.join(location, "")) else _state_of(location)

    def _files_in(self, x: Any) -> list[Any]:
        """Return the states of the files that an array of strings, or a view of one, names."""
        while isinstance(x, np.ndarray) and x.dtype.kind not in "SU":
            x = x.base
        texts = map(os.fsdecode, x.ravel().tolist()) if isinstance(x, np.ndarray) else ()
        return [self._named_file(text) for text in texts if _names_file(text)]

    def _reduced(self, value: Any) -> Any:
        if type(value) in (str, np.str_) and _names_file(value):
            return str(value), self._named_file(value)
        if type(value) in tokens.PLAIN:
            return tokens.normalize_token(value)
        if (key := id(value)) in self._open:
            return "cycle", len(self._open) - self._open[key]
        if key not in self._known:
            self._open[key] = len(self._open)
            try:
                parts = type(value).__qualname__, self._parts(value)
            finally:
                del self._open[key]
            self._known[key] = value, digest(repr(parts).encode())
        return (self._known[key][1],)

    def _each(self, values: Iterable[Any]) -> list[Any]:
        return [self._reduced(value) for value in values]

    def _parts(self, value: Any) -> Any:
        kind = type(value)
        if kind in (tuple, list):
            return self._each(value)
        if kind in (dict, types.MappingProxyType):
            return self._each(value), self._each(value.values())
        if kind in (set, frozenset):
            return sorted(map(repr, self._each(value)))
        if isinstance(value, LOCKS) or kind.__name__ in LOCK_NAMES:
            return None
        for kinds, rule in RULES:
            if isinstance(value, kinds):
                return rule(self, value)
        if parts := PARTS.get(f"{_package_of(kind)}.{kind.__name__}"):
            return self._reduced(parts(value))
        return self._of_object(value)

    def _of_object(self, value: Any) -> Any:
        kind = type(value)
        own = getattr(kind, "__dask_tokenize__", None)
        if own is not None and _package_of(own) not in PARTIAL_TOKENS:
            return self._each((kind, own(value)))
        if _package_of(rule := tokens.normalize_token.dispatch(kind)) != "tessera":
            return self._each((kind, rule(value)))
        if is_zarr_array(value):
            return self._of_zarr(value)
        # Objects of other libraries that are sliced like arrays usually read files.
        is_array = hasattr(kind, "__getitem__") and hasattr(kind, "shape")
        is_foreign = _package_of(kind) not in ("numpy", "pandas", "tessera", "xarray")
        files = file_locations(value) if is_array and is_foreign else []
        return self._each(self._pickled(value)), [(one, _state_of(one)) for one in files]

    def _pickled(self, value: Any) -> list[Any]:
        """Return the parts from which pickle would make the object again."""
        reduce = copyreg.dispatch_table.get(type(value))
        if type(value) is object:  # a marker, which has nothing that could change
            return []
        try:
            parts: Any = reduce(value) if reduce else value.__reduce_ex__(4)
            if not isinstance(parts, str):
                return [*parts[:3], *(list(items or ()) for items in parts[3:5])]
        except Exception as error:
            raise _opaque(value) from error
        module = getattr(value, "__module__", None)
        is_users = module != "__main__" and _is_users_module(module)
        code = _sources_of([str(module)]) if is_users else None
        return [module, parts, _version_of(_package_of(value)), code, _wrapped(value)]

    def _of_zarr(self, array: Any) -> Any:
        metadata = array.metadata.to_dict() if hasattr(array, "metadata") else array._meta
        if hasattr(getattr(array.store, "fs", None), "_find"):
            return self._reduced(metadata), _remote_state(array.store, array.path)
        return self._reduced(metadata), [(one, _state_of(one)) for one in file_locations(array)]

    def _of_array(self, x: Any) -> Any:
        if has_grid(x):
            return self._each((x.chunks, str(x.dtype), x._backing.blocks()))
        if x._is_pending:
            raise UnidentifiedError("a function uses an array whose size is not known yet")
        parts = [_core.annotated(one) for one in arrays_of(x)]
        return str(x.dtype), [_core.fingerprint(current(), one, self.key_of(one)) for one in parts]

    def _of_numpy(self, x: Any) -> Any:
        if x.dtype.hasobject:
            return x.shape, self._each(x.ravel().tolist())
        plain = np.asarray(x)
        return tokens.normalize_token(plain), self._each(tokens.details_of(x)), self._files_in(x)

    def _of_class(self, kind: type) -> Any:
        if not _is_users_module(kind.__module__):
            return kind.__module__, kind.__qualname__, _version_of(_package_of(kind))
        attributes = {name: x for name, x in vars(kind).items() if name not in CLASS_DETAILS}
        return kind.__qualname__, self._each((kind.__bases__, attributes))

    def _of_module(self, module: types.ModuleType) -> Any:
        if module.__name__ != "__main__" and _is_users_module(module.__name__):
            return module.__name__, _sources_of([module.__name__])
        return module.__name__, _version_of(module.__name__.partition(".")[0])

    def _of_function(self, function: Any) -> Any:
        code = function.__code__
        bound = function.__closure__, function.__defaults__, function.__kwdefaults__
        if not _is_users(code.co_filename):
            # A decorator of a library may hold a function of the user's.
            name = function.__module__, code.co_qualname, _version_of(_package_of(function))
            is_named = tokens._import_path(function) and not _is_users_module(function.__module__)
            return name, None if is_named else self._each(bound)
        names = sorted({name for inner in _codes_in(code) for name in inner.co_names})
        _check_static(function)
        imported = _sources_of(_imports_of(code, function.__globals__.get("__package__")))
        used = _used(function.__globals__, names, set())
        return imported, self._each((code, *bound, vars(function), used))

    def _of_ufunc(self, ufunc: Any) -> Any:
        """That of `frompyfunc` has no attribute for the function that it holds."""
        held = filter(callable, gc.get_referents(ufunc))
        return ufunc.__name__, ufunc.types, _version_of(_package_of(ufunc)), self._each(held)

    def _of_code(self, code: types.CodeType) -> Any:
        arguments = code.co_argcount, code.co_kwonlyargcount, code.co_varnames, code.co_flags
        instructions = code.co_code, code.co_exceptiontable, code.co_names
        return instructions, arguments, self._each(code.co_consts)

    def _of_source(self, source: Any) -> Any:
        count = int(np.prod(source.layout.counts))
        return self._each(source.task(number) for number in range(count))

    def _of_future(self, value: Any) -> Any:
        raise UnidentifiedError("it reads a future, whose result a later run cannot recognize")


def _used(scope: dict[str, Any], names: list[str], seen: set[int]) -> dict[str, Any]:
    """Return the variables of `scope` with these names, and those of the user's modules there."""
    found = {name: scope[name] for name in names if name in scope and not name.startswith("__")}
    seen.add(id(scope))
    for name, value in list(found.items()):
        is_users = isinstance(value, types.ModuleType) and _is_users_module(value.__name__)
        if is_users and id(vars(value)) not in seen:
            found[f"{name}."] = _used(vars(value), names, seen)
    return found


def _wrapped(value: Any) -> Any:
    return getattr(value, "__wrapped__", None)


def _through(parts: Callable[[Any], Any]) -> Callable[[Fingerprints, Any], Any]:
    return lambda fingerprints, value: fingerprints._reduced(parts(value))


def _of_file(path: Any) -> Any:
    """Return the state of the file that xarray or h5py has opened."""
    locations = file_locations(path)
    if not locations:
        raise _opaque(path)
    return [(os.path.realpath(one), _state_of(one)) for one in locations]


RULES: list[tuple[Any, Callable[[Fingerprints, Any], Any]]] = [
    (_core.Array, Fingerprints._of_array),
    (np.ndarray, Fingerprints._of_numpy),
    ((np.dtype, memoryview), lambda _, value: tokens.normalize_token(value)),
    (type, Fingerprints._of_class),
    (types.ModuleType, Fingerprints._of_module),
    (types.FunctionType, Fingerprints._of_function),
    (np.ufunc, Fingerprints._of_ufunc),
    (types.CodeType, Fingerprints._of_code),
    (types.MethodType, _through(lambda method: (method.__func__, method.__self__))),
    (types.CellType, _through(lambda x: () if x == types.CellType() else (x.cell_contents,))),
    ((staticmethod, classmethod), _through(lambda method: method.__func__)),
    (property, _through(lambda x: (x.fget, x.fset, x.fdel))),
    (functools.cached_property, _through(lambda x: x.func)),
    ((type({}.keys()), type({}.values()), type({}.items())), _through(list)),
    (os.PathLike, _through(os.fspath)),
    (Source, Fingerprints._of_source),
    (Awaited, Fingerprints._of_future),
    (Calls, _through(list)),
    (Captured, _through(lambda x: x.snapshot)),
    (Deferred, _through(lambda x: x._call)),
]
# What identifies the objects of classes that are not imported here. Their pickles differ between
# processes, or do not exist.
PARTS: dict[str, Callable[[Any], Any]] = {
    "tessera._CheckedRead": lambda x: x.getitem,
    "xarray.CachingFileManager": lambda x: (_of_file(x._args[0]), x._opener, x._kwargs),
    "h5py.Dataset": lambda x: (_of_file(x.file.filename), x.name),
    "netCDF4.Variable": lambda x: (_of_file(x), x.group().path, x.name, x.mask, x.scale),
    "numba.CPUDispatcher": lambda x: (x.py_func, x.targetoptions),
    "numba.DUFunc": lambda x: (x._dispatcher.py_func, x.types),
    "numba.GUFunc": lambda x: (x.gufunc_builder.py_func, x.signature),
}
