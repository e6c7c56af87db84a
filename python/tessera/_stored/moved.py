# SPDX-License-Identifier: Apache-2.0
"""Finds functions and classes by the names that they had in earlier releases."""

import importlib
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from tessera._stored.names import MODULES, NAMES
from tessera._util.imports import import_packages_of

PREFIX = "tessera."


def current_name(module: str, name: str = "") -> tuple[str, str]:
    """Return the module and the name that an object has today."""
    if not module.startswith(PREFIX):
        return module, name
    old = module.removeprefix(PREFIX)
    home, _, name = NAMES.get(f"{old}:{name}", f"{MODULES.get(old, old)}:{name}").partition(":")
    return PREFIX + home, name


def attribute(module: str, name: str) -> Any:
    """Return what has left `module`, or raise AttributeError."""
    home, current = current_name(module, name)
    if (home, current) != (module, name) and name not in ("__cached__", "__file__", "__path__"):
        import_packages_of(home)
        if hasattr(found := importlib.import_module(home), current):
            return getattr(found, current)
    raise AttributeError(f"module {module!r} has no attribute {name!r}")


class _Loader:
    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = lambda name: attribute(module.__name__, name)


def spec_of(module: str) -> ModuleSpec | None:
    """Return the spec of a module that has moved, or None if no release had it."""
    if current_name(module)[0] == module:
        return None
    return ModuleSpec(module, _Loader(), is_package=True)  # type: ignore[arg-type]
