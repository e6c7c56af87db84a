# SPDX-License-Identifier: Apache-2.0
"""Pickles objects through the serializers that are registered with `distributed.protocol`.

These send what pickle cannot, such as open HDF5 and NetCDF files. That module takes long to import,
so it is loaded only after pickle has failed, or by a program that registers a serializer.
"""

import inspect
import sys
from importlib import import_module
from typing import Any

REGISTRY = "distributed.protocol.serialize"


def _functions_of(registry: Any, kind: type) -> tuple[Any, Any] | None:
    try:
        return registry.dask_serialize.dispatch(kind), registry.dask_deserialize.dispatch(kind)
    except TypeError:
        return None


def is_registered_by_program(kind: type) -> bool:
    """Whether a class has a serializer that does not come with distributed.

    Pickle may accept such an object, and fail only when it reaches one of its attributes.
    """
    table = getattr(getattr(sys.modules.get(REGISTRY), "dask_serialize", None), "_lookup", None)
    if table is None:
        return False
    serializer = next((table[base] for base in kind.__mro__ if base in table), None)
    is_built_in = inspect.isfunction(serializer) and serializer.__module__.startswith(
        "distributed."
    )
    return serializer is not None and not is_built_in


def reduced(value: Any) -> tuple[Any, ...] | None:
    """Return how to pickle `value` through its serializer, or None if it has none."""
    try:
        registry = import_module(REGISTRY)
        functions = _functions_of(registry, type(value))
    except ImportError:
        return None
    if functions is None:
        return None
    serialize, deserialize = functions
    header, frames = serialize(value)
    return deserialize, (header, [x if type(x) is bytes else bytearray(x) for x in frames])
