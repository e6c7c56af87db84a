# SPDX-License-Identifier: Apache-2.0
"""Dask mode, in which Tessera takes Dask's module names, and Dask's protocol for collections."""
