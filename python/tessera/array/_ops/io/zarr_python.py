# SPDX-License-Identifier: Apache-2.0
"""Zarr through zarr-python, for stores, dtypes and codecs that the library does not have."""

import contextlib
import os
from collections.abc import Iterator, Mapping, Sequence
from importlib import import_module
from typing import Any

from tessera._graph.sources import Sources
from tessera._graph.writes import Write, carrying
from tessera._util import shared_files
from tessera._util.locations import plain_directory
from tessera._util.warnings import warn
from tessera.array._base.chunks import listed_sizes, normalize_chunks
from tessera.array._base.stored_grids import Grid, grid_of, units_of
from tessera.array._ops.io.files import File, Stream, is_url, library, options_for_fsspec, text_of
from tessera.array._ops.io.store import store
from tessera.array._ops.io.unfinished import Unfinished, recording, remove_beyond


def _zarr() -> Any:
    return library("zarr", "this Zarr store, dtype or codec")


def store_of(location: Any, storage_options: Mapping[str, Any] | None, is_read_only: bool) -> Any:
    """Return what zarr-python takes as the store for a path, a URL, a mapper or a store."""
    _zarr()
    text = text_of(location)
    if text is not None and is_url(text):
        from tessera.array._ops.io.zarr_stores import url_store

        return url_store(text, options_for_fsspec(storage_options), is_read_only)
    if storage_options:
        raise TypeError("storage_options apply only to a URL")
    if location is None:  # for which zarr-python would make a store in memory
        raise TypeError("expected a path, a URL or a Zarr store, not None")
    if text is not None:
        shared_files.refresh(text)
    if isinstance(location, _zarr().Group):
        return location.store_path
    if text is None and isinstance(location, Mapping):
        from tessera.array._ops.io.zarr_stores import mapping_store

        return mapping_store(location, is_read_only)
    return location if text is None else text


def zip_store(file: File) -> Any:
    """Return the store in a zip file that the library cannot open."""
    return store_of("zip://", {"fo": Stream(file)}, True)


def _in_any_mode(where: Any) -> Any:
    """zarr-python refuses to read some writable stores, unless they are given with a path."""
    if not isinstance(where, _zarr().abc.store.Store):
        return where
    return _zarr().core.sync.sync(_zarr().storage.StorePath.open(where, path=""))


def open_array(where: Any, name: str | None, mode: str, **options: Any) -> Any:
    """Open an array that exists."""
    if getattr(where, "read_only", False) and mode != "r":
        raise ValueError("to_zarr: the store was opened in read-only mode")
    given = {"store": _in_any_mode(where), "path": name or "", "mode": mode} | options
    try:
        return _zarr().open_array(**given)
    except (KeyError, ValueError) as error:
        # The levels of tifffile, and references in Parquet, take "zarr.json" for the key of a chunk.
        if not str(error).endswith(("'zarr.json'", "base 10: 'zarr'")):
            raise
    return _zarr().open_array(**given | {"zarr_format": 2})


def _node(where: Any, name: str, consolidated: bool) -> Any:
    if hasattr(type(where), "shape"):
        if name:
            raise ValueError(f"open_store: an array has no member {name!r}")
        return where
    try:
        return open_array(where, name, "r")
    except _zarr().errors.NodeTypeValidationError, FileNotFoundError:  # formats 3 and 2
        options = {} if consolidated else {"use_consolidated": False}
        return _zarr().open_group(_in_any_mode(where), path=name, mode="r", **options)


def described(
    where: Any, listed: dict[str, Any], name: str, consolidated: bool = True
) -> dict[str, Any]:
    """Return the description of a group or an array. The members of a group are kept in `listed`."""
    node = listed[name] if name in listed else _node(where, name, consolidated)
    told = {"format": f"zarr{node.metadata.zarr_format}", "attrs": dict(node.attrs)}
    if not hasattr(type(node), "shape"):
        members = dict(node.members())
        listed |= {f"{name}/{key}".lstrip("/"): member for key, member in members.items()}
        return told | {"members": tuple(sorted(members))}
    names = told["attrs"].pop("_ARRAY_DIMENSIONS", None)  # type: ignore[attr-defined]
    names = getattr(node.metadata, "dimension_names", None) or names or [None] * node.ndim
    return told | {
        "source": node,
        "dimensions": tuple(names),
        "chunks": grid_of(node, "chunks"),
        "shards": grid_of(node, "shards"),
        "fill": node.fill_value,
    }


def _compressor(name: str, level: int, zarr_format: int | None) -> Any:
    """Return the codec of zarr-python for one of the library's names."""
    amount = {"lzma": "preset", "lz4": "acceleration", "blosc": "clevel"}.get(name, "level")
    given = {amount: level} if level else {}
    if zarr_format == 2:
        return library("numcodecs", "this codec").get_codec({"id": name, **given})
    if name in ("zstd", "gzip", "blosc"):
        return getattr(_zarr().codecs, f"{name.title()}Codec")(**given)
    return {"name": f"numcodecs.{name}", "configuration": given}


