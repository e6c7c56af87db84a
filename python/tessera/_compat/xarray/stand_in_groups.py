# SPDX-License-Identifier: Apache-2.0
"""Stand-ins for a GroupBy of xarray, on which xarray's own methods visit only one group.

xarray applies a function to each group, joins the results, and then labels, orders, unstacks and
reindexes them. A stand-in runs all of that code, but supplies the data of all groups at once.
"""

import copy
import functools
from collections.abc import Callable, Hashable, Mapping
from typing import Any

import xarray

import tessera.array as da
from tessera._compat.releases import internal
from tessera._runtime.fast_paths import require

DATA = "<the array>"  # the name of the variable of a DataArray

ensure_1d = internal("xarray.core.groupby:_ensure_1d")


def data_variables(obj: Any) -> dict[Hashable, Any]:
    """Return the variables of a Dataset that are not coordinates, or that of a DataArray."""
    if isinstance(obj, xarray.DataArray):
        return {DATA: obj.variable}
    return {name: obj.variables[name] for name in obj.data_vars}


def _as_dataset(change: Callable[[Any], Any], obj: Any) -> Any:
    if isinstance(obj, xarray.DataArray):
        return change(obj.to_dataset(name=DATA))[DATA].rename(obj.name)
    return change(obj)


class _StandIn:
    """Has the attributes of the GroupBy `real`, except that its only group is `members`."""

    def __init__(self, real: Any, members: slice) -> None:
        self.real = real
        self.encoded = copy.copy(real.encoded)
        self.encoded.group_indices = (members,)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.real, name)


class _OfScan(_StandIn):
    """Its group is the whole object, so the result is in order."""

    def _infer_concat_args(self, example: Any) -> tuple[Hashable, None]:
        require(self._group_dim in example.dims, "no variable keeps the grouped dimension")
        return self._group_dim, None


class _OfReduction(_StandIn):
    """Its group is one element, whose result is replaced after xarray has joined it."""

    def __init__(self, real: Any, members: slice) -> None:
        super().__init__(real, members)
        self.encoded.coords = xarray.Coordinates()
        (self._result_dim,) = real.encoded.unique_coord.dims
        self._results: Mapping[Hashable, Any] = {}
        self._finish: Callable[[Any], Any] = lambda variable: variable
        self.is_filled = False
        if real._by_chunked:  # xarray has not stacked the dimensions of such labels
            codes, obj = real.encoded.codes, real._original_obj
            along = [name for name, one in obj.coords.items() if set(one.dims) & set(codes.dims)]
            corner = dict.fromkeys(codes.dims if codes.ndim > 1 else (), slice(1))
            self.group1d, self._obj, self._stacked_dim, self._inserted_dims = ensure_1d(
                codes.isel(corner), obj.drop_vars(along).isel(corner, missing_dims="ignore")
            )
            self._group_dim, self._by_chunked = self.group1d.dims[0], False

    def supply(self, results: Mapping[Hashable, Any], finish: Callable[[Any], Any]) -> None:
        """Set the results of the grouped variables, and a function to apply to the other ones.

        xarray gets placeholders for the former, because it would compute the mean of times.
        """

        def hidden(ds: Any) -> Any:
            made = ds.copy(deep=False)
            for variable in map(made.variables.get, results):
                variable._data = da.zeros(variable.shape, chunks=-1)
            return made

        self._results, self._finish, self._obj = results, finish, _as_dataset(hidden, self._obj)

    def _for_all_groups(self, name: Hashable, example: Any) -> Any:
        if name in self._results:
            made = self._results[name]
        else:
            sizes = dict(example.sizes) | {self._result_dim: self.encoded.unique_coord.size}
            made = self._finish(example.isel({self._result_dim: 0}).set_dims(sizes))
        data = made.transpose(*example.dims).data
        return xarray.Variable(example.dims, data, example.attrs, example.encoding)

    def _filled(self, joined: Any) -> Any:
        made = {k: self._for_all_groups(k, v) for k, v in data_variables(joined).items()}
        lazy = [one for one in made.values() if isinstance(one._data, da.Array)]
        if len(lazy) > 1:  # xarray needs the same chunks of groups in all variables
            sizes = max((one.chunksizes[self._result_dim] for one in lazy), key=len)
            for one in lazy:
                one._data = one._data.rechunk({one.get_axis_num(self._result_dim): sizes})
        return joined.drop_dims(self._result_dim).assign(made)

    def _infer_concat_args(self, example: Any) -> tuple[Hashable, None]:
        require(self._result_dim not in example.dims, "the name of the groups is a dimension")
        return self._result_dim, None

    def _concat_shortcut(self, applied: Any, dim: Hashable, positions: None = None) -> Any:
        whole = self._for_all_groups(DATA, xarray.Variable.concat(applied, dim))
        self.is_filled = True
        return type(self.real)._concat_shortcut(self, [whole], dim)

    def _maybe_unstack(self, joined: Any) -> Any:
        whole = joined if self.is_filled else _as_dataset(self._filled, joined)
        self.is_filled = True
        return type(self.real)._maybe_unstack(self, whole.assign_coords(self.real.encoded.coords))


@functools.cache
def _subclass(stand_in: type, real: type) -> type:
    return type(real.__name__, (stand_in, real), {})


def for_scan(groups: Any) -> Any:
    """Return a GroupBy that passes the whole object to a function that keeps its shape."""
    return _subclass(_OfScan, groups.__class__)(groups, slice(None))


def for_reduction(groups: Any) -> Any:
    """Return a GroupBy whose reductions wrap the variables that are passed to its `supply`."""
    return _subclass(_OfReduction, groups.__class__)(groups, slice(0, 1))
