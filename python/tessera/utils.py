# SPDX-License-Identifier: Apache-2.0
"""Small helpers, with the names that they have in `dask.utils`."""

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
    """Convert a size such as "5 kB" or "1.5GiB" to a number of bytes.

    Parameters
    ----------
    s : str or float
        The size. Units are not case-sensitive; "kB" is 1000 bytes and "KiB" is 1024.

    Returns
    -------
    int
        The number of bytes.

    Examples
    --------
    >>> from tessera.utils import parse_bytes
    >>> parse_bytes("2 KiB")
    2048
    """
    if not isinstance(s, str):
        return int(s)
    number, unit = _number_and_unit(s)
    parts = re.fullmatch(r"(?:([kmgtp])(i?))?b?", unit)
    if parts is None:
        raise ValueError(f"parse_bytes: {unit!r} in {s!r} is not a unit of bytes")
    return int(number * (1024 if parts[2] else 1000) ** _PREFIXES.get(parts[1], 0))


def format_bytes(n: float) -> str:
    """Format a number of bytes with a binary unit.

    Parameters
    ----------
    n : float
        The number of bytes.

    Returns
    -------
    str
        Text such as "1.21 kiB".
    """
    for power, prefix in reversed(list(enumerate(("ki", "Mi", "Gi", "Ti", "Pi"), 1))):
        if n >= 0.9 * 1024**power:
            return f"{n / 1024**power:.2f} {prefix}B"
    return f"{n} B"


