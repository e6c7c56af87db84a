# SPDX-License-Identifier: Apache-2.0
"""The private steps by which xarray opens a dataset. Their callers compare the result with xarray's."""

import functools
from collections.abc import Mapping
from typing import Any

import numpy as np

from tessera._compat import releases

FIND_PATHS = "xarray.backends.common:_find_absolute_paths"
GET_CHUNKS = "xarray.namedarray.utils:_get_chunk"


@functools.cache
def can_be_modelled() -> bool:
    """Whether this release of xarray has what the other functions here need."""
    return releases.has(FIND_PATHS) and releases.has(GET_CHUNKS)


def absolute_paths(paths: Any) -> list[Any]:
    """Expand a local pattern, or normalize nested lists of paths, as `open_mfdataset` does."""
    return list(releases.internal(FIND_PATHS)(paths))


def chunks_of(
    dims: tuple[str, ...], shape: tuple[int, ...], dtype: Any, chunks: Any, preferred: Any
) -> tuple[tuple[int, ...], ...]:
    """Return the chunks that `open_dataset(chunks=chunks)` gives such a variable."""
    from tessera._compat.xarray.manager import TesseraManager

    data = np.broadcast_to(np.empty((), dtype), shape)
    choose = releases.internal(GET_CHUNKS)
    sizes = choose(data, chunks, TesseraManager(), preferred_chunks=preferred, dims=dims)
    return tuple(sizes[dim] for dim in dims)


def dataset_like(example: Any, variables: dict[Any, Any], indexes: Mapping[Any, Any]) -> Any:
    """Return a dataset with the coordinate names of `example`, without copying or aligning."""
    return type(example)._construct_direct(variables, set(example.coords), indexes=dict(indexes))
