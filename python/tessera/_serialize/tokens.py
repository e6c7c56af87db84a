# SPDX-License-Identifier: Apache-2.0
"""Tokens: short strings that are equal for equal values and for equal expressions.

A value is reduced to nested tuples of plain data, whose text is hashed. Objects are taken apart as
pickle would, and functions by their code. What cannot be taken apart equals only itself.
"""

import contextlib
import contextvars
import functools
import itertools
import mmap
import os
import struct
import sys
import threading
import time
import types
import weakref
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import numpy as np

from tessera import _core, config
from tessera._serialize.contents import attributes_of, globals_of, import_path, reduction_of
from tessera._serialize.identity import Remembered, digest, serial_of, unique_key
from tessera._serialize.step_hasher import StepHasher
from tessera._util import scoped
from tessera._util.file_version import version_of

PLAIN = (type(None), bool, int, float, complex, str, bytes, range, type(...))
DECIMAL_BITS_MAX = 2048  # Python may refuse to print longer integers in decimal digits
SLAB_BYTES = 2**24  # of a NumPy array that has to be copied before it is hashed
# The tokens that these packages define leave something out, such as the encoding of a variable.
PARTIAL_TOKENS = ("pint", "xarray")
CLASS_OBJECTS_MAX = 200  # that are taken apart for a class, whose methods may reach a whole library
STARTED_NS = time.time_ns()
CLOCK_SLACK_NS = 3600 * 10**9  # since the clock may be set back or ahead while a program runs

_open: contextvars.ContextVar[tuple[int, ...]] = contextvars.ContextVar("open", default=())
_is_strict = contextvars.ContextVar("is_strict", default=False)
# While keys are made, this has the hashes of the classes that have been seen.
_key_classes = contextvars.ContextVar[dict[int, Any] | None]("key_classes", default=None)
_class_objects = contextvars.ContextVar[Iterator[int] | None]("class_objects", default=None)
_private = weakref.WeakValueDictionary[int, Any]()


class TokenizationError(RuntimeError):
    """An object has no token that an equal object would have too."""


def _is_for_key() -> bool:
    return _key_classes.get() is not None


def _identity(value: Any) -> Any:
    if _is_strict.get():
        raise TokenizationError(f"{value!r} cannot be deterministically hashed")
    return "identity", serial_of(value)


class _Normalizer:
    """Reduces a value to plain data. `register` adds a rule for a class and its subclasses."""

    def __init__(self) -> None:
        self._rules: dict[type | str, Callable[[Any], Any]] = {}
        self._lazy: dict[str, list[Callable[[], object]]] = {}

    def register(self, kind: Any, func: Callable[[Any], Any] | None = None) -> Any:
        """Add a rule that reduces instances of a class to plain data.

        Parameters
        ----------
        kind : type, str or tuple
            The class, its name as "package.Class", or a tuple of these.
        func : callable, optional
            The rule. If you omit it, the result is a decorator.

        Returns
        -------
        callable
            `func`, or the decorator.
        """
        if func is None:
            return functools.partial(self.register, kind)
        self._rules |= dict.fromkeys(kind if isinstance(kind, tuple) else (kind,), func)
        return func

    def register_lazy(self, toplevel: str, func: Callable[[], object] | None = None) -> Any:
        """Call a function when the first object of a package is hashed.

        Parameters
        ----------
        toplevel : str
            The name of the package.
        func : callable, optional
            A function that registers rules. If you omit it, the result is a decorator.

        Returns
        -------
        callable
            `func`, or the decorator.
        """
        if func is None:
            return functools.partial(self.register_lazy, toplevel)
        self._lazy.setdefault(toplevel, []).append(func)
        return func

    def dispatch(self, kind: type) -> Callable[[Any], Any]:
        """Find the rule for a class.

        Parameters
        ----------
        kind : type
            The class.

        Returns
        -------
        callable
            The rule of the class or of its nearest base class, or the default rule.
        """
        for base in kind.__mro__:
            package = str(base.__module__).partition(".")[0]
            for add_rules in self._lazy.pop(package, ()):
                add_rules()
            if rule := self._rules.get(base) or self._rules.get(f"{package}.{base.__name__}"):
                return rule
        return _of_object

    def __call__(self, value: Any) -> Any:
        if type(value) in PLAIN:
            if value != value:  # the text of a NaN has neither its sign nor its payload
                return type(value).__name__, struct.pack("<2d", value.real, value.imag)
            is_long = type(value) is int and value.bit_length() > DECIMAL_BITS_MAX
            return ("int", hex(value)) if is_long else value
        above = _open.get()
        if id(value) in above:
            return "cycle", above.index(id(value))
        before = _open.set((*above, id(value)))
        try:
            plain = self.dispatch(kind := type(value))(value)
            return (kind.__module__, kind.__qualname__, plain) if _is_for_key() else plain
        finally:
            _open.reset(before)


