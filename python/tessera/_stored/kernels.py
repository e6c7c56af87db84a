# SPDX-License-Identifier: Apache-2.0
"""Kernels that only the jobs in old journals call. Release 0.2.0 found unknown sizes with the first two."""

import math
from collections.abc import Sequence
from typing import Any

import numpy as np

import tessera.array  # noqa: F401 - before its modules
from tessera._serialize.registry import registered
from tessera.array._base.chunk_types import is_foreign
from tessera.array._base.dtypes import fitted
from tessera.array._functions.apply import Kernel, Task, chunk_index
from tessera.array._translate.warning import _run_warning


def _squeezed(shape: Sequence[Any]) -> list[Any]:
    return [size for size in shape if size != 1]


@registered
def _run_measured(
    kernel: Kernel, declared: Any, descr: Any, capacity: int, task: Task
) -> list[Any]:
    """Return the shape of a chunk and whether it has a mask; its padded elements; and its mask."""
    from tessera.array._functions.execution import dense

    (value,) = kernel(task)
    if value is None:
        raise TypeError("a function on chunks returned None")
    dtype = np.lib.format.descr_to_dtype(descr)
    is_plain = isinstance(value, np.ndarray) and not value.dtype.hasobject and not is_foreign(value)
    chunk = value if is_plain else dense(value, dtype)
    index = chunk_index(task.number, [len(sizes) for sizes in declared])
    shape = [sizes[i] for sizes, i in zip(declared, index, strict=True)]
    if _squeezed(chunk.shape) != _squeezed(shape):
        if chunk.ndim > len(shape):
            raise ValueError(
                f"a function returned a chunk of shape {chunk.shape} where {len(shape)} axes were "
                "declared; declare the new axes with new_axis="
            )
        shape = [*[1] * (len(shape) - chunk.ndim), *chunk.shape]  # as in Dask
    data, mask = np.zeros(capacity, dtype), np.zeros(capacity, bool)
    if 0 < chunk.size <= capacity:
        data[: chunk.size] = fitted(np.ma.getdata(chunk), data.dtype).ravel()
        mask[: chunk.size] = np.ma.getmask(chunk).ravel()
    return [np.array([*shape, np.ma.is_masked(chunk)]), data, mask]


@registered
def _run_unpadded(is_masked: bool, task: Task) -> list[Any]:
    shape = [part.stop - part.start for part in task.region]
    data, mask = (block.ravel()[: math.prod(shape)].reshape(shape) for block in task.blocks)
    return [np.ma.masked_array(data, mask) if is_masked else data]


@registered
def _run_rank_warning(task: Task) -> list[Any]:
    """Warn of a poorly conditioned fit, for release 0.3.0."""
    return _run_warning("polyfit", task)
