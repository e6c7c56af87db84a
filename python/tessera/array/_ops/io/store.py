# SPDX-License-Identifier: Apache-2.0
"""Arrays into objects that take assignments to slices, and arrays from and to delayed calls."""

from __future__ import annotations

import contextlib
import copy
import weakref
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.cluster import queue_of
from tessera._graph.collections import ARRAYS, has_grid, with_arrays_changed
from tessera._graph.compute import compute as compute_all
from tessera._graph.compute import persist_now
from tessera._graph.delayed import Delayed, delayed, has_retries
from tessera._graph.scheduling import OPTIONS, Scheduling
from tessera._graph.snapshots import Captured
from tessera._graph.sources import Sources
from tessera._graph.task_graph import TaskGraph
from tessera._graph.writes import Write, deferred, perform
from tessera._runtime import sessions
from tessera._runtime.limits import check_chunk_objects
from tessera._runtime.tickets import Promise
from tessera._serialize import pickling
from tessera._serialize.registry import registered
from tessera._serialize.tokens import with_name
from tessera._util.locations import file_locations
from tessera._util.warnings import warn, warn_unknown
from tessera.array._base.chunks import is_unknown
from tessera.array._functions.apply import declared_dtype
from tessera.array._functions.sliced import lock_of
from tessera.array._ops.apply.blockwise import blockwise
from tessera.array._ops.io.unfinished import Unfinished

if TYPE_CHECKING:
    from tessera.array._classes.array import Array
    from tessera.array._ops.io.destination import Destination
    from tessera.array._ops.io.routes import Router

__all__ = ["from_delayed", "store"]

# The routers, by what their plans read.
_routers: weakref.WeakKeyDictionary[Sources, Router] = weakref.WeakKeyDictionary()


def _router_for(read: Sources) -> Router | None:
    """Return the router that the writes of a plan share, or None without a cluster."""
    from tessera.array._ops.io.routes import Router

    if read not in _routers and (queue := queue_of(Scheduling(sessions.current()))) is not None:
        _routers[read] = Router(queue)
    return _routers.get(read)


def _is_less_precise(x: Any, target: Any) -> bool:
    """Whether converting doubles to the dtype of `x` may change what the target stores."""
    dtype = getattr(target, "dtype", None)
    is_other = not isinstance(dtype, np.dtype) or dtype.char != x.dtype.char
    if x.dtype.kind in "biu":  # an array in memory converts as NumPy does
        return is_other or isinstance(target, np.ndarray)
    return is_other and x.dtype.char in "efF"


