# SPDX-License-Identifier: Apache-2.0
"""Values on which xarray's code is compared with Tessera's, and the record of the comparisons."""

import functools
from collections.abc import Callable, Hashable, Iterable
from typing import Any

import numpy as np

from tessera._runtime import fast_paths

RANDOM_COUNT = 256  # enough to tell apart two formulas that differ only in their rounding
VERDICTS_MAX = 4096  # each file of a series may have its own scale
COMMON_FILL_VALUES = (-999, -9999, 1e20, 9.969209968386869e36)

_verdicts: dict[Hashable, bool] = {}


def passes(key: Any, probe: Callable[[], bool]) -> bool:
    """Return the result of `probe`, which runs once for each `key`. An error counts as false."""
    if (verdict := _verdicts.get(key)) is None:
        try:
            with np.errstate(all="ignore"):
                verdict = bool(probe())
        except Exception as error:  # a changed internal may fail in any way
            fast_paths.note_declined("probe", f"it raises {type(error).__name__}: {error}")
            verdict = False
        if len(_verdicts) >= VERDICTS_MAX:
            _verdicts.clear()
        _verdicts[key] = verdict
    return verdict


@functools.cache
def _general_values(dtype: np.dtype[Any]) -> Any:
    scrambled = np.arange(RANDOM_COUNT, dtype="u8") * np.uint64(0x9E3779B97F4A7C15)
    powers = np.left_shift(1, np.array([0, 7, 8, 15, 16, 24, 31, 32, 53, 63], "i8"))
    limits = np.add.outer([powers, -powers], np.arange(-2, 3)).ravel()
    groups = [scrambled.astype("i2"), scrambled.astype("i8"), limits, np.array(COMMON_FILL_VALUES)]
    if dtype.kind in "fc":
        groups += [scrambled.astype("i4") / 3e6, np.array([np.nan, np.inf, -np.inf, 1e-40])]
    values = np.concatenate([group.astype(dtype) for group in groups])
    if dtype.kind == "c":
        values.imag = values.real[::-1]
    return values


def values_of(dtype: np.dtype[Any], constants: Iterable[Any] = ()) -> Any:
    """Return numbers from the whole range of `dtype`, and the `constants` with their neighbours."""
    groups = [_general_values(dtype)]
    for constant in constants:
        if isinstance(constant, (int, float, np.integer, np.floating)):
            exact = np.array([constant]).astype(dtype)
            groups += [exact, exact + 1, exact - 1]
            if dtype.kind == "f":
                groups.append(np.nextafter(exact, np.array([np.inf, -np.inf], dtype)))
    return np.concatenate(groups).astype(dtype)


def are_identical(first: Any, second: Any) -> bool:
    """Whether two arrays have the same shape, values and dtype, apart from the byte order."""
    has_same_dtype = first.dtype.newbyteorder("=") == second.dtype.newbyteorder("=")
    return has_same_dtype and np.array_equal(first, second, equal_nan=True)
