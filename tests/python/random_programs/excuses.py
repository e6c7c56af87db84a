# SPDX-License-Identifier: Apache-2.0
"""The differences from both NumPy and Dask in which Tessera is right.

Each has the name that `tessera._verify.known` gives it. An excuse does not skip the comparison: it
rewrites the program so that the libraries avoid their mistake, and Tessera must agree with that.
"""

import re
from typing import NamedTuple

import numpy as np


class Excuse(NamedTuple):
    step: str  # a pattern of the last step
    kinds: str  # of the dtypes, of which the input of that step must have one
    rewrites: list  # each has a pattern in the program and its replacement, and any may apply


ANY_KIND = "biufcmMUO"
GROUPS = r"\.(groupby|groupby_bins|resample|xarray_reduce|groupby_reduce|groupby_scan)\("
WINDOWS = r"\.(rolling|cumulative)\("
UNIQUE = r"xp\.unique(_values)?\(a\)"
INTERPOLATION = r"\.interpolate_na\(.*\)"
WITHOUT_BOTTLENECK = [("bottleneck=True", "bottleneck=False")]
AROUND_FLOX = [(r"^setup\((?!.*flox)", "setup(flox=False, "), (r"^setup\(", "setup(mended=True, ")]

EXCUSES = {
    "rolling-ddof": Excuse(WINDOWS + r".*\.(std|var)\(ddof=", ANY_KIND, WITHOUT_BOTTLENECK),
    "rolling-skipna": Excuse(
        WINDOWS + r".*\.(std|var|median)\(.*skipna=False", ANY_KIND, WITHOUT_BOTTLENECK
    ),
    "rolling-infinity": Excuse(WINDOWS + r".*\.(sum|mean)\(", "f", WITHOUT_BOTTLENECK),
    "flox-nat": Excuse(GROUPS, "mM", AROUND_FLOX),
    "flox-empty-group": Excuse(GROUPS + r".*(min|max|first|last)['(]", "biu", AROUND_FLOX),
    "flox-infinity": Excuse(GROUPS + r".*(std|var|median|min|max|cumsum)['(]", "f", AROUND_FLOX),
    "flox-index": Excuse(GROUPS + r".*arg(min|max)'", "fmM", AROUND_FLOX),
    "flox-complex-variance": Excuse(GROUPS + r".*(std|var)['(]", "c", AROUND_FLOX),
    "masked-median": Excuse(r"xp\.median\(", ANY_KIND, [(r"xp\.median\(", "xp.ma.median(")]),
    "masked-unique": Excuse(UNIQUE, ANY_KIND, [(UNIQUE, "references.unique_of_masked(a)")]),
    "histogram-weights": Excuse(
        r"xp\.histogram\(", "biu", [(r"weights=like\(a\)", "weights=like(a).astype(a.sum().dtype)")]
    ),
    "interpolated-strings": Excuse(
        INTERPOLATION, "U", [(INTERPOLATION, r".astype(object)\g<0>.astype(str)")]
    ),
}


def _has_infinity(a):
    return hasattr(a, "dtype") and a.dtype.kind == "f" and bool(np.isinf(a).any())


def corrected_programs(lines, operand):
    """Yield the name and the rewritten program of each excuse for the last step and its input."""
    arrays = getattr(operand, "data_vars", {"": operand}).values()
    kinds = {a.dtype.kind for a in arrays if hasattr(a, "dtype")}
    has_infinity = any(map(_has_infinity, arrays))
    for name, excuse in EXCUSES.items():
        is_possible = kinds & set(excuse.kinds) and (has_infinity or not name.endswith("-infinity"))
        if is_possible and re.search(excuse.step, lines[-1]):
            for old, new in excuse.rewrites:
                yield name, [re.sub(old, new, line) for line in lines]
