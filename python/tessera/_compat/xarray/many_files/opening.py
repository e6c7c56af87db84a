# SPDX-License-Identifier: Apache-2.0
"""Chooses how `open_mfdataset` gets its result: as a series, from our datasets, or from xarray's.

xarray's own function runs in every case. Whatever fails here is left to it, so it also reports every
error.
"""

from __future__ import annotations

import inspect
import os
from collections import defaultdict
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from typing import Any, TypeVar

import xarray

from tessera._compat.patches import with_globals, with_module
from tessera._compat.xarray import parallel
from tessera._compat.xarray.internals.datasets import absolute_paths, can_be_modelled
from tessera._compat.xarray.many_files.datasets import DatasetModel
from tessera._compat.xarray.many_files.held import Holder
from tessera._compat.xarray.many_files.kinds import Kinds, require
from tessera._compat.xarray.many_files.request import Request
from tessera._compat.xarray.many_files.series import open_series
from tessera._compat.xarray.rasters_ahead import RastersAhead

FILES_MIN = 6  # of one kind; a model costs about as much as opening four
ENGINES = (None, "netcdf4", "h5netcdf")
OF_COMBINING = ("compat", "data_vars", "coords", "join", "combine_attrs")

T = TypeVar("T")


def _attempt(make: Callable[..., T], *args: Any) -> T | None:
    try:
        return make(*args)
    except Exception:  # xarray has the last word on unlike files, damage and bad arguments
        return None


def _flattened(paths: Any) -> list[Any]:
    return [x for one in paths for x in _flattened(one)] if isinstance(paths, list) else [paths]


def _local_paths(given: dict[str, Any]) -> list[str]:
    """Return the paths as xarray will pass them to `open_dataset`, or none unless all are local."""
    paths = given["paths"]
    is_pattern = isinstance(paths, str) and "://" not in paths
    if given.get("engine") not in ENGINES or not can_be_modelled():
        return []
    if not is_pattern and not isinstance(paths, (list, tuple)):
        return []
    given["paths"] = absolute_paths(paths)
    found = _flattened(given["paths"])
    return found if all(isinstance(x, str) and os.path.isabs(x) for x in found) else []


class _Opening:
    def __init__(self, usual: Callable[..., Any], call: inspect.BoundArguments) -> None:
        self._usual, self._call, self._given = usual, call, call.arguments
        self._holder, self._paths = Holder(), _attempt(_local_paths, call.arguments) or []
        self._models: list[DatasetModel] = []
        self._files: dict[str, tuple[DatasetModel, int]] = {}
        self._rasters = RastersAhead(self._given["paths"], self._given.get("engine"))

    def find_models(self) -> None:
        if len(self._paths) < FILES_MIN:
            return
        options = {"engine": self._given.get("engine"), "chunks": self._given.get("chunks") or {}}
        options |= self._given.get("kwargs", {})
        is_preprocessed = self._given.get("preprocess") is not None
        request = Request(self._paths, options, self._holder, is_preprocessed=is_preprocessed)
        kinds, files = Kinds(), defaultdict[Hashable, list[int]](list)
        for index, group in enumerate(request.headers.groups):
            files[kinds.of_file(group, request.headers.members[index])].append(index)
        common = [some for kind, some in files.items() if kind and len(some) >= FILES_MIN]
        self._models = list(filter(None, (_attempt(DatasetModel, request, x) for x in common)))
        self._files = {self._paths[i]: (model, i) for model in self._models for i in model.files}
        self._holder.hold(list(self._files), self._given.get("engine"))

    def _open_dataset(self, path: Any) -> Any:
        model, index = self._files.get(path, (None, 0)) if isinstance(path, str) else (None, 0)
        if model is None or (made := _attempt(model.dataset, index)) is None:
            return None
        made.set_close(self._holder.release)
        return made

    def _open_now(self, path: Any, **options: Any) -> Any:
        made = self._open_dataset(path)
        if made is not None:
            return made
        with self._rasters.opening(path):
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
        return self.combine(paths=[self._paths[index] for index in files], parallel=False)

    def _concat_dim(self) -> str | None:
        dims = self._given.get("concat_dim")
        if self._given.get("combine", "by_coords") == "by_coords":
            names = [frozenset(model.example.data_vars) for model in self._models]
            require(dims is None and len(set(names)) == len(names))
            return None
        (dim,) = dims if isinstance(dims, (list, tuple)) else [dims]
        require(isinstance(dim, str) and len(self._models) == 1)
        return str(dim)

    def series(self) -> Any:
        """Return the result without a dataset for each file, or raise."""
        given = self._given
        require(self._models and self._paths == given["paths"])
        require(len(self._files) == len(self._paths))
        require(given.get("preprocess") is None and given.get("attrs_file") is None)
        # Otherwise the attributes of all files matter.
        require(given.get("combine_attrs", "override") in ("override", "drop"))
        require(given.get("compat") != "identical")
        compares = given.get("compat") != "override"
        one = partial(open_series, concat_dim=self._concat_dim(), compares=compares)
        parts = [one(model, combine=self._combine_some) for model in self._models]
        options = {name: given[name] for name in OF_COMBINING if name in given}
        made = parts[0]
        if len(parts) > 1:  # each has other variables
            made = xarray.combine_by_coords(parts, **{"combine_attrs": "override"} | options)
        made.set_close(self._holder.release)
        return made


def open_files(usual: Callable[..., Any], call: inspect.BoundArguments) -> Any:
    """Return what xarray's `open_mfdataset`, which is `usual`, would for a call."""
    opening = _Opening(usual, call)
    _attempt(opening.find_models)
    made = _attempt(opening.series)
    return opening.combine() if made is None else made
