# SPDX-License-Identifier: Apache-2.0
"""Docstrings and static types for functions and methods that are created at run time.

Editors and type checkers see only source code. So a function that is created from a table of the C
library also has a declaration: a `def` whose body is its docstring. tests/python/test_types.py
compares the declarations with the functions.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from types import FunctionType
from typing import Any, TypeVar, cast

from tessera.array._base.adapt import dispatching

Function = TypeVar("Function", bound=Callable[..., Any])

# For each declared name, the function or the protocol that type checkers see.
DECLARATIONS: dict[str, Any] = {}

_FIRST_PARAMETER = re.compile(r"(Parameters\n *-+\n)( *)(\w+) : .*\n(?:\2 .*\n)*")
_NO_PARAMETERS = re.compile(r" *Parameters\n *-+\n *\n")


def declares(table: Mapping[str, Any]) -> Callable[[Function], Function]:
    """Return a decorator that replaces a declaration by the function of that name in `table`."""

    def decorate(declaration: Function) -> Function:
        function: Function = table[declaration.__name__]
        function.__doc__ = declaration.__doc__
        function.__annotations__ = declaration.__annotations__
        DECLARATIONS[declaration.__name__] = declaration
        return function

    return decorate


def _for_method(docstring: str, first: str) -> str:
    """Remove the entry of the parameter `first`, which is the array itself in a method."""
    found = _FIRST_PARAMETER.search(docstring)
    if found is None or found[3] != first:
        return docstring
    return _NO_PARAMETERS.sub("", docstring[: found.end(1)] + docstring[found.end() :], 1)


def method(function: Function, name: str | None = None) -> Function:
    """Return a function that takes an array first as a method of Array, with its own docstring."""
    code = function.__code__
    made = FunctionType(
        code, function.__globals__, name, function.__defaults__, function.__closure__
    )
    made.__kwdefaults__, made.__annotations__ = function.__kwdefaults__, function.__annotations__
    made.__name__ = name or function.__name__
    made.__module__, made.__qualname__ = "tessera.array", f"Array.{made.__name__}"
    made.__doc__ = _for_method(function.__doc__ or "", code.co_varnames[0])
    is_public = function.__name__[0] != "_" and not function.__module__.endswith(".methods")
    return cast(Function, dispatching(function.__name__ if is_public else made.__qualname__, made))
