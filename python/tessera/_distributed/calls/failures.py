# SPDX-License-Identifier: Apache-2.0
"""Exceptions of pickled calls, with their attributes, causes and tracebacks."""

from __future__ import annotations

import contextlib
import traceback
import types
from typing import Any

from tessera._serialize import pickling

CAUSES_MAX = 8


def _survives(value: Any) -> bool:
    try:
        pickling.loads(pickling.dumps(value))
    except Exception:
        return False
    return True


def _without_init(kind: type[BaseException], args: Any, state: dict[str, Any]) -> BaseException:
    error = kind.__new__(kind, *args)
    error.args = args
    vars(error).update(state)
    return error


def _pickled(error: BaseException) -> bytes:
    """Many classes of exceptions cannot be called with their own `args`, as pickle would."""
    with contextlib.suppress(Exception):
        data = pickling.dumps((None, error))
        copy = pickling.loads(data)[1]
        if type(copy) is type(error) and str(copy) == str(error):
            return data
    args = tuple(one if _survives(one) else repr(one) for one in error.args)
    state = {name: one for name, one in vars(error).items() if _survives(one)}
    if _survives(type(error)):
        return pickling.dumps((type(error), (args, state)))
    return pickling.dumps((None, RuntimeError(f"{type(error).__name__}: {error}")))


def describe(error: BaseException | None) -> list[Any]:
    """Return plain data for an exception and for those that led to it."""
    chain: list[Any] = []
    while error is not None and len(chain) < CAUSES_MAX:
        frames = [
            (frame.f_code.co_filename, frame.f_code.co_name, line)
            for frame, line in traceback.walk_tb(error.__traceback__)
        ]
        chain.append((_pickled(error), frames, error.__cause__ is not None))
        error = error.__cause__ if error.__suppress_context__ else error.__context__
    return chain


def _nothing() -> Any:
    yield


def _traceback(frames: list[tuple[str, str, int]]) -> types.TracebackType | None:
    """A traceback needs frame objects. Those of unstarted generators refer to no caller."""
    found = None
    for path, name, line in reversed(frames):
        code = _nothing.__code__.replace(co_filename=path, co_name=name, co_firstlineno=line or 1)
        frame = types.FunctionType(code, {})().gi_frame
        found = types.TracebackType(found, frame, -1, line or 1)
    return found


def rebuild(chain: list[Any]) -> BaseException:
    """Return the exception that `describe` was given."""
    (data, frames, has_cause), *earlier = chain
    kind, made = pickling.loads(data)
    error: BaseException = made if kind is None else _without_init(kind, *made)
    if earlier:
        with contextlib.suppress(Exception):  # its class may exist only on the worker
            setattr(error, "__cause__" if has_cause else "__context__", rebuild(earlier))
    return error.with_traceback(_traceback(frames))
