# SPDX-License-Identifier: Apache-2.0
"""Lets the engine write the lazy variables of the NetCDF-4 files that xarray saves.

xarray's own engine defines the file, so its metadata is always what xarray would write. The file is
then closed and handed over. Variables that need xarray's engine, such as strings, are computed into
memory by the same plan, and written last. If they are large, that engine writes all variables.
"""

import contextlib
import functools
import itertools
import os
import sys
import weakref
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

import tessera.array  # noqa: F401 - before its modules
from tessera import _core
from tessera._compat.xarray.internals.engines import FileVariable, close_store, file_variable
from tessera._compat.xarray.internals.managers import is_shared
from tessera._compat.xarray.writers.dataset_write import current
from tessera._graph.collections import has_grid, is_expression
from tessera._graph.delayed import Delayed
from tessera._graph.layout.parts import in_parts
from tessera._graph.snapshots import Captured
from tessera._graph.sources import Sources
from tessera._graph.writes import deferred
from tessera._runtime import sessions
from tessera._runtime.fast_paths import DeclinedError, FastPath, engine_may_refuse, require
from tessera._util.warnings import warn_unknown
from tessera.array._base.chunks import is_unknown
from tessera.array._base.dtypes import has_native_order
from tessera.array._base.encoded import from_stored, stored
from tessera.array._ops.io import store as objects
from tessera.array._ops.io.destination import FETCH_BYTES, Destination
from tessera.array._ops.io.narrowing import cast_checked

OPTIONS = {"compute", "flush", "lock", "regions"}  # those that xarray passes
OPEN_FILES_MAX = 128  # as in xarray's cache, which serves any further files of a compute

Filler = Callable[[], contextlib.AbstractContextManager[None]]

_open_writes: weakref.WeakSet[FileWrite] = weakref.WeakSet()


class FileWrite(objects.ObjectWrite):
    """A write of whole variables of one file. `variables` is empty if the targets are not known."""

    fillers: Sequence[Filler] = ()  # of a deferred write: each provides the draft of a file
    _filling: object = None
    _rest: Sequence[tuple[Destination, list[Any]]] = ()  # for xarray's engine, with their elements
    _transactions: contextlib.ExitStack | None = None

    def __init__(
        self,
        arrays: Sequence[Any],
        variables: Sequence[FileVariable],
        lock: Any,
        regions: Sequence[Any],
    ) -> None:
        super().__init__([x.copy() for x in arrays], regions, lock)
        self.variables = variables
        self._suited = [_suits_engine(x, one) for x, one in zip(arrays, variables, strict=False)]
        rest = (x for x, is_suited in zip(arrays, self._suited, strict=False) if not is_suited)
        self.suits_engine = any(self._suited) and sum(x.nbytes for x in rest) <= FETCH_BYTES
        self.path = variables[0].opened.path if variables and variables[0].opened else None

    def deferred_to(self, targets: Sequence[Any]) -> Delayed:
        return deferred(self, *(Captured(target, by_reference=True) for target in targets))

    def with_arrays(self, change: Callable[[Any], Any]) -> objects.ObjectWrite:
        """The engine needs the dtype of the variable, so wider floats are rounded here."""
        made = super().with_arrays(change)
        arrays = list(made.arrays)
        for number in itertools.compress(itertools.count(), self._suited):
            x, dtype = arrays[number], self.arrays[number].dtype
            if x.dtype.kind == dtype.kind == "f":
                arrays[number] = cast_checked(x, dtype, "to_netcdf: a variable")
        made.arrays = arrays
        return made

    def _hand_over(self, read: Sources) -> None:
        require(self.suits_engine, "it has large variables that the engine does not write")
        require(not self._is_read(read), "the compute reads a variable that it writes")
        opened = self.variables[0].opened
        require(opened is not None, "the target is not a local path")
        assert opened is not None
        require(len(_open_writes) < OPEN_FILES_MAX, f"{OPEN_FILES_MAX} files are being written")
        require(not is_shared(opened), "another dataset or write refers to the file")
        close_store(self.variables[0].store)  # xarray opens it again if it is needed
        session = sessions.current()
        rows = list(zip(self.variables, self.destinations, self._suited, strict=True))
        try:
            with engine_may_refuse():  # xarray's engine either can do more, or fails too
                self._filling = _core.filling_open(session, os.fsencode(opened.path))
                self.streams = [
                    _core.filling_add(session, self._filling, variable.path_in_file, one.x)
                    for variable, one, is_suited in rows
                    if is_suited
                ]
        except DeclinedError:
            self._take_back()
            raise
        self._fetch_too([one for _, one, is_suited in rows if not is_suited])
        _open_writes.add(self)

    def _fetch_too(self, rest: Sequence[Destination]) -> None:
        """Let the plan compute these variables into memory. Grids are in no plan."""
        self._rest = []
        for one in rest:
            parts = [] if has_grid(one.x) else list(map(stored, one.parts))
            outs = [np.empty(x.shape, x.dtype) for x in parts]
            self.streams = [*self.streams, *zip(parts, outs, strict=True)]
            self._rest.append((one, outs))

    def _write_rest(self) -> None:
        for one, outs in self._rest:
            if not outs:
                one.fetch()
                continue
            wholes = [from_stored(out, x.dtype) for out, x in zip(outs, one.parts, strict=True)]
            for number in range(one.x.npartitions):
                one.write_here(number, [x[*one.part(number), ...] for x in wholes])

    def _take_back(self) -> None:
        self.streams, self._filling, self._rest = (), None, ()
        _open_writes.discard(self)

    def routes(self, read: Sources) -> list[str]:
        is_read = self._is_read(read)
        if self.suits_engine and not is_read:
            return ["compressed by the tasks, and appended to the file by this process"]
        is_staged = is_read or not sessions.is_embedded()
        route = "written by xarray's engine in this process"
        return [f"{route}, after it was persisted" if is_staged else route]

    def needs_staging(self, read: Sources) -> bool:
        self._transactions = contextlib.ExitStack()
        for filler in self.fillers:
            self._transactions.enter_context(filler())
        if any(self._suited):
            FastPath.WRITE_NETCDF.choose(self._hand_over, read)
        return not self.streams and super().needs_staging(read)

    def begin(self) -> Sequence[Any]:
        return [] if self.streams else super().begin()

    def commit(self) -> None:
        if self.streams:
            _core.filling_commit(sessions.current(), self._filling)
            self._write_rest()
        if self.fillers and self.variables:
            close_store(self.variables[0].store)
        if self._transactions is not None:
            self._transactions.close()

    def close(self) -> None:
        self._take_back()
        try:
            super().close()
        finally:
            if self._transactions is not None:
                self._transactions.__exit__(*sys.exc_info())


