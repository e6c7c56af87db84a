# SPDX-License-Identifier: Apache-2.0
"""Tells installed code, which a name and a version identify, from code that the user may edit."""

import functools
import os
import sys
from types import FunctionType

from tessera._util.warnings import PACKAGE

STANDARD_LIBRARY = os.path.dirname(os.__file__) + os.sep
OWN_PACKAGES = (
    "tessera",
    "dask",
    "distributed",
)  # in Dask mode, some of their modules have no file


def is_installed_file(path: str) -> bool:
    """Whether a file belongs to a package that was installed in addition to Python."""
    return "/site-packages/" in path or "/dist-packages/" in path


def is_library_file(path: str) -> bool:
    """Whether a file belongs to Python, to Tessera or to an installed package."""
    is_built_in = path in ("built-in", "frozen") or path.startswith("<frozen")
    return is_built_in or path.startswith((STANDARD_LIBRARY, PACKAGE)) or is_installed_file(path)


@functools.lru_cache(1024)
def _is_library_name(name: str) -> bool:
    package = name.partition(".")[0]
    if package in OWN_PACKAGES:
        return True
    for module in (name, package):
        if path := getattr(sys.modules.get(module), "__dict__", {}).get("__file__"):
            return is_library_file(str(path))
    return package in sys.stdlib_module_names


def is_library_module(name: object) -> bool:
    """Whether the module with this name is part of a library. The main program never is."""
    return isinstance(name, str) and name != "__main__" and _is_library_name(name)


def is_library_function(function: FunctionType) -> bool:
    """Whether a library defines a function. Decorators copy `__module__`, so that is not used."""
    return is_library_module(function.__globals__.get("__name__"))


def package_of(value: object) -> str:
    """Return the top-level package that a class or function names as its own."""
    return str(getattr(value, "__module__", None)).partition(".")[0]
