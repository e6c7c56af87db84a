# SPDX-License-Identifier: Apache-2.0
"""What Dask's installed launchers need to start a cluster of Tessera."""
