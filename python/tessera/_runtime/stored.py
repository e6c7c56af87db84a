# SPDX-License-Identifier: Apache-2.0
"""Lookups of names that stored data may hold. They load `_stored` only if today's name fails."""

import sys
from typing import Any


def _loaded(module: str, qualified_name: str) -> Any:
    found: Any = sys.modules.get(module)
    for part in qualified_name.split("."):
        found = getattr(found, "__dict__", {}).get(part)
    return found


def exception_class(module: str, qualified_name: str) -> type[Exception] | None:
    """Return the class of exceptions with this name, if it is loaded. Its module is not imported."""
    if (kind := _loaded(module, qualified_name)) is None:
        from tessera._stored.moved import current_name

        kind = _loaded(*current_name(module, qualified_name))
    return kind if isinstance(kind, type) and issubclass(kind, Exception) else None


def attribute(module: str, name: str) -> Any:
    """Return what has left a module that still exists, or raise AttributeError."""
    if name.startswith("__"):  # every import from the module asks for `__path__`
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    from tessera._stored import moved

    return moved.attribute(module, name)
