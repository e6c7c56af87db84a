# SPDX-License-Identifier: Apache-2.0
"""Quantities with units that wrap a lazy array, so that the engine computes their magnitudes."""

from functools import partial
from typing import Any

from tessera._graph.collections import ARRAYS


def without_units(data: Any) -> Any:
    """Return the array in a quantity, or else `data`."""
    return data.magnitude if hasattr(type(data), "magnitude") and hasattr(data, "units") else data


def with_units_of(model: Any, data: Any) -> Any:
    """Return `data` with the units of `model`, if that is a quantity."""
    return data if without_units(model) is model else type(model)(data, model.units)


def is_lazy_quantity(data: Any) -> bool:
    return not isinstance(data, ARRAYS) and isinstance(without_units(data), ARRAYS)


def with_units_inside(data: Any) -> Any:
    """Turn a quantity of a lazy array into a lazy array of quantities, for functions on chunks."""
    if not is_lazy_quantity(data):
        return data
    meta = with_units_of(data, data.magnitude._meta)
    return data.magnitude.map_blocks(partial(with_units_of, meta), meta=meta)