def require_suited(x: Any, variable: FileVariable) -> bool:
    """Decline unless the engine can write `x` into a variable."""
    require(variable.is_hdf5, "the format is NetCDF-3")
    is_plain = is_expression(x) and x.dtype.kind in "iuf" and has_native_order(x.dtype)
    require(
        is_plain and not x.dtype.metadata, f"{variable.name!r} is not an array of plain numbers"
    )
    require(variable.is_transparent(), "xarray's engine does not store the numbers as they are")
    return True


def _suits_engine(x: Any, variable: FileVariable) -> bool:
    return bool(FastPath.WRITE_NETCDF.choose(require_suited, x, variable))


def _whole_variables(targets: Any, regions: Any) -> list[FileVariable]:
    """Describe the targets if they are whole variables of one NetCDF file."""
    variables = [one for one in map(file_variable, targets) if one is not None]
    is_one_file = len(variables) == len(targets) and len({x.opened for x in variables}) == 1
    return variables if is_one_file and all(region is None for region in regions) else []


def file_write(
    sources: Any, targets: Any, options: dict[str, Any], has_drafts: bool = False
) -> FileWrite | None:
    """Return the write for the arguments of `store`, or None if it is an ordinary one."""
    if not isinstance(sources, (list, tuple)) or any(is_unknown(x.shape) for x in sources):
        return None
    regions = options.get("regions") or [None] * len(sources)
    variables = _whole_variables(targets, regions)
    if not has_drafts and not (variables and options.keys() <= OPTIONS):
        return None
    warn_unknown("to_netcdf", options, tuple(OPTIONS))
    for variable in variables:
        variable.use_stored_names()
    arrays = list(map(in_parts, sources))
    return FileWrite(arrays, variables, options.get("lock", True), regions)


@functools.wraps(objects.store, assigned=("__doc__",))
def store(sources: Any, targets: Any, *args: Any, **options: Any) -> Any:
    """`store` for xarray's writers, which pass the variables of one file or store at a time."""
    if not args and (dataset_write := current.get()) is not None:
        return dataset_write.store(sources, targets, **options)
    if args or (write := file_write(sources, targets, options)) is None:
        return objects.store(sources, targets, *args, **options)
    later = write.deferred_to(targets)
    return later.compute() if options.get("compute", True) else later
