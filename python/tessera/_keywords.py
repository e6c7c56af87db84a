# SPDX-License-Identifier: Apache-2.0
"""Warnings about keyword arguments that have no effect."""

from __future__ import annotations

import os
import sys
import warnings
from collections.abc import Iterable

PACKAGE = os.path.dirname(__file__) + os.sep


def warn(message: str) -> None:
    """Issue a UserWarning at the innermost caller that is outside this package."""
    frame, level = sys._getframe(), 1
    while frame.f_back is not None and frame.f_code.co_filename.startswith(PACKAGE):
        frame, level = frame.f_back, level + 1
    warnings.warn(message, stacklevel=level)


def warn_unknown(function: str, keywords: Iterable[str]) -> None:
    """Warn about each keyword that `function` accepts only because an earlier release did."""
    for name in keywords:
        warn(f"{function}: the keyword argument {name!r} is not supported and has no effect")
