# SPDX-License-Identifier: Apache-2.0
"""The progress bar that a long compute shows in a Jupyter notebook.

It is plain HTML that is updated in place, so it needs no widgets. The computes of one cell share a
bar, and a loop does not fill the notebook with them.
"""

import functools
import os
import sys
import threading
import time
from typing import Any

from tessera._runtime import settings

SETTING = "notebook.progress-bar"
DELAY_SECONDS = 2.0  # for which a compute runs before its bar appears
UPDATE_SECONDS = 0.25


class Bar:
    """The bar of the cell that is running."""

    def __init__(self, shell: Any) -> None:
        self._shell, self.owner = shell, os.getpid()
        self._display: Any = None
        self._unfinished: tuple[int, float] | None = None  # the percentage and seconds shown last
        self._shown_at = 0.0
        shell.events.register("post_run_cell", self._end_cell)

    def _draw(self, percent: int, seconds: float, state: str) -> None:
        text = f"{percent}% {state} | {seconds:.1f} s"
        bar = f'<progress max="100" value="{percent}" style="width: 20em"></progress>'
        data = {"text/plain": text, "text/html": f"<div>{bar} {text}</div>"}
        if self._display is None:
            display = sys.modules["IPython.display"].display
            self._display = display(data, raw=True, display_id=True)
        else:
            self._display.update(data, raw=True)
        self._shown_at = time.monotonic()

    def __call__(self, done: int, total: int, seconds: float) -> None:
        is_due = time.monotonic() >= self._shown_at + UPDATE_SECONDS
        if done >= total and self._unfinished is not None:
            self._draw(100, max(seconds, self._unfinished[1]), "Completed")
            self._unfinished = None
        elif done < total and seconds >= DELAY_SECONDS and is_due:
            self._unfinished = 100 * done // total, seconds
            self._draw(*self._unfinished, "Completed")

    def _end_cell(self, result: object = None) -> None:
        """A compute that fails or is interrupted does not report its end."""
        if self._unfinished is not None:
            self._draw(*self._unfinished, "Stopped")
        self._display = self._unfinished = None


@functools.cache
def _bar_of(shell: Any) -> Bar:
    import IPython.display  # noqa: F401

    return Bar(shell)


def bar() -> Bar | None:
    """Return the bar if this thread runs a cell of a notebook, and the setting allows it."""
    if "ipykernel" not in sys.modules or threading.current_thread() is not threading.main_thread():
        return None
    shell = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    if not hasattr(shell, "kernel") or not settings.flag(SETTING, True):
        return None
    found = _bar_of(shell)
    return found if found.owner == os.getpid() else None
