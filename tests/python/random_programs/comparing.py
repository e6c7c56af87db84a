# SPDX-License-Identifier: Apache-2.0
"""Finds the facets in which two outcomes differ."""

import functools
import re

import numpy as np
import pandas as pd

# A fault is reported with the first of these that differs.
FACETS = [
    "raises",
    "variables",
    "dims",
    "shape",
    "values",
    "dtype",
    "declared",
    "fill",
    "labels",
    "attrs",
]
ELEMENTS_SHOWN = 12
TEXT_MAX = 400
HALF_TOLERANCE = 1e-2
SINGLE_TOLERANCE = 2e-4
DOUBLE_TOLERANCE = 1e-6
TIME_BITS = 51  # in which two times must agree; a float has 53


def _tolerance_of(lines):
    """Small integers give float32 in some functions, and fits may be poorly conditioned."""
    text = "".join(lines)
    if "f2" in text:
        return HALF_TOLERANCE
    return SINGLE_TOLERANCE if re.search("f4|c8|t32|[iu][12]'|fit", text) else DOUBLE_TOLERANCE


def _are_close(p, q, tolerance):
    if np.float16 in (p.dtype, q.dtype):
        tolerance = HALF_TOLERANCE
    p, q = p.astype(complex), q.astype(complex)
    scale = max(np.median(np.append(abs(q[np.isfinite(q)]), 1)), 1)
    close = functools.partial(np.isclose, rtol=tolerance, atol=tolerance * scale, equal_nan=True)
    # Beside an infinite part, NumPy would allow no rounding in the other one.
    return bool((close(p, q) | (close(p.real, q.real) & close(p.imag, q.imag))).all())


def same(p, q, tolerance):
    """Whether two values of a facet agree. Only floats have a tolerance."""
    if not isinstance(p, np.ndarray) or not isinstance(q, np.ndarray):
        return type(p) is type(q) and p == q
    if p.shape != q.shape or (np.ma.getmaskarray(p) != np.ma.getmaskarray(q)).any():
        return False
    p, q = np.ma.compressed(p), np.ma.compressed(q)
    kinds = {p.dtype.kind, q.dtype.kind}
    if kinds <= set("biufc") and kinds & set("fc"):
        return _are_close(p, q, tolerance) if tolerance else np.array_equal(p, q, equal_nan=True)
    if kinds in ({"m"}, {"M"}):  # NumPy's means of times are rounded floats
        try:
            distance = abs(p - q)
        except OverflowError:
            return False
        margin = np.timedelta64(1 if tolerance else 0, "us").astype(distance.dtype)
        if tolerance:
            margin = np.maximum(margin, (abs(q.view("i8")) >> TIME_BITS).astype(distance.dtype))
        return bool(((distance <= margin) | (np.isnat(p) & np.isnat(q))).all())
    pairs = zip(p.tolist(), q.tolist(), strict=True)
    return all(u == v or (pd.isna(u) and pd.isna(v)) for u, v in pairs)


def differences(ours, theirs, lines, exactly=False):
    """Return the keys of the facets of `ours` that `theirs` lacks, or has with another value."""
    tolerance = 0 if exactly else _tolerance_of(lines)
    return {
        key
        for key, value in ours.facets.items()
        if not same(value, theirs.facets.get(key, ...), tolerance)
    }


def first_of(keys):
    return min(keys, key=lambda key: (FACETS.index(key[0]), str(key[1])))


def _first_difference(lists):
    for at, (first, *others) in enumerate(zip(*lists, strict=False)):
        if not any(same(np.array([first]), np.array([one]), DOUBLE_TOLERANCE) for one in others):
            return at
    return 0


def in_words(values):
    """Describe the values of a facet, and long arrays from where the last differs from the rest."""
    if not isinstance(values[-1], np.ndarray):
        return [repr(value)[:TEXT_MAX] for value in values]
    lists = [None if value is None else value.ravel().tolist() for value in values]
    start = _first_difference([one for one in reversed(lists) if one is not None])
    start = start if start >= ELEMENTS_SHOWN else 0
    where = f"from element {start}: " if start else ""
    return [one and f"{where}{one[start : start + ELEMENTS_SHOWN]}"[:TEXT_MAX] for one in lists]
