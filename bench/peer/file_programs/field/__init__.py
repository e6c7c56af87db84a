# SPDX-License-Identifier: Apache-2.0
"""Jobs modelled on public programs of many fields, including their wasteful habits.

They save the values that the programs would plot. Their data has full mantissas.
"""

from collections.abc import Sequence

import numpy as np


def waves(
    rng: np.random.Generator, shape: Sequence[int], mean: float, spread: float, noise: float = 0.2
) -> np.ndarray:
    """Return waves over the last two axes, plus noise of a share of their spread."""
    y, x = (np.linspace(0, 9, count, dtype="f4") + rng.random() for count in shape[-2:])
    values = rng.random(shape, "f4")
    values *= noise * spread
    values += mean + spread * np.outer(np.sin(y), np.cos(x))
    return values
