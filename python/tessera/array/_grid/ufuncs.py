# SPDX-License-Identifier: Apache-2.0
"""Element-wise functions of one chunk of any type, by their names in this package."""

import operator
from typing import Any

import numpy as np

from tessera._runtime.errors import DeclinedTypeError
from tessera.array._base.chunk_types import is_scipy
from tessera.array._classes.operators import COMPARISONS, OPERATORS, SIGNS
from tessera.array._ops.elementwise.table import ALIASES

# Not all types of chunks implement ufuncs, so an operator is used where there is one.
FUNCTIONS: dict[str, Any] = {
    **{own: getattr(np, alias) for alias, own in ALIASES.items() if not hasattr(np, own)},
    **{own: getattr(operator, f"__{x}__") for x, own in (OPERATORS | COMPARISONS | SIGNS).items()},
}
# For a matrix of SciPy, * and ** are products of matrices.
SCIPY_METHODS = ("multiply", "maximum", "minimum")


def _is_missing(chunk: Any) -> Any:
    if not chunk.dtype.hasobject and chunk.dtype.kind != "T":
        return chunk != chunk
    from pandas import isnull  # type: ignore[import-untyped]

    return isnull(chunk)


def _where(*operands: Any) -> Any:
    choose: Any = np.ma.where if any(map(np.ma.isMaskedArray, operands)) else np.where
    return choose(*operands)


FUNCTIONS |= {"isnull": _is_missing, "where": _where, "around": np.round}
FUNCTIONS |= {name: operator.attrgetter(name) for name in ("imag", "real")}


def _function(name: str) -> Any:
    return FUNCTIONS.get(name) or operator.attrgetter(name)(np)


def _of_stored_values(name: str, matrix: Any, operands: Any, options: Any) -> Any:
    """Apply a function of one sparse matrix and numbers, if it leaves zeros as they are."""

    def call(values: Any) -> Any:
        return _function(name)(*(values if x is matrix else x for x in operands), **options)

    are_numbers = all(x is matrix or not np.ndim(x) for x in operands)
    if not are_numbers or np.any(call(np.zeros(1, matrix.dtype))):
        raise DeclinedTypeError(
            f"{name}: the result would not be sparse; convert SciPy's chunks first with "
            "x.map_blocks(lambda chunk: chunk.toarray())"
        )
    made = matrix.copy() if matrix.format in ("csr", "csc") else matrix.tocsr(copy=True)
    made.sum_duplicates()
    if type(values := call(made.data)) is tuple:
        layout = made.indices, made.indptr
        return tuple(type(made)((one, *layout), made.shape, copy=True) for one in values)
    made.data = values
    return made


def _of_scipy(name: str, matrix: Any, operands: Any, options: Any) -> Any:
    operands = [x[()] if type(x) is np.ndarray else x for x in operands]
    if name in SCIPY_METHODS:
        other = operands[1] if operands[0] is matrix else operands[0]
        made = getattr(matrix, name)(other)
    elif name in ("add", "subtract", "divide", *COMPARISONS.values()):
        made = FUNCTIONS[name](*operands)
    else:
        made = _of_stored_values(name, matrix, operands, options)
    if type(made) is tuple:
        return tuple(one.asformat(matrix.format) for one in made)
    return made.asformat(matrix.format) if is_scipy(made) else np.asarray(made)


def call(name: str, keywords: tuple[str, ...], *values: Any) -> Any:
    """Call the function `name`. The last values are those of `keywords`."""
    count = len(values) - len(keywords)
    operands, options = values[:count], dict(zip(keywords, values[count:], strict=True))
    if (matrix := next(filter(is_scipy, operands), None)) is not None:
        return _of_scipy(name, matrix, operands, options)
    return _function(name)(*operands, **options)