def parse_timedelta(s: Any, default: str | bool = "seconds") -> Any:
    """Convert a duration such as "300ms" to seconds.

    Parameters
    ----------
    s : str, float, timedelta or None
        The duration. Units range from "ns" to "weeks".
    default : str or False, default "seconds"
        The unit of a number that has none. With False, a missing unit raises ValueError.

    Returns
    -------
    int, float or None
        The seconds, as an int if they are whole. None is returned unchanged.
    """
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
    """Format a duration with a suitable unit.

    Parameters
    ----------
    n : float
        The duration in seconds.

    Returns
    -------
    str
        Text such as "1.23 ms" or "20m 34s".
    """
    for least, large, small, form in (
        (2 * 86400, 86400, 3600, "{}d {}hr"),
        (2 * 3600, 3600, 60, "{}hr {}m"),
        (600, 60, 1, "{}m {}s"),
    ):
        if n > least:
            return form.format(int(n // large), int(n % large // small))
    if n >= 1:
        factor, unit = 1.0, "s"
    elif n >= 1e-3:
        factor, unit = 1e3, "ms"
    else:
        factor, unit = 1e6, "us"
    return f"{n * factor:.2f} {unit}"


def funcname(func: Any) -> str:
    """Return a short name for a callable.

    Parameters
    ----------
    func : callable
        The callable. Partial functions are unwrapped.

    Returns
    -------
    str
        The name, with at most 50 characters.
    """
    while isinstance(func, functools.partial):
        func = func.func
    if isinstance(func, methodcaller):
        return func.method[:50]
    name = str(getattr(func, "__name__", func))
    return "lambda" if name == "<lambda>" else name[:50]


def typename(typ: Any, short: bool = False) -> str:
    """Return the name of a type together with its module.

    Parameters
    ----------
    typ : type or object
        The type, or an instance of it.
    short : bool, default False
        Whether to give only the top-level package instead of the whole module path.

    Returns
    -------
    str
        A name such as "numpy.ndarray". Built-in types have no prefix.
    """
    kind = typ if isinstance(typ, type) else type(typ)
    module = kind.__module__.partition(".")[0] if short else kind.__module__
    return kind.__name__ if module in ("", "builtins") else f"{module}.{kind.__name__}"


def apply(func: Callable[..., Any], args: Any, kwargs: Mapping[str, Any] | None = None) -> Any:
    """Call a function with a sequence and a mapping of arguments.

    Parameters
    ----------
    func : callable
        The function.
    args : sequence
        The positional arguments.
    kwargs : mapping, optional
        The keyword arguments.

    Returns
    -------
    object
        The result of the call.
    """
    return func(*args, **(kwargs or {}))


def has_keyword(func: Callable[..., Any], keyword: str) -> bool:
    """Return whether a function has a parameter with a given name.

    Parameters
    ----------
    func : callable
        The function.
    keyword : str
        The name.

    Returns
    -------
    bool
        False also if the function has no signature, or accepts the name only through `**kwargs`.
    """
    try:
        return keyword in inspect.signature(func).parameters
    except TypeError, ValueError:
        return False


def is_arraylike(x: Any) -> bool:
    """Return whether an object behaves like a NumPy array.

    Parameters
    ----------
    x : object
        The object to test.

    Returns
    -------
    bool
        True if it has a shape, a dtype, and `__array_function__` or `__array_ufunc__`.
    """
    shape = getattr(x, "shape", None)
    dispatches = hasattr(x, "__array_function__") or hasattr(x, "__array_ufunc__")
    return isinstance(shape, tuple) and getattr(x, "dtype", None) is not None and dispatches


def ensure_dict(d: Mapping[Any, Any], *, copy: bool = False) -> dict[Any, Any]:
    """Convert a mapping to a dict.

    Parameters
    ----------
    d : mapping
        The mapping.
    copy : bool, default False
        Whether to copy `d` even if it is a dict already.

    Returns
    -------
    dict
        A dict with the items of `d`.
    """
    return d if type(d) is dict and not copy else dict(d)


def deepmap(func: Callable[..., Any], *seqs: Any) -> Any:
    """Apply a function to the items of nested lists.

    Parameters
    ----------
    func : callable
        A function with one argument for each of `seqs`.
    *seqs : list
        Lists or iterators with the same nesting.

    Returns
    -------
    list
        The results, nested in the same way.
    """
    if not isinstance(seqs[0], (list, Iterator)):
        return func(*seqs)
    return [deepmap(func, *items) for items in zip(*seqs, strict=False)]


def cached_cumsum(seq: Iterable[Any], initial_zero: bool = False) -> tuple[Any, ...]:
    """Compute the cumulative sums of a sequence.

    Parameters
    ----------
    seq : iterable
        The numbers.
    initial_zero : bool, default False
        Whether the result starts with 0.

    Returns
    -------
    tuple
        The sums.

    Notes
    -----
    Unlike Dask, Tessera does not cache the result.
    """
    from itertools import accumulate

    return tuple(accumulate(seq, operator.add, initial=0 if initial_zero else None))


def natural_sort_key(s: str) -> list[str | int]:
    """Return a sort key that orders "f2" before "f10".

    Parameters
    ----------
    s : str
        The text.

    Returns
    -------
    list
        The parts of the text, with runs of digits converted to integers.
    """
    return [int(part) if part.isdigit() else part for part in re.split(r"(\d+)", s)]


def import_required(mod_name: str, error_msg: str) -> Any:
    """Import a module, or fail with your own message.

    Parameters
    ----------
    mod_name : str
        The name of the module.
    error_msg : str
        The message of the RuntimeError that is raised if the import fails.

    Returns
    -------
    module
        The module.
    """
    try:
        return importlib.import_module(mod_name)
    except ImportError as error:
        raise RuntimeError(error_msg) from error


@contextlib.contextmanager
def tmpdir(dir: str | None = None) -> Iterator[str]:
    """Create a temporary directory for a `with` block, and remove it afterwards.

    Parameters
    ----------
    dir : str, optional
        The parent directory. The default is the system's temporary directory.

    Yields
    ------
    str
        The path of the directory.
    """
    import shutil
    import tempfile

    path = tempfile.mkdtemp(dir=dir and os.path.expanduser(dir))
    try:
        yield path
    finally:
        shutil.rmtree(path, ignore_errors=True)


@contextlib.contextmanager
def tmpfile(extension: str = "", dir: str | None = None) -> Iterator[str]:
    """Provide a temporary path for a `with` block, and remove what is there afterwards.

    Parameters
    ----------
    extension : str, optional
        The extension of the file name.
    dir : str, optional
        The parent directory. The default is the system's temporary directory.

    Yields
    ------
    str
        A path that does not exist yet.
    """
    with tmpdir(dir) as folder:
        yield os.path.join(folder, f"file.{extension.lstrip('.')}".rstrip("."))


class methodcaller:
    """A function that calls a method of its first argument with the other arguments.

    Parameters
    ----------
    method : str
        The name of the method. `M.sum` is short for `methodcaller("sum")`.
    """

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
    """A function that chooses its implementation by the type of its first argument.

    Parameters
    ----------
    name : str, optional
        The name to use in error messages.
    """

    def __init__(self, name: str | None = None) -> None:
        self.__name__ = name or "dispatch"
        self._lookup: dict[type, Callable[..., Any]] = {}
        self._lazy: dict[str, Callable[[], Any]] = {}

    def register(self, type: Any, func: Callable[..., Any] | None = None) -> Any:
        """Add an implementation for a type and its subclasses.

        Parameters
        ----------
        type : type or tuple of type
            The types.
        func : callable, optional
            The implementation. If you omit it, the result is a decorator.

        Returns
        -------
        callable
            `func`, or the decorator.
        """
        if func is None:
            return functools.partial(self.register, type)
        self._lookup.update(dict.fromkeys(type if isinstance(type, tuple) else (type,), func))
        return func

    def register_lazy(self, toplevel: str, func: Callable[[], Any] | None = None) -> Any:
        """Call a function when a type of a package is first looked up.

        Parameters
        ----------
        toplevel : str
            The name of the package.
        func : callable, optional
            A function that registers implementations. If you omit it, the result is a decorator.

        Returns
        -------
        callable
            `func`, or the decorator.
        """
        if func is None:
            return functools.partial(self.register_lazy, toplevel)
        self._lazy[toplevel] = func
        return func

    def dispatch(self, cls: type) -> Callable[..., Any]:
        """Find the implementation for a type.

        Parameters
        ----------
        cls : type
            The type.

        Returns
        -------
        callable
            The implementation for the type or for its nearest base class.

        Raises
        ------
        TypeError
            If there is none.
        """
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
    """A lock that can be pickled.

    Its copies exclude each other only within one process. To exclude other processes, use
    `tessera.distributed.Lock`.

    Parameters
    ----------
    token : hashable, optional
        Locks with equal tokens are the same lock. The default is a new random token.
    """

    def __init__(self, token: Hashable | None = None) -> None:
        self.token = os.urandom(16).hex() if token is None else token
        self.lock = _locks.setdefault(self.token, threading.Lock())

    def acquire(self, *args: Any, **kwargs: Any) -> bool:
        """Acquire the lock.

        Parameters
        ----------
        *args
            `blocking` and `timeout`, as for `threading.Lock.acquire`.
        **kwargs
            The same arguments by name.

        Returns
        -------
        bool
            Whether the lock was acquired.
        """
        return bool(self.lock.acquire(*args, **kwargs))

    def release(self) -> None:
        """Release the lock."""
        self.lock.release()

    def locked(self) -> bool:
        """Return whether the lock is held.

        Returns
        -------
        bool
            True if any thread of this process holds it.
        """
        return bool(self.lock.locked())

    def __enter__(self) -> None:
        self.lock.acquire()

    def __exit__(self, *unused: object) -> None:
        self.lock.release()

    def __reduce__(self) -> tuple[Any, ...]:
        return SerializableLock, (self.token,)
