# SPDX-License-Identifier: Apache-2.0
"""Seeded random programs that read and write files, for a comparison of Tessera with Dask."""
