# SPDX-License-Identifier: Apache-2.0
"""Zarr, with the arguments of Dask and zarr-python. Neither of them is needed."""

from __future__ import annotations

import copy
import os
import threading
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import quote

import numpy as np

from tessera import _core
from tessera._keywords import warn, warn_unknown
from tessera._session import current
from tessera._sources import Sources
from tessera._writes import Write, deferred, perform
from tessera.array import _encoded, _zarr_python
from tessera.array._chunks import Chunks, Cut, normalize
from tessera.array._convert import asarray, from_array
from tessera.array._create import zeros_like
from tessera.array._methods import method
from tessera.array._open import Location, open_store
from tessera.array._storage_options import server_of
from tessera.array._store import store

if TYPE_CHECKING:
    from tessera.array._array import Array

__all__ = ["consolidate_zarr", "from_zarr", "to_zarr", "to_zarr_group"]

CREATE, REPLACE, REGION, APPEND = range(4)
TURN_SECONDS = 10  # the limit of a wait, since the other writer may be waiting for this thread
DEFAULT_KEYS = {"name": "default", "separator": "/"}


class _Options(NamedTuple):
    """tess_store_options."""

    mode: int = CREATE
    start: tuple[int, ...] = ()
    axis: int = 0
    durable: bool = False
    keep_fill: bool = False
    server: tuple[Any, ...] = ()
    format: int = 0
    chunks: Cut = ()
    shards: Cut = ()
    codecs: str | None = None
    level: int = 0
    fill_value: bytes = b""
    attributes: str | None = None
    nested_keys: bool = False
    time_type: str | None = None


def _plain(value: Any) -> Any:
    """Numbers of NumPy, and codecs of zarr-python and numcodecs, as JSON has them."""
    for way in ("tolist", "to_dict", "get_config"):
        if hasattr(value, way):
            return getattr(value, way)()
    raise TypeError(f"to_zarr: {type(value).__name__} cannot be written as JSON")


def _json(value: Any) -> str | None:
    import json

    return None if value is None else json.dumps(value, default=_plain)


def _location_of(url: Any) -> str | None:
    """Of a path, an address, or what zarr-python has in a directory; None of its other arrays."""
    if type(url).__name__ == "LocalStore":
        return str(url.root)
    if type(getattr(url, "store", None)).__name__ == "LocalStore":
        return f"{url.store.root}/{url.path}"
    if not hasattr(url, "shape") and not isinstance(url, (str, os.PathLike)):
        raise TypeError(f"a {type(url).__name__} is no path, address or array of Zarr")
    return None if hasattr(url, "shape") else os.path.expanduser(url)


def _is_address(location: str) -> bool:
    return "://" in location and not location.startswith("file:///")


def _joined(location: str, name: str) -> str:
    key = "/".join(filter(None, name.split("/")))
    key = quote(key) if location.startswith(("http://", "https://")) else key
    return f"{location.rstrip('/')}/{key}" if key else location


def _absolute(location: str) -> str:
    """A location that does not depend on the working directory."""
    is_kept = _is_address(location) or not location
    return location if is_kept else os.path.realpath(location.removeprefix("file://"))


def from_zarr(
    url: Any,
    component: str | None = None,
    storage_options: Mapping[str, Any] | None = None,
    chunks: Chunks = None,
    name: str | None = None,
    inline_array: bool = False,
    **options: bool,
) -> Array:
    """The array `component` of a directory, a zip file or an address of http, https or s3.

    `options` are those of open_store().
    """
    location = _location_of(url)
    if location is None:
        given = {"component": component, "storage_options": storage_options, **options}
        warn_unknown("from_zarr", [key for key, value in given.items() if value])
        return from_array(url, url.chunks if chunks is None else chunks)
    if _is_address(location):
        # By its own address the array is read by its own document, not by consolidated metadata.
        location, component = _joined(location, component or ""), None
    entry = open_store(location, component, storage_options=storage_options, **options)
    if _zarr_python.is_needed(entry.refusal):
        source = _zarr_python.opened(location, component, storage_options, "r")
        return from_array(source, source.chunks if chunks is None else chunks)
    return entry.array(chunks)


