# SPDX-License-Identifier: Apache-2.0
"""The Dask that is installed, which provides everything that Tessera does not in Dask mode.

Most of its modules are imported as usual. Where Tessera takes the name of a module, the original is
loaded aside when a program first asks for a name that Tessera lacks. The functions and classes that
Tessera does have then replace the original's, so there is only one `Array` and one `Delayed`.
"""

from __future__ import annotations

import collections
import functools
import importlib
import importlib.util
import os
import re
import sys
import threading
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any

SHIMS = os.path.join(os.path.dirname(__file__), "shims")

# The modules of dask.array import each other, which works only if this one comes first.
CORE = "dask.array.core"

_originals: dict[str, ModuleType] = {}
_replaced: dict[tuple[str, str], Any] = {}
_lock = threading.RLock()


@functools.cache
def spec_of(name: str) -> ModuleSpec | None:
    """Find a module of the installed Dask without importing anything."""
    parent = name.rpartition(".")[0]
    if parent:
        folders = getattr(spec_of(parent), "submodule_search_locations", None)
    else:  # Dask's own `distributed` is never used, because Tessera has the cluster
        folders = [one for one in sys.path if one != SHIMS] if name == "dask" else None
    found = PathFinder.find_spec(name, folders) if folders else None
    return found if found is not None and found.origin else None


def is_installed() -> bool:
    return spec_of("dask") is not None


@functools.cache
def version() -> str | None:
    """Return the version of the installed Dask, if it has one."""
    if (spec := spec_of("dask")) is None:
        return None
    site = os.path.dirname(os.path.dirname(str(spec.origin)))
    found = (re.fullmatch(r"dask-(.+)\.dist-info", name) for name in sorted(os.listdir(site)))
    return next((match[1] for match in found if match), None)


@functools.cache
def _words_of(name: str) -> frozenset[str]:
    if (spec := spec_of(name)) is None:
        return frozenset()
    with open(str(spec.origin), encoding="utf-8") as file:
        return frozenset(re.findall(r"\w+", file.read()))


@functools.cache
def _homes() -> dict[str, set[str]]:
    """Return the modules from which `dask.array` imports each of its names."""
    import ast

    spec, homes = spec_of("dask.array"), collections.defaultdict[str, set[str]](set)
    with open(str(spec and spec.origin), encoding="utf-8") as file:
        for node in ast.walk(ast.parse(file.read())):
            if isinstance(node, ast.ImportFrom):
                for alias in node.names:
                    homes[alias.name].add(str(node.module))
    return dict(homes)


def _is_namesake(module: str, name: str) -> bool:
    """Whether a helper only shares its name with a public function, as `reductions.divide` does."""
    is_flat = module.startswith("dask.array.") and any(module in x for x in _homes().values())
    return is_flat and module not in _homes().get(name, [module])


def original(name: str) -> ModuleType:
    """Return Dask's own version of a module whose name Tessera has taken."""
    ours, spec = importlib.import_module(name), spec_of(name)
    assert spec is not None and spec.loader is not None
    with _lock:
        if name.startswith("dask.array") and name != CORE:
            original(CORE)
        if name not in _originals:
            module = _originals[name] = importlib.util.module_from_spec(spec)
            try:
                spec.loader.exec_module(module)
            except BaseException:
                del _originals[name]
                raise
            for key, value in list(vars(module).items()):
                is_defined_here = getattr(value, "__module__", None) == name
                if key in vars(ours) and is_defined_here and not _is_namesake(name, key):
                    _replaced[name, key] = value
                    setattr(module, key, vars(ours)[key])
            if name == CORE:  # it dispatches on the types that this registers
                importlib.import_module("dask.array.backends")
        return _originals[name]


def own(module: str, name: str) -> Any:
    """Return Dask's own function or class, even if Tessera has replaced it."""
    found = getattr(original(module), name)
    return _replaced.get((module, name), found)


def has(module: str, name: str) -> bool:
    """Whether Dask's module has a name. It is loaded only if its source has that word."""
    return name in _words_of(module) and hasattr(original(module), name)


class ArrayModuleLoader(SourceFileLoader):
    """Loads CORE before a module of `dask.array` whose name Tessera has not taken."""

    def exec_module(self, module: ModuleType) -> None:
        del sys.modules[self.name]
        try:
            original(CORE)
        finally:
            is_loaded = sys.modules.setdefault(self.name, module) is not module
        if not is_loaded:
            super().exec_module(module)
