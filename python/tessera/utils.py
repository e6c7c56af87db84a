# SPDX-License-Identifier: Apache-2.0
"""Small helpers with the names and meanings of those in dask.utils."""

from __future__ import annotations

import contextlib
import datetime
import functools
import importlib
import inspect
import operator
import os
import re
import threading
import weakref
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from typing import Any

_PREFIXES = {letter: power for power, letter in enumerate("kmgtp", 1)}
_SECONDS = {
    **dict.fromkeys(("ns", "nanosecond"), 1e-9),
    **dict.fromkeys(("us", "microsecond"), 1e-6),
    **dict.fromkeys(("ms", "millisecond"), 1e-3),
    **dict.fromkeys(("s", "second"), 1),
    **dict.fromkeys(("m", "minute"), 60),
    **dict.fromkeys(("h", "hour"), 3600),
    **dict.fromkeys(("d", "day"), 86400),
    **dict.fromkeys(("w", "week"), 7 * 86400),
}


def _number_and_unit(text: str) -> tuple[float, str]:
    """Split text such as "1.5 GB". A unit alone counts once."""
    compact = text.replace(" ", "").lower()
    number = compact.rstrip("abcdefghijklmnopqrstuvwxyz")
    try:
        return float(number or 1), compact[len(number) :]
    except ValueError:
        raise ValueError(f"{text!r} does not start with a number") from None


def parse_bytes(s: float | str) -> int:
    """Return the number of bytes in text such as "5 kB" or "1.5GiB"."""
    if not isinstance(s, str):
        return int(s)
    number, unit = _number_and_unit(s)
    parts = re.fullmatch(r"(?:([kmgtp])(i?))?b?", unit)
    if parts is None:
        raise ValueError(f"parse_bytes: {unit!r} in {s!r} is not a unit of bytes")
    return int(number * (1024 if parts[2] else 1000) ** _PREFIXES.get(parts[1], 0))


def format_bytes(n: float) -> str:
    """Return a number of bytes as text such as "1.21 kiB"."""
    for power, prefix in reversed(list(enumerate(("ki", "Mi", "Gi", "Ti", "Pi"), 1))):
        if n >= 0.9 * 1024**power:
            return f"{n / 1024**power:.2f} {prefix}B"
    return f"{n} B"


def parse_timedelta(s: Any, default: str | bool = "seconds") -> Any:
    """Return the seconds in text such as "300ms", a timedelta or a number of `default` units."""
    if s is None:
        return None
    if isinstance(s, datetime.timedelta):
        seconds = s.total_seconds()
    else:
        number, unit = _number_and_unit(str(s))
        if not unit and default is False:
            raise ValueError(f"parse_timedelta: {s!r} has no unit")
        unit = unit or str(default)
        factor = _SECONDS.get(unit, _SECONDS.get(unit[:-1]) if len(unit) > 3 else None)
        if factor is None:
            raise KeyError(f"parse_timedelta: {unit!r} in {s!r} is not a unit of time")
        seconds = number * factor
    return int(seconds) if seconds == int(seconds) else seconds


