# SPDX-License-Identifier: Apache-2.0
"""The transaction of xarray's `to_netcdf` and `save_mfdataset`.

xarray saves lazy variables to a draft of each file, so that a failure changes nothing. Its handles
refer to the draft throughout, and are closed between the attempts. A file that is written in place,
or whose variables a deferred write has yet to fill, has a record beside it instead.
"""

import contextlib
import functools
import itertools
import os
import shutil
import tempfile
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from tessera._compat.xarray import netcdf
from tessera._compat.xarray.internals import managers
from tessera._compat.xarray.internals.engines import (
    FileVariable,
    close_store,
    file_variable,
    is_file_variable,
)
from tessera._compat.xarray.many_files.locks import unlock_file
from tessera._compat.xarray.writers.dataset_write import DatasetWrite, current
from tessera._compat.xarray.writers.sources import check_sources
from tessera._graph.collections import is_expression, lazy_variables, variables_of
from tessera._graph.compute import compute, persist_now
from tessera._graph.delayed import Delayed
from tessera._graph.writes import carrying
from tessera._runtime.fast_paths import FastPath, require
from tessera._util import policy, scoped
from tessera._util.file_version import FileVersion, version_of
from tessera._util.locations import file_locations
from tessera._util.thresholds import threshold
from tessera._util.urls import split_url
from tessera._util.warnings import warn
from tessera.array._ops.convert import from_array
from tessera.array._ops.io.drafting import drafts
from tessera.array._ops.io.drafting.drafts import Draft
from tessera.array._ops.io.entry import Entry, NativeDataset
from tessera.array._ops.io.unfinished import WHOLE, UnfinishedFile, canonical_name

INCOMPLETE = "_incomplete"  # ends the name of a variable that a failed write has left
# opening the file again costs as much as compressing a tenth of that
LOADED_BYTES_MIN = threshold(2**20)
# A new group is small if it has at most so many bytes, and at most this share of those of its file.
SMALL_BYTES, SMALL_SHARE = 2**22, 1 / 16
SMALL_FILE_BYTES = threshold(2**16)  # a draft of such a file costs less than writing a group twice
SPARE_BYTES = 2**26  # that the disk must have for a write in place


def _has_member(file: NativeDataset, path: str) -> bool:
    """Whether a file has a group or a variable, or may have it."""
    parts = [part for part in path.split("/") if part]
    try:
        return all(x in Entry(file, "/".join(parts[:i])) for i, x in enumerate(parts))
    except OSError, ValueError:
        return True


def _close_readers(path: str) -> None:
    """They would lock the file, and then miss the changes."""
    managers.close_readers(path)
    unlock_file(path)


def _free_name(variable: FileVariable) -> str:
    stem, taken = f"{variable.name}{INCOMPLETE}", variable.names_in_group()
    names = itertools.chain([stem], (f"{stem}_{number}" for number in itertools.count(2)))
    return next(name for name in names if name not in taken)


def _paths_of(names: Mapping[FileVariable, str]) -> list[str]:
    """Return the paths that variables have under other names."""
    return [f"{one.path_in_file.rpartition('/')[0]}/{name}" for one, name in names.items()]


