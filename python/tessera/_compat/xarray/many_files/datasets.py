# SPDX-License-Identifier: Apache-2.0
"""The datasets that xarray would open for files of one kind."""

from collections.abc import Sequence
from typing import Any

import xarray

from tessera._compat.xarray.internals.datasets import dataset_like
from tessera._compat.xarray.many_files.kinds import Attributes, are_identical
from tessera._compat.xarray.many_files.request import Request
from tessera._compat.xarray.many_files.variables import VariableModel
from tessera._runtime.fast_paths import require


def require_alike(ours: Any, theirs: Any) -> None:
    """Compare two variables, including their values if those are not chunked."""
    is_alike = (
        type(ours) is type(theirs)
        and all(getattr(ours, key) == getattr(theirs, key) for key in ("dims", "dtype", "chunks"))
        and are_identical(ours.attrs, theirs.attrs)
        and are_identical(ours.encoding, theirs.encoding)
        and (ours.chunks is not None or ours.equals(theirs))
    )
    require(is_alike, f"xarray makes another variable along {ours.dims}")


def indexed(name: str, values: Any) -> tuple[Any, Any]:
    """Return the default index of some labels, and their variable."""
    variable = xarray.Variable((name,), values)
    index = xarray.indexes.PandasIndex.from_variables({name: variable}, options={})
    return index, index.create_variables({name: variable})[name]


class DatasetModel:
    """Built from the first of `files`. It fails unless it then gives xarray's dataset for the last."""

    def __init__(self, request: Request, files: Sequence[int]) -> None:
        self.files, self._headers = files, request.headers
        with request.open_plain(files[0]) as first:
            self._attributes = Attributes(self._group(files[0]), first.attrs)
            self.variables = {
                name: VariableModel(request, files, name, variable)
                for name, variable in first.variables.items()
            }
        self._indexes: dict[tuple[str, int], tuple[Any, Any]] = {}
        with request.open(files[-1]) as self.example:
            self._verify(self.dataset(files[-1]))

    def _group(self, index: int) -> Any:
        return self._headers.groups[index]

    def _verify(self, made: Any) -> None:
        require(are_identical(made.attrs, self.example.attrs), "xarray shows other attributes")
        require(are_identical(made.encoding, self.example.encoding), "xarray has another encoding")
        for name, variable in made.variables.items():
            require_alike(variable, self.example.variables[name])
        for name, index in made.xindexes.items():
            theirs = self.example.xindexes[name]
            is_alike = type(index) is type(theirs) and index.equals(theirs)
            is_alike = is_alike and type(index.index) is type(theirs.index)
            require(is_alike, f"xarray makes another index for {name!r}")

    def _indexed(self, name: str, index: int) -> tuple[Any, Any]:
        values = self.variables[name].values(index)
        if (key := (name, id(values))) not in self._indexes:
            self._indexes[key] = indexed(name, values)
        return self._indexes[key]

    def dataset(self, index: int) -> Any:
        """Return what `open_dataset` would for one of the files."""
        variables, indexes = {}, {}
        for name in self.example.variables:
            model = self.variables[name]
            if name in self.example.xindexes:
                indexes[name], labels = self._indexed(name, index)
                variable = labels.copy(deep=False)
            else:
                variable = xarray.Variable(model.dims, model.data(index))
            variable.attrs, variable.encoding = model.attrs(index), model.encoding(index)
            variables[name] = variable
        made = dataset_like(self.example, variables, indexes)
        made.attrs = self._attributes.of(self._group(index))
        made.encoding = {
            key: self._headers.paths[index] if key == "source" else set(value)
            for key, value in self.example.encoding.items()
        }
        return made