normalize_token = _Normalizer()


def _each(values: Iterable[Any]) -> tuple[Any, ...]:
    return tuple(map(normalize_token, values))


def tokenize(*args: Any, ensure_deterministic: bool | None = None, **kwargs: Any) -> str:
    """Return a hash of the arguments that is the same for equal arguments.

    Parameters
    ----------
    *args
        The values to hash.
    ensure_deterministic : bool, optional
        What to do with an object that cannot be hashed by its content, such as an open socket. If
        true, raise `TokenizationError`. If false, hash its identity. The default is the setting
        "tokenize.ensure-deterministic", which is off.
    **kwargs
        More values, which are hashed with their names.

    Returns
    -------
    str
        32 hexadecimal digits.

    Notes
    -----
    The tokens differ from Dask's. To support your own class, define `__dask_tokenize__` or use
    `normalize_token.register`.

    Examples
    --------
    >>> from tessera.base import tokenize
    >>> tokenize([1, 2], a="x") == tokenize([1, 2], a="x")
    True
    """
    if ensure_deterministic is None:
        ensure_deterministic = _is_strict.get() or config.get("tokenize.ensure-deterministic", None)
    before = _is_strict.set(bool(ensure_deterministic))
    try:
        return digest(repr((_each(args), _each(sorted(kwargs.items())))).encode())
    finally:
        _is_strict.reset(before)


def _key_of_row(values: Iterable[Any]) -> str:
    try:
        return digest(repr(_each(values)).encode())
    except RecursionError:
        return unique_key()


def keys_of(rows: Iterable[Iterable[Any]]) -> list[str]:
    """Return `key_of(*row)` for each row. A class that several rows use is hashed once."""
    classes, strictness = _key_classes.set({}), _is_strict.set(False)
    try:
        return list(map(_key_of_row, rows))
    finally:
        _key_classes.reset(classes)
        _is_strict.reset(strictness)


def key_of(*values: Any) -> str:
    """Return a token that may identify a task, because equal keys mean equal results.

    Unlike `tokenize`, it separates equal values that a function can tell apart: by their classes, by
    the order of a dict, or by the order of an array in memory. Two lazy arrays that read the caller's
    memory may have equal elements now and different ones at the compute, so that memory counts too.
    """
    return keys_of([values])[0]


def _has_own_token(value: Any) -> bool:
    if not hasattr(type(value), "__dask_tokenize__") or value.__dask_tokenize__ is None:
        return False
    module = str(getattr(value.__dask_tokenize__, "__module__", ""))
    return not _is_for_key() or module.partition(".")[0] not in PARTIAL_TOKENS


def _of_object(value: Any) -> Any:
    kind = type(value)
    if kind in (tuple, list):
        return kind.__name__, _each(value)
    if kind in (dict, types.MappingProxyType) and _is_for_key():
        return _each(value), _each(value.values())
    if kind in (set, frozenset, dict, types.MappingProxyType):
        return kind.__name__, sorted(map(repr, _each(getattr(value, "items", lambda: value)())))
    if _has_own_token(value):
        with contextlib.suppress(ImportError):  # xarray's methods import Dask
            return normalize_token(value.__dask_tokenize__())
    if kind is object:
        return _identity(value)
    if (counter := _class_objects.get()) is not None and next(counter) >= CLASS_OBJECTS_MAX:
        return unique_key()
    try:
        parts = reduction_of(value)
        if isinstance(parts, str):
            return getattr(value, "__module__", None), parts
        return _each(parts)
    except TokenizationError:
        raise
    except Exception:
        return _identity(value)


