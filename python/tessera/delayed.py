# SPDX-License-Identifier: Apache-2.0
"""Delayed function calls, as in `dask.delayed`.

This module exists so that `from tessera.delayed import Delayed` works. The attribute
`tessera.delayed` is the function.
"""

from tessera._graph.delayed import Delayed, delayed

__all__ = ["Delayed", "delayed"]
