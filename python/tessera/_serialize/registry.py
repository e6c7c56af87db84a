# SPDX-License-Identifier: Apache-2.0
"""The functions that are registered on a worker, by name. A name is looked up here and never imported."""

import importlib
import os
import sys
from collections.abc import Callable
from types import ModuleType
from typing import Any

FUNCTIONS: dict[str, Callable[..., Any]] = {}


def _stem(path: str) -> str:
    return os.path.basename(path).removesuffix(".py")


def known_as(where: str) -> str:
    """The name that a module, a file or the main program has on a worker that loads it."""
    if where == "__main__":
        where = getattr(sys.modules[where], "__file__", where)
    return _stem(where)


def _bare(value: Any) -> Any:
    """The function under @delayed or @as_gufunc, which is what tasks call."""
    return getattr(value, "_tessera_function", value)


def name_of(function: Any) -> str | None:
    """Return the name under which a worker would register it. Only top-level functions have one."""
    name = getattr(function, "__name__", None)
    home = getattr(function, "__module__", "numpy")  # the ufuncs of other packages have none
    module = sys.modules.get(home)
    if not isinstance(name, str) or _bare(getattr(module, name, None)) is not function:
        return None
    return f"{known_as(home)}.{name}"


def registered[Function: Callable[..., Any]](function: Function) -> Function:
    """Register a function of the package on all workers. It must be safe with any arguments."""
    FUNCTIONS[f"{function.__module__}.{function.__name__}"] = function
    return function


def find(name: str) -> Callable[..., Any]:
    """Return the function that is registered under `name`."""
    if name not in FUNCTIONS and "." in name:  # a journal may be from an earlier release
        from tessera._stored.moved import current_name

        name = ".".join(current_name(*name.rsplit(".", 1)))
    if name not in FUNCTIONS:
        raise LookupError(
            f"this worker has no {name}: load it with tessera-worker --python-module, or "
            "start the worker with --allow-pickle so that it accepts any function"
        )
    return FUNCTIONS[name]


def _import_file(path: str) -> ModuleType:
    if not os.path.isfile(path):
        raise FileNotFoundError(f"there is no file {path}")
    sys.path.insert(0, os.path.dirname(os.path.abspath(path)))
    module = importlib.import_module(_stem(path))
    if not os.path.samefile(getattr(module, "__file__", None) or os.devnull, path):
        raise ImportError(f"{path} has the name of another module, {module!r}")
    return module


def load(where: str | bytes) -> ModuleType:
    """Import a file that ends in .py, or a module by its name, and register its functions.

    These are those of its `__all__`, or else the public functions that it defines itself.
    """
    path = os.path.expanduser(os.fsdecode(where))
    module = _import_file(path) if path.endswith(".py") else importlib.import_module(path)
    own = [
        name
        for name, value in vars(module).items()
        if not name.startswith("_") and getattr(_bare(value), "__module__", None) == module.__name__
    ]
    for attribute in getattr(module, "__all__", own):
        function = _bare(getattr(module, attribute))
        if callable(function) and (name := name_of(function)):
            FUNCTIONS[name] = function
    return module
