# SPDX-License-Identifier: Apache-2.0
"""Shortcuts: the common calls on plain arrays, which the extension builds without Python code.

A shortcut takes the arguments of the public function of its name. It returns None if they are
anything but plain and valid, and the function then handles them. The function defines the meaning,
and tests/python/array/classes/test_shortcuts.py checks that its shortcut agrees.

Functions reach their shortcuts through this module, since a shortcut itself cannot be pickled.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

import numpy as np

from tessera import _core
from tessera._graph.layout.parts import this_thread
from tessera.array._base import errstate

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

# These NumPy scalars become constants of the expression.
SCALARS: dict[type, str] = {np.dtype(code).type: np.dtype(code).name for code in "bhilqBHILQfd"}

# These functions do more than apply their row of a table.
COMPOSED = {"clip", "nanargmax", "nanargmin", "nanstd", "nanvar", "nextafter", "round"}
ROUTINES = ("assign", "dot", "matmul", "roll", "slice", "transpose")

BY_NAME: dict[str, Callable[..., Array | None]] = {
    name: _core.shortcut(name, SCALARS, this_thread, errstate.changed, errstate.strict_modes)
    for name in (*_core.ELEMENTWISE, *_core.REDUCTIONS, *ROUTINES)
    if name not in COMPOSED
}
