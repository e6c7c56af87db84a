# SPDX-License-Identifier: Apache-2.0
"""The rules, with a module for each family of functions. Importing a module registers its rules."""

import importlib
import pkgutil

from tessera.array._translate.rules.builtin import class_of, has_identity
from tessera.array._translate.rules.elementwise import UFUNC_METHODS
from tessera.array._translate.rules.looping import intrinsic_of_vectorized
from tessera.array._translate.rules.operators import apply_operator
from tessera.array._translate.rules.pure import PURE_METHODS, TOO_LARGE, check_growth

__all__ = [
    "PURE_METHODS",
    "TOO_LARGE",
    "UFUNC_METHODS",
    "apply_operator",
    "check_growth",
    "class_of",
    "has_identity",
    "intrinsic_of_vectorized",
]

for _module in pkgutil.iter_modules(__path__):
    importlib.import_module(f"{__name__}.{_module.name}")
