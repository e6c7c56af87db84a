# SPDX-License-Identifier: Apache-2.0
"""Refuses the elements that an unfinished write covers, where another library reads them.

The rules are those of the engine, in engine/storage/zarr/zarr_doubt.h. In particular, the record of a
write that the opening process is running counts only if it was there when the array was opened, since
it may otherwise belong to the write that is reading.
"""

import contextlib
import contextvars
import copy
import json
import os
import time
import unicodedata
from collections.abc import Collection, Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._runtime import settings
from tessera._util import scoped, shared_files
from tessera._util.locations import is_zarr_array
from tessera.array._base.records import (
    UNFINISHED,
    VERSION,
    Objects,
    Record,
    objects_in,
    record_names,
)
from tessera.array._base.virtual_sources import require_sources

LISTINGS_MAX = 16  # that are requested at once
CLEAN_SECONDS = 1.0  # for so long, a folder on a server that had no records is not listed again
CLEAN_FOLDERS_MAX = 4096

_salvage = contextvars.ContextVar[bool | None]("salvage", default=None)
_clean_until: dict[str, float] = {}
# By the paths of files: what this process has added to their records, for writes that have not
# failed in place. Such a write may read the file through a handle that was opened before it.
own_doubts: dict[str, set[str]] = {}


def salvages() -> bool:
    """Whether an array that is opened now also reads the elements that are in doubt."""
    chosen = _salvage.get()
    return settings.flag("array.salvage", False) if chosen is None else chosen


def salvaging(choice: bool | None) -> contextlib.AbstractContextManager[None]:
    """Return a context in which the argument `salvage` of a call takes the place of the setting."""
    return contextlib.nullcontext() if choice is None else scoped.variable(_salvage, bool(choice))


def message_of(what: str, where: str) -> str:
    return (
        f"{what} has an unfinished write, which was interrupted or is still running. Write it "
        f"again, or read what is there with the option `salvage`; see {where}"
    )


def canonical_name(name: str) -> str:
    """Return the same text for all spellings of the path of a variable."""
    parts = (part for part in name.split("/") if part not in ("", "."))
    return unicodedata.normalize("NFC", "/".join(parts))


def _record_beside(path: str) -> str:
    folder, name = os.path.split(os.path.realpath(path))
    return f"{folder}/.{name}{UNFINISHED}"


def has_file_record(path: str) -> bool:
    return shared_files.exists(_record_beside(path))


def _doubt_beside(path: str, variable: str, ignored: Collection[str]) -> str | None:
    folder, name = os.path.split(where := _record_beside(path))
    with contextlib.suppress(OSError, ValueError, LookupError, TypeError):
        if (record := Objects(folder).record(name)) is None:
            return None
        covering = {"", canonical_name(variable)} & {*record["variables"]}
        if record["variables"] and covering <= {*ignored}:
            return None
    return message_of(path, where)


def doubt_of_file(path: str, variable: str = "") -> str | None:
    """Return why a variable of a file must not be opened, or None if it may."""
    return _doubt_beside(path, variable, ()) if has_file_record(path) and not salvages() else None


def require_still_finished(path: str, variable: str) -> None:
    """Raise if a variable that was opened earlier has come into doubt."""
    if has_file_record(path):
        own = own_doubts.get(os.path.realpath(path), ())
        if (doubt := _doubt_beside(path, variable, own)) is not None:
            raise ValueError(doubt)


def require_finished_file(path: str, variable: str = "") -> None:
    if (doubt := doubt_of_file(path, variable)) is not None:
        raise ValueError(doubt)


def explain_missing(objects: Objects | None) -> None:
    """Raise if an array or a group that cannot be opened has an unfinished write."""
    if objects is not None and record_names(objects):
        raise ValueError(message_of(objects.root, f"its folder {UNFINISHED}"))


class Opening(NamedTuple):
    """What held when an array of zarr-python was opened. It travels with the array's pickles."""

    records: frozenset[str] = frozenset()  # the names of those of the array and of its group
    salvages: bool = False
    process: int = 0  # the mark of the one that has opened it

    def __dask_tokenize__(self) -> tuple[Any, ...]:
        return sorted(self.records), self.salvages

    def may_own(self, name: str, record: Record) -> bool:
        is_ours = record.get("process") in (self.process, _core.process_mark())
        return is_ours and name not in self.records


