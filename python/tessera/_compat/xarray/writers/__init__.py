# SPDX-License-Identifier: Apache-2.0
"""The transactions around xarray's `to_netcdf`, `to_zarr` and `save_mfdataset`.

Start with dataset_write.py.
"""
