# SPDX-License-Identifier: Apache-2.0
"""Zarr, with the arguments of Dask and zarr-python. Neither of them is needed."""

from __future__ import annotations

import contextlib
import copy
import os
import re
from collections.abc import Callable, Mapping
from functools import partial
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any, NamedTuple

from tessera import _core
from tessera._graph.collections import has_grid
from tessera._graph.compute import persist_now
from tessera._graph.delayed import Delayed
from tessera._graph.layout.parts import follows_dask, with_chunks
from tessera._graph.writes import deferred, perform
from tessera._runtime.errors import MissingStoreError
from tessera._runtime.fast_paths import require
from tessera._runtime.sessions import current
from tessera._runtime.settings import resumes_writes
from tessera._util import policy, shared_files, versions
from tessera._util.warnings import warn, warn_unknown
from tessera.array._base import adapt
from tessera.array._base.chunk_types import is_foreign
from tessera.array._base.chunks import Chunks, normalize_chunks
from tessera.array._base.doubts import salvaging
from tessera.array._ops.convert import asarray, from_array, in_native_order, without_mask
from tessera.array._ops.io import zarr_python
from tessera.array._ops.io.entry import Entry, NativeDataset, entry_of
from tessera.array._ops.io.files import has_file_system, is_url, native_text, text_of
from tessera.array._ops.io.narrowing import cast_checked
from tessera.array._ops.io.open import open_store
from tessera.array._ops.io.storage_options import (
    has_own_options,
    needs_gcsfs_to_write,
    server_of,
    with_configuration,
)
from tessera.array._ops.io.store import store
from tessera.array._ops.io.zarr_settings import (
    APPEND,
    CREATE,
    REGION,
    REPLACE,
    Options,
    as_json,
    dimension_arguments,
    with_codecs,
    with_settings,
)

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["consolidate_zarr", "from_zarr", "to_zarr", "to_zarr_group"]


def _location_of(url: Any, storage_options: Mapping[str, Any] | None) -> str | None:
    """Return the path or URL by which the library reaches `url`, or None if it cannot."""
    versions.require_library_of(url)
    is_node = hasattr(url, "path")  # an array or a group
    if is_node and type(getattr(url, "store", None)).__name__ == "LocalStore":
        return text_of(f"{url.store.root}/{url.path}")
    text = text_of(url)
    # Keys cannot be added to a URL with a query. The library refuses that, and a password.
    is_web = text is not None and re.match(r"https?://", text) is not None
    is_plain = is_web and not with_configuration(str(text), storage_options)
    return text if is_plain else native_text(url, storage_options)


def _target_of(url: Any, storage_options: Mapping[str, Any] | None) -> str | None:
    """Like `_location_of`, for writing."""
    location = _location_of(url, storage_options)
    is_signed = location is not None and needs_gcsfs_to_write(location, storage_options)
    return None if is_signed and find_spec("gcsfs") else location


def is_opened_by_library(url: Any, storage_options: Mapping[str, Any] | None) -> bool:
    """Whether zarr-python and fsspec are installed for a location, and can take its options."""
    if not versions.is_usable("zarr"):
        return False
    text = text_of(url)
    if text is None or text.endswith(".zip"):
        return text is None
    if not is_url(text):
        return os.path.isdir(shared_files.fresh(text))
    return has_file_system(text) and not has_own_options(text, storage_options)


def _as_libraries_resolve(
    location: str, how: _Request, settings: dict[str, Any]
) -> tuple[_Request, dict[str, Any]]:
    """Return the arguments of a native write with what the libraries resolve, or decline."""
    from tessera.array._ops.io.clients import zarr_config
    from tessera.array._ops.io.file_systems import place_of_store

    settings = zarr_config.with_defaults(settings, how.append_axis is None and not how.is_in_place)
    if is_url(location) and is_opened_by_library(location, how.storage_options):
        place = place_of_store(zarr_python.store_of(location, how.storage_options, False))
        options = zarr_config.with_limits(place.options, zarr_config.configured_workers())
        how = how._replace(storage_options=options)
    return how, settings


