# SPDX-License-Identifier: Apache-2.0
"""The functions that release 0.2.0 called for chunks of objects. Its journals and pickles name them."""

from collections.abc import Sequence
from typing import Any

import numpy as np

import tessera.array  # noqa: F401 - before its modules
from tessera.array._base.adapt import MASKS, need_of
from tessera.array._grid import functions, rules


def read(getitem: Any, lock: Any, dtype: Any, source: Any, box: Any) -> Any:
    with lock:
        value = source[box] if getitem is None else getitem(source, box)
    shape = tuple(part.stop - part.start for part in box)
    return np.asarray(functions._conformed(True, value, shape, dtype))


def run(kernel: Any, count: int, dtypes: Any, *task: Any) -> Any:
    return functions._run(kernel, [()] * count, dtypes, True, *task)


def element(array: Any) -> Any:
    return array[()]


def gathered(shape: Any, dtype: Any, keys: Sequence[Any], *blocks: Any) -> Any:
    """Copy parts of blocks to a new one. `keys` has slices or flat indices for both sides."""
    is_open = dtype.itemsize == 0
    made = np.empty(shape, np.result_type(dtype, *{x.dtype for x in blocks}) if is_open else dtype)
    for (source, target), block in zip(keys, blocks, strict=True):
        part = block[source] if type(source) is tuple else block.ravel()[source]
        if type(target) is tuple:
            made[target] = part.reshape(made[target].shape)
        else:
            made.reshape(-1)[target] = part.ravel()
    return made


def object_rules() -> Any:
    """That release pickled functions such as `stack` with their code, which calls this."""
    return rules


def is_masked(argument: object) -> bool:
    """Those pickles call this too."""
    return need_of([argument]) == MASKS
