# SPDX-License-Identifier: Apache-2.0
"""Arrays whose tasks slice an object, such as a dataset of h5py or a variable of a file.

The optimizer asks the tasks for just the elements that a computation needs.
"""

from __future__ import annotations

import contextlib
import math
import os
import sys
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.sources import unwrapped
from tessera._util import hooks
from tessera._util.locations import file_locations, is_zarr_array
from tessera.array._base.chunk_types import ChunkType, declares_foreign, is_foreign, is_scipy
from tessera.array._base.chunks import normalize_chunks
from tessera.array._base.doubts import require_finished_slice
from tessera.array._base.encoded import can_be_stored
from tessera.array._base.stored_chunks import refresh_chunks, require_same_array
from tessera.array._base.stored_grids import units_of
from tessera.array._functions.apply import Task
from tessera.array._functions.marshal import MaskedType, apply, type_of
from tessera.array._functions.origins import Grids, declared
from tessera.array._functions.watched import sliceable
from tessera.utils import SerializableLock

if TYPE_CHECKING:
    from tessera.array._base.chunks import Chunks


def lock_of(lock: Any) -> Any:
    """Something for a with-statement: a new lock for True, none for False and None."""
    if lock is True:
        return SerializableLock()
    if lock is None or lock is False:
        return contextlib.nullcontext()
    return _Held(lock) if hasattr(lock, "acquire") else lock


class _Held:
    """A lock by its acquire() and release(), which is all that Dask asks of one."""

    def __init__(self, lock: Any) -> None:
        self._lock = lock

    def __enter__(self) -> None:
        self._lock.acquire()

    def __exit__(self, *unused: object) -> None:
        self._lock.release()


UNMASKED_LIBRARIES = ("h5py", "pandas", "xarray", "zarr")  # whose slices need no probe

# A compute that needs the elements of a large file twice reads them twice, instead of spilling them.
FILE_LIBRARIES, HELD_BYTES_MAX = ("h5netcdf", "h5py", "netCDF4", "xarray", "zarr"), 2**28

# Their slices have the dtype and the shape that they report, so a compute need not check them.
# netCDF4 is not among them, because it reports the stored dtype of a variable that it unpacks.
EXACT_LIBRARIES = ("h5netcdf", "h5py", "numpy", "rioxarray", "tessera", "xarray", "zarr")


@sliceable
def _read(source: Any, getitem: Any, lock: Any, spans: Any, task: Task) -> list[Any]:
    """Read a region of `spans`, which are parts of the axes only in pickles of earlier releases."""
    taken = (span[part] for span, part in zip(spans, task.region, strict=True))
    key = tuple(
        slice(one.start, one[-1] + 1 if one else one.start, None if one.step == 1 else one.step)
        for one in taken
    )
    require_finished_slice(source, key)
    stored = unwrapped(source)
    if is_zarr := is_zarr_array(stored):
        refresh_chunks(stored, own_key := key if stored.shape == source.shape else ())
    try:
        with lock:
            part = source[key] if getitem is None else getitem(source, key)
            part = part if is_foreign(part) else np.asanyarray(part)
    finally:  # the chunks of another array may also fail to decode
        if is_zarr:
            require_same_array(stored, own_key)
    return [part]


def _masked_type(dtype: np.dtype[Any], meta: Any) -> MaskedType:
    """The hardness is declared, since the optimizer narrows a source only if its mask is a result."""
    if isinstance(meta, type):
        return MaskedType(dtype, is_hard=False)
    fill_value = type_of(meta).fill_value if meta.dtype == dtype else None
    return MaskedType(dtype, fill_value, bool(meta.hardmask))


def _with_netcdf_fill(kind: MaskedType, variable: Any) -> MaskedType:
    """netCDF4 sets the fill value only in slices that have masked elements."""
    default = sys.modules["netCDF4"].default_fillvals.get(variable.dtype.str[1:])
    fill = np.ravel(getattr(variable, "missing_value", getattr(variable, "_FillValue", default)))
    is_number = fill.size > 0 and fill.dtype.kind in "iuf" and kind.dtype.kind in "iuf"
    return kind._replace(fill_value=fill.astype(kind.dtype)[0]) if is_number else kind


