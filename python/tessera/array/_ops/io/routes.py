# SPDX-License-Identifier: Apache-2.0
"""Chooses who writes each target of `store` and `to_zarr`: the engine, Python tasks, or the client.

On a cluster, workers write only after they have shown that they reach the client's storage. Python
tasks write only whole units (destination.py), because zarr-python changes a part of one without a
lock, and some stores lose its other elements if the writer is killed. The client writes the rest
afterwards.
"""

import contextlib
import os
from collections.abc import Callable, Hashable, Mapping
from functools import partial
from importlib.util import find_spec
from typing import Any, NamedTuple

from tessera._graph.cluster import NO_CLIENT, Queue
from tessera._graph.collections import has_grid
from tessera._runtime.fast_paths import DeclinedError, FastPath, require
from tessera._util import shared_files
from tessera._util.thresholds import threshold
from tessera.array._ops.io import zarr_region
from tessera.array._ops.io.destination import Destination
from tessera.array._ops.io.entry import is_lacking
from tessera.array._ops.io.markers import ANSWER, Marker, answer, pickled
from tessera.array._ops.io.zarr_region import Address, is_writable_array
from tessera.array._ops.io.zarr_settings import FOREIGN_SETTINGS

BY_ENGINE = "written by the workers"
BY_PYTHON = "written by the workers, through zarr-python"
EDGES = "; the client writes the stored chunks that the region covers in part"
UNSEEN = "the client does not see what the workers write"
# a single chunk below this size does not repay loading zarr-python on workers
SMALL_BYTES = threshold(2**20)
# On threads, showing that the engine reaches a bucket takes about as long as writing so many chunks.
BUCKET_CHUNKS_MIN = 16
# Stores with one file or object for each key, whose writers need not exclude each other.
LOCK_FREE_STORES = ("LocalStore", "FsspecStore", "ObjectStore", "UrlStore")


class Route(NamedTuple):
    words: str
    pieces: list[Destination]  # those without a writer are left to the client


class _Proof(NamedTuple):
    obstacle: str | None
    marker: Marker | None = None


def _by_client(destination: Destination, obstacle: str) -> Route:
    return Route(f"written by the client: {obstacle}", [destination])


def _keeps_keys_apart(target: Any) -> bool:
    kind = type(target.store)
    return kind.__module__.startswith(("zarr.", "tessera.")) and kind.__name__ in LOCK_FREE_STORES


def _failure(what: str, error: Exception) -> str:
    """The message is left out, because it may quote an address with a secret."""
    return f"{what} ({type(error).__name__})"


def write_array(
    x: Any,
    location: str | None,
    settings: Mapping[str, Any],
    is_resumable: bool,
    by_engine: Callable[[str], Any],
    by_library: Callable[[], Any],
) -> Any:
    """Perform a call of `to_zarr`. `location` is None unless the engine can write to the store."""

    def natively() -> list[Any]:
        require(location is not None, "the store or its options need zarr-python")
        require(x.dtype.kind in "biufcmM" or x.dtype.name == "bfloat16", f"its dtype is {x.dtype}")
        foreign = sorted(settings.keys() & FOREIGN_SETTINGS)
        require(not foreign, f"the settings {foreign} need zarr-python")
        try:
            return [by_engine(str(location))]
        except ValueError as error:
            if not is_lacking(error) or is_resumable or find_spec("zarr") is None:
                raise
            raise DeclinedError(f"the engine refuses it: {error}") from error

    if made := FastPath.WRITE_ZARR.choose(natively):
        return made[0]
    if is_resumable:
        raise ValueError(
            "to_zarr: the write cannot be made resumable: its store, dtype or settings need "
            "zarr-python"
        )
    return by_library()


def _address_for_engine(destination: Destination) -> Address:
    """Return where the engine may write the array of zarr-python of a destination, or decline."""
    x, target = destination.x, destination.target
    require(destination.given_lock is None, "it needs the given lock")
    require(not has_grid(x), "its chunks are Python objects")
    steps = [step for _, step in destination.region.spans.values()]
    require(steps == [1] * len(target.shape), "its region has a step or an integer")
    can_encode = zarr_region.can_encode(x, target)
    require(can_encode, f"it is empty, or zarr-python must convert {x.dtype} to {target.dtype}")
    return zarr_region.address_of(target)


def _begin_natively(destination: Destination, address: Address) -> None:
    start = tuple(start for start, _ in destination.region.spans.values())
    begun = zarr_region.begin(destination.x, destination.target, address, start)
    destination.storing, destination.writer = begun


