# SPDX-License-Identifier: Apache-2.0
"""The minimum versions of the optional libraries.

An older library may be installed and imported. It is refused only where it meets Tessera.
"""

import importlib
import re
import sys
from typing import Any

MINIMUMS = {"xarray": "2026.12.0", "dask": "2027.1.0", "flox": "0.11.2", "zarr": "3.5.0"}


class OutdatedError(RuntimeError):
    """It is no ImportError, because libraries catch those and go on without the feature."""


def _numbers(version: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", f"{version}.0.0")[:3]))


def complaint(library: str, version: str | None = None) -> str | None:
    """Return the message for a version that is too old. By default, it is the imported one."""
    version = version or str(getattr(sys.modules.get(library), "__version__", ""))
    needed = MINIMUMS.get(library)
    if needed is None or not version[:1].isdigit() or _numbers(version) >= _numbers(needed):
        return None
    return (
        f"Tessera needs {library} {needed} or later, but {version} is installed. "
        f'To upgrade it, run: pip install "{library}>={needed}"'
    )


def require(library: str) -> None:
    """Raise if the library has been imported, and is too old."""
    if message := complaint(library):
        raise OutdatedError(message)


def require_library_of(value: object) -> None:
    """Raise if `value` is an object of a library that is too old."""
    require(type(value).__module__.partition(".")[0])


def supported(name: str) -> Any:
    """Import a module, or raise if its library is too old."""
    module = importlib.import_module(name)
    require(name.partition(".")[0])
    return module


def is_usable(library: str) -> bool:
    """Import a library that Tessera can do without, and return whether it is recent enough."""
    try:
        supported(library)
    except ImportError, OutdatedError:
        return False
    return True
