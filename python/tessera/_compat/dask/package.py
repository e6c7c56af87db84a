# SPDX-License-Identifier: Apache-2.0
"""What differs in the package `dask` itself: its `get` is the synchronous scheduler."""

from tessera._compat.dask.graphs import get_sync as get

__all__ = ["get"]