class ObjectWrite(Write):
    """A write to objects of this process.

    Tasks write the chunks. But the workers of a cluster reach only some targets (routes.py), and a
    target that the plan reads must not change until it was read. Otherwise the sources are
    persisted first, and this thread writes them.
    """

    _router: Router | None = None

    def __init__(self, arrays: Sequence[Any], regions: Sequence[Any], lock: Any) -> None:
        self.arrays, self.regions, self.lock = arrays, regions, lock_of(lock)
        self.given_lock = None if isinstance(lock, bool) else lock
        self.destinations: list[Destination] = []
        self._unrecorded: list[Destination] = []  # as they were before a route divided them
        self._whole: list[Destination] = []  # all of those
        self._records: list[Unfinished] = []

    @property
    def _planned(self) -> list[Destination]:
        return [one for one in self.destinations if not has_grid(one.x)]

    def _grids(self) -> list[Destination]:
        return [one for one in self.destinations if has_grid(one.x)]

    def _record(self, destinations: Sequence[Destination]) -> None:
        """Give Zarr arrays a record before they change. The engine records its own writes."""
        chosen = set(destinations)
        due = [one for one in self._unrecorded if one in chosen]
        self._unrecorded = [one for one in self._unrecorded if one not in chosen]
        self._begin_records([one for one in due if one.storing is None])

    def _begin_records(self, destinations: Sequence[Destination]) -> None:
        from tessera.array._ops.io.zarr_region import is_writable_array

        for one in destinations:
            if one.x.size > 0 and is_writable_array(one.target):
                key = one.region.key([slice(0, size) for size in one.x.shape])
                if (record := Unfinished.of_array(one.target, key)) is not None:
                    self._records.append(record)
                    record.begin()

    def _write_objects(self) -> None:
        """Write the grids, which are in no plan, before any target changes."""
        self._record(grids := self._grids())
        if writers := [one.writer for one in grids if one.writer is not None]:
            compute_all(*writers)
        own = [one for one in grids if one.writer is None]
        arrays = [one.x for one in own]
        if own and self._is_read(Sources(arrays)):
            arrays = list(persist_now(*arrays))
        for destination, x in zip(own, arrays, strict=True):
            destination.parts = [x]
            destination.fetch()

    @property
    def sources(self) -> Sequence[Any]:
        """An array that the workers write is represented by its writer, so it is not persisted."""
        return [
            x for one in self._planned for x in (one.parts if one.writer is None else [one.writer])
        ]

    def with_arrays(self, change: Callable[[Any], Any]) -> ObjectWrite:
        made = copy.copy(self)
        made.arrays = [with_arrays_changed(change, x) for x in self.arrays]
        return made

    def only(self, number: int) -> ObjectWrite:
        """Return the write of one of the arrays, which has the same lock."""
        made = copy.copy(self)
        made.arrays, made.regions = [self.arrays[number]], [self.regions[number]]
        return made

    def less_precise_than(self, targets: Sequence[Any]) -> list[Any]:
        return [x for x, one in zip(self.arrays, targets, strict=False) if _is_less_precise(x, one)]

    def bound(self, *targets: Any) -> ObjectWrite:
        from tessera.array._ops.io.destination import Destination

        made = copy.copy(self)
        make = partial(Destination, lock=self.lock, given_lock=self.given_lock)
        placed = targets if self.transaction is None else self.transaction.placed(targets)
        made.destinations = list(map(make, self.arrays, placed, self.regions))
        made._whole = list(made.destinations)
        made._unrecorded, made._records = list(made.destinations), []
        return made

    def begin(self) -> Sequence[Any]:
        from tessera.array._ops.io.routes import ThreadRouter

        self._write_objects()
        with contextlib.closing(ThreadRouter()) as router:
            for destination in self._planned:
                if destination.writer is None:
                    router.begin(destination)
        self._record(self._unrecorded)
        return self.sources

    def commit(self) -> None:
        if self._router is not None:
            self._router.confirm()
        try:
            for destination in self.destinations:
                if destination.storing is not None:
                    _core.store_commit(sessions.current(), destination.storing)
            for record in self._records:
                record.commit()
        except BaseException:
            # The variables of a dataset belong together, so those that are complete stay in doubt.
            with contextlib.suppress(OSError):
                self._begin_records(self._whole if len(self._whole) > 1 else ())
            raise

    def close(self) -> None:
        for destination in self.destinations:
            destination.close()
        for record in self._records:
            record.abort()
        if self._router is not None:
            self._router.close()

    def _is_read(self, read: Sources) -> bool:
        return any(read.include(destination.target) for destination in self.destinations)

    def _choose_routes(self, router: Router, read: Sources) -> list[str]:
        """Replace the destinations by their pieces, and return the routes in words."""
        self._router = router
        grids = Sources([one.x for one in self._grids()])
        is_read = self._is_read(read) or self._is_read(grids)
        routes = [router.choose(one, is_read) for one in self.destinations]
        self.destinations = [piece for route in routes for piece in route.pieces]
        return [route.words for route in routes]

    def routes(self, read: Sources) -> list[str]:
        if (router := _router_for(read)) is None:
            return super().routes(read)
        return self._choose_routes(router, read)

    def needs_staging(self, read: Sources) -> bool:
        if (router := _router_for(read)) is not None:
            self._choose_routes(router, read)
            if any(one.writer is not None for one in self.destinations):
                self._record(self._unrecorded)
            if any(one.writer is None for one in self._planned):
                return True
        return self._is_read(read)

    def _replace_sources(self, arrays: Sequence[Any]) -> None:
        rest = iter(arrays)
        for destination in self._planned:
            destination.parts = [next(rest) for _ in destination.parts]

    def begin_staged(self, persisted: Sequence[Any]) -> None:
        self._replace_sources(persisted)
        self._record(self._unrecorded)
        self._write_objects()
        for destination in self._planned:
            if destination.writer is None:
                destination.fetch()

    def _obstacles(self) -> list[str | None]:
        """Return why each target is lost if a worker writes to a copy, as far as that is known."""
        if not _has_python_workers() or (router := _router_for(Sources([]))) is None:
            return [None] * len(self.destinations)
        with contextlib.closing(router):
            return [router.obstacle_to_copying(one.target) for one in self.destinations]

    def passed(self, *, gives_targets: bool) -> list[Any]:
        """Return arrays that write their chunks whenever they are computed."""
        if self._is_read(Sources(self.sources)):
            self._replace_sources(persist_now(*self.sources))
        if not gives_targets:
            return [
                one.passed(why)
                for one, why in zip(self.destinations, self._obstacles(), strict=True)
            ]
        is_for_workers = _has_python_workers()
        split = [one.target for one in self.destinations if one.has_partial_units]
        places = [place for target in split for place in set(file_locations(target))]
        if is_for_workers and len(set(places)) < len(places):
            raise ValueError(
                "store: on a cluster, load_stored=False needs regions that cover whole chunks of a "
                "target that they share"
            )
        return [one.targets(is_for_workers) for one in self.destinations]