class _File:
    """A file of the call. An append has the paths of its variables in `changes`.

    The variables that a deferred write has added read as fill values. If filling them fails, they
    are renamed for the sake of other readers, because NetCDF cannot delete a variable.
    """

    def __init__(self, draft: Draft, changes: list[str] | None) -> None:
        self.draft, self.changes = draft, changes
        self.pending: list[str] = []  # the variables that a deferred write has yet to fill

    @property
    def record(self) -> UnfinishedFile:
        return UnfinishedFile(self.draft.path)

    @contextlib.contextmanager
    def writing(self, *, keeps_contents: bool = True, only_defines: bool = False) -> Iterator[str]:
        """Take part in the transaction of the draft, and yield its path."""
        if keeps_contents:
            _close_readers(self.draft.path)
        with self.draft.writing(
            keeps_contents=keeps_contents, changes=self.changes, only_defines=only_defines
        ) as name:
            try:
                yield name
            except BaseException:
                with contextlib.suppress(Exception):  # closing fails too if the disk is full
                    managers.close_writers(name)
                raise
            managers.close_writers(name)
            if keeps_contents:
                managers.close_readers(self.draft.path)

    def note_saved(self, error: BaseException | None) -> None:
        """End the record of an earlier write, as far as the published draft has made up for it."""
        if error is None:
            self.record.remove([WHOLE] if self.changes is None else self.changes, but=self.pending)
            self._forget_leftovers({*(self.changes or ())} - {*self.pending})

    def _forget_leftovers(self, variables: Collection[str]) -> None:
        """A leftover cannot be deleted, and must not keep a repaired file from being loaded."""
        stems = tuple(f"{canonical_name(name)}{INCOMPLETE}" for name in variables)
        self.record.remove([name for name in self.record.variables() if name.startswith(stems)])

    def warn_of_leftovers(self, variables: Sequence[str]) -> None:
        """Warn if the file has what a failed write has left of a variable that is now appended."""
        with contextlib.suppress(OSError, ValueError, KeyError):  # the file or group may be new
            file = NativeDataset(self.draft.path, None)
            members = functools.cache(lambda group: set(Entry(file, group.strip("/"))))
            for group, _, name in (f"{one}{INCOMPLETE}".rpartition("/") for one in variables):
                if name in members(group) and f"{group}/{name}" not in variables:
                    warn(
                        f"to_netcdf: the file keeps the variable {name!r}, which a failed write has "
                        "left, because NetCDF cannot delete it; pass it to drop_variables on opening"
                    )

    def filler(self, variables: Sequence[FileVariable]) -> netcdf.Filler:
        """Return the context for each attempt to fill variables, whose definition is in the draft."""
        self.pending += [one.path_in_file for one in variables]
        added = self.record.add(self.pending)
        if self.changes is not None and os.path.exists(self.draft.path):
            before = NativeDataset(self.draft.path, None)
            variables = [one for one in variables if not _has_member(before, one.path_in_file)]
        self.draft.observe(
            functools.partial(self._end_defining, added, version_of(self.draft.path))
        )
        return functools.partial(self._filling, list(variables), {})

    def _end_defining(
        self, added: set[str], before: FileVersion | None, error: BaseException | None
    ) -> None:
        """An interrupt may arrive when the definition has been published already."""
        if error is not None and version_of(self.draft.path) == before:
            self.record.remove(added)

    @contextlib.contextmanager
    def _filling(self, own: list[FileVariable], names: dict[FileVariable, str]) -> Iterator[None]:
        """`names` are those that the variables have in the published file after a failure."""
        with self.writing():
            self.draft.observe(functools.partial(self._end_filling, own, names))
            for variable, name in names.items():
                variable.rename(name, variable.name)
            yield

    def _end_filling(
        self, own: list[FileVariable], names: dict[FileVariable, str], error: BaseException | None
    ) -> None:
        if error is None:
            self.record.remove([*(self.changes or ()), *self.pending, *_paths_of(names)])
            self._forget_leftovers(self.pending)
            self.pending = []
            own.clear()
            names.clear()
            return
        try:
            if own and not names and not self.draft.is_held:
                names.update(self._rename(own))
        except Exception as failure:  # which must not hide the failure of the write
            kept = [one.name for one in own]
            error.add_note(f"The variables {kept} have no values, but keep their names: {failure}")
        for variable, name in names.items():
            error.add_note(
                f"The variable {variable.name!r} has been renamed to {name!r} in the file."
            )

    def _rename(self, variables: Sequence[FileVariable]) -> dict[FileVariable, str]:
        names = {}
        with self.writing():
            for variable in variables:
                names[variable] = _free_name(variable)
                variable.rename(variable.name, names[variable])
            self.record.add(_paths_of(names))
        return names


def _paths_of_variables(dataset: Any, group: str | None) -> list[str]:
    if hasattr(type(dataset), "subtree"):
        nodes = [(node.path if node is not dataset else "", node) for node in dataset.subtree]
    else:
        nodes = [("", dataset)]
    return [f"{group or ''}/{path}/{name}" for path, node in nodes for name in node.variables]


def _draft_for(target: Any, size: int) -> Draft | None:
    name = os.fspath(target) if isinstance(target, os.PathLike) else target
    if not isinstance(name, str) or split_url(name).scheme or name.endswith(".gz"):
        return None
    path = os.path.abspath(os.path.expanduser(name))  # as xarray resolves ".."
    return drafts.draft_of(path, size)