def _codecs(settings: dict[str, Any]) -> dict[str, Any]:
    """Remove `codecs` and `level` from the settings, and return zarr-python's for them."""
    codecs, level = settings.pop("codecs", "zstd"), settings.pop("level", 0)
    if codecs is None or codecs == "none":
        return {"compressors": None}
    if isinstance(codecs, str):
        return {"compressors": _compressor(codecs, level, settings.get("zarr_format"))}
    if settings.get("zarr_format") == 2:
        return {"filters": list(codecs[:-1]), "compressors": codecs[-1]}
    parsed = _zarr().core.metadata.v3.parse_codecs(codecs)
    kinds = _zarr().abc.codec
    return {
        "filters": [one for one in parsed if isinstance(one, kinds.ArrayArrayCodec)],
        "serializer": next((x for x in parsed if isinstance(x, kinds.ArrayBytesCodec)), "auto"),
        "compressors": [one for one in parsed if isinstance(one, kinds.BytesBytesCodec)],
    }


def _grid(x: Any, wish: Any) -> Grid:
    """Return the setting `chunks` or `shards` as zarr-python takes it."""
    lists = listed_sizes(wish, x.shape)
    shape = [length or sum(lists.get(axis, ())) for axis, length in enumerate(x.shape)]
    sizes = normalize_chunks(wish, shape, dtype=x.dtype)
    if not _zarr().config.get("array.rectilinear_chunks", False):
        if any(min(one[:-1], default=one[0]) < max(one) for one in lists.values()):
            warn(
                "to_zarr: the grid will be regular, because zarr-python writes this array and its "
                "setting 'array.rectilinear_chunks' is off"
            )
        lists = {}
    return tuple(lists.get(axis, max(1, *along)) for axis, along in enumerate(sizes))


def _arguments(x: Any, settings: dict[str, Any]) -> dict[str, Any]:
    """Return the arguments of `zarr.create_array` for the settings of `to_zarr`."""
    given = {"chunks": x.chunksize, "dtype": x.dtype} | settings
    if "compressor" in given:
        given["compressors"] = given.pop("compressor")
    codecs = [given.get(name) for name in ("filters", "compressors")]
    listed = [x for one in codecs for x in (one if isinstance(one, (list, tuple)) else [one])]
    if any(hasattr(one, "get_config") for one in listed):  # those of numcodecs
        given["zarr_format"] = given.get("zarr_format") or 2
    if given.keys() & {"codecs", "level"}:
        if given.keys() & {"filters", "compressors"}:
            raise TypeError("to_zarr: codecs cannot be combined with filters or compressors")
        given |= _codecs(given)
    for name in ("chunks", "shards"):
        if given.get(name) not in (None, "auto"):
            given[name] = _grid(x, given[name])
    return given | {"shape": x.shape}


def write_group(where: Any, name: str | None, attributes: Any, zarr_format: int | None) -> None:
    group = _zarr().open_group(where, path=name or "", mode="a", zarr_format=zarr_format)
    if attributes is not None:
        group.attrs.put(dict(attributes))


def consolidate(where: Any) -> None:
    _zarr().consolidate_metadata(where)


def _exists(where: Any, name: str | None) -> bool:
    try:
        open_array(where, name, "r")
    except FileNotFoundError:
        return False
    return True


def _enclosing_groups(array: Any) -> Iterator[Any]:
    if (path := plain_directory(array)) is None:
        yield from [array.store] if array.path else []
        return
    while (path := os.path.dirname(path)) != "/":
        if not any(os.path.exists(f"{path}/{name}") for name in ("zarr.json", ".zgroup")):
            return
        yield path


def _warn_if_consolidated(array: Any) -> None:
    """zarr-python leaves consolidated metadata as it is, so readers would miss a change."""
    for group in _enclosing_groups(array):
        try:
            _zarr().open_consolidated(_in_any_mode(group), mode="r")
        except KeyError, OSError, TypeError, ValueError:
            continue
        warn("to_zarr: the consolidated metadata is now out of date; call consolidate_zarr")
        return


