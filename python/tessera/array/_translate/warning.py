# SPDX-License-Identifier: Apache-2.0
"""The task by which a translated call warns. Workers load it without the rest of the translator."""

import pkgutil
import warnings
from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._serialize.registry import registered
from tessera.array._functions.apply import Task, apply

# The category and the message of each warning. Filters match them, so they are the real ones.
WARNINGS = {
    "convolve": (
        "builtins:RuntimeWarning",
        "Use of fft convolution on input with NAN or inf results in NAN or inf output.",
    ),
    "polyfit": ("numpy.exceptions:RankWarning", "Polyfit may be poorly conditioned"),
    "polynomial": ("numpy.exceptions:RankWarning", "The fit may be poorly conditioned"),
    "constant": (
        "scipy.stats:ConstantInputWarning",
        "An input array is constant; the correlation coefficient is not defined.",
    ),
    "nearly constant": (
        "scipy.stats:NearConstantInputWarning",
        "An input array is nearly constant; the computed correlation coefficient may be inaccurate.",
    ),
    "small sample": (
        "scipy.stats._axis_nan_policy:SmallSampleWarning",
        "One or more sample arguments is too small; all returned values will be NaN.",
    ),
}


@registered
def _run_warning(name: str, task: Task) -> list[Any]:
    if task.blocks[0].any():
        category, message = WARNINGS[name]
        warnings.warn(message, pkgutil.resolve_name(category), stacklevel=1)
    return [np.zeros_like(task.blocks[0])]


def warn_of(arrays: Sequence[Any], _: Any, name: str) -> Any:
    """Return false for each element of a condition, and warn if any of them is true."""
    (x,) = arrays
    return apply(partial(_run_warning, name), [x], [(x.dtype, x.chunks)])[0]
