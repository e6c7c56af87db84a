# SPDX-License-Identifier: Apache-2.0
"""What Tessera does around xarray's `to_netcdf`, `to_zarr` and `save_mfdataset`."""
