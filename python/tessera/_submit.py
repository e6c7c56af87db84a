# SPDX-License-Identifier: Apache-2.0
"""The keywords that Dask's submit() and map() take for themselves, and the keys of their tasks."""

from __future__ import annotations

import hashlib
import inspect
import os
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import numpy as np

from tessera._futures import Future
from tessera._keywords import warn
from tessera.tasks._task import Task

HINTS = ("allow_other_workers", "batch_size", "fifo_timeout")  # no result depends on them
UNSUPPORTED = ("actor", "actors", "resources", "workers")


def _accepts(function: Callable[..., Any], keyword: str) -> bool:
    try:
        signature = inspect.signature(function.run if isinstance(function, Task) else function)
        signature.bind_partial(**{keyword: None})
    except (TypeError, ValueError):
        return False
    return True


def take_dask_keywords(
    method: str, function: Callable[..., Any] | str, kwargs: dict[str, Any]
) -> None:
    """Removes Dask's keywords from `kwargs`. A function that accepts one, or is known only by its
    name, still gets it, as in earlier releases."""
    is_loose = kwargs.get("allow_other_workers")
    for name in [name for name in kwargs if name in HINTS + UNSUPPORTED]:
        if name == "batch_size" and method == "submit":  # only map() has it
            continue
        if isinstance(function, str) or _accepts(function, name):
            warn(f"{method}: {name!r} is passed to the function; Dask would take it as an option")
        elif kwargs.pop(name) and name in UNSUPPORTED and not (name == "workers" and is_loose):
            raise NotImplementedError(f"{method}: the option {name!r} is not supported")


def _described(value: Any) -> Any:
    """Data whose repr() is the same only for equal arguments of equal types."""
    if isinstance(value, (np.ndarray, np.generic)):
        digest = hashlib.sha256(value.tobytes()).digest()
        return type(value), value.dtype.str, value.shape, digest
    if isinstance(value, (list, tuple, dict)):
        parts = value.items() if isinstance(value, dict) else value
        return type(value), [_described(part) for part in parts]
    if isinstance(value, Future):
        return Future, value.key
    if type(value) in (int, bool):
        return type(value), hex(value)
    if value is None or type(value) in (float, complex, str, bytes, bytearray):
        return value
    return object, os.urandom(16)


def keys_of(key: str | Iterable[Any] | None, calls: Sequence[Any], *, pure: bool) -> list[Any]:
    """A key for each call: those that are given, or a prefix and a token."""
    if key is not None and not isinstance(key, str):
        keys = list(key)
        if len(keys) != len(calls):
            raise ValueError(f"map: there are {len(keys)} keys for {len(calls)} calls")
        return keys

    def token(call: Any) -> str:
        text = repr(_described(call)).encode() if pure else os.urandom(16)
        return hashlib.sha256(text).hexdigest()[:32]

    return [f"{key or call[0]}-{token(call)}" for call in calls]
