# SPDX-License-Identifier: Apache-2.0
"""The names of `dask.array.core`.

This module has two helpers for chunks. Every public name of `tessera.array` can be imported from it
too.
"""

from __future__ import annotations

import math
from itertools import accumulate, pairwise, product
from typing import TYPE_CHECKING

import tessera.array
from tessera._runtime.limits import check_chunk_objects
from tessera.array._base.chunks import Sizes
from tessera.array._base.chunks import normalize_chunks as normalize_chunks


def slices_from_chunks(chunks: Sizes) -> list[tuple[slice, ...]]:
    """Return the region that each chunk covers.

    Parameters
    ----------
    chunks : tuple of tuple of int
        The lengths of the chunks along each axis, as in `Array.chunks`.

    Returns
    -------
    list of tuple of slice
        One index for each chunk, in C order.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.core.slices_from_chunks(((2, 1),))
    [(slice(0, 2, None),), (slice(2, 3, None),)]
    """
    check_chunk_objects("slices_from_chunks", math.prod(map(len, chunks)), "indices")
    axes = ([slice(*span) for span in pairwise([0, *accumulate(sizes)])] for sizes in chunks)
    return list(product(*axes))


if TYPE_CHECKING:
    from tessera.array import *  # noqa: F403
else:
    __all__ = ["normalize_chunks", "slices_from_chunks"]

    def __getattr__(name):
        if name.startswith("_"):
            raise AttributeError(f"tessera.array.core has no {name}")
        return getattr(tessera.array, name)
