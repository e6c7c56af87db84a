# SPDX-License-Identifier: Apache-2.0
"""Files of one kind that follow each other along one dimension, with one source for each variable.

xarray combines the first two files, which decides the attributes, the errors and the warnings, and
which variables are concatenated. Those are then extended to all files. The other variables must be
ones that the further files cannot change.
"""

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import xarray

import tessera.array as da
from tessera._compat.xarray.internals.datasets import dataset_like
from tessera._compat.xarray.many_files.datasets import DatasetModel, indexed, require_alike
from tessera._compat.xarray.many_files.variables import VariableModel
from tessera._runtime.fast_paths import declining, require


def _varying_indexes(model: DatasetModel) -> list[str]:
    first, *others = model.files
    return [
        name
        for name, variable in model.variables.items()
        if name in model.example.xindexes
        and any(variable.values(index) is not variable.values(first) for index in others)
    ]


def _in_order(model: DatasetModel, dim: str) -> list[int]:
    """Sort the files as `combine_by_coords` does, if their labels increase throughout."""
    values = model.variables[dim].values
    with declining(f"comparing the labels of {dim!r}", TypeError):  # as for two calendars
        files = sorted(model.files, key=lambda index: values(index)[0])
        labels = np.concatenate([values(index) for index in files])
        require((labels[:-1] < labels[1:]).all(), f"the labels of {dim!r} do not increase")
    return files


class _Extension:
    """Concatenates the variables of some files along `dim`, as `xarray.concat` does."""

    def __init__(self, model: DatasetModel, dim: str) -> None:
        self._dim = dim
        self._measure = next((x for x in model.variables.values() if dim in x.dims), None)

    def _length(self, index: int) -> int:
        if self._measure is None:
            return 1
        axis: int = self._measure.dims.index(self._dim)
        return self._measure.shape(index)[axis]

    def data(self, variable: VariableModel, files: Sequence[int], has_index: bool) -> Any:
        if self._dim in variable.dims:
            axis = variable.dims.index(self._dim)
            if has_index:
                return np.concatenate([variable.values(index) for index in files])
            if variable.decoding is None:
                return da.concatenate([variable.data(index) for index in files], axis)
            return variable.joined(files, axis)
        repeats = [self._length(index) for index in files]
        if not variable.dims:
            return np.repeat(np.stack([variable.values(index) for index in files]), repeats)
        variable.require_numbers()
        return variable.joined(files, 0, repeats)


def open_series(
    model: DatasetModel,
    concat_dim: str | None,
    compares: bool,
    combine: Callable[[Sequence[int]], Any],
) -> Any:
    """Return what `combine` would make of all the model's files, or decline.

    Without `concat_dim`, the files are ordered by their labels. If `combine` `compares`, it checks
    that the variables which it does not concatenate are equal.
    """
    varying = _varying_indexes(model)
    is_series = len(varying) == 1 if concat_dim is None else set(varying) <= {concat_dim}
    require(is_series, f"the files differ in the labels of {varying}")
    dim = varying[0] if concat_dim is None else concat_dim
    files = _in_order(model, dim) if concat_dim is None else model.files
    start, extension = combine(files[:2]), _Extension(model, dim)
    require(start.variables.keys() == model.variables.keys(), "combining changes the variables")
    variables, indexes = dict(start.variables), dict(start.xindexes)
    for name, variable in model.variables.items():
        theirs, has_index = start.variables[name], name in start.xindexes
        if dim not in theirs.dims:
            is_constant = len(set(map(variable.shape, files))) == 1 and (
                has_index or not compares or variable.is_constant(files)
            )
            require(is_constant, f"the files may differ in {name!r}, which is not concatenated")
            continue
        for some in files[:2], files:
            data = extension.data(variable, some, has_index)
            if has_index:
                indexes[name], made = indexed(name, data)
            else:
                made = xarray.Variable(theirs.dims, data)
            made.attrs, made.encoding = theirs.attrs, theirs.encoding
            if some is not files:
                is_in_order = variable.dims in (theirs.dims, theirs.dims[1:])
                require(is_in_order, f"combining changes the dimensions of {name!r}")
                require_alike(made, theirs)
            variables[name] = made
    series = dataset_like(start, variables, indexes)
    series.attrs, series.encoding = start.attrs, start.encoding
    return series
