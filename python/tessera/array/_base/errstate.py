# SPDX-License-Identifier: Apache-2.0
"""The settings of `numpy.errstate` and `numpy.seterr` that ask for more than a warning."""

import functools
from collections.abc import Callable
from typing import Any

import numpy as np

_variable = getattr(np._core.umath, "_extobj_contextvar", None)  # type: ignore[attr-defined]

# Returns None while NumPy has its default settings. It runs no Python code, so every call can ask.
changed: Callable[[], Any] = (
    np.geterr if _variable is None else functools.partial(_variable.get, None)
)


def strict_modes() -> dict[str, str]:
    """Return the kinds of floating-point errors that a program would act on, with their modes."""
    if changed() is None:
        return {}
    modes: dict[str, Any] = dict(np.geterr())
    return {kind: mode for kind, mode in modes.items() if mode in ("raise", "call", "log")}