def _as_in_array(array: Any, location: str, settings: dict[str, Any]) -> dict[str, Any]:
    """Return the settings of a native write into an array of zarr-python, or decline."""
    from tessera.array._ops.io.clients.zarr_config import require_usual

    require_usual(array)
    is_hidden = array.metadata.zarr_format == 2 and os.path.exists(f"{location}/zarr.json")
    require(not is_hidden, "an array of the other format has the same name")
    return {"write_empty_chunks": array.config.write_empty_chunks} | settings


def _absolute(location: str) -> str:
    """A location that does not depend on the working directory."""
    return location if is_url(location) or not location else shared_files.absolute(location)


def _array_of(entry: Entry, zarr_format: int | None, chunks: Chunks) -> Array:
    """The engine combines stored chunks in shards and on servers, whereas Dask never does."""
    if zarr_format is not None and entry.format != f"zarr{zarr_format}":
        raise ValueError(f"from_zarr: the store is {entry.format}, not of format {zarr_format}")
    x = entry.array(chunks)
    if chunks is None and entry.chunks and follows_dask():
        x = with_chunks(x, normalize_chunks(entry.chunks, x.shape))
    return x


def from_zarr(
    url: Any,
    component: str | None = None,
    storage_options: Mapping[str, Any] | None = None,
    chunks: Chunks = None,
    name: str | None = None,
    inline_array: bool = False,
    *,
    zarr_format: int | None = None,
    **options: Any,
) -> Array:
    """Open a Zarr array as a lazy array.

    The call reads only metadata. Tasks read and decode the chunks that they need.

    Parameters
    ----------
    url : str, path-like or store
        A directory, a zip file, or a URL such as "s3://bucket/data.zarr". It may also be a store, a
        group or an array of zarr-python, or a mapper of fsspec.
    component : str, optional
        The path of the array inside the store.
    storage_options : dict, optional
        Options for a remote store, such as `anon`, `profile` or `timeout`. If Tessera does not know
        one of them, all are passed to fsspec.
    chunks : int, tuple, dict or str, optional
        Chunk sizes of the result. By default they follow the stored chunks. "auto" combines stored
        chunks to about 128 MiB.
    name : str, optional
        Accepted for compatibility with Dask, and ignored.
    inline_array : bool, default False
        Accepted for compatibility with Dask, and ignored.
    zarr_format : {2, 3}, optional
        The format that the store must have. By default either is accepted.
    **options
        `decode_cf`, `missing_is_error` and `salvage`, as in `open_store`. zarr-python's `mode` may
        be "r", "r+" or "a"; the array must exist, and is only read.

    Returns
    -------
    Array
        The stored array.

    Notes
    -----
    Tessera reads Zarr 2 and 3 itself. Unlike Dask, it needs zarr-python or fsspec only for stores,
    dtypes and codecs that it does not support.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(6, chunks=3).to_zarr("data.zarr", "x")
    >>> x = da.from_zarr("data.zarr", "x")
    >>> x.chunks
    ((3, 3),)
    >>> x[2:5].compute()
    array([2, 3, 4])
    """
    with salvaging(options.pop("salvage", None)):
        return _opened(url, component, storage_options, chunks, zarr_format, options)


