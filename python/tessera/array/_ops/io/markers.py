# SPDX-License-Identifier: Apache-2.0
"""Proves that another process writes to the same storage as an array of zarr-python in this one.

The client puts an object with a random name beside the chunks. The other process must find it,
change it and add a second one, and the client must then read both. A copy of a store that lives in
memory, caches objects or an index, or keeps its changes for a later commit fails one of these steps.
"""

import io
import os
import time
from importlib import import_module
from typing import Any, NamedTuple

from tessera._serialize import pickling
from tessera._serialize.secrets import for_cluster
from tessera._util import shared_files
from tessera._util.locations import plain_directory

QUESTION, ANSWER = b"?", b"!"  # worker/loop/probes.c writes the same answer
PICKLE_BYTES_MAX = 2**22
TRUST_SECONDS = 1  # for which a worker that has found the marker does not look again


class Marker:
    """A temporary object in the store of an array of zarr-python."""

    _found_at: float | None = None

    def __init__(self, array: Any, name: str | None = None) -> None:
        self.array, self.name = array, name or f"{os.urandom(8).hex()}.partial"

    @property
    def reply(self) -> Marker:
        """The object that a copy of the array adds."""
        return Marker(self.array, f"reply-{self.name}")

    @property
    def _key(self) -> str:
        return f"{self.array.path}/{self.name}".lstrip("/")

    def _call(self, method: str, *args: Any) -> Any:
        request = getattr(self.array.store, method)(self._key, *args)
        return import_module("zarr.core.sync").sync(request)

    def read(self) -> bytes | None:
        if (directory := plain_directory(self.array)) is not None:
            shared_files.refresh(directory)
        found = self._call("get", _prototype())
        return None if found is None else bytes(found.to_bytes())

    def write(self, content: bytes) -> None:
        self._call("set", _prototype().buffer.from_bytes(content))

    def remove(self) -> None:
        """Raise if the store cannot remove objects, even if this one does not exist."""
        if not self.array.store.supports_deletes:
            raise NotImplementedError("the store cannot delete objects")
        self._call("delete")

    def ask(self) -> None:
        """Create the object, unless it would have to stay, as in a zip file."""
        self.remove()
        self.write(QUESTION)
        self.read()  # a store with a cache keeps this content

    def is_answered(self) -> bool:
        return self.read() == ANSWER

    def check(self) -> None:
        """On a worker: raise unless its copy of the store has the object.

        The client removes it when the write ends, so this also stops a worker that was suspended.
        """
        now = time.clock_gettime(time.CLOCK_BOOTTIME)
        if self._found_at is not None and now - self._found_at < TRUST_SECONDS:
            return
        if self.read() is None:
            raise OSError(
                "store: a worker's copy of the target does not reach the client's store, or the "
                "write has ended"
            )
        self._found_at = now


def _prototype() -> Any:
    return import_module("zarr.core.buffer").default_buffer_prototype()


class Pickled(NamedTuple):
    data: bytes
    classes: frozenset[type]  # of the objects in it, which the receiver must be able to load


class _BoundedFile(io.BytesIO):
    def write(self, data: Any) -> int:
        if self.tell() + memoryview(data).nbytes > PICKLE_BYTES_MAX:
            raise ValueError("it holds its data in memory")
        return super().write(data)


def pickled(value: Any) -> Pickled:
    """Pickle a target for a cluster. A large store in memory raises before it is copied."""
    file, classes = _BoundedFile(), set[type]()

    class Pickler(pickling.pickler_class()):  # type: ignore[misc]
        def reducer_override(self, part: Any) -> Any:
            classes.add(type(part))
            return super().reducer_override(part)

    file.write(pickling.header())
    with for_cluster():
        Pickler(file, 5).dump(value)
    return Pickled(file.getvalue(), frozenset(classes))


def answer(target: bytes, name: str, is_first: bool) -> str | None:
    """Return why a copy of the pickled array cannot write beside the marker `name`, or None.

    Only one process changes the marker itself, since servers limit the writes to one object.
    """
    marker = Marker(pickling.loads(target), name)
    if marker.read() is None:
        return "a copy of the target does not reach the same store"
    if is_first:
        marker.write(ANSWER)
        marker.reply.write(ANSWER)
    else:
        (own := Marker(marker.array)).write(ANSWER)
        own.remove()
    return None