def _target(target: Any) -> Any:
    """Return an argument of a delayed call that stands for the target itself."""
    is_delayed = isinstance(target, Delayed) or type(target).__module__ == "dask.delayed"
    return target if is_delayed else Captured(target, by_reference=True)


class DeferredStores(Delayed):
    """The write of several arrays. As in Dask, it is also a sequence with a write for each."""

    __slots__ = ()

    def __len__(self) -> int:
        return len(self._call[1]) - 1

    def __getitem__(self, index: Any) -> Any:
        numbers = range(len(self))[index]
        if isinstance(numbers, range):
            return tuple(self[number] for number in numbers)
        write, *targets = self._call[1]
        made = Delayed(perform, write.snapshot.only(numbers), targets[numbers])
        made._queued = self._queued
        return made._shared(self._identity, numbers)


def store(
    sources: Any,
    targets: Any,
    lock: Any = True,
    regions: Any = None,
    compute: bool = True,
    return_stored: bool = False,
    load_stored: bool | None = None,
    **options: Any,
) -> Any:
    """Compute arrays and write them, chunk by chunk, into objects that support slice assignment.

    Parameters
    ----------
    sources : Array or sequence of Array
        The arrays to write. They are computed together.
    targets : object or sequence
        The target of each array, such as a NumPy array, a dataset of h5py or a Zarr array, or a
        delayed value that gives one. A masked array needs a target that can hold a mask.
    lock : bool or lock, default True
        A lock that is held during each write. True creates one lock for all targets, and False uses
        none.
    regions : tuple of slice, or a list of them, optional
        The part of the target to write into. A list has one region for each array.
    compute : bool, default True
        If false, return a delayed write instead of writing now.
    return_stored : bool, default False
        Return arrays that read the targets. With `compute=False`, return arrays that write their
        chunks when they are computed.
    load_stored : bool, optional
        If false, and `return_stored` is true while `compute` is false, each chunk of the result is
        the target as the writing task left it. Transactional stores collect their changes this way.
    **options
        Options of `compute`, such as `scheduler`. Other keywords cause a warning.

    Returns
    -------
    None, Delayed, Array or tuple of Array
        Arrays if `return_stored` is true. Otherwise None, or a delayed write if `compute` is false.
        That of a sequence of arrays can also be unpacked into a delayed write for each.

    Notes
    -----
    All targets and regions are checked before anything is written.

    On a cluster, the workers write Zarr arrays in the directories, buckets and other stores that
    they share with this process. All other targets are written by the calling process. In that
    case, or if the arrays are computed from a target, the arrays are persisted first, which needs
    memory or spill space for all of them. The method `explain` of a delayed write names its route.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> target = np.zeros(6, dtype=int)
    >>> da.arange(1, 5, chunks=2).store(target, regions=(slice(1, 5),))
    >>> target
    array([0, 1, 2, 3, 4, 0])
    """
    is_single = isinstance(sources, ARRAYS)
    arrays, targets = ([sources], [targets]) if is_single else (list(sources), list(targets))
    regions = list(regions) if isinstance(regions, list) else [regions] * len(arrays)
    are_arrays = all(isinstance(x, ARRAYS) for x in arrays)
    if not are_arrays or not len(arrays) == len(targets) == len(regions):
        raise ValueError(
            "store: the sources must be Tessera arrays, with one target and one region for each"
        )
    warn_unknown("store", options, (*OPTIONS, "flush"))  # xarray passes it, and flushes by itself
    options = {name: value for name, value in options.items() if name in OPTIONS}
    if options and not compute:
        warn(f"store: with compute=False, pass {', '.join(options)} to compute() instead")
    write = ObjectWrite([x.copy() for x in arrays], regions, lock)
    if any(is_unknown(x.shape) for x in arrays):
        raise ValueError("store: the chunk sizes are unknown; call x.compute_chunk_sizes() first")
    if return_stored:
        targets = compute_all(*map(_target, targets), traverse=False, **options)
    wrapped = list(map(_target, targets))
    are_known = all(isinstance(target, Captured) for target in wrapped)
    bound = write.bound(*targets) if are_known else None  # which validates them
    later = deferred(write, *wrapped, kind=Delayed if is_single else DeferredStores)
    if compute:
        later.compute(**options)
    if bound is None or not return_stored:
        return None if compute else later
    if compute:
        stored = [one.stored() for one in bound.destinations]
    else:
        stored = bound.passed(gives_targets=load_stored is False)
    return stored[0] if is_single else tuple(stored)


