# SPDX-License-Identifier: Apache-2.0
"""Values that hold for the length of a `with` block."""

import contextlib
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Any


@contextlib.contextmanager
def attribute(owner: Any, name: str, value: Any) -> Iterator[None]:
    before = getattr(owner, name)
    setattr(owner, name, value)
    try:
        yield
    finally:
        setattr(owner, name, before)


@contextlib.contextmanager
def variable(of_context: ContextVar[Any], value: Any) -> Iterator[None]:
    token = of_context.set(value)
    try:
        yield
    finally:
        of_context.reset(token)
