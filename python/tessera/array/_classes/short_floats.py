# SPDX-License-Identifier: Apache-2.0
"""Functions such as `sqrt`, which NumPy computes in float16 or float32 for short integers.

Tessera's operations use float64. The public entry therefore casts the operands first.
"""

from typing import Any

import numpy as np

from tessera import _core
from tessera.array._base.catalog import CATALOG
from tessera.array._ops.convert import WEAK

SHORT_INTEGERS = frozenset({"bool", "int8", "uint8", "int16", "uint16"})
FLOATS = ("float32", "float64")  # with such a first operand, the dtype is NumPy's already
WITH_SHORT_FLOATS = frozenset(name for name, traits in CATALOG.items() if traits.short_floats)


def has_short_integers(args: Any) -> bool:
    """Whether a call may need `with_short_floats`, and so cannot take a shortcut."""
    for x in args:  # noqa: SIM110, since a generator would slow down every call
        if isinstance(x, _core.Array) and x.dtype_name in SHORT_INTEGERS:
            return True
    return False


def _operand_type(x: Any) -> Any:
    return np.dtype(bool) if type(x) is bool else type(x) if type(x) in WEAK else x.dtype


def with_short_floats(ufunc: np.ufunc, args: Any) -> Any:
    """Cast the operands among the arguments to the dtypes of the loop that `ufunc` chooses."""
    operands = args[: ufunc.nin]
    try:
        dtypes = ufunc.resolve_dtypes((*map(_operand_type, operands), *[None] * ufunc.nout))
    except AttributeError, TypeError:  # the operation itself converts or refuses such operands
        return args
    pairs = zip(operands, dtypes, strict=False)
    cast = (x if type(x) in (bool, *WEAK) or x.dtype == one else x.astype(one) for x, one in pairs)
    return (*cast, *args[ufunc.nin :])
