# SPDX-License-Identifier: Apache-2.0
"""The element-wise functions of dask.array, which call NumPy's if no argument is lazy."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

import numpy as np

import tessera.array as da
from tessera._util.nested import leaves
from tessera.array._classes.frames import ELEMENTWISE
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


__all__ = [name for name in vars(da) if name in ELEMENTWISE or name in ("frexp", "modf")]
globals().update({name: _with_eager_path(name) for name in __all__})
