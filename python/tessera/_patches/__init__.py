# SPDX-License-Identifier: Apache-2.0
"""The functions of other libraries that Tessera wraps, because they have no hook for them.

Each wrapper calls the library's own function unless an array or a delayed value of Tessera is
involved. A module of this package is imported when its library is.
"""

from __future__ import annotations

import builtins
import functools
import importlib
import sys
import types
from collections.abc import Callable
from typing import Any

from tessera._keywords import warn

Function = Callable[..., Any]


def _wrapped(usual: Function, wrapper: Function) -> Function:
    @functools.wraps(usual)
    def call(*args: Any, **keywords: Any) -> Any:
        return wrapper(usual, *args, **keywords)

    return call


def _forward(*args: Any, _tessera_wrapper: Function, **keywords: Any) -> Any:
    return _tessera_wrapper(*args, **keywords)


def _wrap_in_place(function: Any, wrapper: Function) -> None:
    usual = types.FunctionType(function.__code__, function.__globals__, None, function.__defaults__)
    usual.__kwdefaults__ = function.__kwdefaults__
    function.__code__, function.__defaults__ = _forward.__code__, None
    function.__kwdefaults__ = {"_tessera_wrapper": functools.partial(wrapper, usual)}
    function.__wrapped__ = usual


def with_module(function: Any, name: str, module: types.ModuleType) -> Function:
    """Return a copy of a function in whose own body `import name` gives `module`."""

    def find(wanted: str, *args: Any) -> Any:
        return module if wanted == name else builtins.__import__(wanted, *args)

    scope = function.__globals__ | {"__builtins__": vars(builtins) | {"__import__": find}}
    made = types.FunctionType(
        function.__code__, scope, None, function.__defaults__, function.__closure__
    )
    made.__kwdefaults__ = function.__kwdefaults__
    return made


def wraps(*places: str, everywhere: bool = False) -> Callable[[Function], Function]:
    """Replace "module:attribute" by the decorated function, which gets the original first.

    With `everywhere` the function object is changed, so that this also holds for modules that have
    imported it by name.
    """

    def install(wrapper: Function) -> Function:
        for place in places:
            module, _, path = place.partition(":")
            *owners, name = path.split(".")
            try:
                owner = functools.reduce(getattr, owners, importlib.import_module(module))
                usual = getattr(owner, name)
            except (ImportError, AttributeError):
                library = module.partition(".")[0]
                version = getattr(sys.modules[library], "__version__", "")
                warn(f"Tessera is not compatible with {library} {version}, which has no {place}")
                continue
            if everywhere and getattr(usual, "__closure__", ()) is None:
                _wrap_in_place(usual, wrapper)
            else:
                setattr(owner, name, _wrapped(usual, wrapper))
        return wrapper

    return install