def _of_class(kind: type) -> Any:
    """A class of the program is sent with its attributes, which may change between two calls."""
    if path := import_path(kind):
        return path
    name = kind.__qualname__, serial_of(kind)
    is_of_program = kind.__module__ == "__main__" or "<locals>" in kind.__qualname__
    if (known := _key_classes.get()) is None or not is_of_program:
        return name
    if id(kind) not in known:
        known[id(kind)] = kind, name  # its methods may refer to it
        attributes = attributes_of(kind)
        with scoped.variable(_open, ()), scoped.variable(_class_objects, itertools.count()):
            known[id(kind)] = kind, _key_of_row((name, kind.__bases__, attributes))
    return known[id(kind)][1]


def _of_function(function: Any) -> Any:
    if path := import_path(function):
        return path
    used = globals_of(function)
    defaults = function.__defaults__, function.__kwdefaults__
    name = function.__name__ if _is_for_key() else None
    return _each((name, function.__code__, function.__closure__, defaults, vars(function), used))


def _of_code(code: types.CodeType) -> Any:
    arguments = code.co_argcount, code.co_kwonlyargcount, code.co_varnames, code.co_flags
    return code.co_code, code.co_exceptiontable, code.co_names, arguments, _each(code.co_consts)


def _of_cell(cell: types.CellType) -> Any:
    return "empty" if cell == types.CellType() else [normalize_token(cell.cell_contents)]


def file_version(path: Any) -> Any:
    """Return what tells a file or directory from others, and from itself after a change."""
    if isinstance(path, (str, bytes, os.PathLike)) and (version := version_of(path)):
        return os.path.realpath(path), version.inode, version.modified_ns, version.size
    return normalize_token(path)


def owner_of(x: Any) -> Any:
    """Return the NumPy array that `x` is a view of, or else `x`."""
    while isinstance(x.base, np.ndarray):
        x = x.base
    return x


