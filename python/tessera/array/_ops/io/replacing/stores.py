# SPDX-License-Identifier: Apache-2.0
"""A folder of a Zarr store as a store of its own. This module imports zarr-python.

Given only a path, zarr-python would write the documents of all groups above it.
"""

from collections.abc import AsyncIterator
from typing import Any

from zarr.abc.store import Store
from zarr.storage import FsspecStore, ObjectStore

from tessera.array._ops.io.zarr_stores import UrlStore, url_store

BUCKETS = ("S3Store", "GCSStore", "AzureStore")  # of obstore


class FolderStore(Store):
    """The objects of any store whose keys begin with `prefix` and a slash."""

    supports_writes = supports_deletes = supports_listing = True

    def __init__(self, store: Any, prefix: str) -> None:
        super().__init__()
        self.store, self.prefix = store, prefix

    def __eq__(self, other: object) -> bool:
        is_alike = isinstance(other, FolderStore) and other.prefix == self.prefix
        return is_alike and bool(vars(other)["store"] == self.store)

    def __hash__(self) -> int:
        return hash(self.prefix)

    def __str__(self) -> str:
        return f"{self.store}/{self.prefix}"

    @property
    def supports_consolidated_metadata(self) -> bool:
        return bool(getattr(self.store, "supports_consolidated_metadata", True))

    async def get(self, key: str, prototype: Any, byte_range: Any = None) -> Any:
        return await self.store.get(f"{self.prefix}/{key}", prototype, byte_range)

    async def get_partial_values(self, prototype: Any, key_ranges: Any) -> Any:
        return [await self.get(key, prototype, part) for key, part in key_ranges]

    async def exists(self, key: str) -> bool:
        return bool(await self.store.exists(f"{self.prefix}/{key}"))

    async def set(self, key: str, value: Any) -> None:
        await self.store.set(f"{self.prefix}/{key}", value)

    async def delete(self, key: str) -> None:
        await self.store.delete(f"{self.prefix}/{key}")

    async def list_dir(self, prefix: str) -> AsyncIterator[str]:
        async for name in self.store.list_dir(f"{self.prefix}/{prefix}".rstrip("/")):
            yield name

    async def list_prefix(self, prefix: str) -> AsyncIterator[str]:
        async for key in self.store.list_prefix(f"{self.prefix}/{prefix}"):
            yield key.lstrip("/").removeprefix(f"{self.prefix}/")

    def list(self) -> AsyncIterator[str]:
        return self.list_prefix("")


def _obstore_below(bucket: Any, path: str) -> Any:
    args, keywords = bucket.__getnewargs_ex__()
    prefix = f"{bucket.prefix or ''}/{path}".lstrip("/")
    return type(bucket)(*args, **keywords | {"prefix": prefix})


def store_below(store: Any, path: str) -> Any:
    """Return a store for a folder. It is of the same kind if the engine can write to that."""
    kind = type(store)
    if kind is UrlStore and store.arguments and "::" not in store.arguments[0]:
        url, options, _ = store.arguments
        return url_store(f"{url.rstrip('/')}/{path}", options, False)
    if kind in (FsspecStore, UrlStore):
        inner = f"{store.path.rstrip('/')}/{path}"
        return FsspecStore(store.fs, path=inner, allowed_exceptions=store.allowed_exceptions)
    if kind is ObjectStore and type(store.store).__name__ in BUCKETS:
        return ObjectStore(_obstore_below(store.store, path))
    return FolderStore(store, path)
