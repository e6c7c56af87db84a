# SPDX-License-Identifier: Apache-2.0
"""The folders in which tests find the sources, the programs that they run, and each other."""

import pathlib

HELPERS = pathlib.Path(__file__).resolve().parent
SOURCE = HELPERS.parents[1]
COMPONENTS = sorted({path.parent for path in HELPERS.glob("*/**/test_*.py")})
