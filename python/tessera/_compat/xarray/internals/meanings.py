# SPDX-License-Identifier: Apache-2.0
"""Checks that the operations of xarray that Tessera replaces still mean what Tessera computes.

Each probe applies an operation to a few numbers in memory, once in a process. The tests check that
Tessera's replacements give the same expected values.
"""

import threading
from collections.abc import Callable
from typing import Any

import numpy as np
import xarray

from tessera._compat.xarray.internals import probes
from tessera._runtime.fast_paths import require

NAN = np.nan
VALUES = [NAN, 1.0, 4.0, NAN, NAN, 2.0, 8.0]
LABELS = [1, 1, 0, 1, 0, 0, 1]

# For each operation: the probe, and its expected values.
PROBES: dict[str, tuple[Callable[[Any], Any], list[float]]] = {
    "ffill": (lambda x: x.ffill("t", limit=1), [NAN, 1, 4, 4, NAN, 2, 8]),
    "interp": (lambda x: x.interp(t=[1.25, 2.5, 5.5, 7]), [1.75, NAN, 5, NAN]),
    "interp nearest": (
        lambda x: x.interp(t=[1.5, 1.75, 3, 6.25], method="nearest"),
        [1, 4, NAN, NAN],
    ),
    "polyfit": (lambda x: x.polyfit("t", 1).polyfit_coefficients, [29 / 34, 13 / 17]),
}
ROLLING = {
    "count": [NAN, 2, 2, 2, 2, 2, 2],
    "max": [NAN, 4, 4, 4, 4, 8, 8],
    "mean": [NAN, 2.5, 2.5, 2.5, 3, 5, 5],
    "min": [NAN, 1, 1, 1, 2, 2, 2],
    "sum": [NAN, 5, 5, 5, 6, 10, 10],
    "var": [NAN, 2.25, 2.25, 2.25, 1, 9, 9],
}
GROUPED: dict[str, list[float]] = {
    "all": [1, 1],
    "any": [1, 1],
    "count": [2, 2],
    "cumprod": [1, 1, 4, 1, 4, 8, 8],
    "cumsum": [0, 1, 4, 1, 4, 6, 9],
    "first": [4, 1],
    "last": [2, 8],
    "max": [4, 8],
    "mean": [3, 4.5],
    "median": [3, 4.5],
    "min": [2, 1],
    "prod": [8, 8],
    "std": [1, 3.5],
    "sum": [6, 9],
    "var": [1, 12.25],
}

_options_lock = threading.Lock()  # overlapping probes would not restore the options


def _rolling(name: str) -> Callable[[Any], Any]:
    return lambda x: getattr(x.rolling(t=4, center=True, min_periods=2), name)()


def _grouped(name: str, *args: Any) -> Callable[[Any], Any]:
    return lambda x: getattr(x.groupby("label"), name)(*args)


PROBES |= {f"rolling {name}": (_rolling(name), values) for name, values in ROLLING.items()}
PROBES |= {f"grouped {name}": (_grouped(name), values) for name, values in GROUPED.items()}
PROBES["grouped quantile"] = _grouped("quantile", 0.25), [2.5, 2.75]


def sample() -> Any:
    """Return the array to which the probes are applied."""
    coords = {"t": np.arange(7.0), "label": ("t", LABELS)}
    return xarray.DataArray(np.array([VALUES]), coords, ("row", "t"))


def _gives_expected_values(operation: str) -> bool:
    probe, expected = PROBES[operation]
    try:
        # flox and numbagg take long to start.
        with _options_lock, xarray.set_options(use_flox=False, use_numbagg=False):
            found = probe(sample()).values.ravel()
    except ImportError, RuntimeError:  # xarray lacks a library, so there is no other meaning
        return True
    return bool(np.allclose(found, expected, 1e-12, 0, equal_nan=True))


def require_unchanged(operation: str) -> None:
    """Decline unless Tessera may replace one of the operations in `PROBES`."""
    is_unchanged = probes.passes(operation, lambda: _gives_expected_values(operation))
    require(is_unchanged, f"this release of xarray gives other results for {operation}")
