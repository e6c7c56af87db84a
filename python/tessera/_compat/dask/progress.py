# SPDX-License-Identifier: Apache-2.0
"""Dask's progress bar. It is a callback, so Tessera's own bar takes over on a cluster."""

from typing import Any

from tessera import diagnostics
from tessera._compat.dask import installed
from tessera._runtime import progress, sessions

__all__ = ["ProgressBar"]

_Base: Any = installed.own("dask.diagnostics.progress", "ProgressBar")


class ProgressBar(_Base):  # type: ignore[misc]
    """Show the progress of each computation, in this process or on a cluster."""

    _running = False  # Dask sets it while the callback draws the bar

    def _show(self, done: int, total: int, seconds: float) -> None:
        if not self._running and not sessions.is_embedded():
            bar = diagnostics.ProgressBar(self._minimum, self._width, self._file)
            bar._show(done, total, seconds)

    def register(self) -> None:
        super().register()
        progress.listeners.append(self._show)

    def unregister(self) -> None:
        progress.listeners.remove(self._show)
        super().unregister()

    def __enter__(self) -> Any:
        progress.listeners.append(self._show)
        return super().__enter__()

    def __exit__(self, *details: object) -> None:
        progress.listeners.remove(self._show)
        super().__exit__(*details)
