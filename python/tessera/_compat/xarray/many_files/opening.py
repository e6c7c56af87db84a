# SPDX-License-Identifier: Apache-2.0
"""Chooses how `open_mfdataset` gets its result: as a series, from our datasets, or from xarray's.

xarray's own function runs in every case. Whatever is declined here is left to it, so it also reports
every error.
"""

import inspect
import os
from collections import defaultdict
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from typing import Any

import xarray

from tessera._compat.patches import with_globals, with_module
from tessera._compat.xarray import parallel
from tessera._compat.xarray.headers_ahead import HeadersAhead
from tessera._compat.xarray.internals.datasets import absolute_paths, can_be_modelled
from tessera._compat.xarray.many_files.datasets import DatasetModel
from tessera._compat.xarray.many_files.held import Holder
from tessera._compat.xarray.many_files.kinds import Kinds
from tessera._compat.xarray.many_files.request import Request
from tessera._compat.xarray.many_files.series import open_series
from tessera._runtime.fast_paths import FastPath, declining, require
from tessera._util.thresholds import threshold
from tessera._util.urls import split_url

FILES_MIN = threshold(6)  # of one kind; a model costs about as much as opening four
ENGINES = (None, "netcdf4", "h5netcdf")
SIMILAR = FastPath.OPEN_SIMILAR_FILES
OF_COMBINING = ("compat", "data_vars", "coords", "join", "combine_attrs")


def _flattened(paths: Any) -> list[Any]:
    return [x for one in paths for x in _flattened(one)] if isinstance(paths, list) else [paths]


def _local_paths(given: dict[str, Any]) -> list[str]:
    """Return the paths as xarray will pass them to `open_dataset`, or decline unless all are local."""
    paths, engine = given["paths"], given.get("engine")
    is_pattern = isinstance(paths, str) and not split_url(paths).scheme
    require(engine in ENGINES, f"the engine is {engine!r}")
    require(can_be_modelled(), "this release of xarray has other internals")
    require(is_pattern or isinstance(paths, (list, tuple)), "the paths are not local")
    with declining("xarray", Exception):
        given["paths"] = absolute_paths(paths)
    found = _flattened(given["paths"])
    require(all(isinstance(x, str) and os.path.isabs(x) for x in found), "the paths are not local")
    return found


class _Opening:
    def __init__(self, usual: Callable[..., Any], call: inspect.BoundArguments) -> None:
        self._usual, self._call, self._given = usual, call, call.arguments
        self._holder, self._paths = Holder(), list[str]()
        self._models: list[DatasetModel] = []
        self._files: dict[str, tuple[DatasetModel, int]] = {}
        engine, options = self._given.get("engine"), self._given.get("kwargs", {})
        self._ahead = HeadersAhead(self._given["paths"], engine, options)

    def find_models(self) -> bool:
        """Return whether there is a model for any of the files."""
        self._paths = _local_paths(self._given)
        require(len(self._paths) >= FILES_MIN, f"there are fewer than {FILES_MIN} files")
        options = {"engine": self._given.get("engine"), "chunks": self._given.get("chunks") or {}}
        options |= self._given.get("kwargs", {})
        request = Request(self._paths, options, self._holder)
        kinds, files = Kinds(), defaultdict[Hashable, list[int]](list)
        for index, group in enumerate(request.headers.groups):
            files[kinds.of_file(group, request.headers.members[index])].append(index)
        common = [some for kind, some in files.items() if kind and len(some) >= FILES_MIN]
        require(common, f"no {FILES_MIN} files are of one kind that the engine can read")
        models = (SIMILAR.attempt(DatasetModel, request, some) for some in common)
        self._models = list(filter(None, models))
        self._files = {self._paths[i]: (model, i) for model in self._models for i in model.files}
        self._holder.hold(list(self._files), self._given.get("engine"))
        return bool(self._models)

    def _open_dataset(self, path: Any) -> Any:
        model, index = self._files.get(path, (None, 0)) if isinstance(path, str) else (None, 0)
        if model is None or (made := SIMILAR.attempt(model.dataset, index)) is None:
            return None
        made.set_close(self._holder.release)
        return made

    def _open_now(self, path: Any, **options: Any) -> Any:
        made = self._open_dataset(path)
        if made is not None:
            return made
        with self._ahead.opening(path):
            return xarray.open_dataset(path, **options)

    def combine(self, **changed: Any) -> Any:
        """Call xarray's function, with our datasets where we have them."""
        call = inspect.BoundArguments(self._call.signature, self._given | changed)
        usual = with_globals(self._usual, open_dataset=self._open_now)
        if call.arguments.get("parallel"):
            # xarray can skip a bad file only if it opens the files in turn.
            call.arguments["parallel"] = call.arguments.get("errors", "raise") == "raise"
            usual = with_module(usual, "dask", parallel.Dask(self._open_now, self._open_dataset))
        return usual(*call.args, **call.kwargs)

    def _combine_some(self, files: Sequence[int]) -> Any:
        with declining("xarray", Exception):
            return self.combine(paths=[self._paths[index] for index in files], parallel=False)

    def _concat_dim(self) -> str | None:
        dims = self._given.get("concat_dim")
        if self._given.get("combine", "by_coords") == "by_coords":
            names = [frozenset(model.example.data_vars) for model in self._models]
            require(dims is None, "concat_dim is given with combine='by_coords'")
            require(len(set(names)) == len(names), "files of several kinds have the same variables")
            return None
        dims = dims if isinstance(dims, (list, tuple)) else [dims]
        require(len(dims) == 1 and isinstance(dims[0], str), "concat_dim is not a single name")
        require(len(self._models) == 1, "the files are of several kinds")
        return str(dims[0])

    def series(self) -> Any:
        """Return the result without a dataset for each file, or decline."""
        given = self._given
        require(self._paths == given["paths"], "the paths are in nested lists")
        require(len(self._files) == len(self._paths), "a file is repeated, or is unlike the others")
        for name in "preprocess", "attrs_file":
            require(given.get(name) is None, f"{name} is given")
        is_first_enough = given.get("combine_attrs", "override") in ("override", "drop")
        require(is_first_enough, "combine_attrs needs the attributes of every file")
        require(given.get("compat") != "identical", "compat needs the attributes of every file")
        compares = given.get("compat") != "override"
        one = partial(open_series, concat_dim=self._concat_dim(), compares=compares)
        parts = [one(model, combine=self._combine_some) for model in self._models]
        options = {name: given[name] for name in OF_COMBINING if name in given}
        made = parts[0]
        if len(parts) > 1:  # each has other variables
            with declining("xarray", Exception):
                made = xarray.combine_by_coords(parts, **{"combine_attrs": "override"} | options)
        made.set_close(self._holder.release)
        return made


def open_files(usual: Callable[..., Any], call: inspect.BoundArguments) -> Any:
    """Return what xarray's `open_mfdataset`, which is `usual`, would for a call."""
    opening = _Opening(usual, call)
    has_models = SIMILAR.attempt(opening.find_models)
    made = FastPath.OPEN_SERIES.attempt(opening.series) if has_models else None
    return opening.combine() if made is None else made
