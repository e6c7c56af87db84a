# SPDX-License-Identifier: Apache-2.0
"""What public functions take beyond their own parameters: Dask's names for these, and masked arrays.

Functions know nothing of masks. asarray() raises at one, and the public function then turns to its
rule in _masked.py.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from typing import Any

# Where Dask calls the first parameters otherwise than NumPy, or takes them by name.
DASK_NAMES = {
    **dict.fromkeys(("allclose", "isclose"), ("arr1", "arr2")),
    **dict.fromkeys(("angle", "around", "frexp", "modf", "reshape"), ("x",)),
    **dict.fromkeys(("empty_like", "full_like", "ones_like", "zeros_like"), ("a",)),
    **dict.fromkeys(("tril", "triu"), ("m",)),
    "divmod": ("x", "y"),
    "linspace": ("start", "stop"),
    "matmul": ("a", "b"),
    "shape": ("array",),
    "tensordot": ("lhs", "rhs"),
}

# Functions that take masked arrays, beside the element-wise ones and the reductions.
MOVING = (
    *("array", "asanyarray", "asarray", "from_array", "broadcast_to", "expand_dims", "squeeze"),
    *("diagonal", "flip", "fliplr", "flipud", "moveaxis", "rot90", "swapaxes", "transpose"),
    *("ravel", "rechunk", "repeat", "reshape", "roll", "take", "tile"),
)
JOINING = ("concatenate", "dstack", "hstack", "stack", "vstack")
PRODUCTS = ("dot", "matmul", "outer", "tensordot")
OTHERS = ("around", "cumprod", "cumsum", "median", "ndim", "shape", "size")


class Masked:
    """What a masked array is known by where its module is not loaded."""

    __slots__ = ()


class MaskError(NotImplementedError):
    """A masked array came to a function that has no rule for it."""


def _adapted(name: str, function: Callable[..., Any], takes_masks: bool) -> Callable[..., Any]:
    names = DASK_NAMES.get(name, ())

    @functools.wraps(function)
    def call(*args: Any, **options: Any) -> Any:
        while len(args) < len(names) and names[len(args)] in options:
            args = (*args, options.pop(names[len(args)]))
        try:
            return function(*args, **options)
        except MaskError:
            if not takes_masks or not args:
                raise
        from tessera.array._masked import apply

        return apply(name, function, args, options)

    return call


def operated(function: Callable[..., Any], x: Any, y: Any) -> Any:
    """An operator's function where an operand may be masked."""
    return _adapted(function.__name__, function, takes_masks=True)(x, y)


def adapt(functions: dict[str, Any], of_tables: Iterable[str]) -> None:
    """Replaces functions of the module. Two names of one function stay so."""
    masking = dict.fromkeys((*of_tables, *MOVING, *JOINING, *PRODUCTS, *OTHERS))
    made: dict[int, Callable[..., Any]] = {}
    for name in (*masking, *DASK_NAMES):
        if id(functions[name]) not in made:
            made[id(functions[name])] = _adapted(name, functions[name], name in masking)
    functions.update({name: made[id(old)] for name, old in functions.items() if id(old) in made})
