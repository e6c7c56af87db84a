# SPDX-License-Identifier: Apache-2.0
"""Measures errors, in units in the last place."""

import numpy as np
import probe
from tessera.array._ops.elementwise.table import FUNCTIONS

COUNT = 200_000
PI = np.arccos(np.longdouble(-1))


def _sinc(x):
    whole = np.rint(x)
    return np.where(x == 0, 1, np.sin(PI * (x - whole)) * (1 - 2 * (whole % 2)) / (PI * x))


def _i0(x):
    half = np.minimum(abs(x), 720) / 2
    total, root = np.zeros_like(x), np.ones_like(x)
    for k in range(1, 500):
        total += root * root
        root = np.where(root > 1e-30, root * half / k, 0)
    return total


# Where NumPy's own is not exact enough in long double.
EXACT = {"sinc": _sinc, "i0": _i0}
# These have another meaning in another type; tests compare their bits.
OF_THE_TYPE = {"nextafter", "spacing", "ldexp"}


def _arguments(rng, dtype):
    """A quarter each of any finite size, and within 1, 10 and 800 of 0."""
    limits = np.finfo(dtype)
    count = COUNT // 4
    sizes = np.exp2(rng.integers(limits.minexp - limits.nmant, limits.maxexp, count))
    # Uniform numbers near 0 end in zeros, their sines do not.
    parts = [np.sin(rng.uniform(-2, 2, count)) * size for size in (sizes, 1, 10, 800)]
    return np.concatenate(parts).astype(dtype)


def of_elements(name, dtype):
    """The worst error of an element-wise function, against NumPy's in long double."""
    if name in OF_THE_TYPE:
        return None
    function = FUNCTIONS[name]
    rng = np.random.default_rng(1)
    operands = [_arguments(rng, dtype) for _ in range(function.nin)]
    got = function(*operands)
    want = EXACT.get(name, getattr(np, name))(*(x.astype(np.longdouble) for x in operands))
    got, want = (got[0].compute(), want[0]) if isinstance(got, tuple) else (got.compute(), want)
    nearest = want.astype(got.dtype)
    size = abs(nearest)
    if name.startswith("logaddexp"):
        size = np.maximum(size, 1)
    agrees = ~np.isfinite(got) & ((got == nearest) | (np.isnan(got) & np.isnan(want)))
    errors = (abs(got - want) / np.spacing(size))[~agrees]
    return float(np.nan_to_num(errors, nan=np.inf, posinf=np.inf).max())


def of_arrays(function):
    """How far the results for float32 are from those for float64, in last places of their largest
    element. Signs and order are left out, since those of a decomposition are free; so is a result
    that is 0 but for rounding."""
    short, long = (probe.results(function, x, True, float(PI / 3)) for x in ("float32", "float64"))
    if not isinstance(short, list) or not isinstance(long, list):
        return None
    errors = [
        float(
            np.nanmax(abs(np.sort(abs(x.astype(y.dtype))) - np.sort(abs(y))))
            / np.spacing(np.nanmax(abs(x)))
        )
        for x, y in zip(short, long, strict=True)
        if x.dtype.name in ("float32", "complex64") and abs(y).max(initial=0) > 1e-20
    ]
    return max(errors, default=None)
