# SPDX-License-Identifier: Apache-2.0
"""The choice of a grid for a number of ranks."""

import math
from collections.abc import Sequence, Sized

from tessera.mpi._buffers import for_each
from tessera.mpi._constants import ERR_DIMS
from tessera.mpi._errors import Error


def Compute_dims(nnodes: int, dims: int | Sequence[int]) -> list[int]:
    """Choose a balanced grid for a number of ranks.

    Parameters
    ----------
    nnodes : int
        The number of ranks.
    dims : int or sequence of int
        The number of dimensions, or their lengths with 0 for those to choose.

    Returns
    -------
    list of int
        The lengths. The chosen ones are close to each other and in descending order.

    Examples
    --------
    >>> from tessera.mpi import MPI
    >>> MPI.Compute_dims(12, 2)
    [4, 3]
    """
    given = for_each(dims, len(dims)) if isinstance(dims, Sized) else [0] * dims
    left, rest = divmod(nnodes, math.prod(length for length in given if length))
    if nnodes < 1 or min(given, default=0) < 0 or rest or (left > 1 and 0 not in given):
        raise Error(ERR_DIMS, f"{nnodes} ranks do not fit a grid of {given}")
    primes = []
    for factor in range(2, left + 1):
        while left % factor == 0:
            primes.append(factor)
            left //= factor
    lengths = [1] * given.count(0)
    for prime in reversed(primes):
        lengths[0] *= prime
        lengths.sort()
    return [length or lengths.pop() for length in given]
