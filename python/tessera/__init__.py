# SPDX-License-Identifier: Apache-2.0
"""Chunked lazy arrays and tasks, computed by the threads of this process or by a cluster.

The arrays are in `tessera.array`, and clusters in `tessera.distributed`. This module has the
functions that Dask has at its top level, such as `compute` and `delayed`. The task queue is in
`tessera.celery`.

Examples
--------
>>> import tessera.array as da
>>> x = da.ones((1000, 1000), chunks=(100, 100))
>>> float(x.sum().compute())
1000000.0
"""

from __future__ import annotations

import importlib
import sys
from types import ModuleType
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec

    from tessera import base as base
    from tessera import config as config
    from tessera import utils as utils
    from tessera._core import version as __version__
    from tessera._graph.delayed import delayed as delayed
    from tessera.array import compute as compute
    from tessera.array import persist as persist
    from tessera.base import annotate as annotate
    from tessera.base import is_dask_collection as is_dask_collection
    from tessera.base import optimize as optimize
    from tessera.base import visualize as visualize

__all__ = ["__version__", "compute", "delayed", "persist"]

# The modules that have the other names. Nothing is loaded in advance, because xarray imports this
# package in programs that do not use it.
_HOMES = {
    **dict.fromkeys(("compute", "persist"), "array"),
    **dict.fromkeys(("annotate", "is_dask_collection", "optimize", "visualize"), "base"),
    "delayed": "delayed",
}


class _MovedModules:
    """Imports the modules that old pickles name. It is asked after Python's own finders."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        if not name.startswith("tessera."):
            return None
        from tessera._stored.moved import spec_of

        return spec_of(name)


sys.meta_path.append(_MovedModules())


if not TYPE_CHECKING:

    def __getattr__(name: str) -> Any:
        if name in _HOMES:
            return getattr(importlib.import_module(f"tessera.{_HOMES[name]}"), name)
        if name == "__version__":
            return importlib.import_module("tessera._core").version
        if name in ("base", "config", "utils"):
            return importlib.import_module(f"tessera.{name}")
        raise AttributeError(f"module 'tessera' has no attribute {name!r}")


def load_ipython_extension(shell: object) -> None:
    """Make `import dask` load Tessera in an IPython session.

    IPython calls this function for `%load_ext tessera`, which has the same effect as running a
    program with `python -m tessera`. If Dask has been imported already, the variables that refer
    to its modules, functions and classes are changed to refer to Tessera's.

    Parameters
    ----------
    shell : InteractiveShell
        The IPython shell.

    Raises
    ------
    RuntimeError
        If objects of Dask, or libraries that have imported it, are in use. Nothing is changed then.
    """
    from tessera._compat.dask.takeover import install

    install(shell)


class _Package(ModuleType):
    def __setattr__(self, name: str, value: Any) -> None:
        # Importing the module tessera.delayed must not hide the function of that name.
        if name != "delayed" or not isinstance(value, ModuleType):
            super().__setattr__(name, value)

    def __reduce__(self) -> tuple[Any, ...]:
        # cloudpickle knows only plain modules, and functions may refer to this one.
        return importlib.import_module, (self.__name__,)


sys.modules[__name__].__class__ = _Package
