# SPDX-License-Identifier: Apache-2.0
"""Keeps our arrays out of a library that is too old. Such a library gets no other patch."""

import functools
from typing import Any

from tessera._compat.patches import Function, wraps
from tessera._graph.collections import ARRAYS
from tessera._util import versions

# The functions through which arrays enter each library.
ENTRIES = {
    "xarray": ("xarray.core.variable:as_compatible_data",),
    "flox": ("flox:groupby_reduce", "flox:groupby_scan"),
    "dask": ("dask.base:unpack_collections",),
}


def _refuse(library: str, usual: Function, /, *args: Any, **keywords: Any) -> Any:
    if any(isinstance(one, ARRAYS) for one in (*args, *keywords.values())):
        versions.require(library)
    return usual(*args, **keywords)


def guard(library: str) -> None:
    """Make the library raise the error about its version when it gets one of our arrays."""
    wraps(*ENTRIES[library], everywhere=True)(functools.partial(_refuse, library))