def _groups_of(dataset: Any, group: str | None) -> list[str]:
    """Return the outermost groups in which a dataset or a tree changes anything."""
    if group or not hasattr(type(dataset), "subtree"):
        return [group or ""]
    return [""] if dataset.variables or dataset.attrs else list(dataset.children)


def _is_small_new_group(dataset: Any, path: str, group: str | None) -> bool:
    """Whether a draft, which has the metadata of all groups, would cost far more than the group."""
    groups, variables = _groups_of(dataset, group), list(variables_of(dataset))
    if not all(name and name.isascii() for name in groups) or not os.path.exists(path):
        return False
    size = os.path.getsize(path)
    return (
        size > SMALL_FILE_BYTES
        and sum(x.nbytes for x in variables) <= min(SMALL_BYTES, size * SMALL_SHARE)
        and all(is_expression(x._data) for x in variables if x.chunks is not None)
        and shutil.disk_usage(path).free > SPARE_BYTES
        and not any(_has_group(path, name) for name in groups)
    )


def _has_group(path: str, group: str) -> bool:
    try:
        return _has_member(NativeDataset(path, None), group)
    except OSError, ValueError:  # it is locked or damaged, which a draft reports
        return True


def _persisted(dataset: Any) -> Any:
    made = dataset.copy(deep=False)
    variables = list(lazy_variables(made))
    with scoped.variable(current, None):
        for variable, x in zip(variables, persist_now(*(x._data for x in variables)), strict=True):
            variable._data = x
    return made


