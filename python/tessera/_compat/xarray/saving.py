# SPDX-License-Identifier: Apache-2.0
"""Makes xarray save lazy variables to a draft of the NetCDF file, so that a failure changes nothing.

A deferred write has two kinds of transactions. The call defines the variables, as it does with Dask,
and each compute fills them. xarray's handles refer to the draft throughout, and are closed between.
"""

from __future__ import annotations

import contextlib
import contextvars
import functools
import os
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from tessera._compat.xarray.internals import managers
from tessera._compat.xarray.many_files.locks import unlock_file
from tessera._graph.collections import lazy_variables, variables_of
from tessera._graph.sources import Sources
from tessera._util.warnings import warn
from tessera.array._ops.io.drafting.drafts import UNKNOWN_SIZE, Draft, Size, begin, draft_of
from tessera.array._ops.io.entry import Entry, NativeDataset

INCOMPLETE = "_incomplete"  # ends the name of a variable that a failed write has left
COMPRESSION_KEYS = ("zlib", "compression", "szip", "zstd", "bzip2", "blosc")

# While xarray prepares a deferred write: its files, by the names of their drafts.
deferred_files = contextvars.ContextVar[dict[str, "SavedFile"]]("deferred_files")


class SavedFile:
    """A file that one call of xarray writes. An append has the paths of its variables in `changes`."""

    def __init__(self, draft: Draft, changes: list[str] | None) -> None:
        self.draft, self.changes = draft, changes

    @contextlib.contextmanager
    def transaction(
        self, *, keeps_contents: bool = True, size: Size = UNKNOWN_SIZE
    ) -> Iterator[str]:
        """Readers of the file are closed, since they would lock it and then miss the changes."""
        if keeps_contents:
            managers.close_readers(self.draft.path)
            unlock_file(self.draft.path)
        with self.draft.writing(
            keeps_contents=keeps_contents, changes=self.changes, size=size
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


def _paths_of_variables(dataset: Any, group: str | None) -> list[str]:
    if hasattr(type(dataset), "subtree"):
        nodes = [(node.path if node is not dataset else "", node) for node in dataset.subtree]
    else:
        nodes = [("", dataset)]
    return [f"{group or ''}/{path}/{name}" for path, node in nodes for name in node.variables]


def _warn_of_leftovers(path: str, variables: Sequence[str]) -> None:
    """Warn if the file has what a failed write has left of a variable that is now appended."""
    with contextlib.suppress(OSError, ValueError, KeyError):  # the file or the group may be new
        file = NativeDataset(path, None)
        members = functools.cache(lambda group: set(Entry(file, group.strip("/"))))
        for group, _, name in (f"{one}{INCOMPLETE}".rpartition("/") for one in variables):
            if name in members(group) and f"{group}/{name}" not in variables:
                warn(
                    f"to_netcdf: the file keeps the variable {name!r}, which a failed write has "
                    "left, because NetCDF cannot delete it; pass it to drop_variables on opening"
                )


def _size_of(dataset: Any, options: dict[str, Any]) -> Size:
    """Estimate the size of the file. An encoding in the call may do anything that makes it smaller."""
    total, is_compressed = 0, bool(options.get("encoding"))
    for x in variables_of(dataset):
        dtype = x.encoding.get("dtype")
        total += x.size * dtype.itemsize if isinstance(dtype, np.dtype) else x.nbytes
        is_compressed = is_compressed or any(map(x.encoding.get, COMPRESSION_KEYS))
    return Size(total, is_compressed)


def _may_read(datasets: Sequence[Any], path: str) -> bool:
    """Whether a variable may come from the file, also through one of xarray's own lazy arrays."""
    lazy = [x._data for one in datasets for x in lazy_variables(one)]
    unloaded = (x for one in datasets for x in variables_of(one) if not x._in_memory)
    sources = (x.encoding.get("source") for x in unloaded if x.chunks is None)
    return Sources(lazy).may_include_path(path) or any(
        isinstance(source, str) and os.path.realpath(source) == path for source in sources
    )


def _draft_for(target: Any, size: int) -> Draft | None:
    name = os.fspath(target) if isinstance(target, os.PathLike) else target
    if not isinstance(name, str) or "://" in name or name.endswith(".gz"):
        return None
    return draft_of(os.path.abspath(os.path.expanduser(name)), size)  # as xarray resolves ".."


@contextlib.contextmanager
def drafted(
    datasets: Sequence[Any], targets: Sequence[Any], groups: Sequence[Any], options: dict[str, Any]
) -> Iterator[list[Any]]:
    """Yield the targets to which a writer of xarray with these `options` should save instead."""
    mode, is_deferred = options.get("mode", "w"), not options.get("compute", True)
    is_ours = (
        mode in ("w", "a") and not options.get("multifile") and any(map(lazy_variables, datasets))
    )
    if is_ours and is_deferred:  # only our own deferred writes know how to fill a draft
        chunked = (x for one in datasets for x in variables_of(one) if x.chunks is not None)
        is_ours = all(map(lazy_variables, chunked)) and managers.are_tracked()
    if not is_ours:
        for unused in filter(None, (_draft_for(target, 0) for target in targets)):
            unused.remove_abandoned()
        yield list(targets)
        return
    size = sum(x.nbytes for one in datasets for x in variables_of(one))
    files, chosen = dict[str, SavedFile](), list(targets)
    with contextlib.ExitStack() as stack:
        for index, (dataset, group) in enumerate(zip(datasets, groups, strict=True)):
            if (draft := _draft_for(targets[index], size)) is None:
                continue
            file = files.get(draft.name) or SavedFile(draft, [] if mode == "a" else None)
            if file.changes is not None:
                file.changes += _paths_of_variables(dataset, group)
            writing = file.transaction(keeps_contents=mode == "a", size=_size_of(dataset, options))
            if name := begin(stack, writing, functools.partial(_may_read, datasets, draft.path)):
                chosen[index], files[name] = name, file
            if file.changes is not None:  # only now, or it could lock another thread's append out
                _warn_of_leftovers(draft.path, _paths_of_variables(dataset, group))
        if is_deferred:
            stack.callback(deferred_files.reset, deferred_files.set(files))
        yield chosen
