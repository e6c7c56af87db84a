# SPDX-License-Identifier: Apache-2.0
"""zarr-python 2 behind those functions of zarr-python 3 that `_zarr_python` calls."""

import contextlib
import functools
from collections.abc import Callable, Iterator, Mapping
from importlib.machinery import PathFinder
from importlib.util import find_spec
from typing import Any

import numpy as np

from tessera.array._ops.io.files import library


@functools.cache
def is_installed() -> bool:
    """Whether the installed zarr-python has the interface of version 2. It is not imported."""
    places = getattr(find_spec("zarr"), "submodule_search_locations", None)
    return bool(places) and PathFinder.find_spec("hierarchy", places) is not None


def _zarr() -> Any:
    return library("zarr", "this Zarr store, dtype or codec")


class NativeMapping(Mapping[str, bytes]):
    """The objects of a store as the library reads them. Only groups can be listed."""

    def __init__(self, dataset: Any) -> None:
        self.dataset = dataset

    def __getitem__(self, key: str) -> bytes:
        found: bytes | None = self.dataset.read(key)
        if found is None:
            raise KeyError(key)
        return found

    def __iter__(self) -> Iterator[str]:
        raise NotImplementedError(f"{self.dataset.location} is open only for reading arrays")

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def listdir(self, path: str = "") -> list[str]:
        told = self.dataset.describe_apart(path.strip("/"))
        if told["refusal"]:
            raise ValueError(f"open_store: /{path}: {told['refusal']}")
        return list(told["members"])


def native_store(dataset: Any) -> Any:
    """Return a store that reads through the library."""
    mapping = NativeMapping(dataset)
    store = _zarr().storage.KVStore(mapping)
    store.listdir = mapping.listdir
    return store


@functools.cache
def _url_store_class() -> Any:
    class UrlStore(_zarr().storage.FSStore):  # type: ignore[misc]
        """It is pickled as its URL and options, from which keys can be left out."""

        def __reduce_ex__(self, protocol: Any) -> Any:
            return url_store, self.arguments

    return UrlStore


def url_store(url: str, options: Any, is_read_only: bool) -> Any:
    """Open a URL of fsspec."""
    library("fsspec", f"{url.partition(':')[0]}://")
    # By default, any OSError of the server would be taken for a missing chunk.
    missing = (KeyError, FileNotFoundError)
    store = _url_store_class()(
        url, mode="r" if is_read_only else "w", exceptions=missing, **options
    )
    store.arguments = url, options, is_read_only
    return store


def _place(where: Any, path: str | None) -> dict[str, Any]:
    if isinstance(where, _zarr().Group):
        return {"store": where.store, "path": f"{where.path}/{path or ''}".strip("/")}
    return {"store": where, "path": path or None}


def _check_format(zarr_format: int | None) -> None:
    if zarr_format not in (None, 2):
        raise ImportError("Zarr format 3 with this store, dtype or codec needs zarr-python 3")


def open_array(store: Any, path: str, mode: str) -> Any:
    errors = _zarr().errors
    try:
        return _zarr().open_array(mode=mode, **_place(store, path))
    except (errors.ArrayNotFoundError, errors.ContainsGroupError) as error:
        raise FileNotFoundError(f"there is no array {path!r} of Zarr format 2") from error


def open_group(store: Any, path: str = "", *, mode: str, zarr_format: int | None = None) -> Any:
    _check_format(zarr_format)
    try:
        return _zarr().open_group(mode=mode, **_place(store, path))
    except _zarr().errors.GroupNotFoundError as error:
        raise FileNotFoundError(
            f"there is no array or group {path!r} of Zarr format 2; format 3 with this store, "
            "dtype or codec needs zarr-python 3"
        ) from error


def create_array(
    store: Any,
    *,
    dtype: Any,
    name: str | None = None,
    zarr_format: int | None = None,
    compressors: Any = "auto",
    attributes: Mapping[str, Any] | None = None,
    dimension_names: Any = None,
    **settings: Any,
) -> Any:
    _check_format(zarr_format)
    usual = {"shape", "chunks", "fill_value", "filters", "order", "overwrite", "object_codec"}
    if unknown := settings.keys() - usual:
        raise TypeError(f"to_zarr: zarr-python 2 does not have the setting {min(unknown)!r}")
    if isinstance(compressors, (list, tuple)):
        (compressors,) = compressors or [None]
    if not isinstance(compressors, str):
        settings["compressor"] = compressors
    if np.dtype(dtype).kind in "OT":
        dtype = object if "object_codec" in settings else str
    try:
        made = _zarr().create(dtype=dtype, **_place(store, name), **settings)
    except _zarr().errors.ContainsArrayError as error:
        raise ValueError(f"to_zarr: there is already an array {name or ''!r}") from error
    names = {} if dimension_names is None else {"_ARRAY_DIMENSIONS": list(dimension_names)}
    if labels := dict(attributes or {}) | names:
        made.attrs.update(labels)
    return made


def consolidate_metadata(store: Any) -> None:
    place = _place(store, None)
    _zarr().consolidate_metadata(place["store"], path=place["path"] or "")


def default_format(settings: Mapping[str, Any], open_root: Callable[[], Any]) -> int | None:
    """Return 2 if the installed zarr-python could not read a new store of the usual format.

    Settings that only format 3 has, and an existing store of that format, keep the usual choice.
    """
    needs_3 = settings.keys() & {"shards", "chunk_key_encoding"} or isinstance(
        settings.get("codecs"), (list, tuple)
    )
    if needs_3 or not is_installed():
        return None
    with contextlib.suppress(OSError, ValueError):  # there is no store yet, or the write will fail
        return None if open_root().format == "zarr3" else 2
    return 2


def open_consolidated(store: Any, mode: str) -> Any:
    """Open a group by its consolidated metadata, or raise KeyError if it has none."""
    return _zarr().open_consolidated(store, mode=mode)
