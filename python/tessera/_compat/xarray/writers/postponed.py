# SPDX-License-Identifier: Apache-2.0
"""Writes of NetCDF variables that wait until xarray has defined and closed all files of a call.

xarray would compute the files of `save_mfdataset` one after the other, and repeat the work that they
share. It would also let the netCDF library compress the variables that are in memory.
"""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from tessera._compat.xarray.internals.engines import (
    FileVariable,
    close_store,
    file_variable,
    is_file_variable,
)
from tessera._graph.compute import compute
from tessera._graph.delayed import Delayed
from tessera._runtime.fast_paths import FastPath, require
from tessera._util import scoped
from tessera.array._ops.convert import from_array
from tessera.array._ops.io.drafting.drafts import is_draft

LOADED_BYTES_MIN = 2**20  # opening the file again costs as much as compressing a tenth of that
OPEN_FILES_MAX = 128  # as in xarray's cache, which serves any further files of a compute


class _Call:
    def __init__(self, together: Sequence[Any]) -> None:
        self.together = together
        self.writes: list[Delayed] = []
        self.loaded: dict[object, list[tuple[Any, Any]]] = {}  # sources and targets, by their files

    def finish(self) -> None:
        for first in range(0, len(self.writes), OPEN_FILES_MAX):
            compute(*self.writes[first : first + OPEN_FILES_MAX])
        for pairs in self.loaded.values():
            from tessera._compat.xarray.netcdf import store

            sources, targets = map(list, zip(*pairs, strict=True))
            try:  # the workers of a cluster would first have to receive the variables
                store(sources, targets, lock=False, compute=False).compute(scheduler="threads")
            finally:
                close_store(FileVariable(targets[0]).store)


_call = contextvars.ContextVar[_Call | None]("call", default=None)


@contextlib.contextmanager
def writing(options: Mapping[str, Any], together: Sequence[Any] = ()) -> Iterator[None]:
    """Return a context for a writer of xarray, at whose end the postponed writes run.

    The lazy variables of the paths in `together` may be computed in one plan.
    """
    if options.get("multifile"):  # it is a step of `save_mfdataset`
        yield
        return
    call = _Call(together)
    with scoped.variable(_call, call if options.get("compute", True) else None):
        yield
    call.finish()


def _join(call: _Call, path: str, write: Delayed, suits_engine: bool) -> bool:
    require(suits_engine, "xarray's engine writes a file")
    is_own = is_draft(path) and call.together.count(path) == 1
    require(is_own, "a file is written in place, or gets several datasets")
    call.writes.append(write)
    return True


def takes_lazy(path: str, write: Delayed, suits_engine: bool) -> bool:
    """Postpone the write of the lazy variables of a file, if it may share a plan with others."""
    if (call := _call.get()) is None or len(call.together) < 2:
        return False
    return bool(FastPath.WRITE_TOGETHER.choose(_join, call, path, write, suits_engine))


def _add_loaded(call: _Call, source: Any, target: Any, variable: FileVariable) -> bool:
    from tessera._compat.xarray.netcdf import require_suited

    require(variable.opened is not None, "the target is not a local path")
    require(source.dtype.kind in "iuf" and source.dtype.isnative, f"its dtype is {source.dtype}")
    require_suited(x := from_array(source, -1), variable)
    call.loaded.setdefault(variable.opened, []).append((x, target))
    return True


def takes_loaded(source: Any, target: Any) -> bool:
    """Postpone the write of a large variable in memory, if the engine can compress it."""
    call, is_large = _call.get(), type(source) is np.ndarray and source.nbytes >= LOADED_BYTES_MIN
    if call is None or not is_large or not is_file_variable(target):
        return False
    variable = file_variable(target)
    if variable is None or not variable.is_hdf5 or not variable.is_deflated():
        return False
    return bool(FastPath.WRITE_LOADED.attempt(_add_loaded, call, source, target, variable))