def _opened(
    url: Any,
    component: str | None,
    storage_options: Mapping[str, Any] | None,
    chunks: Chunks,
    zarr_format: int | None,
    options: dict[str, Any],
) -> Array:
    if options.pop("mode", "r") not in ("r", "r+", "a"):
        raise ValueError("from_zarr: the mode must be one that opens an existing array")
    if unknown := options.keys() - {"decode_cf", "missing_is_error"}:
        raise TypeError(f"from_zarr: unexpected keyword argument {min(unknown)!r}")
    location = _location_of(url, storage_options)
    if hasattr(url, "shape") and not (location and options.get("missing_is_error")):
        is_decoded = hasattr(url, "metadata") and options.pop("decode_cf", False)
        given: dict[str, Any] = {"component": component, "storage_options": storage_options}
        given |= options
        given["zarr_format"] = None if hasattr(url, "metadata") else zarr_format
        warn_unknown("from_zarr", [key for key, value in given.items() if value])
        if hasattr(url, "metadata"):
            return _array_of(open_store(url, decode_cf=is_decoded), zarr_format, chunks)
        return from_array(url, url.chunks if chunks is None else chunks)
    if location is None:
        from tessera.array._ops.io.fallback import dataset_of

        dataset = dataset_of(url, storage_options, may_be_file=False, **options)
        return _array_of(Entry(dataset, component or ""), zarr_format, chunks)
    if is_url(location) and not location.endswith(".zip"):
        from tessera.array._ops.io.zarr_write import joined

        # By its own address the array is read by its own document, not by consolidated metadata.
        location, component = joined(location, component or ""), None
    entry = entry_of(NativeDataset(location, storage_options, **options), component or "")
    return _array_of(entry, zarr_format, chunks)


def _start_of(region: Any, shape: tuple[int, ...], stored: tuple[int, ...]) -> tuple[int, ...]:
    slices = region if isinstance(region, tuple) else (region,)
    slices += (slice(None),) * (len(stored) - len(slices))
    if len(slices) == len(stored) and all(isinstance(one, slice) for one in slices):
        ranges = [range(size)[one] for one, size in zip(slices, stored, strict=True)]
        if all(one.step == 1 for one in ranges) and tuple(map(len, ranges)) == shape:
            return tuple(one.start for one in ranges)
    raise ValueError(
        f"to_zarr: the region {region} of the stored shape {stored} must have the shape {shape} "
        "and steps of 1"
    )


class _Request(NamedTuple):
    """The arguments of `to_zarr` that say where and how to write."""

    url: Any
    component: str | None
    storage_options: Mapping[str, Any] | None
    region: Any
    compute: bool
    return_stored: bool
    mode: str
    overwrite: bool
    append_axis: int | None
    resume: bool

    @property
    def is_in_place(self) -> bool:
        is_array = hasattr(self.url, "shape")
        return self.append_axis is None and (self.region is not None or is_array)


def _converted(x: Array, stored: Array, url: Any) -> Array:
    """Cast `x` for an array that exists. As in Dask, an array of zarr-python takes any number."""
    if x._encoded is not None:
        return x.astype(stored.dtype, casting="safe") if x.dtype.kind == stored.dtype.kind else x
    is_rounded = x.dtype.kind == stored.dtype.kind and x.dtype.kind in "fc"
    is_assigned = hasattr(url, "shape") and stored._encoded is None
    return cast_checked(x, stored.dtype, "to_zarr: the array") if is_rounded or is_assigned else x


def _may_keep_format(how: _Request, settings: Mapping[str, Any]) -> bool:
    """Whether Dask would write format 3 for an overwrite that takes the format of its store."""
    is_open = how.overwrite and not how.is_in_place and settings.get("zarr_format") is None
    return is_open and policy.opens_with_libraries


def _warn_of_kept_format() -> None:
    warn(
        "to_zarr: the store keeps Zarr format 2, whereas Dask would write format 3; pass "
        "zarr_format=2 or zarr_format=3 to select the format"
    )


def _existing(stored: Callable[[], Array], location: str, name: str, options: Options) -> Array:
    """Open an array to write into, which on a server may be missing after an interrupted commit."""
    try:
        return stored()
    except KeyError, MissingStoreError:
        if not is_url(location):
            raise
    # The engine completes such a commit when a write begins. It then refuses to append a scalar.
    where, scalar = (os.fsencode(location), os.fsencode(name)), asarray(False)
    with contextlib.suppress(ValueError, TypeError):
        _core.store_begin(current(), *where, Options(APPEND, server=options.server), scalar)
    return stored()


