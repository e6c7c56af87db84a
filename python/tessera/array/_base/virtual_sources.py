# SPDX-License-Identifier: Apache-2.0
"""Refuses the parts of a virtual dataset of h5py whose sources are missing.

HDF5 reads the fill value for them. engine/storage/hdf5/hdf5_virtual.c does the same with the HDF5
library of the engine, which may be too old for a file that h5py reads.
"""

import os
import weakref
from collections.abc import Iterator, Sequence
from importlib import import_module
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from tessera._util import shared_files

DEPTH_MAX = 8


class _Mappings(NamedTuple):
    sources: list[tuple[str, str]]  # the name of a file, and the path of a dataset in it
    firsts: NDArray[np.uint64]  # the first and the last index of each, along each axis
    lasts: NDArray[np.uint64]


_known = weakref.WeakKeyDictionary[Any, _Mappings]()


def _mappings_of(identifier: Any) -> _Mappings:
    """A name with "%b" stands for as many sources as there are, so none of them is missing."""
    creation, sources, bounds = identifier.get_create_plist(), [], []
    for number in range(creation.get_virtual_count()):
        names = creation.get_virtual_filename(number), creation.get_virtual_dsetname(number)
        box = creation.get_virtual_vspace(number).get_select_bounds()
        if box is not None and not any("%b" in name.replace("%%", "") for name in names):
            file, path = (name.replace("%%", "%") for name in names)
            sources.append((file, path))
            bounds.append(box)
    ends = np.array(bounds, np.uint64).reshape(len(bounds), 2, identifier.rank)
    return _Mappings(sources, ends[:, 0], ends[:, 1])


def _candidates(dataset: Any, name: str) -> Iterator[str]:
    """Yield the paths at which HDF5 looks for a source."""
    home = dataset.file.filename
    folder = os.path.dirname(os.path.abspath(home))
    if os.path.isabs(name):
        yield name
        name = os.path.basename(name)
    prefixes = os.environ.get("HDF5_VDS_PREFIX", "").split(":")
    prefixes.append(os.fsdecode(dataset.id.get_access_plist().get_virtual_prefix()))
    for prefix in filter(None, prefixes):
        yield os.path.join(prefix.replace("${ORIGIN}", folder), name)
    for place in folder, "", os.path.dirname(os.path.realpath(home)):
        yield os.path.join(place, name)


def _require_dataset(file: Any, path: str, depth: int) -> None:
    if (source := file.get(path)) is None or not hasattr(source, "is_virtual"):
        raise OSError(f"{file.filename} has no dataset {path!r}")
    if source.is_virtual:
        _require(source, _mappings_of(source.id).sources, depth + 1)


def _require(dataset: Any, sources: Sequence[tuple[str, str]], depth: int) -> None:
    if depth > DEPTH_MAX:
        raise OSError(f"they refer to each other in a circle, or more than {DEPTH_MAX} deep")
    for name, path in dict.fromkeys(sources):
        if name == ".":
            _require_dataset(dataset.file, path, depth)
            continue
        found = next(filter(shared_files.exists, _candidates(dataset, name)), None)
        if found is None:
            raise FileNotFoundError(f"{name} is missing")
        with import_module("h5py").File(found, "r") as file:
            _require_dataset(file, path, depth)


def require_sources(dataset: Any, key: Sequence[Any]) -> None:
    """Raise if `key`, with a slice or integers for each axis, needs a source that is missing."""
    mappings = _known.get(dataset) or _known.setdefault(dataset, _mappings_of(dataset.id))
    is_needed = np.ones(len(mappings.sources), bool)
    for axis, (one, size) in enumerate(zip(key, dataset.shape, strict=False)):
        if isinstance(one, slice):
            if not (indices := range(size)[one]):
                return
            low, high = sorted((indices[0], indices[-1]))
            is_needed &= (mappings.firsts[:, axis] <= high) & (mappings.lasts[:, axis] >= low)
    try:
        _require(dataset, [mappings.sources[number] for number in np.flatnonzero(is_needed)], 0)
    except OSError as error:
        raise OSError(
            f"{dataset.file.filename}, {dataset.name}: cannot read the sources of the virtual "
            f"dataset: {error}. To get fill values instead, use the setting `array.salvage`"
        ) from error
