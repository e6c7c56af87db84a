# SPDX-License-Identifier: Apache-2.0
"""The bound operations that return one array, with that type: `make.flip(x, 0)`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tessera import _core

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Protocol

    from tessera.array._classes.array import Array

    class Makers(Protocol):
        def __getattr__(self, name: str) -> Callable[..., Array]: ...


make: Makers = _core.routines


def number_of(what: str, name: object, names: Sequence[object]) -> int:
    """The value of an enum of the library whose members have `names` in Python."""
    if name not in names:
        raise ValueError(f"{what} must be one of {', '.join(map(repr, names))}, not {name!r}")
    return names.index(name)


def routine(name: str) -> Callable[..., Array]:
    """The row of that name."""
    found: Callable[..., Array] = getattr(make, name)
    return found


def named(function: Callable[..., Array], name: str, doc: str) -> Callable[..., Array]:
    """One of a family of functions that are made by another, as help() is to show it."""
    function.__name__ = function.__qualname__ = name
    function.__doc__ = doc
    return function
