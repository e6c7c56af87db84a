# SPDX-License-Identifier: Apache-2.0
"""Keeps the tasks that outlive a failed compute away from its targets."""

import threading
from concurrent.futures import CancelledError
from typing import Any


class Gate:
    """A context that any number of threads may enter until it is closed. A pickle is a new gate."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._inside, self._is_closed = 0, False

    def __enter__(self) -> None:
        with self._changed:
            if self._is_closed:
                raise CancelledError
            self._inside += 1

    def __exit__(self, *unused: object) -> None:
        with self._changed:
            self._inside -= 1
            self._changed.notify_all()

    def close(self) -> None:
        """Refuse further threads, and wait until the others have left."""
        with self._changed:
            self._is_closed = True
            self._changed.wait_for(lambda: self._inside == 0)

    def __reduce__(self) -> tuple[Any, ...]:
        return Gate, ()