def _contents(x: Any) -> Any:
    import hashlib

    owner = owner_of(x)
    if isinstance(owner.base, mmap.mmap) and getattr(owner, "mode", "c") != "c" and owner.filename:
        # A write through a mapping need not change the time of the file.
        if owner.mode == "r" or not _is_for_key():
            place = owner.offset + x.ctypes.data - owner.ctypes.data
            return file_version(owner.filename), place, x.strides
        if x.nbytes > SLAB_BYTES:
            return unique_key()
    if x.dtype.hasobject:
        return _each(x.ravel().tolist())
    distinct = x[(*(slice(None if step else 1) for step in x.strides), ...)]
    found = hashlib.sha1(usedforsecurity=False)
    steps = max(1, SLAB_BYTES // max(1, x.itemsize))
    flags: Any = ["external_loop", "buffered", "zerosize_ok"]
    for slab in np.nditer(distinct, flags, order="C", buffersize=min(steps, distinct.size or 1)):
        found.update(np.ascontiguousarray(slab).view(np.uint8).data)
    return distinct.shape, found.hexdigest(), getattr(owner, "filename", None)


def _metadata_of(dtype: Any) -> list[Any]:
    """Return the metadata of a dtype and of its fields, which its `repr` leaves out."""
    own = [dict(dtype.metadata)] if dtype.metadata else []
    if dtype.subdtype is not None:
        return own + _metadata_of(dtype.base)
    fields = ((name, _metadata_of(dtype[name])) for name in dtype.names or ())
    return own + [field for field in fields if field[1]]


def details_of(x: Any) -> list[Any]:
    """Return what a NumPy array has besides its elements, such as a mask or a unit."""
    details = _metadata_of(x.dtype)
    if type(x) is getattr(sys.modules.get("numpy.ma"), "MaskedArray", None):
        # Reading `fill_value` stores it, so that is done on a view.
        return [*details, x.baseclass, x.mask, x.view().fill_value, x.hardmask, x._optinfo]
    if type(x) not in (np.ndarray, np.memmap):
        return [*details, type(x), object.__getstate__(x)]
    return details


def _of_numpy(x: Any) -> Any:
    is_fortran = _is_for_key() and x.flags.fnc
    return repr(x.dtype), x.shape, is_fortran, _contents(np.asarray(x)), _each(details_of(x))


def _of_lender(lender: Any) -> bytes:
    source = getattr(lender, "kernel", lender)
    try:
        return tokenize(source, ensure_deterministic=False).encode()
    except RecursionError:
        return os.urandom(16)


def private(copy: Any) -> Any:
    """Declare that the caller of the package cannot change this NumPy array, and return it."""
    owner = owner_of(copy)
    _private[id(owner)] = owner
    return copy


def is_private(x: Any) -> bool:
    """Whether a NumPy array is a view of memory that was given to `private`."""
    return id(owner_of(x)) in _private


def _key_of_lender(lender: Any) -> bytes:
    if not isinstance(lender, np.ndarray) or is_private(lender):
        return _of_lender(lender)
    owner = owner_of(lender)
    start = lender.ctypes.data - owner.ctypes.data
    return repr((serial_of(owner), start, lender.dtype, lender.shape, lender.strides)).encode()


_lender_token, _lender_key = Remembered(_of_lender), Remembered(_key_of_lender)


def _without_times(words: memoryview) -> bytes:
    """A step that reads a file notes when that was opened, which does not change its elements."""
    text = words.tobytes()
    if b"tessera.read" not in text:
        return text
    numbers = np.frombuffer(text, np.int64)
    first, last = STARTED_NS - CLOCK_SLACK_NS, time.time_ns() + CLOCK_SLACK_NS
    times = numbers & (2**62 - 1)  # the highest bits tell the kind of file system
    return numbers[(times < first) | (times > last)].tobytes()


def _hasher(of_lender: Callable[[Any], bytes]) -> StepHasher:
    return StepHasher(
        _without_times, of_lender, lambda x, number: f"{serial_of(x._home)} {number}".encode()
    )


_token_hasher, _key_hasher = _hasher(_lender_token), _hasher(_lender_key)


def array_token(x: Any) -> str:
    """Return the token of an array's expression. No element of a lazy source is read."""
    if x._is_pending:
        return str(x._origin.token())
    return (_key_hasher if _is_for_key() else _token_hasher).digest(x)


def array_name(x: Any) -> str:
    """A string that is equal for equal expressions, and differs for different ones."""
    return f"array-{array_token(x)}" if x._backing is None else str(x._backing.name)


def with_name[T](x: T, name: Any) -> T:
    """Let `x.name` be the string that a caller chose, until `x` is changed. Its token stays."""
    if isinstance(name, str) and isinstance(x, _core.Array):
        x._given_name = name, x._node  # type: ignore[attr-defined]
    return x


def given_name(x: Any) -> str | None:
    """Return the name from `with_name`, if there is one."""
    name, node = getattr(x, "_given_name", (None, None))
    return name if name is not None and node == x._node else None


RULES: dict[Any, Callable[[Any], Any]] = {
    _core.Array: array_name,
    type: _of_class,
    types.FunctionType: _of_function,
    types.CodeType: _of_code,
    types.CellType: _of_cell,
    np.ndarray: _of_numpy,
    np.dtype: lambda dtype: ("dtype", repr(dtype), _each(_metadata_of(dtype))),
    memoryview: lambda view: (view.format, view.shape, digest(view.tobytes())),
    (type({}.keys()), type({}.values()), type({}.items())): _each,
    (staticmethod, classmethod): lambda method: normalize_token(method.__func__),
    property: lambda value: _each((value.fget, value.fset, value.fdel)),
    types.ModuleType: lambda module: ("module", module.__name__),
    # Locks do not change what is read.
    (type(threading.Lock()), type(threading.RLock())): lambda lock: "lock",
    ("xarray.SerializableLock", "xarray.CombinedLock"): lambda lock: "lock",
    ("dask.SerializableLock", "tessera.SerializableLock"): lambda lock: (
        normalize_token(lock.token) if _is_for_key() else "lock"
    ),
    "xarray.CachingFileManager": lambda x: (
        file_version(x._args[0]),
        _each((x._opener, x._kwargs)),
    ),
    "h5py.Dataset": lambda x: (file_version(x.file.filename), x.name or _identity(x)),
    "zarr.LocalStore": lambda store: file_version(store.root),
    "zarr.MemoryStore": _identity,
}
for kinds, rule in RULES.items():
    normalize_token.register(kinds, rule)
