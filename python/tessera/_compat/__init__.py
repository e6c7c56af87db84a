# SPDX-License-Identifier: Apache-2.0
"""Everything that imitates or patches Dask, xarray or flox. No other package imports this one."""
