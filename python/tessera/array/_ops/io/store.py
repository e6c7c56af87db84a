# SPDX-License-Identifier: Apache-2.0
"""Arrays into objects that take assignments to slices, and arrays from and to delayed calls."""

from __future__ import annotations

import contextlib
import copy
import math
import os
import threading
from collections.abc import Callable, Sequence
from functools import cached_property, partial
from itertools import accumulate, pairwise
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.annotations import NOT_RETRIED
from tessera._graph.cluster import queue_of
from tessera._graph.collections import ARRAYS, Masked, has_grid, with_arrays_changed
from tessera._graph.compute import compute as compute_all
from tessera._graph.compute import persist
from tessera._graph.delayed import Delayed, delayed, has_retries
from tessera._graph.scheduling import OPTIONS, Scheduling
from tessera._graph.snapshots import Captured
from tessera._graph.sources import Sources, unwrapped
from tessera._graph.task_graph import TaskGraph
from tessera._graph.writes import Write, deferred
from tessera._runtime import sessions
from tessera._runtime.limits import check_chunk_objects
from tessera._runtime.tickets import Promise
from tessera._serialize import pickling
from tessera._serialize.registry import registered
from tessera._serialize.tokens import with_name
from tessera._util.locations import is_zarr_array
from tessera._util.warnings import warn, warn_unknown
from tessera.array._base.adapt import MaskError
from tessera.array._base.chunk_types import ChunkType
from tessera.array._base.chunks import is_unknown
from tessera.array._functions.apply import Task, chunk_index, declared_dtype
from tessera.array._functions.marshal import apply, type_of
from tessera.array._functions.sliced import lock_of
from tessera.array._ops.apply.blockwise import blockwise
from tessera.array._ops.io.region import Region

if TYPE_CHECKING:
    from tessera.array._classes.array import Array
    from tessera.array._ops.io.zarr_region import SharedDirectories

__all__ = ["from_delayed", "store"]

FETCH_BYTES = 2**28  # of chunks that come from a cluster at once
FETCH_CHUNKS = 256

# zarr-python rewrites a whole chunk to change a part of it, so such writes must take turns.
_partial_chunks = threading.RLock()


def _parts(source: Any, target: Any) -> list[Array]:
    """Return the arrays that are written: the elements, and the mask if the target takes one."""
    if not isinstance(source, Masked):
        return [source]
    # An object that is no array, such as a proxy for a file, decides itself what a mask means.
    is_writer = not source._was_clear and not hasattr(type(target), "__getitem__")
    return [source.data, source.mask] if hasattr(target, "mask") or is_writer else [_plain(source)]


def _plain(masked: Any) -> Any:
    if not masked._was_clear:
        raise MaskError("store: the target cannot hold a mask; store x.filled(value) instead")
    return masked._unmasked()


