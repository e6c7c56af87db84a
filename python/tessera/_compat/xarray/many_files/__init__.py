# SPDX-License-Identifier: Apache-2.0
"""`open_mfdataset` without xarray's work for each file.

The library reads all headers. Among files of one kind, xarray opens only two: one shows how the
variables are decoded, and the other verifies that we then make the same dataset as xarray does.
"""