def _type_of_chunks(source: Any, getitem: Any, lock: Any, meta: Any) -> Any:
    """Find out the type of the chunks: from `meta`, or from an empty slice, as Dask does."""
    if not can_be_stored(source.dtype) or is_scipy(source):
        return ChunkType(source.dtype, meta)
    library = type(source).__module__.partition(".")[0]
    if meta is None and source.shape and getitem is None and library not in UNMASKED_LIBRARIES:
        with contextlib.suppress(Exception), lock:
            meta = source[(slice(0, 0),) * len(source.shape)]
            if isinstance(meta, np.ma.MaskedArray):
                kind = _masked_type(meta.dtype, meta)  # netCDF4 scales integers to floats
                return _with_netcdf_fill(kind, source) if library == "netCDF4" else kind
    # The slices of a foreign source may be lazy, and then only converting them shows a mask.
    if declares_foreign(meta) or (is_foreign(source) and (meta is None or getitem is None)):
        return ChunkType(source.dtype, meta)
    if meta is None and library == "netCDF4" and getattr(source, "mask", False):
        meta = np.ma.MaskedArray  # it has no axes, or masks only chunks with missing elements
    is_masked = meta is np.ma.MaskedArray or isinstance(meta, np.ma.MaskedArray)
    dtype = np.dtype(source.dtype).newbyteorder("=")
    if not is_masked:
        return dtype
    kind = _masked_type(dtype, meta)
    return _with_netcdf_fill(kind, source) if library == "netCDF4" and getitem is None else kind


class _Slices(Grids):
    """The slices of a source as Python tasks, which can hold chunks of any type and shape."""

    def __init__(self, *arguments: Any) -> None:
        self._arguments = arguments

    def grids(self) -> list[Any]:
        return [hooks.sliced_grid(*self._arguments)]


def _has_foreign_decoder(source: Any) -> bool:
    """Whether a backend has put a function of its own into one of xarray's lazy wrappers."""
    while type(source).__module__.startswith("xarray.") and hasattr(source, "array"):
        decoder = getattr(source, "func", source)
        decoder = decoder.func if type(decoder) is partial else decoder
        if str(getattr(decoder, "__module__", "")).partition(".")[0] not in EXACT_LIBRARIES:
            return True
        source = source.array
    return False


def _may_refine_unit(source: Any) -> bool:
    """xarray declares the unit of times from a variable's ends, but the rest may need a finer one."""
    dtype = np.dtype(source.dtype)
    is_coarse = dtype.kind in "mM" and np.datetime_data(dtype)[0] != "ns"
    return is_coarse and type(source).__module__.startswith("xarray.")


def _is_exact(source: Any, getitem: Any) -> bool:
    if _has_foreign_decoder(source) or _may_refine_unit(source):
        return False
    is_plain = getitem is None or str(getattr(getitem, "__module__", "")).startswith("tessera.")
    return is_plain and type(unwrapped(source)).__module__.partition(".")[0] in EXACT_LIBRARIES


def _files_at_rest(source: Any) -> list[str]:
    """Return the local files of a source, or none if writes to their other variables are likely."""
    paths = file_locations(unwrapped(source))
    are_at_rest = all(os.path.isabs(x) and not _core.file_has_writer(os.fsencode(x)) for x in paths)
    return paths if are_at_rest else []


def chunks_for(source: Any, chunks: Chunks) -> tuple[tuple[int, ...], ...]:
    """Return the chunk sizes of an array of `source`. Automatic ones are multiples of its own."""
    own = units_of(source)
    previous = own if isinstance(own, tuple) else None
    return normalize_chunks(chunks, source.shape, dtype=source.dtype, previous_chunks=previous)


def read_lazily(
    source: Any, chunks: Chunks, lock: Any = False, getitem: Any = None, meta: Any = None
) -> Any:
    """Return an array whose tasks slice `source`."""
    sizes = chunks_for(source, chunks)
    reader = source, getitem, lock_of(lock)
    spans = tuple(range(sum(axis)) for axis in sizes)
    result = _type_of_chunks(*reader, meta), sizes
    if type(result[0]) is ChunkType:
        return _Slices(source, sizes, lock, getitem, result[0].meta).grids()[0].as_array()
    kernel = partial(_read, *reader, spans)
    is_file = getitem is None and type(source).__module__.partition(".")[0] in FILE_LIBRARIES
    if is_file and math.prod(source.shape) * np.dtype(source.dtype).itemsize > HELD_BYTES_MAX:
        vars(kernel).update(is_read_again=True, files=_files_at_rest(source))
    build = partial(apply, is_sliceable=True)
    if _is_exact(source, getitem):
        return build(kernel, [], [result])[0]
    return declared(build, kernel, [], [result], _Slices(source, sizes, lock, getitem))[0]
