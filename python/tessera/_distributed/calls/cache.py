# SPDX-License-Identifier: Apache-2.0
"""The pickles and stored values that this process has used recently."""

import os
import threading
import time
from collections import deque
from collections.abc import Callable, Hashable
from typing import Any

BYTES_MAX, ITEMS_MAX = 2**28, 256
UNUSED_SECONDS = 5
LASTING_BYTES_MAX = 2**17  # of an item that stays although it is not used
CLIENT_BYTES = 2**24  # that stand for the memory of a process that runs no calls


def runner_bytes() -> int:
    """Return this process's share of its worker's memory limit."""
    return int(os.environ.get("TESSERA_RUNNER_MEMORY", CLIENT_BYTES))


class Cache:
    """Holds at most `capacity` bytes, or else only the latest item."""

    def __init__(self, capacity: int) -> None:
        self._capacity = capacity
        self.clear()

    def clear(self) -> None:
        self._items: dict[Hashable, tuple[Any, int, float]] = {}  # the oldest first
        self._tokens = deque[int](maxlen=ITEMS_MAX)
        self._bytes = 0
        self._lock = threading.Lock()

    def find(self, key: Hashable) -> Any:
        """Return an item, or None."""
        with self._lock:
            if found := self._items.pop(key, None):
                self._items[key] = (found[0], found[1], time.monotonic())
            return found and found[0]

    def add(self, key: Hashable, value: Any, size: int) -> Any:
        with self._lock:
            self._bytes += 0 if key in self._items else size
            self._items[key] = (value, size, time.monotonic())
            while len(self._items) > (1 if self._bytes > self._capacity else ITEMS_MAX):
                self._bytes -= self._items.pop(next(iter(self._items)))[1]
        return value

    def get(self, key: Hashable, load: Callable[[], tuple[Any, int]]) -> Any:
        return self.add(key, *load()) if (found := self.find(key)) is None else found

    def is_repeated(self, token: int) -> bool:
        """Whether a stored result was read before. Most are read once, and are not worth keeping."""
        with self._lock:
            if not (is_known := token in self._tokens):
                self._tokens.append(token)
            return is_known

    def drop_unused(self) -> None:
        with self._lock:
            limit = time.monotonic() - UNUSED_SECONDS
            for key, (_, size, used) in list(self._items.items()):
                if used < limit and size > LASTING_BYTES_MAX:
                    self._bytes -= size
                    del self._items[key]


cache = Cache(min(runner_bytes() // 6, BYTES_MAX))
os.register_at_fork(after_in_child=cache.clear)
