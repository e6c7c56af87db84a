# SPDX-License-Identifier: Apache-2.0
"""The namespace that `x.__array_namespace__()` returns.

It has the same names as `tessera.array`, but `linalg.cholesky` and `linalg.svd` have the defaults
of the array API standard instead of Dask's. NumPy's functions use this namespace when you call them
with Tessera arrays.
"""

from __future__ import annotations

from types import ModuleType
from typing import TYPE_CHECKING, Any

import tessera.array as _usual


def _cholesky(a: Any, *, upper: builtins.bool = False) -> Any:
    """Compute the Cholesky factor of a Hermitian positive definite matrix.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of them.
    upper : bool, default False
        Whether to return the upper triangle instead of the lower one.

    Returns
    -------
    Array
        By default, the lower triangle L with `a = L @ L.conj().mT`.
    """
    return _usual.linalg.cholesky(a, upper=upper)


def _svd(a: Any, full_matrices: builtins.bool = True, *args: Any, **options: Any) -> Any:
    """Compute the singular value decomposition, by default with square factors.

    Parameters
    ----------
    a : array_like
        A matrix or a stack of matrices.
    full_matrices : bool, default True
        Whether U and Vh are square.
    *args
        Further arguments of `tessera.array.linalg.svd`.
    **options
        The same arguments by name.

    Returns
    -------
    SVDResult
        The named tuple `(U, S, Vh)`.
    """
    return _usual.linalg.svd(a, full_matrices, *args, **options)


if TYPE_CHECKING:
    import builtins  # the namespace has its own `bool`

    from tessera.array import *  # noqa: F403
else:
    linalg = ModuleType("tessera.array.linalg")
    vars(linalg).update(vars(_usual.linalg), cholesky=_cholesky, svd=_svd)

    def __getattr__(name: str) -> Any:
        return getattr(_usual, name)

    def __dir__() -> list[str]:
        return dir(_usual)
