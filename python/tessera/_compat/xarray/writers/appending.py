# SPDX-License-Identifier: Apache-2.0
"""Returns a Zarr store to its old length if `to_zarr(append_dim=...)` fails.

xarray lengthens the arrays and writes the labels before it computes the first chunk. The store would
then open without a warning, and end in fill values. A resumable append keeps its work instead.
"""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Iterator, Mapping
from importlib import import_module
from typing import Any

from tessera._compat.patches import Function, wraps
from tessera._runtime import settings
from tessera._util import scoped

_groups = contextvars.ContextVar["list[_Before] | None"]("groups", default=None)


class _Before:
    """A group as it was before xarray's `store` wrote some variables into it."""

    def __init__(self, store: Any, variables: Mapping[str, Any]) -> None:
        self._group, self._consolidates = store.zarr_group, store._consolidate_on_close
        self._attrs = dict(self._group.attrs)
        arrays = dict(store.arrays() if hasattr(store, "arrays") else self._group.arrays())
        self._new = [name for name in variables if name not in arrays]
        self._shapes = {
            name: (tuple(arrays[name].shape), variable.sizes[store._append_dim])
            for name, variable in variables.items()
            if name in arrays and store._append_dim in variable.dims
        }

    def restore(self) -> None:
        """An array to which another writer has appended meanwhile is left as it is."""
        for name, (shape, added) in self._shapes.items():
            array = self._group[name]
            if sum(array.shape) == sum(shape) + added:
                array.resize(shape)
        for name in self._new:
            if name in self._group:
                del self._group[name]
        if dict(self._group.attrs) != self._attrs:
            self._group.attrs.put(self._attrs)
        if self._consolidates:
            import_module("zarr").consolidate_metadata(self._group.store)


@wraps("xarray.backends:ZarrStore.store")
def _note_group(usual: Function, /, store: Any, variables: Any, *args: Any, **more: Any) -> Any:
    if (groups := _groups.get()) is not None and store._append_dim is not None:
        groups.append(_Before(store, variables))
    return usual(store, variables, *args, **more)


@contextlib.contextmanager
def rolling_back() -> Iterator[None]:
    """Return a context for one call of xarray that appends."""
    groups: list[_Before] = []
    try:
        with scoped.variable(_groups, None if settings.resumes_writes() else groups):
            yield
    except BaseException as error:
        try:
            for group in reversed(groups):
                group.restore()
        except Exception as failure:  # which must not hide the failure of the write
            error.add_note(
                f"The store may end in fill values, since shortening it failed: {failure}"
            )
        raise
