# SPDX-License-Identifier: Apache-2.0
"""Jobs in the manner of scientists' everyday scripts, including their wasteful habits.

They save the values that the scripts would plot. Their data has full mantissas, like model output.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
import xarray as xr


def pattern(shape: Sequence[int], shift: float = 0.0) -> np.ndarray:
    rows, columns = (shift + np.linspace(0, 9, count, dtype="f4") for count in shape[-2:])
    return np.sin(rows)[:, None] * np.cos(columns)


def noisy(rng: np.random.Generator, shape: Sequence[int], mean: float, spread: float) -> np.ndarray:
    values = rng.random(shape, "f4")
    values *= spread / 5
    values += mean + spread * pattern(shape, rng.random())
    return values


def model_output(
    rng: np.random.Generator, coords: Mapping[str, Any], **variables: tuple[float, float]
) -> xr.Dataset:
    """Return a dataset with a field for each pair of a mean and a spread."""
    shape = [len(labels) for labels in coords.values()]
    fields = {name: (list(coords), noisy(rng, shape, *x)) for name, x in variables.items()}
    return xr.Dataset(fields, coords)


def mask_land(values: np.ndarray) -> None:
    """Set about 30 % of each map to NaN."""
    values[..., pattern(values.shape) > 0.25] = np.nan
