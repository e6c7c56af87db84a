# SPDX-License-Identifier: Apache-2.0
"""The transaction of xarray's `to_zarr`.

Each group gets a record before it changes. While xarray defines the variables, no element is written,
so a refused call can be undone. A later failure is undone too if the call has only added to a group.
Otherwise the record stays. zarr_overwrite.py replaces a group.
"""

from __future__ import annotations

import contextlib
import inspect
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from importlib import import_module
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._compat.xarray.chunking.stores import with_storable_chunks
from tessera._compat.xarray.writers.dataset_write import DatasetWrite, current
from tessera._compat.xarray.writers.sources import check_sources
from tessera._compat.xarray.writers.zarr_folders import Folder
from tessera._graph.writes import carrying
from tessera._runtime import settings
from tessera._util import scoped
from tessera._util.locations import store_locations
from tessera._util.thresholds import threshold
from tessera.array._base.records import objects_in
from tessera.array._ops.io import unfinished
from tessera.array._ops.io.replacing.replacement import wait_for_requests
from tessera.array._ops.io.store import store as store_arrays
from tessera.array._ops.io.unfinished import Box, Unfinished

if TYPE_CHECKING:
    from tessera._compat.xarray.resume.call import Call

# of the encoded variables that wait while further groups are defined
LOADED_BYTES_MAX = threshold(2**26)
COMPARED_ELEMENTS_MAX = 2**22  # of a variable in memory with several axes


def _stored_sizes(array: Any) -> dict[str, int]:
    names = getattr(array.metadata, "dimension_names", None)
    return dict(zip(names or array.attrs.get("_ARRAY_DIMENSIONS", ()), array.shape, strict=False))


def _box_of(store: Any, variable: Any, stored: Mapping[str, int]) -> Box:
    """Return the indices that xarray is going to write, for the dimensions in sorted order."""
    box = []
    for dim in sorted(variable.dims, key=str):
        start = stored.get(dim, 0) if dim == store._append_dim else 0
        if dim in (store._write_region or ()):
            start = store._write_region[dim].indices(stored.get(dim, 0))[0]
        box.append(range(start, start + variable.sizes[dim]))
    return box


def _has_already(target: Any, region: Any, source: Any) -> bool:
    """xarray writes the labels again with each variable, which must not put them in doubt."""
    if np.ndim(source) > 1 and np.size(source) > COMPARED_ELEMENTS_MAX:
        return False
    with contextlib.suppress(Exception):  # a damaged chunk is what the write may have to repair
        return np.array_equal(target[region or ...], source, target.dtype.kind == "f")
    return False


class _Group:
    """A group before xarray defines some variables in it, and what the call changes."""

    def __init__(self, store: Any, variables: Mapping[str, Any], is_new: bool) -> None:
        self.node, self.is_new = store.zarr_group, is_new
        self.members = set(store.members)
        self._attrs, self._is_region = dict(self.node.attrs), store._write_region is not None
        arrays = dict(store.arrays())
        self._added = [name for name in variables if name not in self.members]
        self._lengthened: dict[str, tuple[tuple[int, ...], int]] = {}  # old shapes, added lengths
        self.boxes: dict[str, Box] = {}
        self.rewritten = {  # the variables that exist, and get elements from memory
            name
            for name, variable in variables.items()
            if name in arrays and variable.chunks is None and store._append_dim not in variable.dims
        }
        for name, variable in variables.items():
            if name in arrays and store._append_dim in variable.dims:
                added = variable.sizes[store._append_dim]
                self._lengthened[name] = tuple(arrays[name].shape), added
            elif name in arrays and store._mode == "a-" and store._append_dim is not None:
                continue
            sizes = _stored_sizes(arrays[name]) if name in arrays else {}
            self.boxes[name] = _box_of(store, variable, sizes)

    def expect(self, children: Iterable[str]) -> None:
        """Note the groups that the call is going to write below this one."""
        self._added += [name for name in children if name not in self.members]

    def paths_of_overwritten(self) -> set[str]:
        """Return the arrays in which the call replaces elements that others may have written."""
        kept = () if self._is_region else (*self._added, *self._lengthened)
        return {f"{self.node.path}/{name}".lstrip("/") for name in self.boxes if name not in kept}

    def shorten(self) -> bool:
        """Undo an append. Return false if another writer has resized an array meanwhile."""
        is_undone = True
        for name, (shape, added) in self._lengthened.items():
            array = self.node[name]
            if sum(array.shape) == sum(shape) + added:
                array.resize(shape)
                unfinished.remove_beyond(array, shape)
            else:
                is_undone = is_undone and tuple(array.shape) == shape
        return is_undone

    def remove_additions(self) -> None:
        for name in self._added:
            if name in self.node:
                del self.node[name]
            elif self.is_new and (objects := objects_in(self.node.store, self.node.path)):
                objects.remove_tree(name)  # the folder of a member that has no document yet
        if dict(self.node.attrs) != self._attrs:
            self.node.attrs.put(self._attrs)