def _write_natively(x: Array, location: str, how: _Request, settings: dict[str, Any]) -> Any:
    from tessera.array._ops.io.zarr_write import ZarrWrite

    if hasattr(how.url, "shape"):
        settings = _as_in_array(how.url, location, settings)
    elif policy.opens_with_libraries:
        how, settings = _as_libraries_resolve(location, how, settings)
    storage_options = copy.deepcopy(with_configuration(location, how.storage_options))
    server = server_of(storage_options, location)
    options = Options(REPLACE if how.overwrite else CREATE, server=server)
    options = options._replace(resume_key="" if how.resume else None)
    location = _absolute(location)
    stored = partial(from_zarr, location, how.component, storage_options)
    root = partial(open_store, location, storage_options=storage_options)
    if how.mode == "r+":
        root()
    if how.append_axis is not None or how.is_in_place:
        old = _existing(stored, location, how.component or "", options)
        if how.append_axis is not None:
            options = options._replace(mode=APPEND, axis=how.append_axis)
        else:
            start = _start_of(() if how.region is None else how.region, x.shape, old.shape)
            options = options._replace(mode=REGION, start=start)
        x = _converted(x, old, how.url)
        for name in sorted(settings.keys() - {"attributes", "write_empty_chunks", "durable"}):
            warn(f"to_zarr: {name!r} has no effect on an array that exists")
    write = ZarrWrite(
        x,
        location,
        how.component or "",
        dimension_arguments(settings.pop("dimension_names", None), x.ndim),
        with_settings(x, options, **with_codecs(**settings)),
        lambda: stored()[how.region or ()] if how.return_stored else None,
    )
    if not how.compute:
        write.prepare()
    made = perform(write) if how.compute else deferred(write)
    # Until now the engine could refuse the write, and zarr-python might choose another format.
    if _may_keep_format(how, settings):
        with contextlib.suppress(OSError, ValueError):  # a deferred write may have made no store
            if root().format == "zarr2":
                _warn_of_kept_format()
    return made


def _replace(target: zarr_python.Target, return_stored: bool, x: Any) -> Any:
    array = target.replace(x)
    return from_zarr(array, chunks=x.chunks) if return_stored else None


def _append(target: zarr_python.Target, axis: int, return_stored: bool, x: Any) -> Any:
    array = zarr_python.append(x, target, axis)
    return from_zarr(array) if return_stored else None


def _after_computing(x: Any, finish: Any, compute: bool) -> Any:
    """Call `finish` with `x` when that is persisted, so that a failure leaves the store as it was."""
    if has_grid(x):
        later = Delayed(partial(lambda lazy: finish(*persist_now(lazy)), x))
    else:
        later = deferred(zarr_python.Staged(x, finish))
    return later.compute() if compute else later


def _write_through_zarr(x: Any, how: _Request, settings: dict[str, Any]) -> Any:
    is_array = hasattr(how.url, "shape")
    if is_array:
        given = {"component": how.component, "storage_options": how.storage_options}
        warn_unknown("to_zarr", [key for key, value in given.items() if value])
    where = how.url if is_array else zarr_python.store_of(how.url, how.storage_options, False)
    target = zarr_python.Target(where, how.component, settings)
    if how.mode == "r+" and not is_array:
        open_store(how.url, storage_options=how.storage_options)
    if how.append_axis is not None:
        finish = partial(_append, target, how.append_axis, how.return_stored)
        return finish(x) if how.compute else _after_computing(x, finish, False)
    ends = {"compute": how.compute, "return_stored": how.return_stored}
    if how.is_in_place:
        made = store(x, array := target.opened(), regions=how.region, **ends)
        target.label(array)
        return made
    if _may_keep_format(how, settings) and target.format_of_root().get("zarr_format") == 2:
        _warn_of_kept_format()
    if how.overwrite and target.is_replaced(x):
        return _after_computing(x, partial(_replace, target, how.return_stored), how.compute)
    array = target.created(x)
    return zarr_python.fill(x, array, **ends)


