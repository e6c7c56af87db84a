# SPDX-License-Identifier: Apache-2.0
"""Sizes at which the package changes its method.

Tests divide them all with the environment variable TESSERA_THRESHOLD_DIVISOR, so that small arrays
take the paths of large ones. engine/base/threshold.h is the counterpart in C.
"""

import os

_TEXT = os.environ.get("TESSERA_THRESHOLD_DIVISOR", "")
DIVISOR = max(int(_TEXT), 1) if _TEXT.isdecimal() else 1


def threshold(size: int, least: int = 2) -> int:
    """Return the threshold whose usual value is `size`. It is not divided to less than `least`."""
    return max(size // DIVISOR, least)
