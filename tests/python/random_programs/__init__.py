# SPDX-License-Identifier: Apache-2.0
"""Runs seeded random programs in memory, on Dask and on Tessera, and compares their results.

docs/internals/random-programs.md describes the commands, the vocabulary and the rules.
"""

from random_programs import libraries  # noqa: F401  (before any module imports xarray)
