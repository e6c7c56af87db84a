# SPDX-License-Identifier: Apache-2.0
"""The chunk manager, the backend and the patches through which xarray uses Tessera."""

# Loading xarray applies the patches, which must not find one of these modules half loaded.
import xarray  # noqa: F401
