# SPDX-License-Identifier: Apache-2.0
"""xarray's own data stores, from which `engine="tessera"` takes metadata and text.

A *peer* is such a store for the group that is being opened. With it, attributes and encodings are
those of xarray's engine by construction.
"""

import mmap
import os
from collections.abc import Callable
from importlib import import_module
from typing import Any

from xarray import backends
from xarray.backends.netCDF4_ import NETCDF4_PYTHON_LOCK

import tessera.array  # noqa: F401 - before its modules
from tessera._util import versions
from tessera._util.warnings import warn
from tessera.array._ops.io.entry import Entry, NativeDataset, is_lacking
from tessera.array._ops.io.files import File, is_url, split_at_file
from tessera.array._ops.io.hdf5_read import CheckedStream

OF_H5NETCDF = {"phony_dims", "decode_vlen_strings", "invalid_netcdf", "driver", "driver_kwds"}
OF_HANDLES = {"lock", "autoclose"}  # without a peer there is no handle for them to apply to
DEPTH_MAX = 64  # of groups, which links of HDF5 may make endless


def _is_installed(*names: str) -> bool:
    try:
        return all(map(import_module, names))
    except ImportError:
        return False


def _of_zarr(where: Any, group: str, options: dict[str, Any]) -> Any:
    """Without `consolidated`, xarray would warn of a store that has no such metadata."""
    if options.get("consolidated") is None:
        try:
            return _of_zarr(where, group, options | {"consolidated": True})
        except ValueError:
            return _of_zarr(where, group, options | {"consolidated": False})
    return backends.ZarrStore.open_group(where, group=group or None, **options)


def _is_safe(describe: Callable[[str], Entry], name: str, needs_names: bool) -> bool:
    """Whether the netCDF library may be given an HDF5 group, all of which it reads on opening.

    It may loop on damage and on cyclic links. Of a file without dimension names it drops or changes
    several dtypes.
    """
    entry = describe(name)
    if (entry.refusal and not is_lacking(entry.refusal)) or name.count("/") > DEPTH_MAX:
        return False
    members = (f"{name}/{member}".lstrip("/") for member in entry.members)
    is_named = all(entry.dimensions) or not needs_names
    return is_named and all(_is_safe(describe, member, needs_names) for member in members)


def _mapped(path: str, mode: str, **options: Any) -> Any:
    """Open a NetCDF-4 file so that HDF5 does not share it with other handles of this process.

    After a shared handle has read strings and is closed, the next one crashes the netCDF library.
    """
    with open(path, "rb") as file:
        image = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
    return import_module("netCDF4").Dataset(path, mode, memory=image, **options)


def _of_netcdf4(path: str, kind: str, group: str | None, options: dict[str, Any]) -> Any:
    if kind != "hdf5" or options.keys() - {"auto_complex", "lock", "autoclose"}:
        return backends.NetCDF4DataStore.open(path, group=group, **options)
    given = {"lock": NETCDF4_PYTHON_LOCK} | options
    own = {"auto_complex": given.pop("auto_complex")} if "auto_complex" in given else {}
    manager = backends.CachingFileManager(
        _mapped, path, mode="r", kwargs=own, lock=given["lock"] or None
    )
    return backends.NetCDF4DataStore(manager, group=group, mode="r", **given)


def _of_file(file: File, kind: str, group: str, options: dict[str, Any]) -> Any:
    wants_h5netcdf = not OF_H5NETCDF.isdisjoint(options)
    if file.path and not wants_h5netcdf and _is_installed("netCDF4"):
        return _of_netcdf4(os.path.abspath(file.path), kind, group or None, options)
    if kind == "hdf5" and _is_installed("h5netcdf", "h5py"):
        return backends.H5NetCDFStore.open(
            file.path or CheckedStream(file), group=group or None, **options
        )
    return None


def _opened(dataset: Any, kind: str, group: str, options: dict[str, Any]) -> Any:
    is_native = isinstance(dataset, NativeDataset)
    if kind.startswith("zarr"):
        if not versions.is_usable("zarr"):
            return None
        return _of_zarr(dataset.zarr_store() if is_native else dataset.opened, group, options)
    if not is_native:
        inner = f"{dataset.prefix}/{group}".strip("/")
        return dataset.opened and _of_file(dataset.opened, kind, inner, options)
    _, inner = split_at_file(dataset.location)
    if kind not in ("hdf5", "netcdf3"):
        return None
    return _of_file(dataset.file(), kind, f"{inner}/{group}".strip("/"), options)