def _start_of(region: Any, shape: tuple[int, ...], stored: tuple[int, ...]) -> tuple[int, ...]:
    slices = region if isinstance(region, tuple) else (region,)
    slices += (slice(None),) * (len(stored) - len(slices))
    if len(slices) == len(stored) and all(isinstance(one, slice) for one in slices):
        ranges = [range(size)[one] for one, size in zip(slices, stored, strict=True)]
        if all(one.step == 1 for one in ranges) and tuple(map(len, ranges)) == shape:
            return tuple(one.start for one in ranges)
    raise ValueError(f"to_zarr: {region} of {stored} is no region of {shape} in steps of 1")


def _listed(codecs: Any) -> list[Any]:
    return [] if codecs is None else list(codecs) if isinstance(codecs, (list, tuple)) else [codecs]


def _with_codecs(**settings: Any) -> dict[str, Any]:
    """Makes `codecs` of zarr-python's filters and compressors. Those of numcodecs mean format 2."""
    if not settings.keys() & {"filters", "compressor", "compressors"}:
        return settings
    if "codecs" in settings:
        raise TypeError("to_zarr: codecs stand in place of filters and compressors")
    filters = [one for one in _listed(settings.pop("filters", None)) if one != "auto"]
    compressors = _listed(settings.pop("compressors", settings.pop("compressor", "auto")))
    if not filters and not compressors:
        return settings | {"codecs": None}
    is_old = any(hasattr(one, "get_config") for one in filters + compressors)
    settings["zarr_format"] = settings.get("zarr_format") or (2 if is_old else 3)
    if settings["zarr_format"] == 2:
        usual: Any = {"id": "zstd", "level": 0}
        compressors = compressors or [None]
    else:
        usual = {"name": "zstd", "configuration": {"level": 0, "checksum": False}}
        filters.append({"name": "bytes", "configuration": {"endian": "little"}})
    return settings | {"codecs": filters + ([usual] if compressors == ["auto"] else compressors)}


def _with_settings(
    x: Array,
    options: _Options,
    *,
    zarr_format: int | None = None,
    chunks: Chunks = None,
    shards: Chunks = None,
    codecs: str | Sequence[Any] | None = "zstd",
    level: int = 0,
    fill_value: Any = None,
    attributes: Mapping[str, Any] | None = None,
    write_empty_chunks: bool = False,
    durable: bool = False,
    chunk_key_encoding: Mapping[str, Any] | None = None,
) -> _Options:
    if x._encoded is not None and fill_value is None:
        fill_value = "NaT"  # as in zarr-python
    keys = dict(chunk_key_encoding or {})
    keys |= keys.pop("configuration", {})
    is_old = (
        zarr_format == 2 and keys.get("name") == "v2" and keys.get("separator", ".") in (".", "/")
    )
    if keys and not is_old and (zarr_format == 2 or {"separator": "/"} | keys != DEFAULT_KEYS):
        raise ValueError(f"to_zarr: the chunk_key_encoding {chunk_key_encoding} is not supported")
    return options._replace(
        durable=durable,
        keep_fill=write_empty_chunks,
        format=zarr_format or 0,
        chunks=() if chunks is None else normalize(chunks, x.shape, x.itemsize),
        shards=() if shards is None else normalize(shards, x.shape, x.itemsize),
        codecs=codecs if isinstance(codecs, str) else _json(codecs) or "none",
        level=level,
        fill_value=b"" if fill_value is None else np.full((), fill_value, x.dtype).tobytes(),
        attributes=_json(attributes),
        nested_keys=keys.get("separator") == "/",
        time_type=None if x._encoded is None else str(x.dtype),
    )


def _dimensions(names: Sequence[str | None] | None, ndim: int) -> tuple[Any, ...]:
    """The last argument of _core.store_begin(), if there is one."""
    if names is not None and len(names) != ndim:
        raise ValueError(f"to_zarr: {names} are not the names of {ndim} axes")
    return () if names is None else (tuple(None if one is None else one.encode() for one in names),)