def opening_of(array: Any) -> Opening | None:
    return getattr(array, "_tessera_opening", None)


def _holders(array: Any) -> Iterator[tuple[Objects, str | None]]:
    """Yield the folder of an array, and that of its group with the name of the array in it."""
    path = array.path.strip("/")
    if (own := objects_in(array.store, path)) is None:
        return
    if os.path.isabs(own.root):  # whose store may be the array itself
        yield Objects(own.root), None
        yield Objects(os.path.dirname(own.root)), os.path.basename(own.root)
        return
    yield own, None
    parent, _, name = path.rpartition("/")
    if name and (group := objects_in(array.store, parent)) is not None:
        yield group, name


def _is_on_server(objects: Objects) -> bool:
    return "://" in objects.root and not objects.root.startswith("memory://")


def forget_listings() -> None:
    """Let readers find the records of a write of this process at once."""
    _clean_until.clear()


def _listed(objects: Objects) -> list[str]:
    """Return the names of the records in a folder, and remember if a server has none."""
    until = time.monotonic() + CLEAN_SECONDS
    names = record_names(objects)
    if not names and _is_on_server(objects):
        if len(_clean_until) >= CLEAN_FOLDERS_MAX:
            _clean_until.clear()
        _clean_until[objects.root] = until
    return names


def _openings(arrays: Sequence[Any]) -> list[Opening | None]:
    """Return None for an array whose store cannot have records."""
    if salvages():
        return [Opening(salvages=True)] * len(arrays)
    holders = [[objects for objects, _ in _holders(array)] for array in arrays]
    folders = {objects.root: objects for some in holders for objects in some}
    if len(folders) > 2 and any(map(_is_on_server, folders.values())):
        from concurrent.futures import ThreadPoolExecutor

        with ThreadPoolExecutor(LISTINGS_MAX) as pool:
            listed = list(pool.map(_listed, folders.values()))
    else:
        listed = list(map(_listed, folders.values()))
    names = dict(zip(folders, listed, strict=True))
    blank = Opening(process=_core.process_mark())
    return [
        blank._replace(records=frozenset(x for one in some for x in names[one.root]))
        if some
        else None
        for some in holders
    ]


def note_opening(arrays: Sequence[Any]) -> None:
    """Give an `Opening` to each of some arrays of zarr-python, which nobody else may have."""
    for array, opening in zip(arrays, _openings(arrays), strict=True):
        vars(array)["_tessera_opening"] = opening


def _h5py_dataset(source: Any) -> Any:
    """Return the open dataset that an object of h5py is, or is a view of, or else None."""
    dataset = getattr(source, "_dset", source)
    return dataset if hasattr(type(dataset), "is_virtual") and dataset.id.valid else None


def opened(source: Any) -> Any:
    """Return what tasks slice in place of a user's `source`. Raise if all of it is in doubt."""
    library = type(source).__module__.partition(".")[0]
    if library == "h5py" and (dataset := _h5py_dataset(source)) is not None and dataset.name:
        require_finished_file(dataset.file.filename, dataset.name)
        if salvages():
            source = type(source)(source.id) if source is dataset else copy.copy(source)
            vars(source)["_tessera_opening"] = Opening(salvages=True)
    if library != "zarr" or not is_zarr_array(source) or not hasattr(source, "__dict__"):
        return source
    (opening,) = _openings([source])
    if opening is None:
        return source
    source = copy.copy(source)
    vars(source)["_tessera_opening"] = opening
    return source


