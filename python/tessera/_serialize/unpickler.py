# SPDX-License-Identifier: Apache-2.0
"""Loads a pickle from memory, also while other threads import the packages that it needs."""

import contextlib
import io
import itertools
import pickle
from collections.abc import Iterable
from typing import Any

from tessera._runtime import stored
from tessera._util.imports import import_packages_of

COPIED_BYTES_MAX = 2**16  # up to which a copy is faster than reading through Python


class _Source:
    """A file over memory. `io.BytesIO` would begin with a copy of all of it."""

    def __init__(self, data: bytes | memoryview) -> None:
        self._rest = memoryview(data)

    def _take(self, count: int) -> memoryview:
        taken, self._rest = self._rest[:count], self._rest[count:]
        return taken

    def read(self, count: int) -> bytes:
        return bytes(self._take(count))

    def readinto(self, target: memoryview) -> int:
        taken = self._take(len(target))
        target[: len(taken)] = taken
        return len(taken)

    def readline(self) -> bytes:
        text = itertools.takewhile(lambda byte: byte != ord("\n"), self._rest)
        return self.read(len(bytes(text)) + 1)


class Unpickler(pickle.Unpickler):
    def __init__(self, data: bytes | memoryview, buffers: Iterable[Any] | None = None) -> None:
        source = io.BytesIO(data) if len(data) <= COPIED_BYTES_MAX else _Source(data)
        super().__init__(source, buffers=buffers)

    def find_class(self, module: str, name: str) -> Any:
        try:
            import_packages_of(module)
            return super().find_class(module, name)
        except AttributeError:
            if not module.startswith("tessera."):
                raise
            return stored.attribute(module, name)  # a journal may be from an earlier release
        except ModuleNotFoundError:
            if module.startswith("tessera."):
                with contextlib.suppress(AttributeError):
                    return stored.attribute(module, name)
            raise
