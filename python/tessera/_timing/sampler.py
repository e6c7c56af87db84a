# SPDX-License-Identifier: Apache-2.0
"""Finds out regularly what the main thread is doing.

The main thread examines its own stack, because walking the frames of another thread can crash the
interpreter. A timer thread asks it to, by simulating a signal: no real one is sent, so no system call
is interrupted. A thread that is inside a long call answers when the call returns, from the same frame.
"""

import _thread
import signal
import sys
import threading
from collections.abc import Callable
from types import FrameType

from tessera._timing.ledger import Account, Site
from tessera._timing.stacks import account_of, site_of

SAMPLE_SECONDS = 0.005
SIGNAL = signal.SIGRTMAX - 1


class Sampler:
    """Passes the main thread's account to `add`. `site` is the last line seen on that thread."""

    def __init__(self, add: Callable[[Account], None]) -> None:
        self._add, self._ended = add, threading.Event()
        self._answers: list[Account] = []
        self.site = Site()

    def note_site(self) -> None:
        """Update `site` before the main thread waits for tasks, which may ask for it."""
        if threading.current_thread() is threading.main_thread():
            self.site = site_of(sys._getframe()) or Site()

    def _answer(self, number: int, frame: FrameType | None) -> None:
        """The interrupted code may hold any lock, so this takes none."""
        self.site = site_of(frame) or Site()
        self._answers.append(account_of(frame))

    def _ask(self) -> None:
        while not self._ended.wait(SAMPLE_SECONDS):
            while self._answers:
                self._add(self._answers.pop(0))
            _thread.interrupt_main(SIGNAL)  # type: ignore[arg-type]

    def start(self) -> None:
        """Begin to sample. The main thread must call this."""
        signal.signal(SIGNAL, self._answer)
        threading.Thread(target=self._ask, name="tessera_report", daemon=True).start()

    def stop(self) -> None:
        self._ended.set()
