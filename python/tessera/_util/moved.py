# SPDX-License-Identifier: Apache-2.0
"""Finds functions and classes by the names that they had in earlier releases.

Journals and pickles name them by their modules, so these names are stored data.
"""

import importlib
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

PREFIX = "tessera."


def current_name(module: str, name: str = "") -> tuple[str, str]:
    """Return the module and the name that an object has today."""
    if not module.startswith(PREFIX):
        return module, name
    from tessera._util.released_names import MODULES, NAMES

    old = module.removeprefix(PREFIX)
    home, _, name = NAMES.get(f"{old}:{name}", f"{MODULES.get(old, old)}:{name}").partition(":")
    return PREFIX + home, name


def exception_class(module: str, qualified_name: str) -> type[Exception] | None:
    """Return the class of exceptions with this name, if it is loaded. Nothing is imported for it."""
    module, qualified_name = current_name(module, qualified_name)
    kind: Any = sys.modules.get(module)
    for part in qualified_name.split("."):
        kind = getattr(kind, "__dict__", {}).get(part)
    return kind if isinstance(kind, type) and issubclass(kind, Exception) else None


def _imported(module: str, name: str) -> Any:
    from tessera._util.imports import import_packages_of  # keeps `import tessera` small

    import_packages_of(module)
    return getattr(importlib.import_module(module), name)


def attribute(module: str, name: str) -> Any:
    """The `__getattr__` of a module that still exists, but has lost names that pickles may hold."""
    if name.startswith("__") or (found := current_name(module, name)) == (module, name):
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    return _imported(*found)


class _MovedModule(ModuleType):
    def __getattr__(self, name: str) -> Any:
        if name in ("__cached__", "__file__", "__path__"):
            raise AttributeError(name)
        return _imported(*current_name(self.__name__, name))


class Finder:
    """Imports a module that has moved. It must be the last entry of `sys.meta_path`."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        if current_name(name)[0] == name:
            return None
        return ModuleSpec(name, self, is_package=True)  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return _MovedModule(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        pass
