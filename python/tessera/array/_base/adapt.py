# SPDX-License-Identifier: Apache-2.0
"""What the arguments of a public call need: the engine, or the rules for masks or grids."""

from collections.abc import Iterable
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Masked as Masked
from tessera._runtime import stored
from tessera._runtime.chunk_sizes import closed_form
from tessera._runtime.errors import DeclinedError, DeclinedTypeError
from tessera._util.nested import SCALARS
from tessera.array._base.chunk_types import is_foreign, is_wrapper

# What arguments need, from the least to the most general. An array is CORRECTABLE if it comes from a
# function, which may return something other than was declared.
ENGINE, CORRECTABLE, UNSIZED, MASKS, GRID = range(5)
PLAIN = frozenset({*SCALARS, slice, type, type(...)})
NESTING_MAX = 32  # since a list may hold itself


class ChunkTypeError(DeclinedTypeError):
    """An operation is not available for this type of chunks."""

    is_of_objects = False


class MaskError(DeclinedError, NotImplementedError):
    """An operation is not available for masked arrays."""


def refusal(name: str, x: Any = None) -> ChunkTypeError:
    """Return the error of an operation that cannot take the grid `x`, or else Python objects."""
    is_of_objects = x is None or x.dtype.kind in "OTSU" or x.dtype.hasobject
    if is_of_objects:
        what = "Python objects, which have no fixed size; use map_blocks, or astype, as with 'U20'"
    elif x._is_counted and type(x._meta) is np.ndarray:
        what = "chunks that are not ordinary NumPy arrays; use map_blocks"
    elif is_foreign(x._meta) or x._is_counted:
        what = f"chunks of type {type(x._meta).__name__}; use map_blocks"
    else:
        what = "chunks of unknown size; call x.compute_chunk_sizes() first"
    error = ChunkTypeError(f"{name}: this operation is not supported for {what}")
    error.is_of_objects = is_of_objects
    return error


def has_mask(x: Any) -> bool:
    """Whether `x` is a masked array, ours or NumPy's."""
    kind = type(x)
    return issubclass(kind, Masked) or (issubclass(kind, np.ndarray) and hasattr(kind, "mask"))


def need_of(values: Iterable[Any], depth: int = 0) -> int:
    """Return the greatest need of some arguments, including those in lists and tuples."""
    found = ENGINE
    for x in values:
        kind: type = type(x)
        if kind in PLAIN:
            continue
        if issubclass(kind, _core.Array):
            if x._backing is not None:
                found = max(found, MASKS if issubclass(kind, Masked) else GRID)
            elif not x._is_counted:
                found = max(found, UNSIZED)
            elif x._origin is not None:
                found = max(found, CORRECTABLE)
        elif kind is tuple or kind is list:
            if depth < NESTING_MAX and not closed_form(x) and not PLAIN.issuperset(map(type, x)):
                found = max(found, need_of(x, depth + 1))
        elif is_foreign(x) or is_wrapper(x) or (issubclass(kind, np.ndarray) and x.dtype.hasobject):
            return GRID
        elif has_mask(x):
            found = max(found, MASKS)
    return found


def become(x: Any, made: Any) -> None:
    """Let the handle `x` stand for the array `made`, which must not be used afterwards."""
    if has_mask(x) != has_mask(made):
        if has_mask(x) or type(x) is type(made.data):
            x.__class__ = type(made)
        else:  # a subclass keeps its class
            made = made._as_tasks().declared()
    _core.replace(x, made)


# Users may have pickled a public function with its code, which names what was here then.
globals()["__getattr__"] = partial(stored.attribute, __name__)
