# SPDX-License-Identifier: Apache-2.0
"""The chunks of xarray's operations and writes in Dask mode."""
