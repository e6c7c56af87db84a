# SPDX-License-Identifier: Apache-2.0
"""Waiting for the daemon threads of a client, which may be closed while Python exits."""

import sys
import threading


def join(thread: threading.Thread, timeout: float | None = None) -> None:
    """Wait for a thread, unless Python is exiting. A join would then raise an error."""
    if not sys.is_finalizing():
        thread.join(timeout)
