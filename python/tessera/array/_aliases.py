# SPDX-License-Identifier: Apache-2.0
"""Second names of functions. Editors show a docstring for an import, but not for an assignment."""

from tessera.array._ops.apply.blockwise import blockwise as atop
from tessera.array._ops.elementwise.arithmetic import abs as absolute
from tessera.array._ops.elementwise.arithmetic import conj as conjugate
from tessera.array._ops.elementwise.arithmetic import divide as true_divide
from tessera.array._ops.elementwise.arithmetic import power as pow
from tessera.array._ops.elementwise.arithmetic import remainder as mod
from tessera.array._ops.elementwise.arithmetic import trunc as fix
from tessera.array._ops.elementwise.composed import around as round
from tessera.array._ops.elementwise.logic import bitwise_invert as bitwise_not
from tessera.array._ops.elementwise.logic import bitwise_invert as invert
from tessera.array._ops.elementwise.logic import bitwise_left_shift as left_shift
from tessera.array._ops.elementwise.logic import bitwise_right_shift as right_shift
from tessera.array._ops.elementwise.math import acos as arccos
from tessera.array._ops.elementwise.math import acosh as arccosh
from tessera.array._ops.elementwise.math import asin as arcsin
from tessera.array._ops.elementwise.math import asinh as arcsinh
from tessera.array._ops.elementwise.math import atan as arctan
from tessera.array._ops.elementwise.math import atan2 as arctan2
from tessera.array._ops.elementwise.math import atanh as arctanh
from tessera.array._ops.elementwise.math import deg2rad as radians
from tessera.array._ops.elementwise.math import rad2deg as degrees
from tessera.array._ops.manipulation.routines import asarray as asanyarray
from tessera.array._ops.reduction.extremes import max as amax
from tessera.array._ops.reduction.extremes import min as amin

__all__ = [
    "absolute",
    "amax",
    "amin",
    "arccos",
    "arccosh",
    "arcsin",
    "arcsinh",
    "arctan",
    "arctan2",
    "arctanh",
    "asanyarray",
    "atop",
    "bitwise_not",
    "conjugate",
    "degrees",
    "fix",
    "invert",
    "left_shift",
    "mod",
    "pow",
    "radians",
    "right_shift",
    "round",
    "true_divide",
]