def _flattened(settings: dict[str, Any], component: str | None) -> tuple[dict[str, Any], Any]:
    """Return the settings and the component, from the forms that releases of Dask take them in."""
    opening = dict(settings.pop("zarr_read_kwargs", None) or {})
    if opening.pop("mode", "a") == "r" or opening.pop("read_only", False):
        raise ValueError("to_zarr: the store cannot be opened in read-only mode")
    warn_unknown("to_zarr", opening)
    settings = dict(settings.pop("zarr_array_kwargs", None) or {}) | settings
    if component is not None and "name" in settings:
        raise ValueError("to_zarr: only one of component and name may be given")
    if (version := settings.pop("zarr_version", None)) is not None:
        settings["zarr_format"] = version
    if (separator := settings.pop("dimension_separator", None)) is not None:
        settings["chunk_key_encoding"] = {"name": "v2", "separator": separator}
        settings.setdefault("zarr_format", 2)
    return settings, settings.pop("name", component)


def to_zarr(
    arr: Any,
    url: Any,
    component: str | None = None,
    storage_options: Mapping[str, Any] | None = None,
    region: Any = None,
    compute: bool = True,
    return_stored: bool = False,
    mode: str = "a",
    *,
    overwrite: bool = False,
    append_axis: int | None = None,
    resume: bool | None = None,
    **settings: Any,
) -> Any:
    """Compute an array and write it to a Zarr store.

    By default this creates a new array, and fails if one exists. `overwrite`, `region` and
    `append_axis` change that; give at most one of them.

    Parameters
    ----------
    arr : array_like
        Input array.
    url : str, path-like or store
        A directory, a zip file, or a URL such as "s3://bucket/data.zarr". It may also be a store, a
        group or an array of zarr-python, or a mapper of fsspec. An array of zarr-python is written
        in place.
    component : str, optional
        The path of the array inside the store.
    storage_options : dict, optional
        Options for a remote store, such as `anon`, `profile` or `timeout`. If Tessera does not know
        one of them, all are passed to fsspec.
    region : tuple of slice, optional
        Write into this part of an existing array.
    compute : bool, default True
        If false, return a delayed write. A new array is created at once, and is empty until the
        write runs.
    return_stored : bool, default False
        Return a lazy array that reads what was written.
    mode : {"a", "w", "w-", "r+"}, default "a"
        "w" is the same as `overwrite=True`. With "r+", the store must exist. "a" and "w-" have no
        further effect.
    overwrite : bool, default False
        Replace an existing array. The old array stays if the computation fails, and it may be the
        source of the new one.
    append_axis : int, optional
        Append to an existing array along this axis. If a rectilinear grid lists sizes for it, the
        elements beyond them become one more chunk or shard, as in zarr-python.
    resume : bool, optional
        Keep the finished chunks if the write is interrupted, and compute only the missing ones when
        the same call is made again. A write that has finished is not repeated. The call raises
        ValueError if the array or a source has changed since the write began. The default is the
        setting "array.resume", which is off.
    **settings
        For a new array: `zarr_format` (3 by default; an array in a store that
        exists keeps the store's format, also with `overwrite`, so that its group still lists it;
        in Dask mode, an overwrite warns if that is format 2), `chunks` (those of the array by default),
        `shards`, `codecs` ("zstd" by default) or else `filters` and `compressors`, `level`,
        `fill_value`, `chunk_key_encoding` and `dimension_names`. As in zarr-python, a list of sizes
        for an axis of `chunks` or `shards`, such as `chunks=arr.chunks`, makes the grid rectilinear.

        For any write: `attributes`, which are added to the existing ones; `write_empty_chunks`,
        which also stores chunks that hold only the fill value; and `durable`, which waits until the
        data is on disk.

        As in some releases of Dask, the settings may also come as one dict, `zarr_array_kwargs`.

    Returns
    -------
    None, Delayed or Array
        None by default. A delayed write if `compute` is false, and otherwise the stored array if
        `return_stored` is true.

    Notes
    -----
    One task writes each stored chunk or shard, so you do not have to rechunk first. Unlike Dask,
    Tessera needs zarr-python only for stores, dtypes and codecs that it does not support. Dask does
    not have `append_axis` and `resume`.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(4, chunks=2)
    >>> x.to_zarr("series.zarr")
    >>> (x * 10).to_zarr("series.zarr", append_axis=0)
    >>> da.from_zarr("series.zarr").compute()
    array([ 0,  1,  2,  3,  0, 10, 20, 30])
    """
    from tessera.array._ops.io.routes import write_array

    settings, component = _flattened(settings, component)
    overwrite = settings.pop("overwrite", overwrite)
    x: Any = in_native_order(asarray(arr, copy=None if compute else True))
    x = without_mask(x, "to_zarr")
    if is_foreign(x._meta):
        raise adapt.refusal("to_zarr", x)
    if tuple(settings.pop("shape", x.shape)) != x.shape:
        raise ValueError(f"to_zarr: the setting shape must be that of the array, {x.shape}")
    if mode not in ("a", "w", "w-", "r+"):
        raise ValueError(f"to_zarr: cannot write with the mode {mode!r}")
    overwrite = overwrite or (mode == "w" and not hasattr(url, "shape"))
    if (region is not None) + (append_axis is not None) + overwrite > 1:
        raise ValueError("to_zarr: only one of overwrite, region and append_axis may be given")
    if getattr(url, "read_only", False):
        raise ValueError("to_zarr: the store was opened in read-only mode")
    how = _Request(
        url,
        component,
        storage_options,
        region,
        compute,
        return_stored,
        mode,
        overwrite,
        append_axis,
        resumes_writes() if resume is None else resume,
    )
    return write_array(
        x,
        _target_of(url, storage_options),
        settings,
        how.resume,
        lambda location: _write_natively(x, location, how, dict(settings)),
        partial(_write_through_zarr, x, how, settings),
    )


