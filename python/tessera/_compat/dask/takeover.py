# SPDX-License-Identifier: Apache-2.0
"""Turns Dask mode on in an interpreter that has already imported Dask.

Dask's modules are forgotten, and the names that the program has imported from them are looked up
again. An object that Dask has made would mix the two libraries, and so would a library that has
imported Dask for itself. Nothing is changed if there is such an object or library.
"""

import gc
import importlib
import sys
from collections.abc import Iterator, Mapping
from types import FunctionType, ModuleType
from typing import Any

from tessera._compat.dask import modules
from tessera._compat.dask.installed import PACKAGES
from tessera._runtime import settings
from tessera._util import versions
from tessera._util.libraries import is_library_file
from tessera._util.warnings import warn

# These keep nothing of Dask but the names that they import, which can be looked up again.
LIBRARIES = ("flox", "pint", "rioxarray", "tessera", "xarray")
INDEPENDENT = ("dask.config", "dask.utils")  # whose objects work without the rest of Dask
NAMES_MAX = 8  # in a message

Namespace = dict[str, Any]
Place = tuple[str, str | None]  # a module, and one of its names unless it is meant itself
Places = dict[int, list[Place]]  # of Dask's modules, functions and classes, by their ids


def _is_dask(module: Any) -> bool:
    return type(module) is str and module.partition(".")[0] in PACKAGES


def _is_defined_by_dask(value: Any) -> bool:
    """Whether Dask defines a function or a class. Some of its functions pass for NumPy's."""
    home = value.__globals__.get("__name__") if type(value) is FunctionType else None
    if _is_dask(home) or _is_dask(getattr(value, "__module__", None)):
        return True
    return type(value).__name__ in ("partial", "curry") and _is_defined_by_dask(value.func)


def _places(old: Mapping[str, ModuleType]) -> Places:
    found: Places = {id(module): [(name, None)] for name, module in old.items()}
    for module in sorted(old, key=lambda name: name.count(".")):  # the public names come first
        for name, value in list(vars(old[module]).items()):
            if callable(value) and _is_defined_by_dask(value):
                found.setdefault(id(value), []).append((module, name))
    return found


def _namespaces(own: Namespace) -> Iterator[tuple[str, Namespace, bool]]:
    """Yield the name and the globals of each other module, and whether it is the program's own."""
    for name, module in list(sys.modules.items()):
        names = vars(module) if issubclass(type(module), ModuleType) else own
        if names is not own and not _is_dask(name):
            path = "" if name.partition(".")[0] == "tessera" else str(names.get("__file__") or "")
            yield name, names, bool(path) and not is_library_file(path)


def _is_closed(value: Any) -> bool:
    is_server = type(value).__module__.startswith("distributed") and hasattr(type(value), "close")
    return is_server and str(getattr(value, "status", "")).endswith("closed")


def _reaches_dask(start: Any, places: Places, clean: set[int]) -> bool:
    """Whether an object is or contains one of Dask's. The search leaves out those in `clean`."""
    waiting, seen = [start], set[int]()
    while waiting:
        if id(value := waiting.pop()) in clean or id(value) in seen:
            continue
        seen.add(id(value))
        if id(value) in places:
            return True
        if _is_dask(home := type(value).__module__):
            if home not in INDEPENDENT and not _is_closed(value):
                return True
        elif not issubclass(type(value), ModuleType):
            waiting += gc.get_referents(value)
    clean |= seen
    return False


def _is_active() -> bool:
    """Whether Dask has a default client or a callback, which need not have a name."""
    clients = getattr(sys.modules.get("distributed.client"), "_global_clients", {})
    callbacks = getattr(getattr(sys.modules.get("dask.callbacks"), "Callback", None), "active", ())
    return bool(callbacks) or not all(map(_is_closed, list(clients.values())))


def _obstacle(own: Namespace, shell: Any, places: Places) -> str | None:
    """Say what stands in the way, and what else than a restart would help."""
    hidden = getattr(shell, "user_ns_hidden", {})  # such as the outputs of earlier cells
    variables = {k: v for k, v in own.items() if k not in hidden or hidden[k] is not v}
    clean, libraries = {id(own), id(shell), id(sys.modules)}, set()
    for module, names, is_own in _namespaces(own):
        clean.add(id(names))
        if is_own:
            variables |= {f"{module}.{name}": value for name, value in names.items()}
            continue
        for value in list(names.values()):
            if id(value) in places:
                libraries.add(module.partition(".")[0])
            elif issubclass(type(value), type) and value.__module__ == module:
                clean.add(id(value))  # the search is for the program's data
    if users := sorted(libraries.difference(LIBRARIES)):
        return f"these libraries have imported it: {', '.join(users[:NAMES_MAX])}"
    if _is_active():
        return "a client or a callback of Dask is active; close or unregister it, and try again"
    for name in (name for name in variables if name.rpartition(".")[2].startswith("__")):
        clean.add(id(variables[name]))
    others = {name: value for name, value in variables.items() if id(value) not in places}
    if held := [name for name, value in others.items() if _reaches_dask(value, places, clean)]:
        listed = ", ".join(held[:NAMES_MAX])
        return f"these variables hold objects of Dask: {listed}; delete them, and try again"
    return None


def _changes(now: Mapping[str, Any], usual: Any, prefix: str = "") -> Iterator[tuple[str, Any]]:
    for name, value in now.items():
        other = usual.get(name, settings.MISSING) if isinstance(usual, dict) else settings.MISSING
        if isinstance(value, dict) and value:
            yield from _changes(value, other, f"{prefix}{name}.")
        elif value is not other and repr(value) != repr(other):
            yield f"{prefix}{name}", value


def _assigned_settings() -> dict[str, Any]:
    """Return what the program has changed with Dask's `config.set`."""
    if (config := sys.modules.get("dask.config")) is None:
        return {}
    usual: dict[str, Any] = {}
    config.refresh(config=usual, defaults=config.defaults)
    return dict(_changes(config.config, usual))


def _rebind(names: Namespace, places: Places) -> None:
    for name, value in list(names.items()):
        if found := places.get(id(value)):
            place = next((one for one in found if one[1] == name), found[0])
            try:
                module = importlib.import_module(place[0])
                names[name] = module if place[1] is None else getattr(module, place[1])
            except (AttributeError, ImportError) as error:
                warn(f"the variable {name} still refers to Dask's own object: {error}")


def install(shell: Any) -> None:
    """Turn Dask mode on for an IPython shell, or for the main program if that is None."""
    old = {name: module for name, module in sys.modules.items() if _is_dask(name) and module}
    if not old or modules.is_installed():
        modules.install()
        return
    versions.require("dask")
    own = vars(sys.modules["__main__"]) if shell is None else shell.user_ns
    places = _places(old)
    if obstacle := _obstacle(own, shell, places):
        raise RuntimeError(
            f"Dask is already in use, so Tessera cannot take its place: {obstacle}. It always "
            "works to restart Python and run %load_ext tessera first"
        )
    assigned = _assigned_settings()
    namespaces = [own, *(names for _, names, _ in _namespaces(own))]
    for name in old:
        del sys.modules[name]
    modules.install()
    importlib.import_module("dask.config").set(assigned)
    for names in namespaces:
        _rebind(names, places)