class _Turns:
    """Makes the writers of a zip file, or of the end of an array, take turns in this process.

    The library refuses a second writer there, so this is a convenience and not the protection.
    """

    def __init__(self) -> None:
        self.reset()
        os.register_at_fork(after_in_child=self.reset)

    def reset(self) -> None:
        self._changed = threading.Condition()
        self._threads: dict[str, int] = {}

    def take(self, place: str, waits: bool) -> bool:
        with self._changed:
            # A thread that has a turn must not wait for another, or two could wait for each other.
            if waits and threading.get_ident() not in self._threads.values():
                self._changed.wait_for(lambda: place not in self._threads, TURN_SECONDS)
            is_free = place not in self._threads
            self._threads.setdefault(place, threading.get_ident())
            return is_free

    def give(self, place: str) -> None:
        with self._changed:
            del self._threads[place]
            self._changed.notify_all()


_turns = _Turns()


class _ZarrWrite(Write):
    """A write to a directory, a zip file or a server."""

    def __init__(
        self,
        x: Array,
        location: str,
        name: str,
        dimensions: tuple[Any, ...],
        options: _Options,
        result: Callable[[], Any],
    ) -> None:
        self.x, self.options, self.dimensions, self.result = x.copy(), options, dimensions, result
        self.location, self.name = location, name
        self.is_zip = (
            os.path.isabs(location) and location.endswith(".zip") and not os.path.isdir(location)
        )
        self.place = location if self.is_zip else _joined(location, name)
        self._run = threading.local()  # `storing` and `has_turn`, from begin() to close()

    @property
    def sources(self) -> Sequence[Any]:
        return [self.x]

    def needs_staging(self, read: Sources) -> bool:
        # A new array and a zip file replace the old one only at the commit.
        is_in_place = self.options.mode in (REGION, APPEND) and not self.is_zip
        if not is_in_place or not read.include_path(self.place):
            return False
        # The library itself handles an array that it reads from the one that it writes.
        return self.place in read.paths or read.without(self.x).include_path(self.place)

    def begin_staged(self, persisted: Sequence[Any]) -> None:
        self._run.staged = persisted[0]  # commit() writes it

    def _start(self, x: Array, options: _Options) -> Any:
        where = os.fsencode(self.location), os.fsencode(self.name)
        self._run.storing, written = _core.store_begin(
            current(), *where, options, _encoded.stored(x), *self.dimensions
        )
        return written

    def prepare(self) -> None:
        """Validate a write that is deferred, and create its array if it is a new one."""
        is_new = self.options.mode in (CREATE, REPLACE)
        is_there = _is_address(self.place) or os.path.exists(self.place)
        is_needed = is_there and (self.is_zip or self.options.mode == REPLACE)
        try:
            # A region that is computed from its own array would be computed by this step.
            self._start(self.x if is_new else zeros_like(self.x), self.options)
            if is_new and not is_needed:
                _core.store_commit(current(), self._run.storing)
                self.options = self.options._replace(mode=REGION, attributes=None)
                self.dimensions = ()
        finally:
            self.close()

    def begin(self) -> Sequence[Any]:
        is_labelled = self.options.mode == REGION and self.options.attributes is not None
        if self.is_zip or self.options.mode == APPEND or is_labelled:
            self._run.has_turn = _turns.take(self.place, waits=False)
            if not self._run.has_turn:
                return []  # commit() computes it
        return [self._start(self.x, self.options)]

    def commit(self) -> Any:
        if not hasattr(self._run, "storing"):
            self._run.has_turn = _turns.take(self.place, waits=True)
            self._start(getattr(self._run, "staged", self.x), self.options).compute()
        _core.store_commit(current(), self._run.storing)
        self.close()
        return self.result()

    def close(self) -> None:
        vars(self._run).pop("storing", None)
        vars(self._run).pop("staged", None)
        if vars(self._run).pop("has_turn", False):
            _turns.give(self.place)


