# SPDX-License-Identifier: Apache-2.0
"""The entry points that xarray loads in every program, as long as Tessera is installed.

They import the rest of Tessera, which patches xarray, only when a program chooses one of them. An
error here would break xarray for all arrays, so they use nothing but its public classes.
"""

import importlib
import sys
from collections.abc import Iterable, Mapping
from typing import Any

from xarray.backends import BackendEntrypoint
from xarray.namedarray.parallelcompat import ChunkManagerEntrypoint

DECODING = (
    "mask_and_scale",
    "decode_times",
    "decode_timedelta",
    "decode_coords",
    "concat_characters",
    "use_cftime",
    "drop_variables",
)


def _load(module: str, name: str) -> Any:
    """Import an object of this package, which starts Tessera."""
    from tessera._util import versions

    versions.require("xarray")
    importlib.import_module("tessera.array")
    try:
        return getattr(importlib.import_module(f"{__package__}.{module}"), name)
    except (AttributeError, ImportError) as error:
        raise ImportError(
            "Tessera is not compatible with this release of xarray; see the supported versions in "
            "docs/start/install.md"
        ) from error


def _open(location: Any, is_tree: bool, options: dict[str, Any]) -> dict[str, Any]:
    decoding = {name: options.pop(name) for name in DECODING if name in options}
    return dict(_load("store", "open_groups")(location, is_tree, decoding, **options))


class TesseraBackend(BackendEntrypoint):  # type: ignore[misc]
    """Takes the options of xarray's engines for Zarr and NetCDF."""

    description = "Zarr, NetCDF and HDF5, read by Tessera"
    open_dataset_parameters = ("filename_or_obj", *DECODING, "group", "storage_options")
    supports_groups = True

    def open_dataset(
        self,
        filename_or_obj: Any,
        *,
        drop_variables: str | Iterable[str] | None = None,
        mask_and_scale: bool | Mapping[str, bool] = True,
        decode_times: Any = True,
        decode_timedelta: Any = None,
        decode_coords: Any = True,
        concat_characters: Any = True,
        use_cftime: Any = None,
        group: str | None = None,
        storage_options: Mapping[str, Any] | None = None,
        **options: Any,
    ) -> Any:
        options |= {
            "drop_variables": drop_variables,
            "mask_and_scale": mask_and_scale,
            "decode_times": decode_times,
            "decode_timedelta": decode_timedelta,
            "decode_coords": decode_coords,
            "concat_characters": concat_characters,
            "use_cftime": use_cftime,
            "group": group,
            "storage_options": storage_options,
        }
        (dataset,) = _open(filename_or_obj, False, options).values()
        return dataset

    def open_groups_as_dict(self, filename_or_obj: Any, **options: Any) -> dict[str, Any]:
        return _open(filename_or_obj, True, options)

    def open_datatree(self, filename_or_obj: Any, **options: Any) -> Any:
        from xarray.backends.common import datatree_from_dict_with_io_cleanup

        return datatree_from_dict_with_io_cleanup(_open(filename_or_obj, True, options))


def _dormant_manager() -> type:
    """Return the class of a chunk manager that turns into the real one when it is first used."""

    class DormantManager(ChunkManagerEntrypoint):  # type: ignore[misc]
        def __init__(self) -> None:
            pass

        def is_chunked_array(self, data: Any) -> bool:
            """xarray asks every manager about every chunked array."""
            array = getattr(sys.modules.get("tessera._core"), "Array", ())
            return isinstance(getattr(data, "magnitude", data), array)

        def __getattribute__(self, name: str) -> Any:
            is_passive = name in ("available", "is_chunked_array")
            if not is_passive and (name == "__reduce_ex__" or not name.startswith("_")):
                real = _load("manager", "TesseraManager")()
                self.__dict__.update(vars(real))
                self.__class__ = type(real)
            return object.__getattribute__(self, name)

    DormantManager.__abstractmethods__ = frozenset()
    return DormantManager


def __getattr__(name: str) -> Any:
    if name != "TesseraManager":
        raise AttributeError(name)
    if "tessera.array" in sys.modules:
        from tessera._compat import releases

        with releases.Reporting("xarray"):
            return type(_load("manager", name)())  # which fails if there is a new abstract method
    return _dormant_manager()
