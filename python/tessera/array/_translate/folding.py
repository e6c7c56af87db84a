# SPDX-License-Identifier: Apache-2.0
"""Evaluates calls of NumPy and SciPy on constants, such as the design of a filter.

The public functions of the modules below depend only on their arguments, with the exceptions that
are listed. A call runs on copies. Its result is used only if the copies are unchanged and share no
memory with it, so functions that write to an argument or return a view are traced instead.
"""

import copy
import functools
import inspect
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from tessera.array._translate import nodes
from tessera.array._translate.environment import DISPATCHER, MISSING, is_trusted
from tessera.array._translate.values import SCALARS, Opaque, Value, concrete, is_concrete

SIZE_MAX = 2**20  # of an array among the arguments
INTEGER_MAX = 2**26  # among the arguments, since it may be the length of the result

# Of the module numpy itself, only the functions that take arrays count.
PURE_MODULES = (
    "numpy.fft",
    "numpy.linalg",
    "numpy.polynomial.chebyshev",
    "numpy.polynomial.hermite",
    "numpy.polynomial.hermite_e",
    "numpy.polynomial.laguerre",
    "numpy.polynomial.legendre",
    "numpy.polynomial.polynomial",
    "scipy.constants",
    "scipy.fft",
    "scipy.integrate",
    "scipy.interpolate",
    "scipy.linalg",
    "scipy.ndimage",
    "scipy.signal",
    "scipy.signal.windows",
    "scipy.spatial.distance",
    "scipy.special",
    "scipy.stats",
)
# Functions whose names start so use files or settings.
IMPURE_PREFIXES = (
    "array2string",
    "array_repr",
    "array_str",
    "get_workers",
    "geterr",
    "register_",
    "save",
    "set_",
    "seterr",
    "skip_",
)
# A function with one of these parameters may draw random numbers, measure time, or print.
IMPURE_PARAMETERS = {"disp", "measure", "random_state", "rng", "rvs", "seed", "show"}
DISTRIBUTION_METHODS = {
    "cdf",
    "interval",
    "isf",
    "logcdf",
    "logpdf",
    "logpmf",
    "logsf",
    "pdf",
    "pmf",
    "ppf",
    "sf",
}


def _is_member(target: object, module: str, name: str) -> bool:
    return getattr(sys.modules.get(module), "__dict__", {}).get(name) is target


@functools.lru_cache(1024)
def _is_pure(function: Any) -> bool:
    name = function.__name__
    modules = ("numpy", *PURE_MODULES) if type(function) is DISPATCHER else PURE_MODULES
    if name.startswith(IMPURE_PREFIXES) or not any(_is_member(function, x, name) for x in modules):
        return False
    try:
        return IMPURE_PARAMETERS.isdisjoint(inspect.signature(function).parameters)
    except ValueError:  # a compiled function may have no signature
        return type(function) in (np.ufunc, DISPATCHER)


def _distribution_of(value: Value) -> object:
    """Return the object for a value such as `scipy.stats.norm`, or else None."""
    if type(value) is not Opaque or not is_trusted(type(value.target)):
        return None
    name = str(getattr(value.target, "name", ""))
    return value.target if _is_member(value.target, "scipy.stats", name) else None


def _leaves(value: Any) -> Iterator[Any]:
    if type(value) in (tuple, list, dict):
        for part in value.values() if type(value) is dict else value:
            yield from _leaves(part)
    else:
        yield value


def _is_small(leaf: Any) -> bool:
    if type(leaf) is int:
        return abs(leaf) <= INTEGER_MAX
    return type(leaf) is not np.ndarray or leaf.size <= SIZE_MAX


def _is_new_data(result: Any, arguments: Sequence[Any]) -> bool:
    if type(result) in (tuple, list):
        return all(_is_new_data(part, arguments) for part in result)
    if type(result) is not np.ndarray:
        return type(result) in SCALARS
    is_view = any(x is result or np.may_share_memory(result, x) for x in arguments)
    return not is_view and result.dtype.char in nodes.DTYPES and result.flags.writeable


def evaluate(function: Any, args: Sequence[Value], keywords: Mapping[str, Value]) -> Any:
    """Return the result of a call, or MISSING if it has to be traced, as one that fails is."""
    if not is_trusted(function) or isinstance(function, type):
        return MISSING
    if function.__name__ in DISTRIBUTION_METHODS and args and (owner := _distribution_of(args[0])):
        function, args = functools.partial(function, owner), args[1:]
    elif not _is_pure(function):
        return MISSING
    given: Value = (tuple(args), dict(keywords))
    if not is_concrete(given, nodes.FOLDED_SIZE_MAX):
        return MISSING
    if not all(map(_is_small, _leaves(originals := concrete(given)))):
        return MISSING
    copies = copy.deepcopy(originals)
    before, after = (
        [x for x in _leaves(one) if type(x) is np.ndarray] for one in (originals, copies)
    )
    try:
        result = function(*copies[0], **copies[1])
    except Exception:
        return MISSING
    is_unchanged = all(x.tobytes() == y.tobytes() for x, y in zip(before, after, strict=True))
    return (
        result if result is not None and is_unchanged and _is_new_data(result, after) else MISSING
    )
