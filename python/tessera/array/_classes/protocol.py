# SPDX-License-Identifier: Apache-2.0
"""How NumPy and libraries that know its protocols find the functions of this package."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Objects
from tessera._util import hooks, mode
from tessera.array._base.adapt import refusal
from tessera.array._base.missing import NEAREST
from tessera.array._ops.apply.foreign_ufuncs import apply_foreign, is_foreign
from tessera.array._ops.convert import is_operand

if TYPE_CHECKING:
    from types import ModuleType

API_VERSION = "2025.12"


def namespace(api_version: str | None) -> ModuleType:
    """The module with the functions of the Python array API."""
    if api_version not in (None, "2021.12", "2022.12", "2023.12", "2024.12", API_VERSION):
        raise ValueError(f"version {api_version!r} of the array API is not supported")
    return hooks.array_api


def _refuse(name: str) -> TypeError:
    nearest = NEAREST.get(name, "call x.compute() first to get a NumPy array")
    return TypeError(f"numpy.{name} is not implemented for Tessera arrays; {nearest}")


def _has_own_way(value: Any) -> bool:
    """Whether an operand wraps arrays, as those of xarray do, and is to be asked instead."""
    return hasattr(type(value), "__array_ufunc__") and not is_operand(value)


def apply_ufunc(ufunc: np.ufunc, method: str, inputs: Any, options: dict[str, Any]) -> Any:
    """`ufunc` on arrays of which one is of Tessera. One of NumPy's is the operation of that name
    here; one of another library, such as SciPy or Numba, runs as a function on chunks."""
    if any(map(_has_own_way, (*inputs, *options.get("out", ())))):
        return NotImplemented
    if is_foreign(ufunc):
        return apply_foreign(ufunc, method, *inputs, **options)
    name = ufunc.__name__
    found = getattr(getattr(hooks.array_api, name, None), method, None)
    if found is None:
        raise _refuse(name if method == "__call__" else f"{name}.{method}")
    return found(*inputs, **options)


def apply_function(function: Callable[..., Any], types: Any, args: Any, options: Any) -> Any:
    """A function of NumPy's on arrays of which one is of Tessera: the one of that name here."""
    if not all(issubclass(kind, (_core.Array, Objects, np.ndarray)) for kind in types):
        return NotImplemented
    library, *path = *function.__module__.split("."), function.__name__
    found: Any = hooks.array_api if library == "numpy" else None
    for name in path:
        found = getattr(found, name, None)
    if found is None and mode.is_dask:
        message = f"{'.'.join((library, *path))} is not lazy, so its arguments are computed"
        warnings.warn(message, FutureWarning, stacklevel=3)
        args, options = hooks.array_api.compute(args, options)
        return function(*args, **options)
    if found is None:
        raise (refusal if any(issubclass(k, Objects) for k in types) else _refuse)(".".join(path))
    return found(*args, **options)
