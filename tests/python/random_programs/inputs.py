# SPDX-License-Identifier: Apache-2.0
"""The elements, coordinates and chunks of the arrays with which programs begin."""

import numpy as np
import xarray as xr

DIMS = "time", "x", "y"
STRINGS = ["a", "", "ab", " Ba", "12", "é"]
RANGES = {"ties": (0, 3), "constant": (3, 4)}
HOURS_APART = {"hours": 7, "months": 730, "irregular": 72, "weeks": 168}


def along(axis, key):
    """Return the index that applies `key` to one axis."""
    if axis < 0:
        return (..., key) + (slice(None),) * (-axis - 1)
    return (slice(None),) * axis + (key,)


def _floats(whole, dtype, flavour, special, rng):
    made = whole / 4 + (1j * (whole % 3) if np.dtype(dtype).kind == "c" else 0)
    if flavour == "offset":
        made = made + (1e8 if dtype == "f8" else 1e4)
    made = np.array(made, dtype)
    if flavour in ("inf", "zeros"):
        made[special] = rng.choice([1, -1], special.sum()) * (np.inf if flavour == "inf" else 0.0)
    return made


def _integers(whole, dtype, flavour, special, rng):
    made = np.array(abs(whole) if np.dtype(dtype).kind == "u" else whole, dtype)
    if flavour in ("extreme", "offset"):
        limits = np.iinfo(dtype)
        ends = np.array([limits.max - 1, limits.min if flavour == "extreme" else 1], dtype)
        made[special] = rng.choice(ends, special.sum())
    return made


def values(shape, seed, dtype, flavour):
    """Return elements. Floats are multiples of a quarter, so most sums are exact in any order."""
    rng, kind = np.random.default_rng(seed), np.dtype(dtype).kind
    whole = rng.integers(*RANGES.get(flavour, (-9, 20)), shape)
    special = rng.random(shape) < 0.25
    if kind in "SU":
        strings = STRINGS if kind == "U" else [one.encode() for one in STRINGS]
        return np.array(strings, dtype)[whole % len(STRINGS), ...]
    if kind == "b":
        return np.array(whole > 3)
    if kind in "iu":
        return _integers(whole, dtype, flavour, special, rng)
    if kind in "mM":
        made = np.array(whole * 100_003 + (kind == "M") * 10**9, kind + "8[s]").astype(dtype)
    else:
        made = _floats(whole, dtype, flavour, special, rng)
    missing = "NaT" if kind in "mM" else np.nan
    if flavour in ("nan", "holes"):
        made[special] = missing
    if flavour == "holes":
        for axis, length in enumerate(shape):
            made[along(axis, slice(axis % 2, axis % 2 + (length > 2)))] = missing
    return made


def mask_of(shape, seed):
    return np.random.default_rng([seed, 1]).random(shape) < 0.25


def chunks_of_axis(length, style):
    """Return the chunks for a style, which is a step, "auto", "uneven" or "empty"."""
    half = length // 2
    if style == "uneven":
        return (1, half, length - 1 - half) if length > 2 else -1
    if style == "empty":
        return (half, 0, length - half) if length > 1 else -1
    return style


def _steps(length, kind):
    steps = np.arange(length)
    match kind:
        case "descending":
            return steps[::-1]
        case "duplicate":
            return steps // 2
        case "unsorted":
            return np.random.default_rng(0).permutation(length)
        case "irregular":
            return np.cumsum(steps * 7 % 5 + 1) - 1
    return steps


def _coordinate(length, dim, kind):
    steps = _steps(length, kind)
    match kind:
        case "noleap" | "360_day":
            return xr.date_range("1999-12-20", None, length, "9D", calendar=kind, use_cftime=True)
        case "offset":
            return (steps / 8 + 3e4).astype("f4")
        case "unsigned":
            return (steps + 3).astype("u2")
        case "text":
            return steps.astype("U3")
    if dim != "time":
        return steps * 0.5
    return np.datetime64("2000-01-28", "ns") + steps * np.timedelta64(
        HOURS_APART.get(kind, 24), "h"
    )


def with_labels(data, kinds):
    """Return a DataArray. `kinds` has the kind of coordinate of some dimensions."""
    sizes = dict(zip(DIMS, data.shape, strict=False))
    coords = {
        dim: (dim, _coordinate(length, dim, kinds.get(dim)), {"axis": dim})
        for dim, length in sizes.items()
        if kinds.get(dim) != "none"
    }
    coords |= {"level": 5, "depth": ("time", np.arange(data.shape[0]) * 2.0)}
    return xr.DataArray(data, coords, list(sizes), "a", {"units": "m"})
