# SPDX-License-Identifier: Apache-2.0
"""The differences from both NumPy and Dask in which Tessera is right.

An excuse does not skip the comparison: it rewrites the program so that the libraries avoid their
mistake, and Tessera must agree with that. Those in `EXCUSES` have the names that
`tessera._verify.known` gives them. `REFERENCES` serves rare calls for which neither library has a
usable result.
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
NEGATIVE_KEY = r"dict\(\[\((-\d),"
WITHOUT_BOTTLENECK = [("bottleneck=True", "bottleneck=False")]
# Without bottleneck, xarray fails for the windows of booleans.
AROUND_BOTTLENECK = [
    *WITHOUT_BOTTLENECK,
    (
        f"(bottleneck=True)|{WINDOWS}",
        lambda found: "bottleneck=False" if found[1] else f".astype(float){found[0]}",
    ),
]
KEEPING_NAN = (
    rf"^a = (.*{WINDOWS}.*\))\.(std|var|median)\((.*skipna=False.*)\)$",
    r"a = references.windows_keeping_nan(\1, '\3', \4)",
)
MASKED_PADDING = [(r"xp\.pad\(", "references.pad_of_masked(")]
AROUND_FLOX = [(r"^setup\((?!.*flox)", "setup(flox=False, "), (r"^setup\(", "setup(mended=True, ")]
AROUND_NUMBAGG = [(r"^setup\((.*)\)$", r"setup(**dict(\1) | dict(flox=False, numbagg=False))")]

EXCUSES = {
    "negative-axis-key": Excuse(NEGATIVE_KEY, ANY_KIND, [(NEGATIVE_KEY, r"dict([(a.ndim\1,")]),
    "rolling-ddof": Excuse(WINDOWS + r".*\.(std|var)\(ddof=", ANY_KIND, AROUND_BOTTLENECK),
    "rolling-skipna": Excuse(
        WINDOWS + r".*\.(std|var|median)\(.*skipna=False", ANY_KIND, [KEEPING_NAN]
    ),
    "rolling-infinity": Excuse(WINDOWS + r".*\.(sum|mean)\(", "f", WITHOUT_BOTTLENECK),
    "flox-nat": Excuse(GROUPS, "mM", AROUND_FLOX),
    "flox-empty-group": Excuse(GROUPS + r".*(min|max|first|last)['(]", "biuSU", AROUND_FLOX),
    "flox-infinity": Excuse(GROUPS + r".*(std|var|median|min|max|cumsum)['(]", "f", AROUND_FLOX),
    "flox-index": Excuse(GROUPS + r".*arg(min|max)'", "fmM", AROUND_FLOX),
    "flox-complex-variance": Excuse(GROUPS + r".*(std|var)['(]", "c", AROUND_FLOX),
    "flox-cancellation": Excuse(r"\.groupby_scan\(.*cumsum'", "f", AROUND_FLOX[1:]),
    "masked-median": Excuse(r"xp\.median\(", ANY_KIND, [(r"xp\.median\(", "xp.ma.median(")]),
    "masked-unique": Excuse(UNIQUE, ANY_KIND, [(UNIQUE, "references.unique_of_masked(a)")]),
    "masked-padding": Excuse(r"xp\.pad\(.*'(maximum|mean|minimum)'", ANY_KIND, MASKED_PADDING),
    "masked-matmul": Excuse(
        r" @ |\.matmul\(",
        "biufc",
        [
            (r"^a = (.+) @ (.+)$", r"a = references.matmul_of_masked(\1, \2)"),
            (r"xp\.(linalg\.)?matmul\(", "references.matmul_of_masked("),
        ],
    ),
    "masked-push": Excuse(
        r"da\.push\(", "fmM", [(r"da\.push\(lazy\(a\)", "references.push_of_masked(a")]
    ),
    "histogram-weights": Excuse(
        r"xp\.histogram\(", "biu", [(r"weights=like\(a\)", "weights=like(a).astype(a.sum().dtype)")]
    ),
    "interpolated-strings": Excuse(
        INTERPOLATION,
        "SU",
        [(f"^a = (.*)({INTERPOLATION})", r"a = references.on_objects(\1, lambda x: x\2)")],
    ),
}


def _replacing(kinds, old, new):
    return Excuse(old, kinds, [(old, new)])


REFERENCES = {
    # bottleneck returns a single result as a Python float.
    "scalars without bottleneck": Excuse(r"\.median\(", "f", WITHOUT_BOTTLENECK),
    # Dask's reflection is too short if the width exceeds the axis, and NumPy drops the mask.
    "reflected masks": Excuse(r"xp\.pad\(.*'(reflect|symmetric|wrap)'", ANY_KIND, MASKED_PADDING),
    "masked products": _replacing("fc", r"xp\.tensordot\(", "references.tensordot_of_masked("),
    "masked NaT": _replacing(
        "mM", r"xp\.(nanmin|nanmax)\(", r"references.extreme_of_masked_times('\1', "
    ),
    "norms of durations": _replacing("m", r"xp\.linalg\.norm\(", "references.norm_of_durations("),
    # NumPy's `mT` forgets the fill value, unlike its other transpositions.
    "transposed masks": _replacing(ANY_KIND, r"^a = a\.mT$", "a = a.swapaxes(-1, -2)"),
    # NumPy's interpolation overflows between integers that are far apart.
    "quantiles of large integers": _replacing(
        "iu", r"^a = .*(quantile|percentile)\(", r"a = a.astype('f8'); \g<0>"
    ),
    # numbagg adds the squares of integers as integers, which overflow.
    "variances of large integers": _replacing(
        "iu", rf"^a = .*{GROUPS}.*(std|var)['(]", r"a = a.astype('f8'); \g<0>"
    ),
    # numbagg's median of an infinity is NaN, and flox lets it skip NaN in `any` and `all`.
    "groups without numbagg": Excuse(rf"{GROUPS}.*\.(median|any|all)\(", "f", AROUND_NUMBAGG),
    # The manual promises float64 for these, where SciPy has float32 and may overflow.
    "special functions of integers": _replacing(
        "biu", r"^a = xp\.special\.\w+\(a\)$", r"a = a.astype('f8'); \g<0>"
    ),
    "regressions of single precision": _replacing(
        "f", r"^a = xp\.stats\.linregress\(", r"a = a.astype('f8'); \g<0>"
    ),
    "promoted insertions": _replacing("biuf", r"xp\.insert\(", "references.insert_into_nothing("),
    # NumPy's exponential overflows before the Bessel function does.
    "large Bessel functions": _replacing("f", r"xp\.i0\(", "references.large_i0("),
    # NumPy's nanmean adds in float16, and overflows.
    "means of half precision": _replacing(
        "f", r"g\.mean\(\)", "g.astype('f8').mean().astype(g.dtype)"
    ),
    # NumPy numbers the NaN in an arbitrary order, unless it also has to find their indices.
    "the order of NaN": _replacing("fcmM", r"unique_inverse\(a\)\[-?1\]", "unique_all(a)[2]"),
    # The array API asks for a Python float.
    "limits": _replacing("fc", r"xp\.finfo\(a\.dtype\)\.max", r"float(\g<0>)"),
    # NumPy casts an infinity to an integer, with a result that depends on the processor.
    "reciprocals of zero": _replacing("iu", r"\.reciprocal\(a\)$", r"\g<0> * (a != 0)"),
    # NumPy fills masked strings with "0", which is true.
    "masked strings": _replacing("U", r"(argwhere|nonzero)\(a\)", r"\1(a.astype(bool))"),
    "NaN in a transform": _replacing(
        "fc",
        r"xp\.fft\.(i?[rh]?fft)\((?=whole.*, (None|\d+),)",
        r"references.transform_with_nan('\1', ",
    ),
    # In LAPACK, an infinity in one series spoils all others.
    "infinity in a fit": _replacing(
        "f", r"a\.polyfit\((?=.*skipna=False)", "a.where(np.isfinite(a)).polyfit("
    ),
    "empty quantiles": _replacing(
        ANY_KIND, r"xp\.(nanquantile|nanpercentile)\(", r"references.quantiles_of_nothing('\1', "
    ),
    # NumPy ignores the weights of an empty array.
    "empty counts": _replacing("biu", r"xp\.bincount\(.*weights=.*", r"\g<0>.astype(float)"),
    # NumPy rounds the mean to the narrow dtype, and Tessera only the result.
    "narrow variances": _replacing(
        "iuf", r"(xp\.(nan)?var\(.*), dtype='f4'\)", r"\1, dtype='f8').astype('f4')"
    ),
    # Dask returns an array of one element with its old shape. The template joins whole rows.
    "reshaped blocks": _replacing(ANY_KIND, r"da\.reshape_blockwise\(", "da.reshape("),
    # In memory, xarray may infer a dtype from the objects. A lazy array keeps the declared one.
    "objects": _replacing("O", r"^a = (.*)", r"a = (\1).astype(object)"),
    "quantiles of objects": _replacing("O", r"\.quantile\(.*", r"\g<0>.astype(float)"),
    "new objects": _replacing(
        ANY_KIND, r"^a = (a\.astype\(object\)\..*)", r"a = \1.astype(object)"
    ),
    # xarray ignores `min_count` for durations if the result has no dimension.
    "too few durations": _replacing(
        "m", r"^a = a\.(.*min_count.*)", r"a = a.expand_dims('extra').\1.isel(extra=0)"
    ),
}
# With a direct import, a cast of floats to integers saturates, and a function's result is cast to
# its declared dtype, as the manual says.
DIRECT_REFERENCES = {
    "declared dtypes": _replacing(
        "biuf", r"map_blocks\(.*template=whole\(a, '\w+'\)\)$", r"\g<0>.astype(a.dtype)"
    ),
    "saturated values": _replacing(
        "iu",
        r"(assigned\(a, .*|full_like\(a), (-?\d+\.\d+)\)$",
        r"\1, references.saturated(\2, a.dtype))",
    ),
}


def _has_infinity(a):
    return hasattr(a, "dtype") and a.dtype.kind == "f" and bool(np.isinf(a).any())


def _rewritten(lines, old, new):
    """A rewrite applies to the settings and to the last step, whose input the judge has checked."""
    return [re.sub(old, new, lines[0]), *lines[1:-1], re.sub(old, new, lines[-1])]


def corrected_programs(lines, operand):
    """Yield the verdict and the rewritten program of each entry for the last step and its input."""
    arrays = getattr(operand, "data_vars", {"": operand}).values()
    kinds = {a.dtype.kind for a in arrays if hasattr(a, "dtype")}
    has_infinity = any(map(_has_infinity, arrays))

    def applies(excuse):
        return kinds & set(excuse.kinds) and re.search(excuse.step, lines[-1])

    for name, excuse in EXCUSES.items():
        if applies(excuse) and (has_infinity or not name.endswith("-infinity")):
            for old, new in excuse.rewrites:
                yield f"known as {name}", [re.sub(old, new, line) for line in lines]
    more = DIRECT_REFERENCES if "engine='direct'" in lines[0] else {}
    for name, excuse in (REFERENCES | more).items():
        for old, new in excuse.rewrites if applies(excuse) else ():
            yield f"like the reference for {name}", _rewritten(lines, old, new)