def format_time(n: float) -> str:
    """Return seconds as text such as "1.23 ms" or "20m 34s"."""
    for least, large, small, form in (
        (2 * 86400, 86400, 3600, "{}d {}hr"),
        (2 * 3600, 3600, 60, "{}hr {}m"),
        (600, 60, 1, "{}m {}s"),
    ):
        if n > least:
            return form.format(int(n // large), int(n % large // small))
    factor, unit = (1, "s") if n >= 1 else (1e3, "ms") if n >= 1e-3 else (1e6, "us")
    return f"{n * factor:.2f} {unit}"


def funcname(func: Any) -> str:
    """Return a short name for a callable."""
    while isinstance(func, functools.partial):
        func = func.func
    if isinstance(func, methodcaller):
        return func.method[:50]
    name = str(getattr(func, "__name__", func))
    return "lambda" if name == "<lambda>" else name[:50]


def typename(typ: Any, short: bool = False) -> str:
    """Return the name of a type, or of an object's type, with its module."""
    kind = typ if isinstance(typ, type) else type(typ)
    module = kind.__module__.partition(".")[0] if short else kind.__module__
    return kind.__name__ if module in ("", "builtins") else f"{module}.{kind.__name__}"


def apply(func: Callable[..., Any], args: Any, kwargs: Mapping[str, Any] | None = None) -> Any:
    """Call `func` with positional and keyword arguments."""
    return func(*args, **(kwargs or {}))


def has_keyword(func: Callable[..., Any], keyword: str) -> bool:
    """Whether `func` has a parameter of this name."""
    try:
        return keyword in inspect.signature(func).parameters
    except (TypeError, ValueError):
        return False


def is_arraylike(x: Any) -> bool:
    """Whether `x` has a shape, a dtype, and takes part in NumPy's dispatch."""
    shape = getattr(x, "shape", None)
    dispatches = hasattr(x, "__array_function__") or hasattr(x, "__array_ufunc__")
    return isinstance(shape, tuple) and getattr(x, "dtype", None) is not None and dispatches


def ensure_dict(d: Mapping[Any, Any], *, copy: bool = False) -> dict[Any, Any]:
    """Return a mapping as a dict."""
    return d if type(d) is dict and not copy else dict(d)


def deepmap(func: Callable[..., Any], *seqs: Any) -> Any:
    """Apply `func` to the items of nested lists."""
    if not isinstance(seqs[0], (list, Iterator)):
        return func(*seqs)
    return [deepmap(func, *items) for items in zip(*seqs, strict=False)]


def cached_cumsum(seq: Iterable[Any], initial_zero: bool = False) -> tuple[Any, ...]:
    """Return the cumulative sums of `seq`."""
    from itertools import accumulate

    return tuple(accumulate(seq, operator.add, initial=0 if initial_zero else None))


def natural_sort_key(s: str) -> list[str | int]:
    """Return a key that sorts "f2" before "f10"."""
    return [int(part) if part.isdigit() else part for part in re.split(r"(\d+)", s)]


def import_required(mod_name: str, error_msg: str) -> Any:
    """Import a module, or raise RuntimeError with `error_msg`."""
    try:
        return importlib.import_module(mod_name)
    except ImportError as error:
        raise RuntimeError(error_msg) from error


@contextlib.contextmanager
def tmpdir(dir: str | None = None) -> Iterator[str]:
    """Provide the path of a new directory, and remove it afterwards."""
    import shutil
    import tempfile

    path = tempfile.mkdtemp(dir=dir and os.path.expanduser(dir))
    try:
        yield path
    finally:
        shutil.rmtree(path, ignore_errors=True)


@contextlib.contextmanager
def tmpfile(extension: str = "", dir: str | None = None) -> Iterator[str]:
    """Provide a path that does not exist yet, and remove what is there afterwards."""
    with tmpdir(dir) as folder:
        yield os.path.join(folder, f"file.{extension.lstrip('.')}".rstrip("."))


class methodcaller:
    """A function that calls a method of its first argument with the other arguments."""

    def __init__(self, method: str) -> None:
        self.method = method

    def __call__(self, obj: Any, /, *args: Any, **kwargs: Any) -> Any:
        return getattr(obj, self.method)(*args, **kwargs)


class _Methods:
    """`M.sum` is `methodcaller("sum")`."""

    def __getattr__(self, name: str) -> methodcaller:
        if name.startswith("__"):
            raise AttributeError(name)
        return methodcaller(name)


M = _Methods()


class Dispatch:
    """A function that chooses its implementation by the type of its first argument."""

    def __init__(self, name: str | None = None) -> None:
        self.__name__ = name or "dispatch"
        self._lookup: dict[type, Callable[..., Any]] = {}
        self._lazy: dict[str, Callable[[], Any]] = {}

    def register(self, type: Any, func: Callable[..., Any] | None = None) -> Any:
        """Use `func` for a type or a tuple of types. Without `func`, this is a decorator."""
        if func is None:
            return functools.partial(self.register, type)
        self._lookup.update(dict.fromkeys(type if isinstance(type, tuple) else (type,), func))
        return func

    def register_lazy(self, toplevel: str, func: Callable[[], Any] | None = None) -> Any:
        """Call `func` when a type of the package `toplevel` is first looked up."""
        if func is None:
            return functools.partial(self.register_lazy, toplevel)
        self._lazy[toplevel] = func
        return func

    def dispatch(self, cls: type) -> Callable[..., Any]:
        """Return the implementation for `cls` or its nearest base class."""
        for base in cls.__mro__:
            if (load := self._lazy.get(package := base.__module__.partition(".")[0])) is not None:
                load()
                self._lazy.pop(package, None)
            if base in self._lookup:
                return self._lookup[base]
        raise TypeError(f"{self.__name__}: there is no implementation for {cls}")

    def __call__(self, arg: Any, /, *args: Any, **kwargs: Any) -> Any:
        return self.dispatch(type(arg))(arg, *args, **kwargs)


_locks = weakref.WeakValueDictionary[Hashable, Any]()


class SerializableLock:
    """A lock that can be pickled. Its copies exclude each other within one process only."""

    def __init__(self, token: Hashable | None = None) -> None:
        self.token = os.urandom(16).hex() if token is None else token
        self.lock = _locks.setdefault(self.token, threading.Lock())

    def acquire(self, *args: Any, **kwargs: Any) -> bool:
        return bool(self.lock.acquire(*args, **kwargs))

    def release(self) -> None:
        self.lock.release()

    def locked(self) -> bool:
        return bool(self.lock.locked())

    def __enter__(self) -> None:
        self.lock.acquire()

    def __exit__(self, *unused: object) -> None:
        self.lock.release()

    def __reduce__(self) -> tuple[Any, ...]:
        return SerializableLock, (self.token,)
