# SPDX-License-Identifier: Apache-2.0
"""The Dask that is installed, which provides everything that Tessera does not in Dask mode.

Most of its modules are imported as usual. Where Tessera takes the name of a module, the original is
loaded aside when a program first asks for a name that Tessera lacks. The functions and classes that
Tessera does have then replace the original's, so there is only one `Array` and one `Delayed`,
and no name leads to Dask's own `Client`, `Scheduler` or `Worker`.

A Dask that is too old counts as missing, and so do the packages that need it.
"""

import collections
import dis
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

from tessera._util import versions

SHIMS = os.path.join(os.path.dirname(__file__), "shims")
PACKAGES = ("dask", "distributed", "dask_jobqueue")

# The modules of dask.array import each other, which works only if this one comes first.
CORE = "dask.array.core"

BINDING_STEPS = ("IMPORT_NAME", "IMPORT_FROM", "STORE_NAME", "STORE_GLOBAL")

Place = tuple[str, str]  # a module and one of its names

_originals: dict[str, ModuleType] = {}
_replaced: dict[tuple[str, str], Any] = {}
_lock = threading.RLock()


def _search_path() -> list[str]:
    return [one for one in sys.path if one != SHIMS]


@functools.cache
def version() -> str | None:
    """Return the version of the installed Dask, if it has one. It may be too old."""
    if (spec := PathFinder.find_spec("dask", _search_path())) is None or not spec.origin:
        return None
    site = os.path.dirname(os.path.dirname(spec.origin))
    found = (re.fullmatch(r"dask-(.+)\.dist-info", name) for name in sorted(os.listdir(site)))
    return next((match[1] for match in found if match), None)


def complaint() -> str | None:
    """Return the message about the installed Dask, if it is too old."""
    return (found := version()) and versions.complaint("dask", found)


@functools.cache
def spec_of(name: str) -> ModuleSpec | None:
    """Find a module of the installed Dask without importing anything."""
    if name == "distributed.shuffle":  # it is part of Dask's workers
        return None
    parent = name.rpartition(".")[0]
    if parent:
        folders = getattr(spec_of(parent), "submodule_search_locations", None)
    else:
        folders = _search_path() if name in PACKAGES and not complaint() else None
    found = PathFinder.find_spec(name, folders) if folders else None
    if found is None or not found.origin:
        return None
    if name.startswith("distributed.") and isinstance(found.loader, SourceFileLoader):
        found.loader = _DistributedLoader(name, found.origin)
    return found


def is_installed() -> bool:
    return spec_of("dask") is not None


@functools.cache
def _words_of(name: str) -> frozenset[str]:
    if (spec := spec_of(name)) is None:
        return frozenset()
    with open(str(spec.origin), encoding="utf-8") as file:
        return frozenset(re.findall(r"\w+", file.read()))


@functools.cache
def _bindings(module: str) -> dict[str, set[Place]]:
    """Return, for each global name of Dask's module, where it is defined or imported from.

    This is read from the compiled code, because running that would import most of Dask.
    """
    if (spec := spec_of(module)) is None:
        return {}
    loader: Any = spec.loader
    found, source, imported = collections.defaultdict[str, set[Place]](set), "", None
    steps = dis.get_instructions(loader.get_code(module))
    for step, name in ((x.opname, x.argval) for x in steps if x.opname in BINDING_STEPS):
        if step == "IMPORT_NAME":
            source = name
        elif step != "IMPORT_FROM":
            found[name].add(imported or (module, name))
        imported = (source, name) if step == "IMPORT_FROM" else None
    return dict(found)


def binds(module: str, name: str) -> bool:
    """Whether Dask's module defines or imports a name. It is not loaded."""
    return name in _bindings(module)


def _origins(module: str, name: str) -> set[Place]:
    """Follow the imports of a name within `dask.array`, and return all places that they pass."""
    found, waiting = set[Place](), [(module, name)]
    while waiting:
        if (place := waiting.pop()) not in found:
            found.add(place)
            if place[0].startswith("dask.array"):
                waiting += _bindings(place[0]).get(place[1], ())
    return found


def names_of(module: str) -> list[str]:
    """Return the names that a module of `distributed` imports from the others."""
    return [name for name in _bindings(module) if source_of(module, name)]


def is_exported(module: str, name: str) -> bool:
    """Whether a name of Dask's module is the object that `dask.array` has under that name."""
    if not _bindings("dask.array").get(name, set()).isdisjoint(_bindings(module)[name]):
        return True
    return not _origins("dask.array", name).isdisjoint(_origins(module, name))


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
                if key in vars(ours) and getattr(value, "__module__", None) == name:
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


def source_of(module: str, name: str) -> Place | None:
    """Return where a module imports a name from, so that it need not be loaded.

    This serves `distributed`, and `dask.base`, whose `tokenize` xarray needs for every array.
    """
    is_costly = module.startswith("distributed") or module == "dask.base"
    places = _bindings(module).get(name, ()) if is_costly else ()
    prefix = f"{module.partition('.')[0]}."
    inner = (one for one in places if one[0].startswith(prefix) and one[0] != module)
    return next(inner, None)


class _DistributedLoader(SourceFileLoader):
    """Loads the default settings and the templates first, as Dask's `import distributed` does."""

    def exec_module(self, module: ModuleType) -> None:
        for name in ("distributed.config", "distributed.widgets"):
            importlib.import_module(name)
        super().exec_module(module)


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
