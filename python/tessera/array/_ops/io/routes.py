# SPDX-License-Identifier: Apache-2.0
"""Chooses who writes each target of `store` on a cluster: the engine, Python tasks, or the client.

Workers write only after they have shown that they reach the client's storage. Python tasks write
only whole units (destination.py), because zarr-python changes a part of one without a lock, and
some stores lose its other elements if the writer is killed. The client writes the rest afterwards.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Hashable
from functools import partial
from typing import Any, NamedTuple

from tessera._graph.cluster import NO_CLIENT, Queue
from tessera.array._ops.io.destination import Destination
from tessera.array._ops.io.markers import Marker, answer, pickled
from tessera.array._ops.io.zarr_region import Address, bucket_of, directory_of, is_writable_array

BY_ENGINE = "written by the workers"
BY_PYTHON = "written by the workers, through zarr-python"
EDGES = "; the client writes the stored chunks that the region covers in part"
UNSEEN = "the client does not see what the workers write"
SMALL_BYTES = 2**20  # a single chunk below this size does not repay loading zarr-python on workers
# Stores with one file or object for each key, whose writers need not exclude each other.
LOCK_FREE_STORES = (
    "LocalStore",
    "FsspecStore",
    "ObjectStore",
    "UrlStore",
    "DirectoryStore",
    "NestedDirectoryStore",
    "FSStore",  # of zarr-python 2
)


class Route(NamedTuple):
    words: str
    pieces: list[Destination]  # those without a writer are left to the client


class _Proof(NamedTuple):
    obstacle: str | None
    marker: Marker | None = None


def _by_client(destination: Destination, obstacle: str) -> Route:
    return Route(f"written by the client: {obstacle}", [destination])


def _keeps_keys_apart(target: Any) -> bool:
    kind = type(getattr(target, "chunk_store", target.store))
    return kind.__module__.startswith(("zarr.", "tessera.")) and kind.__name__ in LOCK_FREE_STORES


def _failure(what: str, error: Exception) -> str:
    """The message is left out, because it may quote an address with a secret."""
    return f"{what} ({type(error).__name__})"


class Router:
    """The routes of the writes of one plan. The workers are asked once for each group of arrays."""

    def __init__(self, queue: Queue) -> None:
        self._queue = queue
        self._proofs: dict[Hashable, _Proof] = {}
        self._markers: list[Marker] = []
        self._late_checks: list[Callable[[], str | None]] = []
        self._merged: set[str] = set()  # arrays on servers of which the engine writes partial units

    def _once(self, key: Hashable, prove: Callable[[], _Proof]) -> _Proof:
        if key not in self._proofs:
            self._proofs[key] = prove()
        return self._proofs[key]

    def _marked(self, target: Any, ask: Callable[[Marker], str | None]) -> _Proof:
        """Create a marker, and let `ask` have it answered."""
        marker = Marker(target)
        self._markers.append(marker)
        try:
            marker.ask()
            obstacle = ask(marker)
            if obstacle is None and not marker.is_answered():
                obstacle = UNSEEN
        except Exception as error:
            obstacle = _failure("the store cannot be tested with a marker", error)
        return _Proof(obstacle, marker)

    def _directory_obstacle(self, target: Any, path: str) -> str | None:
        if not os.path.isdir(path):
            return "the directory of the target does not exist"
        info = os.stat(path)
        group = os.path.dirname(path), info.st_dev, info.st_uid, info.st_gid, info.st_mode
        key = group if target.path else path  # separate stores may be allowed or mounted one by one
        return self._once(key, lambda: _Proof(self._queue.obstacle_to_writing(path))).obstacle

    def _bucket_obstacle(self, target: Any, address: Address) -> str | None:
        def ask(marker: Marker) -> str | None:
            url = f"{address.location}/{marker.name}"
            check = partial(self._queue.obstacle_to_uploading, url, address.server, set())
            if (obstacle := check()) is None:
                self._late_checks.append(check)
            return obstacle

        group = address.location.rpartition("/")[0] if target.path else address.location
        return self._once((group, address.server), partial(self._marked, target, ask)).obstacle

    def _copy_obstacle(self, data: bytes, marker: Marker) -> str | None:
        """A copy in this process is tried first, so that a store in memory is not sent anywhere."""
        self._markers.append(reply := marker.reply)
        if answer(data, marker.name, True) or not (marker.is_answered() and reply.is_answered()):
            return "the target keeps its data or its changes in the client's memory"
        reply.remove()
        marker.ask()
        obstacle = self._queue.obstacle_found_by(answer, data, marker.name)
        return obstacle or (None if reply.is_answered() else UNSEEN)

    def _python_proof(self, target: Any) -> _Proof:
        """Find out whether the workers can write to their copies of an array of zarr-python."""
        try:
            sent, store = pickled(target), pickled(getattr(target, "chunk_store", target.store))
        except Exception as error:
            return _Proof(_failure("the target cannot be sent to the workers", error))
        key = store.data, sent.classes, target.path.rpartition("/")[0]
        ask = partial(self._copy_obstacle, sent.data)
        return self._once(key, partial(self._marked, target, ask))

    def _by_python(self, whole: Destination) -> Route | str:
        """Return the route, or the obstacle to it."""
        if not self._queue.takes_code():
            return "it needs zarr-python, and the workers do not allow pickle"
        if whole.is_locked and not _keeps_keys_apart(whole.target):
            return "its store may need the lock; pass lock=False if it does not"
        inner, edges = whole.divided()
        if inner is None:
            return "it needs zarr-python, and covers stored chunks only in part"
        if whole.x.npartitions == 1 and whole.x.nbytes < SMALL_BYTES:
            return "it needs zarr-python, and is one small chunk"
        if (proof := self._python_proof(whole.target)).obstacle is not None:
            return proof.obstacle
        inner = inner.aligned()
        inner.begin_in_python(proof.marker)
        return Route(BY_PYTHON + EDGES * bool(edges), [inner, *edges])

    def _by_engine(self, whole: Destination) -> Route | str | None:
        """Return the route, or the obstacle to it, or None if the engine lacks something."""
        inner: Destination | None = whole
        edges: list[Destination] = []
        if not whole.suits_engine:
            return None
        if (address := directory_of(whole.target)) is not None:
            obstacle = self._directory_obstacle(whole.target, address.location)
        elif (address := bucket_of(whole.target)) is not None:
            obstacle = self._bucket_obstacle(whole.target, address)
            # Two workers may share a unit only if the server has conditional writes. Not all do.
            if address.location in self._merged:
                inner, edges = whole.divided()
            elif whole.has_partial_units:
                self._merged.add(address.location)
        else:
            return None
        if obstacle is not None or inner is None or not inner.begin_natively(address):
            return obstacle
        return Route(BY_ENGINE + EDGES * bool(edges), [inner, *edges])

    def choose(self, destination: Destination, is_read: bool) -> Route:
        """Begin the parts of a write that the workers can do."""
        if is_read:
            return _by_client(destination, "the compute reads a target")
        if not is_writable_array(destination.target):
            return _by_client(destination, "the target is not a Zarr array")
        # Such writes take turns anyway, and a worker that dies would never release the lock.
        if destination.given_lock is not None:
            return _by_client(destination, "it needs the given lock")
        if isinstance(native := self._by_engine(destination), Route):
            return native
        found = self._by_python(destination)
        return found if isinstance(found, Route) else _by_client(destination, native or found)

    def obstacle_to_copying(self, target: Any) -> str | None:
        """Return why the workers' copies of a Zarr array cannot be written, if that is known."""
        obstacle = self._python_proof(target).obstacle if is_writable_array(target) else None
        return None if obstacle == NO_CLIENT else obstacle

    def confirm(self) -> None:
        """After the tasks: raise if a worker that has joined meanwhile reaches another bucket."""
        while self._late_checks:
            if (obstacle := self._late_checks.pop()()) is not None:
                raise OSError(f"store: the target may be incomplete, because {obstacle}")

    def close(self) -> None:
        """Remove the markers, and let fsspec forget the listings that the workers have outdated."""
        while self._markers:
            marker = self._markers.pop()
            with contextlib.suppress(Exception):  # it was never created, or the server is gone
                marker.remove()
                marker.array.store.fs.invalidate_cache()
