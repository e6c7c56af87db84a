# SPDX-License-Identifier: Apache-2.0
"""Functions that have no effects, and whose results depend only on their arguments.

They really run if all their arguments are known. Otherwise they are interpreted if they are written
in Python, and declined if not. folding.py covers most of NumPy and SciPy without such a list.
"""

from __future__ import annotations

import functools
import math
import operator
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._translate.declined import require
from tessera.array._translate.operators import Operator
from tessera.array._translate.registry import Rule, add
from tessera.array._translate.values import Value, concrete

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter

CREATED_SIZE_MAX = 2**24
TOO_LARGE = "computes too much that does not depend on the chunk"
PURE = Rule(None)
PURE_METHODS = {
    "astype",
    "item",
    "nonzero",
    "tolist",
    "is_integer",
    "conjugate",
    "searchsorted",
    "all",
    "any",
}

add("builtins", ("complex", "divmod", "pow", "range", "repr", "str", "format", "ord", "chr"), PURE)
add("math", [name for name in dir(math) if callable(getattr(math, name))], PURE)
add("operator", "index", PURE)
add(
    "numpy",
    (
        "dtype",
        "finfo",
        "iinfo",
        "issubdtype",
        "isdtype",
        "promote_types",
        "broadcast_shapes",
        "min_scalar_type",
        "diag",
        "vander",
        "argwhere",
        "flatnonzero",
        "unique",
        "allclose",
        "array_equal",
        "setdiff1d",
        "union1d",
        "intersect1d",
        "tril",
        "triu",
        "kron",
        "histogram_bin_edges",
        "polyder",
        "polyint",
        "polyval",
        "digitize",
        "diff",
        "gradient",
        "tile",
        "isclose",
        "average",
        "corrcoef",
        "sinc",
        "select",
        "tensordot",
        "trapezoid",
    ),
    PURE,
)
add("numpy.lib.array_utils", ("normalize_axis_index", "normalize_axis_tuple"), PURE)
add("numpy._core.multiarray", "_monotonicity", PURE)


def _created(
    function: Any, size: Any, interpreter: Interpreter, /, *args: Any, **options: Any
) -> Any:
    require(size(*concrete(args), **concrete(options)) <= CREATED_SIZE_MAX, TOO_LARGE)
    return interpreter.fold(function, args, options)


def _range_size(start: Any = 0, stop: Any = None, step: Any = None, *_: Any, **__: Any) -> Any:
    return (start if stop is None else stop - start) / (step or 1)


# These make large arrays of small arguments, so the size is found before they run.
for _names, _size in {
    ("arange",): _range_size,
    ("linspace", "logspace", "geomspace"): lambda start, stop, num=50, *_, **__: num,
    ("eye", "tri"): lambda N, M=None, *_, **__: N * (M or N),
    ("identity",): lambda n, *_, **__: n * n,
    ("indices",): lambda dimensions, *_, **__: math.prod(dimensions),
    ("bartlett", "blackman", "hamming", "hanning", "kaiser"): lambda M, *_, **__: M,
}.items():
    for _name in _names:
        _function = functools.partial(_created, getattr(np, _name), _size)
        add("numpy", _name, Rule(_function, folds=False, takes_interpreter=True))


def check_growth(op: Operator, first: Value, last: Value = None, *_: Value) -> None:
    """Decline an operator that would make a huge integer or sequence."""
    if op in (operator.pow, operator.lshift) and type(first) is type(last) is int:
        require(first.bit_length() * last <= CREATED_SIZE_MAX, TOO_LARGE)
    for values, count in ((first, last), (last, first)) if op is operator.mul else ():
        if isinstance(values, (list, tuple, str, bytes)) and isinstance(count, (int, np.integer)):
            require(len(values) * int(count) <= CREATED_SIZE_MAX, TOO_LARGE)