@method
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
    **settings: Any,
) -> Any:
    """Writes a new array, or into the `region` of one, or behind it along `append_axis`.

    One task writes each chunk or shard of the store, however the array is cut. Settings of a new
    array are zarr_format, chunks, shards, codecs (or filters and compressors), level, fill_value,
    chunk_key_encoding and dimension_names. Those of any write are write_empty_chunks, durable and
    attributes, which are added to those of an array that exists. The `mode`
    "w" is `overwrite`; with "r+" the store must be there. With `return_stored` it returns the array
    as the store has it.

    With `compute=False` it returns a delayed write. As in Dask, a new array is created at once and
    is empty until then. An array that exists is replaced only when the delayed write succeeds.
    """
    x, location = asarray(arr, copy=None if compute else True), _location_of(url)
    if mode not in ("a", "w", "w-", "r+"):
        raise ValueError(f"to_zarr: cannot write with the mode {mode!r}")
    overwrite = overwrite or (mode == "w" and not hasattr(url, "shape"))
    if (region is not None) + (append_axis is not None) + overwrite > 1:
        raise ValueError("to_zarr: overwrite, region and append_axis exclude each other")
    if location is None:
        if append_axis is not None or settings:
            raise TypeError("to_zarr: an array that is in no directory takes a region alone")
        given = {"component": component, "storage_options": storage_options}
        warn_unknown("to_zarr", [key for key, value in given.items() if value])
        return store(x, url, regions=region, compute=compute, return_stored=return_stored)
    if getattr(url, "read_only", False):
        raise ValueError("to_zarr: the store was opened in read-only mode")
    if x.dtype.kind in "SUV" and x._encoded is not None:
        if append_axis is not None:
            raise TypeError(f"to_zarr: append_axis is not supported for {x.dtype}")
        is_there = region is not None or hasattr(url, "shape")
        where = location, component, storage_options
        if is_there:
            target = _zarr_python.opened(*where, "r+")
        else:
            # zarr-python deletes the old array at once, so what depends on it is computed first.
            is_read = overwrite and Sources([x]).may_include_path(
                _joined(location, component or "")
            )
            x = x.persist() if is_read else x
            target = _zarr_python.created(*where, x, settings | {"overwrite": overwrite})
        return store(x, target, regions=region, compute=compute, return_stored=return_stored)
    options = _Options(REPLACE if overwrite else CREATE, server=server_of(storage_options))
    storage_options = copy.deepcopy(storage_options)
    stored = partial(from_zarr, _absolute(location), component, storage_options)
    if mode == "r+":
        open_store(location, storage_options=storage_options)
    if append_axis is not None:
        options = options._replace(mode=APPEND, axis=append_axis)
    elif region is not None or hasattr(url, "shape"):
        start = _start_of(() if region is None else region, x.shape, stored().shape)
        options = options._replace(mode=REGION, start=start)
    if options.mode in (REGION, APPEND):
        if x._encoded is not None and x.dtype.kind == (kind := stored().dtype).kind:
            x = x.astype(kind, casting="safe")
        for name in sorted(settings.keys() - {"attributes", "write_empty_chunks", "durable"}):
            warn(f"to_zarr: {name!r} has no effect on an array that exists")
    write = _ZarrWrite(
        x,
        _absolute(location),
        component or "",
        _dimensions(settings.pop("dimension_names", None), x.ndim),
        _with_settings(x, options, **_with_codecs(**settings)),
        lambda: stored()[region or ()] if return_stored else None,
    )
    if compute:
        return perform(write)
    write.prepare()
    return deferred(write)


def to_zarr_group(
    url: Location,
    component: str | None = None,
    storage_options: Mapping[str, Any] | None = None,
    *,
    attributes: Mapping[str, Any] | None = None,
    zarr_format: int | None = None,
) -> None:
    """Makes a group if it is not there, and gives it `attributes` in place of those that it had."""
    server = server_of(storage_options)
    options = _Options(server=server, format=zarr_format or 0, attributes=_json(attributes))
    path = os.fsencode(os.path.expanduser(url))
    _core.store_group(current(), path, os.fsencode(component or ""), options)


def consolidate_zarr(url: Location) -> None:
    """Gathers the metadata of all that is below a group in that group. Later writes keep it true."""
    _core.routines.consolidate(os.path.expanduser(url))
