# SPDX-License-Identifier: Apache-2.0
"""Leaves xarray with one chunk manager, ours, which it knows as "dask", and with local locks."""

from typing import Any

from xarray.namedarray import daskmanager, parallelcompat, pycompat

from tessera._compat.patches import Function, wraps
from tessera._compat.xarray.manager import TesseraManager


class _Managers(dict[str, Any]):
    """Finds our manager as "tessera" too, but lists it once: two may not claim the same array."""

    def __contains__(self, name: object) -> bool:
        return super().__contains__("dask" if name == "tessera" else name)

    def __missing__(self, name: str) -> Any:
        if name != "tessera":
            raise KeyError(name)
        return self["dask"]


def _load(entry_points: Any) -> dict[str, Any]:
    given = list(entry_points)
    others = [one for one in given if one.name not in ("dask", "tessera")]
    ours = {"dask": TesseraManager()} if len(others) < len(given) else {}
    return _Managers(ours | _usual_load(others))


@wraps("xarray.backends.locks:get_dask_scheduler", everywhere=True)
def _scheduler_of_writes(usual: Function, /, *args: Any, **keywords: Any) -> str:
    """Threads of this process write to xarray's open files, wherever the chunks are computed."""
    return "threaded"


_usual_load, parallelcompat.load_chunkmanagers = parallelcompat.load_chunkmanagers, _load
parallelcompat.list_chunkmanagers.cache_clear()
# xarray remembers the class of Dask's arrays, if it has looked for that before Dask mode began.
pycompat._cached_duck_array_modules.pop("dask", None)
daskmanager.DaskManager = TesseraManager
