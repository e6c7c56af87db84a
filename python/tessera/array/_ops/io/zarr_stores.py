# SPDX-License-Identifier: Apache-2.0
"""Stores for zarr-python. This module imports it."""

import asyncio
import os
from collections.abc import AsyncIterator, Iterator, MutableMapping
from importlib import import_module
from typing import Any, NoReturn

from zarr.abc.store import OffsetByteRequest, RangeByteRequest, Store
from zarr.core.buffer import default_buffer_prototype
from zarr.storage import FsspecStore, LocalStore, MemoryStore

from tessera import _core
from tessera.array._ops.io.files import library


class FencedStore(LocalStore):
    """The directory of one array, whose chunks are written through a fence (fences.py)."""

    def __init__(self, root: str, fence: int) -> None:
        super().__init__(root)
        self._fence = fence
        self._is_open = True  # opening would make the directory again if it has been removed

    def _put(self, key: str, content: Any) -> None:
        _core.fence_put(os.fsencode(self.root), self._fence, os.fsencode(key), content)

    def set_sync(self, key: str, value: Any) -> None:
        self._put(key, value.as_numpy_array() if len(value) else b"")

    def delete_sync(self, key: str) -> None:
        self._put(key, None)

    async def set(self, key: str, value: Any) -> None:
        await asyncio.to_thread(self.set_sync, key, value)

    async def delete(self, key: str) -> None:
        await asyncio.to_thread(self.delete_sync, key)


class NativeStore(Store):
    """Reads objects through the library, so that a server needs no other package or options."""

    supports_writes = supports_deletes = supports_partial_writes = False
    supports_listing = True

    def __init__(self, dataset: Any) -> None:
        super().__init__(read_only=True)
        self.dataset = dataset

    def __eq__(self, other: object) -> bool:
        return isinstance(other, NativeStore) and other.dataset is self.dataset

    def __hash__(self) -> int:
        return id(self.dataset)

    def __str__(self) -> str:
        return str(self.dataset.location)

    def _read(self, key: str, part: Any) -> Any:
        if isinstance(part, RangeByteRequest):
            return self.dataset.read(key, part.start, part.end - part.start)
        if part is not None and not isinstance(part, OffsetByteRequest):
            return self.dataset.read(key, -1, part.suffix)
        data = self.dataset.read(key)
        return data if data is None or part is None else data[part.offset :]

    async def get(self, key: str, prototype: Any, byte_range: Any = None) -> Any:
        data = await asyncio.to_thread(self._read, key, byte_range)
        return None if data is None else prototype.buffer.from_bytes(data)

    async def get_partial_values(self, prototype: Any, key_ranges: Any) -> Any:
        return await asyncio.gather(*(self.get(key, prototype, part) for key, part in key_ranges))

    async def exists(self, key: str) -> bool:
        return await asyncio.to_thread(self.dataset.read, key) is not None

    def _members(self, name: str) -> Any:
        told = self.dataset.describe_apart(name)
        if not told["refusal"]:
            return told["members"]
        # A web server may still have an index page, which fsspec understands.
        refusal = ValueError(f"open_store: /{name}: {told['refusal']}")
        if not self.dataset.location.startswith(("http://", "https://")):
            raise refusal
        try:
            system = library("fsspec", "listing").filesystem("http")
            found = system.ls(f"{self.dataset.location}/{name}".rstrip("/") + "/", detail=False)
        except Exception as error:
            raise refusal from error
        if not found:
            raise refusal
        return sorted({url.rstrip("/").rpartition("/")[2] for url in found})

    async def list_dir(self, prefix: str) -> AsyncIterator[str]:
        for name in await asyncio.to_thread(self._members, prefix.strip("/")):
            yield name

    def _refuse(self, *unused: Any, **keywords: Any) -> NoReturn:
        raise NotImplementedError(f"{self} is open only for reading arrays")

    set = set_partial_values = delete = list = list_prefix = _refuse


class UrlStore(FsspecStore):
    """A store of fsspec that is pickled as its URL and options, from which keys can be left out."""

    arguments: tuple[Any, ...] = ()

    def __reduce_ex__(self, protocol: Any) -> Any:
        return (url_store, self.arguments) if self.arguments else super().__reduce_ex__(protocol)


def _in_threads(system: Any) -> Any:
    wrapper = import_module("fsspec.implementations.asyn_wrapper").AsyncFileSystemWrapper
    return wrapper(system, asynchronous=True)


def url_store(url: str, options: Any, is_read_only: bool) -> Any:
    """Open a URL. A file system on top of another one runs in threads, since that may not be async."""
    fsspec = library("fsspec", f"{url.partition(':')[0]}://")
    is_layered = "::" in url or "fo" in options
    is_async = options.get("asynchronous") or options.get("remote_options", {}).get("asynchronous")
    if is_layered and not is_async:
        system, path = fsspec.url_to_fs(url, **options)
        store: Any = UrlStore(_in_threads(system), is_read_only, path)
    else:
        store = UrlStore.from_url(url, storage_options=dict(options), read_only=is_read_only)
    store.fs.invalidate_cache()  # fsspec reuses file systems, with listings that may be outdated
    store.arguments = url, options, is_read_only
    return store


class _Buffers(MutableMapping[str, Any]):
    """A mapping of bytes as one of zarr-python's buffers."""

    def __init__(self, mapping: Any) -> None:
        self.mapping = mapping

    def __getitem__(self, key: str) -> Any:
        return default_buffer_prototype().buffer.from_bytes(self.mapping[key])

    def __setitem__(self, key: str, value: Any) -> None:
        self.mapping[key] = value.to_bytes()

    def __delitem__(self, key: str) -> None:
        del self.mapping[key]

    def __iter__(self) -> Iterator[str]:
        yield from self.mapping

    def __len__(self) -> int:
        return len(self.mapping)


def mapping_store(mapping: Any, is_read_only: bool) -> Any:
    """Return the store for a mapper of fsspec, or for another mapping from keys to bytes."""
    if type(mapping).__name__ == "FSMap":
        system = mapping.fs
        is_async = system.async_impl and system.asynchronous
        return FsspecStore(system if is_async else _in_threads(system), is_read_only, mapping.root)
    is_of_buffers = type(mapping) is dict and all(hasattr(x, "to_bytes") for x in mapping.values())
    return MemoryStore(mapping if is_of_buffers else _Buffers(mapping), read_only=is_read_only)
