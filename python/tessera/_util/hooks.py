# SPDX-License-Identifier: Apache-2.0
"""The few things in later layers that earlier ones use. Each is imported when it is first needed.

Add none: docs/ARCHITECTURE.md has the alternatives, and scripts/layers.py counts the uses.
"""
# ruff: noqa: F401

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING

_HOMES = {
    "FunctionHandle": "array._functions.execution:FunctionHandle",
    "MaskedArray": "array._classes.masked:MaskedArray",
    "apply_rules": "array._grid.rules:apply",
    "apply_to_grids": "array._grid.functions:applied",
    "array": "array",
    "array_api": "array_api",
    "cast_encoded": "array._encodings.dispatch:converted",
    "dask_array": "_compat.dask.array",
    "dask_collections": "_compat.dask.collections",
    "dask_distributed": "_compat.dask.distributed",
    "dask_graphs": "_compat.dask.graphs",
    "dask_modules": "_compat.dask.modules",
    "dask_protocol": "_compat.dask.protocol",
    "distributed": "distributed",
    "in_memory": "array._grid.rules:in_memory",
    "masked_of_parts": "array._classes.masked:of_parts",
    "masked_operator": "array._classes.masked:operate",
    "sliced_grid": "array._grid.arrays:sliced",
    "watch_libraries": "_compat.patches:watch",
}

if TYPE_CHECKING:
    from tessera import array, array_api, distributed
    from tessera._compat.dask import array as dask_array
    from tessera._compat.dask import collections as dask_collections
    from tessera._compat.dask import distributed as dask_distributed
    from tessera._compat.dask import graphs as dask_graphs
    from tessera._compat.dask import modules as dask_modules
    from tessera._compat.dask import protocol as dask_protocol
    from tessera._compat.patches import watch as watch_libraries
    from tessera.array._classes.masked import MaskedArray
    from tessera.array._classes.masked import of_parts as masked_of_parts
    from tessera.array._classes.masked import operate as masked_operator
    from tessera.array._encodings.dispatch import converted as cast_encoded
    from tessera.array._functions.execution import FunctionHandle
    from tessera.array._grid.arrays import sliced as sliced_grid
    from tessera.array._grid.functions import applied as apply_to_grids
    from tessera.array._grid.rules import apply as apply_rules
    from tessera.array._grid.rules import in_memory
else:

    def __getattr__(name):
        if name not in _HOMES:
            raise AttributeError(f"there is no hook {name!r}")
        home, _, attribute = _HOMES[name].partition(":")
        module = importlib.import_module(f"tessera.{home}")
        globals()[name] = getattr(module, attribute) if attribute else module
        return globals()[name]
