# SPDX-License-Identifier: Apache-2.0
"""Finds the internals of xarray and flox, and warns once if some do not fit.

A *place* is written as "module:attribute".
"""

import contextlib
import functools
import importlib
import sys
from typing import Any, NoReturn

from tessera._util import versions
from tessera._util.warnings import warn


class _Misfits:
    """What does not fit. Reports are held back while a library is adapted, to be told together."""

    def __init__(self) -> None:
        self.found: list[tuple[str, str]] = []
        self.holds = 0
        self.is_told = False

    def tell(self) -> None:
        if self.holds or self.is_told or not self.found:
            return
        self.is_told = True
        library, what = self.found[0]
        version = getattr(sys.modules.get(library), "__version__", "")
        more = f", among {len(self.found)} differences" if self.found[1:] else ""
        warn(
            f"Tessera is not compatible with {library} {version}, which {what}{more}. {library} "
            "still works with other arrays. With Tessera's arrays, some operations may fail or load "
            "the data, and saving over a source may not be refused. See the supported versions in "
            "docs/start/install.md"
        )


_misfits = _Misfits()


def report(target: str, what: str) -> None:
    """Note a misfit in the library of `target`. `what` continues the words "xarray, which"."""
    library = target.partition(":")[0].partition(".")[0]
    if not _misfits.is_told and not versions.complaint(library):  # an old one gets an error instead
        _misfits.found.append((library, what))
        _misfits.tell()


class Reporting:
    """Turns any failure in a `with` block into a report on the library of `place`."""

    def __init__(self, target: str) -> None:
        self._place = target

    def __enter__(self) -> None:
        _misfits.holds += 1

    def __exit__(self, kind: Any, error: BaseException | None, _: Any) -> bool:
        if isinstance(error, Exception):
            report(self._place, f"causes {kind.__name__}: {error}")
        _misfits.holds -= 1
        _misfits.tell()
        return isinstance(error, Exception)


def adapt(library: str, *modules: str) -> None:
    """Import the modules of Tessera that change `library`. The failure of one spares the others."""
    if versions.complaint(library):
        return
    with Reporting(library):
        for module in modules:
            with Reporting(library):
                importlib.import_module(module)


def locate(target: str) -> tuple[Any, str]:
    """Return the module or class that has the object, and its name there, or raise ImportError."""
    module, _, path = target.partition(":")
    *owners, name = path.split(".")
    with contextlib.suppress(Exception):  # importing a module of a library may fail in any way
        owner = functools.reduce(getattr, owners, importlib.import_module(module))
        if hasattr(owner, name):
            return owner, name
    raise ImportError(f"there is no {target}")


def has(target: str) -> bool:
    """Whether the installed release has an object."""
    try:
        locate(target)
    except ImportError:
        return False
    return True


def is_held_up(target: str) -> bool:
    """Whether the module of an object exists, but fails because another package cannot be imported."""
    module = target.partition(":")[0]
    library = module.partition(".")[0]
    try:
        importlib.import_module(module)
    except Exception as error:
        import traceback

        frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
        loading = (x.f_globals["__name__"] for x in frames if x.f_code.co_name == "<module>")
        names = [*loading, error.name or library] if isinstance(error, ImportError) else loading
        return any(name.partition(".")[0] != library for name in names)
    return False


def internal(target: str) -> Any:
    """Return a function of a library. If it is gone, report that, and return one that raises."""

    def missing(*args: Any, **keywords: Any) -> NoReturn:
        raise ImportError(f"there is no {target}")

    if has(target):
        return getattr(*locate(target))
    report(target, f"has no {target}")
    return missing
