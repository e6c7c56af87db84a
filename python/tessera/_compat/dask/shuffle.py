# SPDX-License-Identifier: Apache-2.0
"""The names of `distributed.shuffle`. Other modules import them, but they need Dask's workers."""

from __future__ import annotations

from typing import Any, NoReturn

__all__ = ["ShuffleSchedulerPlugin", "ShuffleWorkerPlugin", "rechunk_p2p"]


def _refuse(*args: Any, **keywords: Any) -> NoReturn:
    raise NotImplementedError('the method "p2p" needs the workers of Dask; use the method "tasks"')


ShuffleSchedulerPlugin = ShuffleWorkerPlugin = rechunk_p2p = _refuse
