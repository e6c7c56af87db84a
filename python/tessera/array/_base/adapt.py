# SPDX-License-Identifier: Apache-2.0
"""What public functions take beyond their own parameters: Dask's names for these, and masked arrays.

Functions know nothing of masks, and asarray() refuses one. A public function that has a rule in
array/_classes/masked.py turns to that if one of its arguments is masked. Likewise, it turns to
array/_objects/rules.py after it has met Python objects.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Iterable, Iterator
from types import FrameType
from typing import Any

import numpy as np

from tessera._graph.collections import Masked as Masked
from tessera._util import hooks
from tessera._util.warnings import PACKAGE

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
JOINING = ("column_stack", "concat", "concatenate", "dstack", "hstack", "stack", "vstack")
PRODUCTS = ("dot", "matmul", "outer", "tensordot")
OTHERS = ("around", "cumprod", "cumsum", "diff", "median", "ndim", "shape", "size")

# Functions that take Python objects, beside the element-wise ones, the reductions and most above.
FILLING = tuple(name + end for name in ("empty", "full", "ones", "zeros") for end in ("", "_like"))
MOVING_OBJECTS = ("permute_dims", "shuffle", "sliding_window_view")
OF_OBJECTS = (
    *FILLING,
    *MOVING_OBJECTS,
    "isin",
    "isnull",
    "nancumprod",
    "nancumsum",
    "notnull",
    "pad",
)


class ObjectsError(TypeError):
    """Python objects came to a function that needs elements of a fixed size."""


def refusal(name: str | None = None) -> ObjectsError:
    """Return the error for an operation, by default the outermost one that is running."""
    frame: FrameType | None = sys._getframe(1)
    names = []
    while name is None and frame is not None and frame.f_code.co_filename.startswith(PACKAGE):
        # Functions that are made by another one have their name in a closure.
        is_made = "name" in frame.f_code.co_freevars
        names.append(frame.f_locals["name"] if is_made else frame.f_code.co_name)
        frame = frame.f_back
    public = (one for one in names[::-1] if one in vars(hooks.array))
    return ObjectsError(
        f"{name or next(public, 'array')}: this operation is not supported for Python objects, "
        "which have no fixed size; use map_blocks, or astype with a dtype such as 'U20'"
    )


class MaskError(NotImplementedError):
    """A masked array came to a function that has no rule for it."""


def has_mask(x: Any) -> bool:
    """Whether `x` is a masked array, ours or NumPy's."""
    kind = type(x)
    return issubclass(kind, Masked) or (issubclass(kind, np.ndarray) and hasattr(kind, "mask"))


def _is_masked(argument: Any) -> bool:
    if type(argument) in (list, tuple):
        return any(map(_is_masked, argument))
    return has_mask(argument)


def _adapted(name: str, function: Callable[..., Any], takes_masks: bool) -> Callable[..., Any]:
    names = DASK_NAMES.get(name, ())

    @functools.wraps(function)
    def call(*args: Any, **options: Any) -> Any:
        while len(args) < len(names) and names[len(args)] in options:
            args = (*args, options.pop(names[len(args)]))
        if name in JOINING and args and isinstance(args[0], Iterator):
            args = (list(args[0]), *args[1:])
        if not takes_masks or not args or not any(map(_is_masked, (*args, *options.values()))):
            try:
                return function(*args, **options)
            except ObjectsError:
                pass
            return hooks.object_rules.apply(name, function, args, options)
        return hooks.masked.apply(name, function, args, options)

    call.__module__ = "tessera.array"  # so that a pickle holds its name and not its code
    return call


def operated(function: Callable[..., Any], x: Any, y: Any) -> Any:
    """An operator's function where an operand is masked."""
    return hooks.masked.operate(function.__name__, x, y)


def adapt(functions: dict[str, Any], of_tables: Iterable[str]) -> None:
    """Replaces functions of the module. Two names of one function stay so."""
    masking = dict.fromkeys((*of_tables, *MOVING, *JOINING, *PRODUCTS, *OTHERS))
    made: dict[int, Callable[..., Any]] = {}
    for name in (*masking, *DASK_NAMES, *OF_OBJECTS):
        if id(functions[name]) not in made:
            made[id(functions[name])] = _adapted(name, functions[name], name in masking)
    functions.update({name: made[id(old)] for name, old in functions.items() if id(old) in made})