class NetcdfDatasetWrite(DatasetWrite):
    """A call of `to_netcdf` on a dataset or a tree, or of `save_mfdataset`.

    Some variables wait until xarray has defined and closed all files. xarray would compute the files
    of `save_mfdataset` one after the other, and repeat the work that they share. It would also let
    the netCDF library compress the variables that are in memory.
    """

    def __init__(self, given: Mapping[str, Any]) -> None:
        super().__init__(given)
        self._mode = given.get("mode", "w")
        self._files: dict[str, _File] = {}  # by the names of their drafts
        self._targets: list[Any] = []  # that xarray is given
        self._lazy: list[Delayed] = []
        self._loaded: dict[object, list[tuple[Any, Any]]] = {}  # sources and targets, by files

    def _run(self, writer: Callable[..., Any], given: dict[str, Any]) -> Any:
        first, second = itertools.islice(given, 2)
        are_many = second == "paths"
        datasets, targets = (list(given[x]) if are_many else [given[x]] for x in (first, second))
        groups = given.get("groups") if are_many else [given.get("group")]
        groups = [None] * len(datasets) if groups is None else groups
        locations = [location for target in targets for location in file_locations(target)]
        name = "save_mfdataset" if are_many else "to_netcdf"
        check_sources(name, datasets, locations, is_emptied=self._mode != "a")

        def call(datasets: Sequence[Any], targets: Sequence[Any]) -> Any:
            self._targets = list(targets)
            chosen = (datasets, targets) if are_many else (datasets[0], targets[0])
            made = writer(**given | dict(zip((first, second), chosen, strict=True)))
            self._write_waiting()
            return made

        with contextlib.ExitStack() as stack:
            size = sum(x.nbytes for one in datasets for x in variables_of(one))
            uses_drafts = self._uses_drafts(datasets)
            only_adds = self._mode == "a" and not self.is_deferred and len(datasets) == 1
            for index, (dataset, group) in enumerate(zip(datasets, groups, strict=True)):
                if (draft := _draft_for(targets[index], size if uses_drafts else 0)) is None:
                    continue
                changes = _paths_of_variables(dataset, group) if self._mode == "a" else None
                if not uses_drafts:
                    draft.remove_abandoned()
                elif only_adds and _is_small_new_group(dataset, draft.path, group):
                    datasets = [_persisted(dataset)]
                    with tempfile.TemporaryDirectory() as folder:  # xarray may refuse the group
                        call(datasets, [f"{folder}/{os.path.basename(draft.path)}"])
                    stack.enter_context(draft.lock)
                    _close_readers(draft.target)
                elif self._begin_draft(stack, draft, changes, dataset):
                    targets[index] = draft.name
                    continue
                draft.release()
                record = UnfinishedFile(draft.path)
                stack.enter_context(record.in_place([WHOLE] if changes is None else changes))
            return call(datasets, targets)

    def _uses_drafts(self, datasets: Sequence[Any]) -> bool:
        if self._mode not in ("w", "a"):
            return False
        if self._mode == "a" and not any(map(lazy_variables, datasets)):
            return False  # it would have to copy the file
        # Only our own deferred writes know how to fill a draft.
        chunked = (x for one in datasets for x in variables_of(one) if x.chunks is not None)
        return not self.is_deferred or (
            all(map(lazy_variables, chunked)) and managers.are_tracked()
        )

    def _begin_draft(
        self,
        stack: contextlib.ExitStack,
        draft: Draft,
        changes: list[str] | None,
        dataset: Any,
    ) -> bool:
        """Return false if the file has to be written in place."""
        file = self._files.get(draft.name) or _File(draft, None if changes is None else [])
        if file.changes is not None:
            file.changes += changes or ()
        only_defines = self.is_deferred and any(True for _ in lazy_variables(dataset))
        writing = file.writing(keeps_contents=changes is not None, only_defines=only_defines)
        if drafts.begin(stack, writing):
            self._files[draft.name] = file
            if not self.is_deferred or changes is None:
                draft.observe(file.note_saved)
        if changes is not None:  # only now, or it could lock another thread's append out
            file.warn_of_leftovers(changes)
        return draft.name in self._files

    def _add_loaded(self, source: Any, target: Any, variable: FileVariable) -> bool:
        require(variable.opened is not None, "the target is not a local path")
        is_plain = source.dtype.kind in "iuf" and source.dtype.isnative
        require(is_plain, f"its dtype is {source.dtype}")
        netcdf.require_suited(x := from_array(source, -1, copy=False), variable)
        self._loaded.setdefault(variable.opened, []).append((x, target))
        return True

    def takes_loaded(self, source: Any, target: Any, region: Any) -> bool:
        """The netCDF library would compress a large variable on one thread."""
        is_large = type(source) is np.ndarray and source.nbytes >= LOADED_BYTES_MIN
        if not policy.passes_for_dask or self.is_deferred or region or not is_large:
            return False
        variable = file_variable(target) if is_file_variable(target) else None
        if variable is None or not variable.is_hdf5 or not variable.is_deflated():
            return False
        return bool(FastPath.WRITE_LOADED.attempt(self._add_loaded, source, target, variable))

    def _add_lazy(self, path: str, write: Delayed, suits_engine: bool) -> bool:
        require(suits_engine, "xarray's engine writes a file")
        is_own = path in self._files and self._targets.count(path) == 1
        require(is_own, "a file is written in place, or gets several datasets")
        self._lazy.append(write)
        return True

    def store(self, sources: Sequence[Any], targets: Sequence[Any], **options: Any) -> Any:
        has_drafts = self.is_deferred and bool(self._files)
        with scoped.variable(current, None):  # the user's functions may write datasets too
            if (write := netcdf.file_write(sources, targets, options, has_drafts)) is None:
                return netcdf.store(sources, targets, **options)
            later, path = write.deferred_to(targets), write.path
            if self.is_deferred:
                files = [x for name, x in self._files.items() if path in (name, None)]
                write.fillers = [file.filler(write.variables) for file in files]
                return carrying(later, self)
            if path is None or len(self._targets) < 2:
                return later.compute()
            waits = FastPath.WRITE_TOGETHER.choose(self._add_lazy, path, later, write.suits_engine)
            return None if waits else later.compute()

    def _write_waiting(self) -> None:
        lazy, loaded, self._lazy, self._loaded = self._lazy, self._loaded, [], {}
        with scoped.variable(current, None):
            for first in range(0, len(lazy), netcdf.OPEN_FILES_MAX):
                compute(*lazy[first : first + netcdf.OPEN_FILES_MAX])
            for pairs in loaded.values():
                sources, targets = map(list, zip(*pairs, strict=True))
                try:  # the workers of a cluster would first have to receive the variables
                    later = netcdf.store(sources, targets, lock=False, compute=False)
                    later.compute(scheduler="threads")
                finally:
                    close_store(FileVariable(targets[0]).store)

    def begin(self) -> None:
        for file in self._files.values():
            file.record.add(file.pending)
