# SPDX-License-Identifier: Apache-2.0
"""Exceptions that travel between processes by pickle, with their attributes, causes and tracebacks."""

import contextlib
from collections.abc import Mapping
from typing import Any

from tessera._serialize import pickling, tracebacks

CAUSES_MAX = 8
DEPTH_MAX = 4  # of the containers in an exception whose items are tried one by one


def _survives(value: Any) -> bool:
    try:
        pickling.loads(pickling.dumps(value))
    except Exception:
        return False
    return True


def _portable(value: Any, depth: int = 0) -> Any:
    """Return a value with text in place of the parts that cannot be pickled."""
    if _survives(value):
        return value
    with contextlib.suppress(Exception):
        if depth < DEPTH_MAX and isinstance(value, Mapping):
            return {_portable(k, DEPTH_MAX): _portable(x, depth + 1) for k, x in value.items()}
        if depth < DEPTH_MAX and isinstance(value, (tuple, list)) and _survives(type(value)):
            items = [_portable(x, depth + 1) for x in value]
            return getattr(value, "_make", type(value))(items)
        return repr(value)
    return object.__repr__(value)


def _text_of(error: BaseException) -> str | None:
    try:
        return str(error)
    except Exception:
        return None


def _without_init(
    kind: type[BaseException], args: Any, state: dict[str, Any], text: str | None = None
) -> BaseException:
    """If the copy lacks what its class needs to make its `text`, it gets a subclass that has it."""
    base: Any = BaseExceptionGroup if issubclass(kind, BaseExceptionGroup) else kind
    error: BaseException = base.__new__(kind, *args)
    error.args = args
    vars(error).update(state)
    if text is None or _text_of(error) is not None:
        return error
    names = {"__module__": kind.__module__, "__qualname__": kind.__qualname__}
    methods = {"__str__": lambda _: text, "__repr__": lambda _: f"{kind.__name__}({text!r})"}
    return _without_init(type(kind.__name__, (kind,), names | methods), args, state)


def _pickled(error: BaseException) -> bytes:
    """Many classes of exceptions cannot be called with their own `args`, as pickle would."""
    args: tuple[Any, ...]
    if isinstance(error, BaseExceptionGroup):  # its members are described separately
        args = (error.message,)
    else:
        with contextlib.suppress(Exception):
            data = pickling.dumps((None, error))
            copy = pickling.loads(data)[1]
            if type(copy) is type(error) and str(copy) == str(error):
                return data
        args = tuple(map(_portable, error.args))
    state = {name: _portable(one) for name, one in vars(error).items()}
    if _survives(type(error)):
        return pickling.dumps((type(error), (args, state, _text_of(error))))
    return pickling.dumps((None, RuntimeError(f"{type(error).__name__}: {_text_of(error)}")))


def describe(error: BaseException | None, count_max: int = CAUSES_MAX) -> list[Any]:
    """Return plain data for an exception, for those that led to it, and for those of a group."""
    chain: list[Any] = []
    while error is not None and len(chain) < count_max:
        frames = tracebacks.describe(error.__traceback__)
        members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
        inner = [describe(one, max(1, count_max // 2)) for one in members]
        chain.append((_pickled(error), frames, error.__cause__ is not None, *inner))
        error = error.__cause__ if error.__suppress_context__ else error.__context__
    return chain


def rebuild(chain: list[Any]) -> BaseException:
    """Return the exception that `describe` was given."""
    (data, frames, has_cause, *members), *earlier = chain
    kind, made = pickling.loads(data)
    if members and kind is not None:
        made = (made[0][0], list(map(rebuild, members))), made[1]
    error: BaseException = made if kind is None else _without_init(kind, *made)
    if earlier:
        with contextlib.suppress(Exception):  # its class may exist only on the worker
            setattr(error, "__cause__" if has_cause else "__context__", rebuild(earlier))
    return error.with_traceback(tracebacks.rebuild(frames))
