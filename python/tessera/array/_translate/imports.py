# SPDX-License-Identifier: Apache-2.0
"""The modules that a traced function may import.

The answer never depends on what the process has loaded so far, since an array must have the same
bits in every compute. An installed library is therefore really imported, as the first call of the
function would do. A module of the user never is, because no code of the user may run.
"""

import importlib
import importlib.util
import sys
from collections.abc import Mapping
from types import FunctionType, ModuleType

from tessera._util.libraries import is_installed_file, package_of
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.environment import TRUSTED

WITHOUT_EFFECTS = {*TRUSTED, "collections", "copy", "itertools", "typing", "warnings", "xarray"}


def _is_installed(package: str) -> bool:
    if package in sys.modules:
        path = getattr(sys.modules[package], "__dict__", {}).get("__file__")
    else:
        path = getattr(importlib.util.find_spec(package), "origin", None)
    return is_installed_file(str(path))


def _uses(names: Mapping[str, object], package: str) -> bool:
    """Whether the module with these globals belongs to a package, or has imported a part of it."""
    values = list(names.values())
    modules = [names, *(vars(x) for x in values if type(x) is ModuleType)]
    return any(str(x.get("__name__")).partition(".")[0] == package for x in modules) or any(
        package_of(x) == package for x in values if type(x) is FunctionType
    )


def imported(name: str, names: Mapping[str, object], *, is_remote: bool) -> ModuleType:
    """Return a module for a function whose globals are `names`, or decline.

    The program may keep a library out of the client on purpose, if only the workers import it.
    """
    package = name.partition(".")[0]
    if package in WITHOUT_EFFECTS or (
        _is_installed(package) and (not is_remote or _uses(names, package))
    ):
        return importlib.import_module(name)
    reason = f"imports {name} inside the function; import it at the top of the file"
    if (module := sys.modules.get(name)) is None:
        is_found = package in sys.modules or importlib.util.find_spec(package) is not None
        raise Declined(reason if is_found else f"imports {name}, which is not installed here")
    is_own = f"{names.get('__name__')}.".startswith(f"{name}.")
    require(is_own or any(value is module for value in list(names.values())), reason)
    return module
