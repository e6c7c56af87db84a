# SPDX-License-Identifier: Apache-2.0
"""The checking mode, in which a function runs beside its translation and the two are compared."""

from functools import partial
from typing import Any

import numpy as np

from tessera._serialize.registry import registered
from tessera.array._functions.apply import Task, apply

# Relative to the largest element of a chunk. A float64 result may come from float32 operations.
TOLERANCE = 1e-4


@registered
def _run_compared(name: str, task: Task) -> list[Any]:
    real, translated = task.blocks
    differs = real != translated
    if real.dtype.kind == "f":
        scale = np.abs(real[np.isfinite(real)]).max(initial=0)
        with np.errstate(all="ignore"):
            differs = ~np.isclose(translated, real, TOLERANCE, TOLERANCE * scale, equal_nan=True)
    if differs.any():
        at = tuple(np.argwhere(differs)[0].tolist())
        raise AssertionError(
            f"the translation of {name} gives {translated[at]} where the function gives {real[at]}, "
            f"at {at} in chunk {task.number}; {differs.sum()} of {differs.size} elements differ"
        )
    return [real]


def compared(real: Any, translated: Any, name: str) -> Any:
    """Return `real`, whose compute raises AssertionError where `translated` differs from it."""
    return apply(partial(_run_compared, name), [real, translated], [(real.dtype, real.chunks)])[0]
