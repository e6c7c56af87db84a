# SPDX-License-Identifier: Apache-2.0
"""The few things in later layers that earlier ones use. Each is imported when it is first needed.

Add none: docs/ARCHITECTURE.md has the alternatives, and scripts/layers.py counts the uses.
"""

import importlib
from typing import Any

from tessera._util.imports import import_packages_of

_HOMES = {
    "ArrayProtocol": "_compat.dask.array:ArrayProtocol",
    "ChunkGraph": "_compat.dask.chunk_graphs:ChunkGraph",
    "Client": "distributed:Client",
    "DaskClient": "_compat.dask.distributed:Client",
    "FunctionHandle": "array._functions.execution:FunctionHandle",
    "MaskedArray": "array._classes.masked:MaskedArray",
    "adapt_dask": "_compat.dask.protocol:adapt",
    "apply_rules": "array._grid.rules:apply",
    "apply_to_grids": "array._grid.functions:applied",
    "array": "array",
    "array_api": "array_api",
    "attribute_of_dask": "_compat.dask.array:own_attribute",
    "attribute_of_delayed": "_compat.dask.protocol:attribute_of_delayed",
    "cast_encoded": "array._encodings.dispatch:converted",
    "enter_dask_mode": "_compat.dask.modules:install",
    "foreign_as_delayed": "_compat.dask.collections:as_delayed",
    "foreign_persisted": "_compat.dask.collections:persisted",
    "function_of_dask": "_compat.dask.array:own_function",
    "in_memory": "array._grid.rules:in_memory",
    "is_dask_collection": "_compat.dask.graphs:is_dask_collection",
    "masked_of_parts": "array._classes.masked:of_parts",
    "masked_operator": "array._classes.masked_rules:operate",
    "observer_for": "_compat.dask.callbacks:observer_for",
    "sliced_grid": "array._grid.arrays:sliced",
    "watch_libraries": "_compat.patches:watch",
}


def __getattr__(name: str) -> Any:
    if name not in _HOMES:
        raise AttributeError(f"there is no hook {name!r}")
    home, _, attribute = _HOMES[name].partition(":")
    import_packages_of(f"tessera.{home}")
    module = importlib.import_module(f"tessera.{home}")
    globals()[name] = getattr(module, attribute) if attribute else module
    return globals()[name]
