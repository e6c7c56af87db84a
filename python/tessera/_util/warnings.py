# SPDX-License-Identifier: Apache-2.0
"""Warnings that point to the user's code, such as those about arguments without an effect."""

import contextlib
import os
import sys
import warnings
from collections.abc import Container, Iterable

from tessera._core import hide_secrets

PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep
SKIPPED = PACKAGE, contextlib.__file__


def warn(message: str, category: type[Warning] = UserWarning) -> None:
    """Issue a warning at the innermost caller that is outside this package."""
    frame, level = sys._getframe(), 1
    while frame.f_back is not None and frame.f_code.co_filename.startswith(SKIPPED):
        frame, level = frame.f_back, level + 1
    warnings.warn(hide_secrets(message), category, stacklevel=level)


def warn_unknown(function: str, keywords: Iterable[str], hints: Container[str] = ()) -> None:
    """Warn about each keyword that `function` accepts only because an earlier release did.

    `hints` are keywords of Dask that only describe its graph, and so have no meaning here.
    """
    for name in keywords:
        if name not in hints:
            warn(f"{function}: the keyword argument {name!r} is not supported and has no effect")
