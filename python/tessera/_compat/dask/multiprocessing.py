# SPDX-License-Identifier: Apache-2.0
"""`dask.multiprocessing.get`. Libraries compare schedulers with it, so it is its own function."""

from typing import Any

from tessera._compat.dask import graphs

__all__ = ["get"]


def get(dsk: Any, keys: Any, num_workers: int | None = None, **options: Any) -> Any:
    """Run a task graph in child processes, and return the values of `keys`."""
    return graphs.get(dsk, keys, num_workers=num_workers, **options | {"scheduler": "processes"})
