# SPDX-License-Identifier: Apache-2.0
"""What the resumable writes of xarray keep in a store."""