@registered
def _value(value: Any) -> Any:
    return value


def _has_python_workers() -> bool:
    return not sessions.is_embedded() and pickling.is_open(sessions.current())


def from_delayed(
    value: Any, shape: Sequence[float], dtype: Any = None, meta: Any = None, name: Any = None
) -> Array:
    """Create an array of one chunk from a delayed value or a future.

    Parameters
    ----------
    value : Delayed or Future
        Gives a NumPy array when it is computed.
    shape : tuple of int
        Shape of that array. NaN stands for an unknown length.
    dtype : dtype, optional
        Dtype of that array. Either this or `meta` is required.
    meta : array_like, optional
        An example of that array, which supplies the dtype. If it is a masked array, so is the
        result.
    name : str, optional
        The `name` of the result.

    Returns
    -------
    Array
        An array with a single chunk. Join several with `stack`, `concatenate` or `block`.

    Notes
    -----
    If the value has another dtype than was declared, the compute adopts that dtype.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera
    >>> import tessera.array as da
    >>> parts = [tessera.delayed(np.full)(2, i) for i in range(2)]
    >>> da.stack([da.from_delayed(part, shape=(2,), dtype=int) for part in parts]).compute()
    array([[0, 0],
           [1, 1]])
    """
    dtype = declared_dtype(dtype, meta)
    if dtype is None:
        raise ValueError("from_delayed: either dtype= or meta= is required")
    if not isinstance(value, Delayed):
        if not hasattr(value, "compute") and not hasattr(value, "result"):
            raise TypeError(
                f"from_delayed: expected a delayed value or a future, not {type(value).__name__}"
            )
        get = value.compute if hasattr(value, "compute") else value.result
        value = delayed(value) if isinstance(value, Promise) else Delayed(partial(get))
    (graph := TaskGraph()).add(value)
    is_annotated = any(map(has_retries, graph.calls.origins.values()))
    if is_annotated and not sessions.is_embedded() and not _has_python_workers():
        warn("from_delayed: on workers that do not allow pickle, pass retries to compute instead")
    axes = dict(enumerate(shape))
    made = blockwise(_value, list(axes), value, None, new_axes=axes, dtype=dtype, meta=meta)
    return with_name(made, name)


def to_delayed(x: Array, optimize_graph: bool = True) -> Any:
    """Return each chunk as a delayed value.

    Parameters
    ----------
    optimize_graph : bool, default True
        If false, the optimizer is off in every compute of delayed calls that read these chunks.

    Returns
    -------
    numpy.ndarray
        An array of `Delayed` objects, with the shape `numblocks`.

    Examples
    --------
    >>> import tessera.array as da
    >>> chunks = da.arange(5, chunks=3).to_delayed()
    >>> chunks[1].compute()
    array([3, 4])
    """
    x = x.copy() if x._is_counted else x._as_tasks().declared()
    check_chunk_objects("to_delayed", x.npartitions)
    found = np.empty(x.numblocks, object)
    for index in np.ndindex(x.numblocks):
        block = x._chunk_task(index)
        found[index] = block if optimize_graph else Delayed(_value, block)._without_optimizer()
    return found
