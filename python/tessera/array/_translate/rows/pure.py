# SPDX-License-Identifier: Apache-2.0
"""Functions that have no effects, and whose results depend only on their arguments.

They really run if all their arguments are known. Otherwise they are interpreted if they are written
in Python, and declined if not.
"""

from __future__ import annotations

import math

from tessera.array._translate.table import Row, add

PURE = Row(None)
PURE_METHODS = {"astype", "item", "nonzero", "tolist", "is_integer", "conjugate", "searchsorted"}

add("builtins", "complex divmod pow range repr str format ord chr", PURE)
add("math", " ".join(name for name in dir(math) if callable(getattr(math, name))), PURE)
add("operator", "index", PURE)
add(
    "numpy",
    """dtype finfo iinfo issubdtype isdtype promote_types broadcast_shapes min_scalar_type
    arange linspace logspace geomspace eye identity tri indices diag vander meshgrid
    bartlett blackman hamming hanning kaiser argwhere flatnonzero unique unravel_index
    allclose array_equal setdiff1d union1d intersect1d delete insert tril triu trace kron
    histogram_bin_edges polyder polyint polyval polyfit convolve correlate digitize diff gradient
    tile isclose average cov corrcoef sinc select cross tensordot einsum trapezoid""",
    PURE,
)
add("numpy.linalg", "cholesky det inv matrix_power pinv solve", PURE)
add("scipy.linalg", "det inv pinv", PURE)
add("numpy.fft", "fftfreq rfftfreq", PURE)
add("numpy.lib.array_utils", "normalize_axis_index normalize_axis_tuple", PURE)
add("numpy._core.multiarray", "_monotonicity", PURE)
add("scipy.ndimage", "generate_binary_structure iterate_structure", PURE)
add("scipy.special", "comb factorial", PURE)
