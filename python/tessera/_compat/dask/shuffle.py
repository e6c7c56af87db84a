# SPDX-License-Identifier: Apache-2.0
"""The names of `distributed.shuffle`. The shuffles of data frames are in frames.py."""

from typing import Any, NoReturn

__all__ = ["ShuffleSchedulerPlugin", "ShuffleWorkerPlugin", "rechunk_p2p"]


def rechunk_p2p(x: Any, chunks: Any, **options: Any) -> Any:
    """Rechunk an array. The engine's workers always exchange the parts directly."""
    return x.rechunk(chunks, **options)


def _refuse(*args: Any, **keywords: Any) -> NoReturn:
    raise NotImplementedError("the plugins of distributed.shuffle need the workers of Dask")


ShuffleSchedulerPlugin = ShuffleWorkerPlugin = _refuse
