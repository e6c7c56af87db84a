# SPDX-License-Identifier: Apache-2.0
"""Replaces a Zarr group or array that zarr-python writes. Start with replacement.py."""
