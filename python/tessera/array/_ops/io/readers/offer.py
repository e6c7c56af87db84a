# SPDX-License-Identifier: Apache-2.0
"""The list of readers. Every object of another library that becomes an array is offered to it.

That holds however the object arrives: by `from_array`, `from_zarr` or `open_store`, or inside a
variable of xarray. A source that no reader takes is sliced by Python tasks.
"""

from collections.abc import Iterable
from typing import Any

from tessera._runtime.fast_paths import FastPath
from tessera._util import versions
from tessera.array._base.chunks import Chunks
from tessera.array._ops.io.readers import hdf5, tiff, zarr_arrays
from tessera.array._ops.io.readers.reader import Reader, Reading

# The first that accepts a source gets it.
READERS = (
    Reader(FastPath.READ_TIFF, tiff.is_store_array, tiff.read_store_array),
    Reader(FastPath.READ_REFERENCES, zarr_arrays.has_table, zarr_arrays.read_table),
    Reader(FastPath.READ_ZARR, zarr_arrays.is_array, zarr_arrays.read_store),
    Reader(FastPath.READ_HDF5, hdf5.is_dataset, hdf5.read_dataset),
)


def offer(source: Any, chunks: Chunks, readers: Iterable[Reader] = READERS) -> Reading | None:
    """Return how the engine reads `source`, or None if its library has to.

    The engine prefers `chunks`, but the caller must still rechunk the result.
    """
    versions.require_library_of(source)
    reader = next((one for one in readers if one.accepts(source)), None)
    return None if reader is None else reader.path.attempt(reader.read, source, chunks)
