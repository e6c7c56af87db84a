# SPDX-License-Identifier: Apache-2.0
"""The differences from both NumPy and Dask in which Tessera is right.

Each has the name that `tessera._verify.known` gives it. An excuse does not skip the comparison: it
rewrites the program so that the libraries avoid their mistake, and Tessera must agree with that.
"""

import re
from typing import NamedTuple


class Excuse(NamedTuple):
    step: str  # a pattern of the last step
    kinds: str  # of the dtypes, of which the input of that step must have one
    old: str  # a pattern in the program
    new: str


ANY_KIND = "biufcmMUO"
GROUPS = r"\.(groupby|groupby_bins|resample)\("
WINDOWS = r"\.(rolling|cumulative)\("
WITHOUT_BOTTLENECK = "bottleneck=True", "bottleneck=False"
WITHOUT_FLOX = r"^setup\((?!.*flox)", "setup(flox=False, "

EXCUSES = {
    "rolling-ddof": Excuse(WINDOWS + r".*\.(std|var)\(ddof=", ANY_KIND, *WITHOUT_BOTTLENECK),
    "rolling-skipna": Excuse(
        WINDOWS + r".*\.(std|var|median)\(.*skipna=False", ANY_KIND, *WITHOUT_BOTTLENECK
    ),
    "flox-nat": Excuse(GROUPS, "mM", *WITHOUT_FLOX),
    "flox-empty-boolean-group": Excuse(GROUPS + r".*\.(min|max|first|last)\(", "b", *WITHOUT_FLOX),
    "flox-complex-variance": Excuse(GROUPS + r".*\.(std|var)\(", "c", *WITHOUT_FLOX),
    "masked-median": Excuse(r"xp\.median\(", ANY_KIND, r"xp\.median\(", "xp.ma.median("),
}


def corrected_programs(lines, operand):
    """Yield the name and the rewritten program of each excuse for the last step and its input."""
    arrays = getattr(operand, "data_vars", {"": operand}).values()
    kinds = {a.dtype.kind for a in arrays if hasattr(a, "dtype")}
    for name, excuse in EXCUSES.items():
        if re.search(excuse.step, lines[-1]) and kinds & set(excuse.kinds):
            yield name, [re.sub(excuse.old, excuse.new, line) for line in lines]
