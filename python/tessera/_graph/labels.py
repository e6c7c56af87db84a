# SPDX-License-Identifier: Apache-2.0
"""The names by which plans, profiles and the dashboard show Python functions."""

from functools import partial
from typing import Any

from tessera._graph.snapshots import Captured

LABEL_BYTES_MAX = 60
DEPTH_MAX, PARTS_MAX = 8, 8  # of wrappers, and of their arguments that are looked at


def _printable(name: str) -> str:
    if not name.isprintable():
        name = "".join(letter if letter.isprintable() else "?" for letter in name)
    return name.strip("<>").encode()[:LABEL_BYTES_MAX].decode(errors="ignore")


def _own_name(function: Any) -> str:
    """The private functions of this package have no name that a user would know."""
    try:
        name, module = getattr(function, "__name__", None), getattr(function, "__module__", None)
    except Exception:
        name = module = None
    if isinstance(module, str) and module.startswith("tessera."):
        return name if isinstance(name, str) and not name.startswith("_") else ""
    return _printable(name if isinstance(name, str) else type(function).__name__)


def _first_label(values: Any, depth: int) -> str:
    """Classes among arguments are dtypes and the like."""
    for part in values[:PARTS_MAX] if depth < DEPTH_MAX else ():
        value = part.snapshot if type(part) is Captured else part
        if type(value) in (list, tuple):
            label = _first_label(value, depth + 1)
        else:
            label = "" if isinstance(value, type) else label_of(value, depth + 1)
        if label:
            return label
    return ""


def label_of(function: Any, depth: int = 0) -> str:
    """Return the name of the user's function, which may be inside wrappers; else ""."""
    function = function.snapshot if type(function) is Captured else function
    if isinstance(function, partial):
        return label_of(function.func, depth + 1) or _first_label(function.args, depth)
    return _own_name(function) if callable(function) else ""


def label_of_call(function: Any, args: Any) -> str:
    """The same for a function that may be a wrapper of one of its arguments."""
    return label_of(function) or _first_label(tuple(args), 0)


def label_of_source(kernel: Any) -> str:
    """Return the class of the array that a reader slices, or "" if `kernel` is no such reader."""
    source = kernel.args[0] if isinstance(kernel, partial) and kernel.args else None
    is_array = hasattr(type(source), "__getitem__") and hasattr(source, "shape")
    return _printable(type(source).__name__) if is_array else ""


def labelled_key(function: Any, token: Any) -> str:
    """Return a key of Dask's form for a call."""
    return f"{str(getattr(function, '__name__', 'call')).strip('<>')}-{token}"
