# SPDX-License-Identifier: Apache-2.0
"""The parts of higher layers that lower layers call.

A layer never imports a higher one. Where it has to hand work to one, it calls a hook that is
declared here, such as `hooks.masked.apply(...)`. `tessera/__init__.py` binds each hook to its
module, which is imported when the hook is first used.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any

__all__ = [
    "FunctionHandle",
    "array",
    "array_api",
    "bind",
    "dask_array",
    "dask_collections",
    "dask_distributed",
    "dask_graphs",
    "dask_modules",
    "dask_protocol",
    "distributed",
    "encodings",
    "grid",
    "masked",
    "patches",
    "strings",
    "unsized",
]

_modules: dict[str, str] = {}

if TYPE_CHECKING:
    from tessera import array_api, distributed
    from tessera._compat import patches
    from tessera._compat.dask import array as dask_array
    from tessera._compat.dask import collections as dask_collections
    from tessera._compat.dask import distributed as dask_distributed
    from tessera._compat.dask import graphs as dask_graphs
    from tessera._compat.dask import modules as dask_modules
    from tessera._compat.dask import protocol as dask_protocol
    from tessera.array import _grid as grid
    from tessera.array._classes import masked
    from tessera.array._encodings import dispatch as encodings
    from tessera.array._encodings import strings
    from tessera.array._functions import unsized
    from tessera.array._functions.execution import FunctionHandle

    array: Any  # the public functions, which also take masked arrays and arrays of objects
else:

    def __getattr__(name):
        if name not in _modules:
            raise AttributeError(f"there is no hook {name!r}")
        home, _, attribute = _modules[name].partition(":")
        module = importlib.import_module(home)
        globals()[name] = getattr(module, attribute) if attribute else module
        return globals()[name]


def bind(**modules: str) -> None:
    """Name the module behind each hook."""
    _modules.update(modules)
