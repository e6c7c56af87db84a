# SPDX-License-Identifier: Apache-2.0
"""Finds where the variables of a local HDF5 or NetCDF file have their elements.

Bytes that are not found here are only copied needlessly, so any doubt leaves a variable out.
"""

import contextlib
import os
import struct
from importlib import import_module
from typing import Any

from tessera import _core
from tessera._runtime import sessions
from tessera.array._ops.io.entry import Entry, NativeDataset
from tessera.array._ops.io.unfinished import canonical_name

Range = tuple[int, int]  # the start and the end of some bytes

ENTRIES_MAX = 2**16  # links of HDF5 can form cycles
UNKNOWN_BYTES_MAX = 2**20  # these are copied faster than h5py finds them


def _located(dataset: NativeDataset, name: str) -> list[Range]:
    with contextlib.suppress(OSError, ValueError):
        words = _core.dataset_extents(sessions.current(), dataset.handle, os.fsencode(name))
        return list(struct.iter_unpack("QQ", words))
    return []


def _by_engine(path: str) -> dict[str, list[Range]]:
    dataset, names, found = NativeDataset(path, None), [""], dict[str, list[Range]]()
    for name in names:
        with contextlib.suppress(OSError, ValueError):
            # Locating a variable reads much less of the file than its entry does.
            if (ranges := _located(dataset, name)) or not (entry := Entry(dataset, name)).is_group:
                found.setdefault(canonical_name(name), []).extend(ranges)
            elif len(names) < ENTRIES_MAX:
                names += [f"{name}/{member}" for member in entry.members]
    return found


def _of_dataset(dataset: Any) -> list[Range]:
    ranges: list[Range] = []

    def add(chunk: Any) -> None:
        ranges.append((chunk.byte_offset, chunk.byte_offset + chunk.size))

    if dataset.chunks is not None:
        dataset.id.chunk_iter(add)
    elif (start := dataset.id.get_offset()) is not None:
        ranges.append((start, start + dataset.id.get_storage_size()))
    return ranges


def _by_h5py(path: str, names: list[str]) -> dict[str, list[Range]]:
    """The engine does not locate text, compound types, or chunks with filters that it lacks."""
    found = {}
    with (
        contextlib.suppress(ImportError, OSError),
        import_module("h5py").File(path, "r", locking=False) as file,
    ):
        for name in names if file.userblock_size == 0 else ():
            with contextlib.suppress(KeyError, AttributeError):  # it is missing, or no dataset
                if (dataset := file[name]).id.fileno == file.id.fileno:
                    found[name] = _of_dataset(dataset)
    return found


def extents_of(path: str) -> dict[str, list[Range]]:
    """Return the ranges of each variable by its canonical name."""
    found = _by_engine(path)
    known = sum(end - start for ranges in found.values() for start, end in ranges)
    others = [name for name, ranges in found.items() if not ranges]
    if others and os.path.getsize(path) - known > UNKNOWN_BYTES_MAX:
        found |= _by_h5py(path, others)
    return found