def to_zarr_group(
    url: Any,
    component: str | None = None,
    storage_options: Mapping[str, Any] | None = None,
    *,
    attributes: Mapping[str, Any] | None = None,
    zarr_format: int | None = None,
) -> None:
    """Create a Zarr group if it does not exist, and set its attributes.

    Parameters
    ----------
    url : str, path-like or store
        The store, as in `to_zarr`.
    component : str, optional
        The path of the group inside the store. The default is the root.
    storage_options : dict, optional
        Options for a remote store, such as `anon`, `profile` or `timeout`. If Tessera does not know
        one of them, all are passed to fsspec.
    attributes : dict, optional
        Attributes that replace those of the group. They must be convertible to JSON.
    zarr_format : {2, 3}, optional
        The format of a new group.

    Notes
    -----
    Dask does not have this function.
    """
    location = _target_of(url, storage_options)
    if location is None:
        where = zarr_python.store_of(url, storage_options, False)
        zarr_python.write_group(where, component, attributes, zarr_format)
        return
    server = server_of(with_configuration(location, storage_options), location)
    options = Options(server=server, format=zarr_format or 0, attributes=as_json(attributes))
    _core.store_group(current(), os.fsencode(location), os.fsencode(component or ""), options)


def consolidate_zarr(url: Any, storage_options: Mapping[str, Any] | None = None) -> None:
    """Collect the metadata of all members of a Zarr group in the group itself.

    Readers can then list the group with one request. Later native writes of Tessera keep the
    consolidated metadata up to date. After a write through zarr-python, call this function again.

    Parameters
    ----------
    url : str, path-like or store
        The group, as in `to_zarr`.
    storage_options : dict, optional
        Options for a remote store, as in `to_zarr`.

    Notes
    -----
    Dask does not have this function.
    """
    location = _target_of(url, storage_options)
    if location is None:
        zarr_python.consolidate(zarr_python.store_of(url, storage_options, False))
    else:
        options = Options(server=server_of(with_configuration(location, storage_options), location))
        _core.consolidate(current(), os.fsencode(location), options)
