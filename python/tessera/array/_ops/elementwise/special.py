# SPDX-License-Identifier: Apache-2.0
"""The ufuncs of `scipy.special` that the engine has."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._base.calls import routine
from tessera.array._ops.convert import WEAK, asarray

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

# The routine for the `__name__` of each ufunc.
_SAME_NAMES = (
    "erf",
    "erfc",
    "erfcx",
    "erfinv",
    "erfcinv",
    "ndtr",
    "ndtri",
    "log_ndtr",
    "gamma",
    "gammaln",
    "rgamma",
    "beta",
    "betaln",
    "expit",
    "logit",
    "log_expit",
    "xlogy",
    "xlog1py",
)
ROUTINES = {name: name for name in _SAME_NAMES} | {"psi": "digamma"}

# For these, SciPy computes all that float32 holds in float32.
PREFER_FLOAT32 = ("erfinv", "erfcinv", "ndtri")


def apply_special(name: str, *operands: Any, dtype: np.dtype[Any] | None = None) -> Array:
    """Apply the ufunc `name` in `dtype`, or in the dtype that SciPy chooses."""
    arrays = [asarray(x) for x in operands]
    if any(x.dtype.kind not in "biufV" for x in arrays):
        dtypes = " and ".join(str(x.dtype) for x in arrays)
        raise TypeError(f"special.{name}: not defined for {dtypes}")
    if dtype is None:
        typed = [x for x, given in zip(arrays, operands, strict=True) if type(given) not in WEAK]
        is_short = all(x.dtype == np.float32 for x in typed or arrays) or (
            name in PREFER_FLOAT32 and np.can_cast(arrays[0].dtype, np.float32)
        )
        dtype = np.dtype(np.float32 if is_short else np.float64)
    return routine(ROUTINES[name])(*(asarray(x, dtype) for x in arrays))