class _Destination:
    """Where the chunks of one array go. Making one validates the target and the region."""

    def __init__(self, source: Any, target: Any, region: Any, lock: Any, is_given: bool) -> None:
        if not hasattr(target, "__setitem__") or isinstance(target, ARRAYS):
            raise TypeError(f"store: a {type(target).__name__} cannot be a target")
        if isinstance(target, np.ndarray) and not target.flags.writeable:
            raise ValueError("store: the target is read-only")
        self.parts, self.target, self.lock = _parts(source, target), target, lock
        self.x, self.has_own_lock = self.parts[0], is_given
        self.is_zarr = is_zarr_array(unwrapped(target))
        self.region = Region(region, self.x.shape, target)
        self.chunks = self.x.chunks
        self.turn: Any = _partial_chunks if self._splits_chunks() else contextlib.nullcontext()
        self.storing: Any = None  # the write of the library, from its beginning to its end
        self.writer: Any = None  # the array whose computation performs that write

    @cached_property
    def spans(self) -> list[list[tuple[int, int]]]:
        """The start and stop of each chunk along each axis."""
        return [list(pairwise([0, *accumulate(sizes)])) for sizes in self.chunks]

    def _splits_chunks(self) -> bool:
        """Whether a chunk covers only a part of a chunk or shard of a Zarr target."""
        if not self.is_zarr or not hasattr(self.target, "chunks"):
            return False
        units = getattr(self.target, "shards", None) or self.target.chunks
        for axis, (unit, size) in enumerate(zip(units, self.target.shape, strict=True)):
            start, step = self.region.spans.get(axis, (0, 0))
            if step != 1 and min(unit, size) > 1:
                return True
            if not step or unit == 1:
                continue
            own = self.chunks[list(self.region.spans).index(axis)]
            if any(at % unit and at != size for at in accumulate(own, initial=start)):
                return True
        return False

    def part(self, number: int) -> tuple[slice, ...]:
        """Where a chunk is in the array."""
        index = chunk_index(number, [len(spans) for spans in self.spans])
        return tuple(slice(*spans[i]) for spans, i in zip(self.spans, index, strict=True))

    def write(self, task: Task) -> list[bool]:
        block = task.blocks[0] if len(task.blocks) == 1 else np.ma.masked_array(*task.blocks)
        if all(np.shape(block)):
            with self.lock, self.turn:
                self.target[self.region.key(self.part(task.number))] = block
        return [True]

    def read(self, task: Task) -> list[Any]:
        with self.lock:
            block = self.target[self.region.key(self.part(task.number))]
        return [np.ma.getdata(block), np.ma.getmaskarray(block)] if self.parts[1:] else [block]

    def _like_source(self, kernel: Any, inputs: Sequence[Array]) -> Any:
        made = apply(kernel, inputs, [(type_of(x), x.chunks) for x in self.parts])
        return made[0] if len(made) == 1 else made[0]._with_mask(made[1])

    def passed(self) -> Any:
        """The array, to compute which writes it on the way."""

        def write_and_pass(task: Task) -> list[Any]:
            self.write(task)
            return task.blocks

        return self._like_source(write_and_pass, self.parts)

    def targets(self) -> Any:
        """An array whose tasks write a chunk each and return the target, which may record that."""
        if self.turn is _partial_chunks and _has_python_workers():
            raise ValueError(
                "store: on a cluster, load_stored=False needs chunks that match those of the target"
            )
        writer = copy.copy(self)
        del writer.parts, writer.x  # which the tasks do not need
        result = ChunkType(np.dtype(object), None), self.x.chunks
        return apply(
            partial(_write_and_give_target, writer, os.urandom(16), os.getpid()),
            self.parts,
            [result],
        )[0]

    def _begin_natively(self) -> bool:
        """The engine needs no lock, but one that the caller gave must still be held."""
        spans = self.region.spans.values()
        if not self.is_zarr or self.has_own_lock:
            return False
        if len(self.target.shape) != self.x.ndim or any(step != 1 for _, step in spans):
            return False
        from tessera.array._ops.io.zarr_region import begin

        begun = begin(self.x, self.target, tuple(start for start, _ in spans))
        self.storing, self.writer = begun or (None, None)
        return begun is not None

    def choose_route(self, shared: SharedDirectories, is_read: bool) -> str:
        """Let the workers of a cluster write if they can. Return the route in words."""
        obstacle = "the compute reads a target" if is_read else shared.obstacle(self.target)
        if obstacle is None and not self._begin_natively():
            obstacle = "it needs the given lock" if self.has_own_lock else "it needs zarr-python"
        return f"written by the client: {obstacle}" if obstacle else "written by the workers"

    def written(self) -> Any:
        """Return an array whose computation writes the chunks."""
        # On threads, zarr-python may be writing another part of a chunk, and takes no file locks.
        if self.writer is not None or (self.turn is not _partial_chunks and self._begin_natively()):
            return self.writer
        units = tuple((1,) * count for count in self.x.numblocks)
        return apply(self.write, self.parts, [(bool, units)])[0]

    def stored(self) -> Any:
        """The array as the target has it."""
        return self._like_source(self.read, [])

    def fetch(self) -> None:
        """Write persisted chunks from this thread, a batch at a time."""
        chunk_bytes = max(1, self.x.itemsize * math.prod(self.x.chunksize))
        count = min(FETCH_CHUNKS, max(1, FETCH_BYTES // chunk_bytes))
        for first in range(0, self.x.npartitions, count):
            numbers = range(first, min(first + count, self.x.npartitions))
            chunks = compute_all(*([x[self.part(n)] for x in self.parts] for n in numbers))
            for number, blocks in zip(numbers, chunks, strict=True):
                self.write(Task(number, (), blocks))


def _write_and_give_target(writer: _Destination, nonce: bytes, pid: int, task: Task) -> list[Any]:
    """`nonce` keeps writes to targets with equal contents from counting as one task."""
    if isinstance(writer.target, np.ndarray) and os.getpid() != pid:
        raise TypeError(
            "store: with load_stored=False, a worker would write to a copy of the NumPy array"
        )
    writer.write(task)
    return [writer.target]


class ObjectWrite(Write):
    """A write to objects of this process.

    Tasks write the chunks. But the workers of a cluster reach only Zarr arrays in shared directories,
    and a target that the plan reads must not change until it was read. Otherwise the sources are
    persisted first, and this thread writes them.
    """

    def __init__(self, arrays: Sequence[Any], regions: Sequence[Any], lock: Any) -> None:
        self.arrays, self.regions, self.lock = arrays, regions, lock_of(lock)
        self.is_lock_given = lock is not None and not isinstance(lock, bool)
        self.destinations: list[_Destination] = []

    @property
    def _planned(self) -> list[_Destination]:
        return [one for one in self.destinations if not has_grid(one.x)]

    def _write_objects(self) -> None:
        """Write the grids, which are in no plan, before any target changes."""
        own = [one for one in self.destinations if has_grid(one.x)]
        arrays = [one.x for one in own]
        if own and self._is_read(Sources(arrays)):
            arrays = list(persist(*arrays))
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

    def bound(self, *targets: Any) -> ObjectWrite:
        made = copy.copy(self)
        make = partial(_Destination, lock=self.lock, is_given=self.is_lock_given)
        made.destinations = list(map(make, self.arrays, targets, self.regions))
        return made

    def begin(self) -> Sequence[Any]:
        self._write_objects()
        return [destination.written() for destination in self._planned]

    def commit(self) -> None:
        for destination in self.destinations:
            if destination.storing is not None:
                _core.store_commit(sessions.current(), destination.storing)

    def close(self) -> None:
        for destination in self.destinations:
            destination.storing = destination.writer = None

    def _is_read(self, read: Sources) -> bool:
        return any(read.include(destination.target) for destination in self.destinations)

    def needs_staging(self, read: Sources) -> bool:
        if (queue := queue_of(Scheduling(sessions.current()))) is None:
            return self._is_read(read)
        from tessera.array._ops.io.zarr_region import SharedDirectories

        grids = Sources([one.x for one in self.destinations if has_grid(one.x)])
        shared, is_read = SharedDirectories(queue), self._is_read(read) or self._is_read(grids)
        for destination in self._planned:
            destination.choose_route(shared, is_read)
        return is_read or any(one.writer is None for one in self._planned)

    def _replace_sources(self, arrays: Sequence[Any]) -> None:
        rest = iter(arrays)
        for destination in self._planned:
            destination.parts = [next(rest) for _ in destination.parts]

    def begin_staged(self, persisted: Sequence[Any]) -> None:
        self._replace_sources(persisted)
        self._write_objects()
        for destination in self._planned:
            if destination.writer is None:
                destination.fetch()

    def passed(self, *, gives_targets: bool) -> list[Any]:
        """Return arrays that write their chunks whenever they are computed."""
        if self._is_read(Sources(self.sources)):
            self._replace_sources(persist(*self.sources))
        return [x.targets() if gives_targets else x.passed() for x in self.destinations]


def _target(target: Any) -> Any:
    """Return an argument of a delayed call that stands for the target itself."""
    is_delayed = isinstance(target, Delayed) or type(target).__module__ == "dask.delayed"
    return target if is_delayed else Captured(target, by_reference=True)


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
        Options of `compute`, such as `scheduler`. Other keywords, including Dask's `load_stored`,
        cause a warning.

    Returns
    -------
    None, Delayed, Array or tuple of Array
        Arrays if `return_stored` is true. Otherwise None, or a delayed write if `compute` is false.

    Notes
    -----
    All targets and regions are checked before anything is written.

    On a cluster, the workers write Zarr arrays in directories that they share with this process. All
    other targets are written by the calling process. In that case, or if the arrays are computed
    from a target, the arrays are persisted first, which needs memory or spill space for all of them.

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
    later = deferred(write, *wrapped)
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
    If the values do not fit the declared dtype, the compute raises TypeError. Under
    `python -m tessera`, it widens the dtype instead.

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
    if any(map(has_retries, graph.calls.origins.values())) and not _has_python_workers():
        warn(NOT_RETRIED)
    axes = dict(enumerate(shape))
    made = blockwise(_value, list(axes), value, None, new_axes=axes, dtype=dtype, meta=meta)
    return with_name(made, name)  # type: ignore[no-any-return]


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
