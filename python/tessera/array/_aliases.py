# SPDX-License-Identifier: Apache-2.0
"""Second names of functions. Editors show a docstring for an import, but not for an assignment."""

from tessera.array._blockwise import blockwise as atop
from tessera.array._composed import around as round
from tessera.array._extremes import max as amax
from tessera.array._extremes import min as amin
from tessera.array._routines import asarray as asanyarray
from tessera.array._ufuncs_arithmetic import abs as absolute
from tessera.array._ufuncs_arithmetic import conj as conjugate
from tessera.array._ufuncs_arithmetic import divide as true_divide
from tessera.array._ufuncs_arithmetic import power as pow
from tessera.array._ufuncs_arithmetic import remainder as mod
from tessera.array._ufuncs_arithmetic import trunc as fix
from tessera.array._ufuncs_logic import bitwise_invert as bitwise_not
from tessera.array._ufuncs_logic import bitwise_invert as invert
from tessera.array._ufuncs_logic import bitwise_left_shift as left_shift
from tessera.array._ufuncs_logic import bitwise_right_shift as right_shift
from tessera.array._ufuncs_math import acos as arccos
from tessera.array._ufuncs_math import acosh as arccosh
from tessera.array._ufuncs_math import asin as arcsin
from tessera.array._ufuncs_math import asinh as arcsinh
from tessera.array._ufuncs_math import atan as arctan
from tessera.array._ufuncs_math import atan2 as arctan2
from tessera.array._ufuncs_math import atanh as arctanh
from tessera.array._ufuncs_math import deg2rad as radians
from tessera.array._ufuncs_math import rad2deg as degrees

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
