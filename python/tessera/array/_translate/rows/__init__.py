# SPDX-License-Identifier: Apache-2.0
"""The rows of `table.py`, with a module for each family of functions."""

from tessera.array._translate.rows import (
    linear,
    looping,
    reductions,
    scipy,
    searching,
    shapes,
)
from tessera.array._translate.rows.elementwise import UFUNC_METHODS
from tessera.array._translate.rows.looping import of_instance
from tessera.array._translate.rows.operators import operated
from tessera.array._translate.rows.pure import PURE_METHODS
from tessera.array._translate.rows.python import class_of, has_identity

__all__ = ["PURE_METHODS", "UFUNC_METHODS", "class_of", "has_identity", "of_instance", "operated"]
__all__ += ["linear", "looping", "reductions", "scipy", "searching", "shapes"]
