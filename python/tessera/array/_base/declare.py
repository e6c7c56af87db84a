# SPDX-License-Identifier: Apache-2.0
"""Docstrings and static types for functions and methods that are created at run time.

Editors and type checkers see only source code. So a function that is created from a table of the C
library also has a declaration: a `def` whose body is its docstring. tests/python/project/test_types.py
compares the declarations with the functions.
"""

from collections.abc import Callable, Mapping
from typing import Any

# For each declared name, the function or the protocol that type checkers see.
DECLARATIONS: dict[str, Any] = {}


def declares[Function: Callable[..., Any]](
    table: Mapping[str, Any],
) -> Callable[[Function], Function]:
    """Return a decorator that replaces a declaration by the function of that name in `table`."""

    def decorate(declaration: Function) -> Function:
        function: Function = table[declaration.__name__]
        function.__doc__ = declaration.__doc__
        function.__annotate__ = declaration.__annotate__
        DECLARATIONS[declaration.__name__] = declaration
        return function

    return decorate
