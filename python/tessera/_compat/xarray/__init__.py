# SPDX-License-Identifier: Apache-2.0
"""The chunk manager, the backend and the patches through which xarray uses Tessera."""