class _Proofs:
    """What the writes of one plan have found out about their stores, once for each group of arrays."""

    def __init__(self) -> None:
        self._proofs: dict[Hashable, _Proof] = {}
        self._markers: list[Marker] = []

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

    def close(self) -> None:
        """Remove the markers, and let fsspec forget the listings that the workers have outdated."""
        while self._markers:
            marker = self._markers.pop()
            with contextlib.suppress(Exception):  # it was never created, or the server is gone
                marker.remove()
                marker.array.store.fs.invalidate_cache()


def _group_of(target: Any, address: Address) -> Hashable:
    group = address.location.rpartition("/")[0] if target.path else address.location
    return group, address.server


class ThreadRouter(_Proofs):
    """The writers of the destinations of one plan that runs in this process."""

    def _by_engine(self, destination: Destination) -> None:
        address, target = _address_for_engine(destination), destination.target
        # zarr-python may be writing another part of a unit, and takes no file locks.
        require(not destination.shares_units, "its chunks cover stored chunks only in part")
        if not address.is_local:
            require(destination.x.npartitions >= BUCKET_CHUNKS_MIN, "it has only a few chunks")

            def ask(marker: Marker) -> str | None:
                if not address.has_object(marker.name):
                    return "the engine finds another bucket than s3fs"
                marker.write(ANSWER)
                return None

            proof = self._once(_group_of(target, address), partial(self._marked, target, ask))
            require(proof.obstacle is None, str(proof.obstacle))
        _begin_natively(destination, address)

    def begin(self, destination: Destination) -> None:
        """Let the engine write the chunks if it can, and otherwise Python tasks."""
        if is_writable_array(destination.target):
            FastPath.WRITE_ZARR.attempt(self._by_engine, destination)
        if destination.writer is None:
            destination.begin_in_python()


class Router(_Proofs):
    """The routes of the writes of one plan that runs on a cluster."""

    def __init__(self, queue: Queue) -> None:
        super().__init__()
        self._queue = queue
        self._late_checks: list[Callable[[], str | None]] = []
        self._merged: set[str] = set()  # arrays on servers of which the engine writes partial units

    def _obstacle_to_writing(self, path: str) -> str | None:
        """Like the engine's tasks, the workers may find a directory by either of its names."""
        obstacle = self._queue.obstacle_to_writing(path)
        if obstacle is None or (resolved := os.path.realpath(path)) == path:
            return obstacle
        return self._queue.obstacle_to_writing(resolved) and obstacle

    def _directory_obstacle(self, target: Any, path: str) -> str | None:
        if not os.path.isdir(shared_files.fresh(path)):
            return "the directory of the target does not exist"
        info = os.stat(path)
        group = os.path.dirname(path), info.st_dev, info.st_uid, info.st_gid, info.st_mode
        key = group if target.path else path  # separate stores may be allowed or mounted one by one
        return self._once(key, lambda: _Proof(self._obstacle_to_writing(path))).obstacle

    def _bucket_obstacle(self, target: Any, address: Address) -> str | None:
        def ask(marker: Marker) -> str | None:
            url = f"{address.location}/{marker.name}"
            check = partial(self._queue.obstacle_to_uploading, url, address.server, set())
            if (obstacle := check()) is None:
                self._late_checks.append(check)
            return obstacle

        return self._once(_group_of(target, address), partial(self._marked, target, ask)).obstacle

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
            sent, store = pickled(target), pickled(target.store)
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

    def _by_engine(self, whole: Destination) -> Route | str:
        """Return the route, or the obstacle to it. Decline if the engine lacks something."""
        inner: Destination | None = whole
        edges: list[Destination] = []
        address = _address_for_engine(whole)
        if address.is_local:
            obstacle = self._directory_obstacle(whole.target, address.location)
        else:
            obstacle = self._bucket_obstacle(whole.target, address)
            # Two workers may share a unit only if the server has conditional writes. Not all do.
            if address.location in self._merged:
                inner, edges = whole.divided()
            elif whole.has_partial_units:
                self._merged.add(address.location)
        if obstacle is not None:
            return obstacle
        if inner is None:
            raise DeclinedError("it covers stored chunks of a shared array only in part")
        _begin_natively(inner, address)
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
        if isinstance(native := FastPath.WRITE_ZARR.choose(self._by_engine, destination), Route):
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