def _inside(indices: Any, start: int, size: int) -> Any:
    if isinstance(indices, range):
        rising = indices if indices.step > 0 else indices[::-1]
        first = max(0, -((rising.start - start) // rising.step))
        return first < len(rising) and rising[first] < start + size
    return (indices >= start) & (indices < start + size)


class _Selection(NamedTuple):
    """The indices along each axis. Those of points are broadcast against each other."""

    indices: list[Any]
    has_points: bool

    def meets(self, starts: Sequence[int], sizes: Sequence[int]) -> bool:
        axes = [_inside(*one) for one in zip(self.indices, starts, sizes, strict=True)]
        if self.has_points:
            return bool(np.all(np.broadcast_arrays(*axes), axis=0).any())
        return all(map(np.any, axes))


def _selection(key: Sequence[Any], shape: Sequence[int], has_points: bool) -> _Selection:
    whole = [*key, *[slice(None)] * len(shape)]
    indices = [
        range(size)[one] if isinstance(one, slice) else np.where(one < 0, one + size, one)
        for one, size in zip(whole, shape, strict=False)
    ]
    return _Selection(indices, has_points and bool(shape))


def _dataset_covers(record: Record, name: str, array: Any, selection: _Selection) -> bool:
    variables = record.get("variables")
    if isinstance(variables, list):  # of a resumable append
        if name not in variables:
            return False
        documents = record["documents"]
        before = json.loads(documents.get(f"{name}/zarr.json") or documents[f"{name}/.zarray"])
        return any(
            selection.meets([size * (a == axis) for a in range(array.ndim)], array.shape)
            for axis, size in enumerate(before["shape"])
        )
    if not variables:
        # In a group that was there before, the variables of a resumable call have their own records.
        return record.get("is_new") is not False
    if (box := variables.get(name)) is None:
        return False
    dimensions = getattr(array.metadata, "dimension_names", None)
    dimensions = dimensions or array.attrs.get("_ARRAY_DIMENSIONS", ())
    order = sorted(range(array.ndim), key=lambda axis: dimensions[axis])
    places = [order.index(axis) for axis in range(array.ndim)]
    return selection.meets(*([box[field][at] for at in places] for field in ("start", "shape")))


def _covers(record: Record, name: str | None, array: Any, selection: _Selection) -> bool:
    """`name` is that of the array for a record of its group, and otherwise None."""
    if name is not None:
        return record["mode"] == "dataset" and _dataset_covers(record, name, array, selection)
    return selection.meets(record["start"], record["shape"])


def require_finished(array: Any, key: Sequence[Any], has_points: bool = False) -> None:
    """Raise if `key`, with a slice or integers for each axis, selects an element that is in doubt."""
    opening = opening_of(array) or Opening()
    for objects, variable in () if opening.salvages else _holders(array):
        is_clean = not opening.records and time.monotonic() < _clean_until.get(objects.root, 0)
        for name in () if is_clean else _listed(objects):
            if (content := objects.get(where := f"{UNFINISHED}/{name}")) is None:
                continue
            selection = _selection(key, array.shape, has_points)
            # A record that cannot be understood covers everything.
            with contextlib.suppress(ValueError, LookupError, TypeError, AttributeError):
                record = json.loads(content)
                if record["version"] == VERSION and (
                    opening.may_own(name, record)
                    or _is_staged(objects, where, record)
                    or not _covers(record, variable, array, selection)
                ):
                    continue
            what = f"{objects.root}/{variable}" if variable else objects.root
            raise ValueError(message_of(f"{what}: this part", f"{objects.root}/{where}"))


def _is_staged(objects: Objects, key: str, record: Record) -> bool:
    """On a server, the chunks of a replacement are copied over the old ones once all are stored."""
    written = f"{key.removesuffix('.json')}/written.json"
    is_new = record["mode"] in ("create", "replace")
    return is_new and not (_is_on_server(objects) and objects.get(written) is not None)


def require_finished_slice(source: Any, key: Sequence[Any]) -> None:
    """The same for any source of `from_array`. xarray's lazy arrays do it themselves."""
    library = type(source).__module__.partition(".")[0]
    if library == "zarr" and is_zarr_array(source):
        require_finished(source, key)
    elif library == "h5py" and (dataset := _h5py_dataset(source)) and not opening_of(source):
        if dataset.name:
            require_still_finished(dataset.file.filename, dataset.name)
        if dataset.is_virtual:
            require_sources(dataset, key)
