# SPDX-License-Identifier: Apache-2.0
"""Datasets of h5py in files that are open only for reading, read by the engine."""

from __future__ import annotations

import io
import math
from functools import partial
from typing import TYPE_CHECKING, Any

from tessera._runtime.fast_paths import engine_may_refuse, require
from tessera._util import shared_files
from tessera._util.file_version import version_of
from tessera._util.thresholds import threshold
from tessera.array._functions.rereading import Condition, Rereading, files_change
from tessera.array._ops.convert import as_opened
from tessera.array._ops.io.entry import Entry, NativeDataset
from tessera.array._ops.io.file_systems import Place, class_of, place_of
from tessera.array._ops.io.readers.reader import Reading, array_like, require_numbers

if TYPE_CHECKING:
    from tessera.array._base.chunks import Chunks

# h5py reads a smaller dataset in less time than the engine needs to open its file again.
DATASET_BYTES_MIN = threshold(2**20)
FILES_OF_FSSPEC = (
    ("fsspec", "HTTPFile"),
    ("fsspec", "LocalFileOpener"),
    ("gcsfs", "GCSFile"),
    ("s3fs", "S3File"),
)


def place_of_file(file: Any) -> Place:
    """Return where the engine finds an open file of Python or of fsspec, or decline."""
    if type(file) is io.BufferedReader and isinstance(file.name, str):
        is_there = not file.closed and version_of(file.name) == version_of(file.fileno())
        require(is_there, "its file is closed, or is no longer at its path")
        return Place(shared_files.absolute(file.name), {})
    is_plain = class_of(file) in FILES_OF_FSSPEC and file.mode == "rb"
    require(is_plain, f"it is read from an object of the class {type(file).__name__}")
    if class_of(file)[1] == "LocalFileOpener" and not file.compression:
        return place_of_file(file.f)
    has_choices = getattr(file, "compression", None) or getattr(file, "version_id", None)
    require(not has_choices, "its file is compressed as a whole, or is opened by its version")
    require(class_of(file)[1] != "HTTPFile" or not file.kwargs, "its requests have options")
    place = place_of(file.fs, file.path)
    place.require_reachable()
    return place


def condition_for(place: Place) -> Condition | None:
    """Return the condition under which the engine can no longer read a file."""
    return files_change([place.location]) if place.is_local else place.becomes_unreachable()


def is_dataset(source: Any) -> bool:
    return class_of(source) == ("h5py", "Dataset")


def read_dataset(source: Any, chunks: Chunks) -> Reading:
    require(source.id.valid and source.name, "its file is closed, or it has no name")
    require_numbers(source)
    is_large = math.prod(source.shape or ()) * source.dtype.itemsize >= DATASET_BYTES_MIN
    require(is_large, "it is smaller than 1 MiB")
    file = source.file
    require(file.mode == "r" and not file.swmr_mode, "its file is open for writing, or for SWMR")
    require(file.driver == "sec2", f"its file has the driver {file.driver!r}")
    require(not source.is_virtual and not source.external, "its elements are in other files")
    path = shared_files.absolute(file.filename)
    rereading = Rereading(files_change([path]), partial(as_opened, source))
    with engine_may_refuse():
        entry = Entry(NativeDataset(path, None), source.name)
    is_there = version_of(path) == version_of(file.id.get_vfd_handle())
    require(is_there, "its file is no longer at its path")
    return Reading(array_like(entry, source, chunks), rereading)