class Target:
    """An array that is written through zarr-python, with the settings of `to_zarr`."""

    def __init__(self, where: Any, name: str | None, settings: dict[str, Any]) -> None:
        self.where, self.name, self.settings = where, name, dict(settings)
        if self.settings.pop("durable", False):
            raise TypeError("to_zarr: `durable` is not supported where zarr-python writes")
        self.keeps_fill = self.settings.pop("write_empty_chunks", None)

    def _configured(self, array: Any) -> Any:
        config = {"write_empty_chunks": self.keeps_fill}
        return array if self.keeps_fill is None else array.with_config(config)

    def opened(self) -> Any:
        for name in sorted(self.settings.keys() - {"attributes"}):
            warn(f"to_zarr: {name!r} has no effect on an array that exists")
        is_open = hasattr(self.where, "shape")
        return self._configured(self.where if is_open else open_array(self.where, self.name, "r+"))

    def is_replaced(self, x: Any) -> bool:
        """Validate the settings of a new array, and return whether there is an old one."""
        from tessera.array._ops.io.replacing.replacement import settle
        from tessera.array._ops.io.replacing.sites import site_of

        _zarr().create_array({}, **_arguments(x, self.format_of_root() | self.settings))
        if (site := site_of(*self._folder())) is not None:
            settle(site, builds_on_it=False)
        return _exists(self.where, self.name)

    def _folder(self) -> tuple[Any, str]:
        make = import_module("zarr.storage._common").make_store_path
        place = _zarr().core.sync.sync(make(self.where, path=self.name or ""))
        return place.store, place.path

    def format_of_root(self) -> dict[str, Any]:
        """A new array takes the format of the group that it goes into."""
        try:
            root = _zarr().open_group(_in_any_mode(self.where), mode="r") if self.name else None
        except FileNotFoundError:
            return {}
        return {} if root is None else {"zarr_format": root.metadata.zarr_format}

    def created(self, x: Any, overwrite: bool = False) -> Any:
        if isinstance(self.where, str) and self.where.endswith(".zip"):
            raise TypeError(f"to_zarr: {x.dtype} with these codecs cannot be written to a zip file")
        given = _arguments(x, self.format_of_root() | self.settings)
        try:
            made = _zarr().create_array(self.where, name=self.name, overwrite=overwrite, **given)
        except _zarr().errors.ContainsArrayError as error:
            error.add_note("To replace it, pass overwrite=True.")
            raise
        _warn_if_consolidated(made)
        return self._configured(made)

    def replace(self, x: Any) -> Any:
        """Write `x` in place of the array that exists, and return the new array."""
        from tessera.array._ops.io.replacing.replacement import Replacement
        from tessera.array._ops.io.replacing.sites import site_in_any_store

        if (site := site_in_any_store(*self._folder())) is None:
            fill(x, array := self.created(x, overwrite=True))
            return array
        replacement = Replacement.unique(site)
        with replacement.staging() as stage:
            given = _arguments(x, self.format_of_root() | self.settings)
            fill(x, self._configured(_zarr().create_array(stage, **given)))
            replacement.commit()
        _warn_if_consolidated(array := open_array(self.where, self.name, "r+"))
        return array

    def label(self, array: Any) -> None:
        """Add the attributes to an array that exists."""
        if attributes := self.settings.get("attributes"):
            array.attrs.update(attributes)
            _warn_if_consolidated(array)


def aligned(x: Any, array: Any) -> Any:
    """Return `x` in chunks that each cover whole stored objects of the new `array`."""
    sizes = [
        unit if isinstance(unit, tuple) else max(1, size // unit) * unit
        for size, unit in zip(x.chunksize, units_of(array), strict=True)
    ]
    return x.rechunk(tuple(sizes))


def fill(x: Any, array: Any, compute: bool = True, return_stored: bool = False) -> Any:
    """Write all of a new array, which is incomplete even if no task of the write has run."""
    with recording(array) if compute else contextlib.nullcontext():
        made = store(aligned(x, array), array, False, compute=compute, return_stored=return_stored)
    record = None if compute or return_stored else Unfinished.of_array(array, None)
    return made if record is None else carrying(made, record)


def append(x: Any, target: Target, axis: int) -> Any:
    """Write `x` behind the end of an array. After a failure the array has its old shape."""
    array = target.opened()
    old = tuple(array.shape)
    if not -len(old) <= axis < len(old):
        raise ValueError(f"to_zarr: the stored array has no axis {axis}")
    axis %= len(old)
    if x.ndim != len(old) or any(x.shape[a] != old[a] for a in range(x.ndim) if a != axis):
        raise ValueError(f"to_zarr: {x.shape} does not fit {old} along axis {axis}")
    added = [
        range(size, size + x.shape[a]) if a == axis else range(size) for a, size in enumerate(old)
    ]
    try:
        with recording(array, added):
            array.resize(tuple(one.stop for one in added))
            store(x, array, regions=(slice(None),) * axis + (slice(old[axis], None),))
    except BaseException:
        array.resize(old)
        remove_beyond(array, old)
        raise
    target.label(array)
    _warn_if_consolidated(array)
    return array


class Staged(Write):
    """Computes an array before `finish` changes the store, which the array may depend on."""

    def __init__(self, x: Any, finish: Any) -> None:
        self.x, self.finish = x.copy(), finish
        self._result: Any = None

    @property
    def sources(self) -> Sequence[Any]:
        return [self.x]

    def routes(self, read: Sources) -> list[str]:
        return ["persisted, and then written through zarr-python by the route that `store` chooses"]

    def needs_staging(self, read: Sources) -> bool:
        return True

    def begin(self) -> Sequence[Any]:
        raise AssertionError("this write is always staged")

    def begin_staged(self, persisted: Sequence[Any]) -> None:
        self._result = self.finish(persisted[0])

    def commit(self) -> Any:
        return self._result