class ZarrDatasetWrite(DatasetWrite):
    """A call of `to_zarr` on a dataset or a tree."""

    def __init__(self, given: Mapping[str, Any]) -> None:
        super().__init__(given)
        self.resumable: Call | None = None  # it has records of its own, and is never undone
        self._appends = given.get("append_dim") is not None
        self._folder: Folder | None = None  # of the outermost group
        self._groups: list[_Group] = []
        self._records: dict[str, Unfinished] = {}  # by the paths of the groups
        self._boxes: dict[str, Mapping[str, Box]] = {}  # that the call writes, likewise
        self._has_lazy_variables = False
        self._is_carried = False  # by the result of a deferred call
        self._loaded: list[tuple[Any, Any, Any]] = []  # sources, targets and regions that wait
        self._filled: set[str] | None = None  # the arrays whose elements may have changed
        self._consolidates = False
        data = next(iter(given.values()))
        self._children = list(data.children) if hasattr(type(data), "children") else []

    def _run(self, writer: Callable[..., Any], given: dict[str, Any]) -> Any:
        import_module(f"{__package__}.zarr_files")  # only now, since it imports zarr-python
        name, data = next(iter(given.items()))
        if given.get("mode") == "w":
            stores = [x for x in (given.get("store"), given.get("chunk_store")) if x is not None]
            targets = [x for one in stores for x in store_locations(one, given.get("group") or "")]
            check_sources("to_zarr", [data], targets, is_emptied=True)
        given = given | {name: with_storable_chunks(data, given)}
        # zarr-python notices the records when it lists a group.
        warnings.filterwarnings("ignore", r"Object at \.tessera-unfinished is not recognized")
        return self._call(writer, given)

    def _call(self, writer: Callable[..., Any], given: dict[str, Any]) -> Any:
        with self._ending():
            if not settings.resumes_writes():
                return writer(**given)
            from tessera._compat.xarray.resume.call import Call

            self.resumable = Call(writer, inspect.signature(writer).bind(**given))
            return self.resumable.run()

    @contextlib.contextmanager
    def _ending(self) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            try:
                wait_for_requests()
                self._undo()
            except Exception as failure:  # which must not hide the failure of the write
                error.add_note(f"The store may be incomplete, since restoring it failed: {failure}")
            raise
        else:
            self._end_records(is_complete=not self.is_deferred)
        finally:
            self._folder, self._groups, self._loaded, self.resumable = None, [], [], None

    def open_group(self, opener: Callable[..., Any], options: dict[str, Any]) -> Any:
        """Let xarray open the outermost group, which it may have to create."""
        if self._folder is None and not self._groups:
            self._folder = Folder.of(options)
            if self._folder is not None and self._folder.prepare(options["mode"]):
                options = options | {"mode": "a"}
        opened = opener(**options)
        if self.resumable is not None:
            self._begin_filling([])
            self.resumable.note_group()
            if self._folder is not None:
                self._folder.hand_over()
        return opened

    def _is_new(self, path: str) -> bool:
        if not self._groups:
            return self._folder is not None and self._folder.is_new
        parent, _, name = path.rpartition("/")
        return any(x.node.path == parent and name not in x.members for x in self._groups)

    def define(self, store: Any, variables: Mapping[str, Any]) -> None:
        """Record what xarray's `store` is about to change in its group."""
        if self.resumable is not None:
            return
        if sum(getattr(x, "nbytes", 0) for x, _, _ in self._loaded) > LOADED_BYTES_MAX:
            self._write_loaded()
        group = _Group(store, variables, self._is_new(store.zarr_group.path))
        if not self._groups and self._folder is not None and self._folder.record is not None:
            self._records[group.node.path] = self._folder.record
        elif (objects := objects_in(group.node.store, group.node.path)) is not None:
            self._records[group.node.path] = Unfinished(objects, group.boxes)
        group.expect(() if self._groups else self._children)
        self._groups.append(group)
        self._boxes[group.node.path] = group.boxes
        self._consolidates = store._consolidate_on_close
        if (record := self._records.get(group.node.path)) is not None:
            record.spare(group.rewritten)
            record.begin(group.boxes)

    def takes_loaded(self, source: Any, target: Any, region: Any) -> bool:
        if self.resumable is None:
            self._loaded.append((source, target, region))
        return self.resumable is None

    def _begin_filling(self, targets: Sequence[Any]) -> None:
        self._filled = {*(self._filled or ()), *(target.path for target in targets)}

    def _write_loaded(self) -> None:
        self._begin_filling([])
        while self._loaded:
            source, target, region = self._loaded.pop(0)
            parent, _, name = target.path.rpartition("/")
            record = self._records.get(parent)
            if record is None or name not in record.spared:
                self._begin_filling([target])
            elif not _has_already(target, region, source):
                record.spared.discard(name)
                record.begin()
                self._begin_filling([target])
            target[region or ...] = source
            if record is not None:
                record.note_written(name, target, region)

    def fill(self, writer: Any, sync: Callable[[], Any], options: Mapping[str, Any]) -> Any:
        """Write the elements. xarray's `sync` writes the lazy variables that `writer` has."""
        if self.resumable is not None:
            with scoped.variable(current, None):
                return self.resumable.store(writer, options) if writer.sources else sync()
        self._has_lazy_variables = bool(writer.sources)
        # The variables in memory come last, since they may replace labels, which cannot be undone.
        if self.is_deferred or all(group.is_new for group in self._groups):
            self._write_loaded()
        self._begin_filling([] if self.is_deferred else writer.targets)
        made = sync()
        self._write_loaded()
        return made

    def store(self, sources: Sequence[Any], targets: Sequence[Any], **options: Any) -> Any:
        with scoped.variable(current, None):  # the user's functions may write datasets too
            try:
                made = store_arrays(sources, targets, **options)
            except BaseException:
                # The arrays that this write has begun to change have records of their own.
                self._filled = (self._filled or set()) - {target.path for target in targets}
                raise
        self._is_carried = self.is_deferred
        return carrying(made, self) if self.is_deferred else made

    def _undo(self) -> None:
        folder, groups, filled = self._folder, self._groups[::-1], self._filled
        try:
            # A new store keeps what has been computed, since there is no old data to return to.
            if folder is not None and folder.is_new and filled is not None:
                return
            is_undone = all([group.shorten() for group in groups])
            if is_undone and not any(x.paths_of_overwritten() & (filled or set()) for x in groups):
                self._remove_additions(groups)
            elif self._appends:
                self._consolidate()
        finally:
            self.abort()
            if folder is not None:
                folder.close()

    def _consolidate(self) -> None:
        if self._consolidates:
            node = self._groups[0].node
            zarr_format = node.metadata.zarr_format
            import_module("zarr").consolidate_metadata(node.store, zarr_format=zarr_format)

    def _remove_additions(self, groups: Sequence[_Group]) -> None:
        for group in groups:
            group.remove_additions()
            if group.is_new and group is not groups[-1]:
                self._records.pop(group.node.path, None)
                del groups[-1].node[group.node.path.removeprefix(groups[-1].node.path).lstrip("/")]
        if groups and not groups[-1].is_new:
            self._consolidate()
        for record in self._records.values():
            record.withdraw()
        if self._folder is not None:
            self._folder.remove_if_unused()

    def begin(self) -> None:
        for record in self._records.values():
            record.begin()

    def commit(self) -> None:
        self._end_records(is_complete=True)

    def _end_records(self, *, is_complete: bool) -> None:
        """A deferred call has not written its lazy variables, so it repairs no earlier write."""
        for record in self._records.values():
            if is_complete:
                record.commit()
            else:
                record.withdraw()

    def abort(self) -> None:
        for record in self._records.values():
            record.abort()