def _without_zarr(dataset: Any, kind: str, options: dict[str, Any]) -> dict[str, Any]:
    """Check the options for Zarr that need no peer, and return the others."""
    options = dict(options)
    if options.pop("zarr_format", None) not in (None, int(kind[-1])):
        raise ValueError(f"open_dataset: the store has Zarr format {kind[-1]}")
    if options.pop("consolidated", None):
        import json

        document = json.loads(
            dataset.read("zarr.json" if kind == "zarr3" else ".zmetadata") or "{}"
        )
        if not document.get("consolidated_metadata" if kind == "zarr3" else "metadata"):
            raise ValueError("open_dataset: the store has no consolidated metadata")
    return options


def peer_of(group: Entry, describe: Callable[[str], Entry], options: dict[str, Any]) -> Any:
    """Return xarray's store for a group, or None if there is none that can open it.

    `options` are meant for that store, so with them its failure is an error.
    """
    dataset = group._dataset
    is_remote = isinstance(dataset, NativeDataset) and is_url(dataset.location)
    if is_remote and not group.format.startswith("zarr") and options.keys() <= OF_HANDLES:
        for name in sorted(key for key, value in options.items() if value):
            warn(f"open_dataset: {name!r} has no effect on a file on a server")
        return None  # all metadata would be fetched a second time
    try:
        # Only the library reports damage, and only the netCDF library reads the other groups.
        start = "" if isinstance(dataset, NativeDataset) else group.name
        if group.format == "hdf5" and not _is_safe(describe, start, not options):
            raise ValueError("open_dataset: the file is damaged, or has cyclic links")
        peer = _opened(dataset, group.format, group.name, options)
    except Exception as error:  # each library refuses a store in its own way
        is_unreachable = isinstance(error, OSError) and not isinstance(error, FileNotFoundError)
        if options or (is_unreachable and group.format.startswith("zarr")):
            raise
        return None
    if peer is None and group.format.startswith("zarr"):
        options = _without_zarr(dataset, group.format, options)
    if peer is None and options:
        raise TypeError(
            f"open_dataset: the option {next(iter(options))!r} is unknown for this store, or needs "
            "the package of xarray's own engine"
        )
    return peer


def of_gzip(location: Any) -> Any:
    """Return SciPy's store for a compressed NetCDF-3 file, or None for any other location."""
    is_compressed = isinstance(location, str) and location.endswith(".gz")
    return backends.ScipyDataStore(location) if is_compressed and os.path.isfile(location) else None


def _zarr_names(peer: Any, of_arrays: bool) -> list[str]:
    names = [name for name, node in peer.members.items() if hasattr(node, "shape") == of_arrays]
    # Without consolidated metadata, zarr-python's order depends on the timing of its requests.
    is_ordered = peer.zarr_group.metadata.consolidated_metadata is not None
    return names if is_ordered else sorted(names)


def variable_names(peer: Any) -> list[str]:
    is_zarr = isinstance(peer, backends.ZarrStore)
    return _zarr_names(peer, True) if is_zarr else list(peer.ds.variables)


def group_names(peer: Any) -> list[str]:
    is_zarr = isinstance(peer, backends.ZarrStore)
    return _zarr_names(peer, False) if is_zarr else list(peer.ds.groups)


def variable_of(peer: Any, name: str) -> Any:
    """Return an undecoded variable, or None for a Zarr array that xarray cannot describe."""
    if not isinstance(peer, backends.ZarrStore):
        return peer.open_store_variable(name, peer.ds.variables[name])
    array = peer.members[name]
    names = getattr(array.metadata, "dimension_names", array.attrs.get("_ARRAY_DIMENSIONS"))
    is_named = (names is not None or array.metadata.zarr_format == 3) and (
        len(names or ()) == array.ndim and all(names or ())
    )
    return peer.open_store_variable(name) if is_named else None
