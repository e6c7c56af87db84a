# SPDX-License-Identifier: Apache-2.0
"""The element-wise functions of dask.array, which call NumPy's if no argument is lazy."""

import functools
from collections.abc import Callable
from typing import Any

import numpy as np

import tessera.array as da
from tessera._util.nested import leaves
from tessera.array._base.catalog import traits_of
from tessera.array._ops.convert import is_container


def _with_eager_path(name: str) -> Callable[..., Any]:
    lazy, eager = getattr(da, name), getattr(np, name)

    @functools.wraps(lazy)
    def call(*args: Any, **options: Any) -> Any:
        is_lazy = any(isinstance(x, da.Array) or is_container(x) for x in args)
        function = lazy if is_lazy or leaves([args, options], da.Array) else eager
        return function(*args, **options)

    call.__module__, call.__qualname__ = __name__, name  # by which pickle finds it
    return call


def _is_like_ufunc(name: str, function: Any) -> bool:
    """Whether Dask has a function of NumPy's under `name`, which may be the second name of ours."""
    own = getattr(function, "__name__", name)
    return hasattr(np, name) and (traits_of(own).takes_frames or own in ("frexp", "modf"))


__all__ = [name for name, function in vars(da).items() if _is_like_ufunc(name, function)]
globals().update({name: _with_eager_path(name) for name in __all__})
