# SPDX-License-Identifier: Apache-2.0
"""Hides the secrets in exceptions, such as the signature of a URL that a library has quoted."""

import contextlib
import functools
from collections.abc import Iterator
from typing import Any

from tessera._core import hide_secrets


def _hidden(value: Any) -> Any:
    return hide_secrets(value) if type(value) is str else value


def _shows_secrets(error: BaseException) -> bool:
    with contextlib.suppress(Exception):  # a class may be unable to print itself
        return any(hide_secrets(text) != text for text in (str(error), repr(error)))
    return False


@functools.cache
def _discreet(kind: Any) -> type[BaseException]:
    """Return a subclass that prints no secrets, and is pickled as `kind`."""

    def reduce(error: BaseException) -> tuple[Any, ...]:
        make, *rest = kind.__reduce__(error)
        return kind if make is type(error) else make, *rest

    members = {
        "__slots__": (),
        "__module__": kind.__module__,
        "__qualname__": kind.__qualname__,
        "__str__": lambda error: hide_secrets(kind.__str__(error)),
        "__repr__": lambda error: hide_secrets(kind.__repr__(error)),
        "__reduce__": reduce,
    }
    return type(kind.__name__, (kind,), members)


def _hide_in_one(error: BaseException) -> None:
    if notes := getattr(error, "__notes__", None):
        error.__notes__ = [_hidden(note) for note in notes]
    if not _shows_secrets(error):
        return
    error.args = tuple(map(_hidden, error.args))
    if isinstance(error, OSError):
        for name in ("filename", "filename2", "strerror"):
            if (text := getattr(error, name)) is not None:
                setattr(error, name, _hidden(text))
    if _shows_secrets(error):  # it prints its attributes, which the program may still need
        kind: Any = type(error)
        with contextlib.suppress(TypeError):
            error.__class__ = _discreet(kind)


def hide_in(error: BaseException) -> None:
    """Change an exception, and those that a traceback shows with it."""
    pending: list[BaseException | None] = [error]
    seen = set()
    while pending:
        if (one := pending.pop()) is not None and id(one) not in seen:
            seen.add(id(one))
            _hide_in_one(one)
            pending += one.__cause__, one.__context__
            pending += one.exceptions if isinstance(one, BaseExceptionGroup) else ()


@contextlib.contextmanager
def hiding() -> Iterator[None]:
    """Apply `hide_in` to the exception of a block or a function."""
    try:
        yield
    except Exception as error:
        hide_in(error)
        raise
