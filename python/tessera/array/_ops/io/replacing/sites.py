# SPDX-License-Identifier: Apache-2.0
"""How the contents of a group or an array are exchanged, in a directory and in other stores.

The *contents* are all objects of the folder, with the records of unfinished writes, which describe
them. They exclude the stages and the records of commits. An interrupted `exchange` can be repeated.
"""

import abc
import contextlib
import errno
import os
import stat
from collections.abc import Awaitable, Callable, Iterable, Iterator
from importlib import import_module
from typing import Any

from tessera import _core
from tessera._util import shared_files
from tessera._util.locations import store_locations
from tessera.array._base.records import DOCUMENTS, UNFINISHED, InStore, Objects, objects_in

COMMIT = "commit-"  # begins the name of the record of a commit
CLAIM = "claim"  # the object without which a stage cannot be committed
ARRIVING = "arriving"  # the name of the new contents once the old ones have left a directory
REQUESTS_MAX = 32  # at a time


def _is_content(key: str) -> bool:
    folder, _, name = key.partition("/")
    is_record = name.endswith(".json") and "/" not in name and not name.startswith(COMMIT)
    return folder != UNFINISHED or is_record


def _is_document(key: str) -> bool:
    return key.rpartition("/")[2] in DOCUMENTS


def _inherit_permissions(new: str, old: str) -> None:
    """Pass those of a group or an array on to its successor. Its document stands for its files."""
    paths = (f"{old}/{name}" for name in ("zarr.json", ".zarray", ".zgroup"))
    document = next(filter(os.path.exists, paths), f"{old}/zarr.json")
    _core.inherit_permissions(*map(os.fsencode, (new, old, document)))


class Site(abc.ABC):
    """The folder `path` of a store of zarr-python. Other folders are named relative to it."""

    def __init__(self, store: Any, path: str, objects: Objects) -> None:
        self.store, self.path, self.objects = store, path, objects

    @abc.abstractmethod
    def store_of(self, folder: str) -> Any:
        """Return a store for a folder."""

    @abc.abstractmethod
    def content_keys(self) -> set[str]:
        """Return the keys of all objects of the contents."""

    def create_stage(self, stage: str) -> None:
        self.objects.put(f"{stage}/{CLAIM}", stage.encode())

    def remove_tree(self, folder: str) -> None:
        self.objects.remove_tree(folder)

    @contextlib.contextmanager
    def locking(self, stage: str) -> Iterator[None]:
        """Return a context in which no other process commits a stage, as far as there are locks."""
        yield

    @abc.abstractmethod
    def prepare(self, stage: str, incoming: str, outgoing: str, *, keeps: bool) -> None:
        """Do the part of an exchange that changes no contents. Unless it `keeps`, they are lost."""

    @abc.abstractmethod
    def exchange(self, stage: str, incoming: str, outgoing: str) -> None:
        """Replace the contents by those of the folder `incoming` of a stage."""

    def undo(self, stage: str, outgoing: str) -> bool:
        """Take back an exchange that has failed, and return whether that is still possible."""
        return False


class Directory(Site):
    """Members are renamed, so an exchange needs no room. The directory itself stays."""

    def _path(self, *parts: str) -> str:
        return shared_files.fresh("/".join(filter(None, (self.objects.root, *parts))))

    def store_of(self, folder: str) -> Any:
        return import_module("zarr.storage").LocalStore(self._path(folder))

    def content_keys(self) -> set[str]:
        keys = set(self._members(""))
        for member in list(keys):
            for folder, _, names in os.walk(self._path(member)):
                keys.update(os.path.relpath(f"{folder}/{name}", self._path()) for name in names)
        return keys

    def create_stage(self, stage: str) -> None:
        super().create_stage(stage)
        with contextlib.suppress(OSError):  # a file system may have no permissions
            os.chmod(path := self._path(stage), os.stat(path).st_mode & ~0o077)

    def remove_tree(self, folder: str) -> None:
        if not os.path.islink(path := self._path(folder)):
            _core.empty_directory(os.fsencode(path))  # on several threads
        self.objects.remove_member(folder)
        with contextlib.suppress(OSError):
            os.rmdir(self._path(UNFINISHED))

    @contextlib.contextmanager
    def locking(self, stage: str) -> Iterator[None]:
        try:
            with contextlib.suppress(FileNotFoundError):  # which the caller goes on to find
                self.objects.lock(f"{stage}/{CLAIM}")
            yield
        finally:
            self.objects.unlock()

    def _members(self, folder: str) -> list[str]:
        """Return the contents with the documents last. They must be the first to leave."""
        records = (f"{UNFINISHED}/{x}" for x in self.objects.names(f"{folder}/{UNFINISHED}"))
        return sorted(
            filter(_is_content, (*records, *self.objects.names(folder))), key=_is_document
        )

    def _move(self, names: Iterable[str], source: str, target: str) -> None:
        for name in names:
            if name.startswith(f"{UNFINISHED}/"):
                os.makedirs(self._path(target, UNFINISHED), exist_ok=True)
            os.rename(self._path(source, name), self._path(target, name))

    def prepare(self, stage: str, incoming: str, outgoing: str, *, keeps: bool) -> None:
        _inherit_permissions(self._path(stage, incoming), self._path())
        for name in self._members(""):
            old, new = self._path(name), self._path(stage, incoming, name)
            if os.path.islink(old):
                continue
            if not os.access(old, os.W_OK):
                raise PermissionError(errno.EACCES, "to_zarr: the target is write-protected", old)
            if os.path.isdir(new) and os.path.isdir(old):
                _inherit_permissions(new, old)
            elif os.path.isfile(new) and os.path.isfile(old):
                with contextlib.suppress(OSError):  # a file system may have no permissions
                    os.chmod(new, stat.S_IMODE(os.stat(old).st_mode))
        for name in ARRIVING, outgoing:
            self.remove_tree(f"{stage}/{name}")
        os.mkdir(self._path(stage, outgoing))
        os.makedirs(self._path(stage, incoming), exist_ok=True)

    def exchange(self, stage: str, incoming: str, outgoing: str) -> None:
        arriving = f"{stage}/{ARRIVING}"
        if not os.path.exists(self._path(arriving)):
            self._move(reversed(self._members("")), "", f"{stage}/{outgoing}")
            os.rename(self._path(stage, incoming), self._path(arriving))
        self._move(self._members(arriving), arriving, "")

    def undo(self, stage: str, outgoing: str) -> bool:
        if os.path.exists(self._path(stage, ARRIVING)):
            return False
        self._move(self._members(f"{stage}/{outgoing}"), f"{stage}/{outgoing}", "")
        return True


def _sync(request: Awaitable[Any]) -> Any:
    return import_module("zarr.core.sync").sync(request)


def _for_each(request: Callable[[str], Awaitable[Any]], keys: Iterable[str], width: int) -> None:
    """Make a request for each key, `width` at a time. All have ended when this raises."""
    remaining = iter(keys)
    failures: list[Exception] = []

    async def work() -> None:
        try:
            while not failures and (key := next(remaining, None)) is not None:
                await request(key)
        except Exception as error:
            failures.append(error)

    async def together() -> None:
        await import_module("asyncio").gather(*(work() for _ in range(width)))

    _sync(together())
    if failures:
        raise failures[0]


class Prefix(Site):
    """Objects are copied, by the server if it can. The stage stays whole until the commit ends."""

    _server_copies: bool | None = None

    @property
    def _width(self) -> int:
        """fsspec's file system in memory is not thread-safe."""
        return 1 if self.objects.root.startswith("memory://") else REQUESTS_MAX

    def _key(self, *parts: str) -> str:
        return "/".join(filter(None, (self.path, *parts)))

    def store_of(self, folder: str) -> Any:
        from tessera.array._ops.io.replacing.stores import store_below

        return store_below(self.store, self._key(folder))

    def content_keys(self) -> set[str]:
        return self._contents("")

    def _contents(self, folder: str) -> set[str]:
        prefix = f"{self._key(folder)}/".lstrip("/")

        async def collect() -> list[str]:
            return [key.lstrip("/") async for key in self.store.list_prefix(prefix)]

        roots = [prefix]
        if hasattr(self.store, "fs"):
            self.store.fs.invalidate_cache()
            # zarr-python leaves its own path in the keys if fsspec spells that in another way.
            roots.append(f"{self.store.path.strip('/')}/{prefix}")
        listed = _sync(collect())
        root = next((x for x in roots if all(key.startswith(x) for key in listed)), None)
        if root is None:
            raise OSError(
                f"to_zarr: cannot replace {self.objects.root}, whose store lists other keys"
            )
        keys = (key.removeprefix(root) for key in listed)
        return {key for key in keys if key and not key.endswith("/") and _is_content(key)}

    async def _copy_on_server(self, source: str, target: str) -> None:
        store = self.store
        if type(store).__name__ == "ObjectStore":
            await import_module("obstore").copy_async(store.store, source, target)
        elif type(store).__name__ in ("FsspecStore", "UrlStore"):
            await store.fs._cp_file(*(f"{store.path.rstrip('/')}/{x}" for x in (source, target)))
        else:
            raise NotImplementedError

    async def _copy_here(self, source: str, target: str) -> None:
        prototype = import_module("zarr.core.buffer").default_buffer_prototype()
        if (content := await self.store.get(source, prototype)) is None:
            raise FileNotFoundError(errno.ENOENT, "to_zarr: another writer has removed", source)
        await self.store.set(target, content)

    def _can_server_copy(self, stage: str) -> bool:
        """A server without copies may take the request for the upload of an empty object."""
        try:
            _sync(self._copy_on_server(self._key(stage, CLAIM), self._key(stage, "copy")))
        except Exception:  # each kind of store refuses it in its own way
            return False
        return self.objects.get(f"{stage}/copy") == stage.encode()

    def _copy(self, stage: str, keys: Iterable[str], source: str, target: str) -> None:
        if self._server_copies is None:
            self._server_copies = self._can_server_copy(stage)
        copy = self._copy_on_server if self._server_copies else self._copy_here
        _for_each(
            lambda key: copy(self._key(source, key), self._key(target, key)), keys, self._width
        )

    def _remove(self, keys: Iterable[str]) -> None:
        _for_each(lambda key: self.store.delete(self._key(key)), keys, self._width)

    def prepare(self, stage: str, incoming: str, outgoing: str, *, keeps: bool) -> None:
        old = self._contents("")  # which may raise, and must do so before the commit
        if keeps:
            self.remove_tree(f"{stage}/{outgoing}")
            self._copy(stage, old, "", f"{stage}/{outgoing}")

    def exchange(self, stage: str, incoming: str, outgoing: str) -> None:
        """No array has a document while its chunks change, so that no other program opens it."""
        source = f"{stage}/{incoming}"
        old, new = self._contents(""), self._contents(source)
        if self.objects.get(f"{stage}/{CLAIM}") is None:  # the listing may then lack objects
            raise OSError(f"to_zarr: another writer has changed {self.objects.root} meanwhile")
        self._remove(old & {*DOCUMENTS})
        self._remove(filter(_is_document, old - {*DOCUMENTS}))
        kept = {UNFINISHED, *(key.partition("/")[0] for key in new)}
        gone = {key.partition("/")[0] for key in old if "/" in key} - kept
        # In a store of files, the folders would stay if only their objects were removed.
        for name in gone:
            self.remove_tree(name)
        stale = (key for key in old - new if key.partition("/")[0] not in gone)
        self._remove(key for key in stale if not _is_document(key))
        # A record that lies beside the chunks says that they are older than itself.
        later = {key for key in new if _is_document(key) or ".tessera-" in key}
        for keys in new - later, later - {*DOCUMENTS}, later & {*DOCUMENTS}:
            self._copy(stage, keys, source, "")


def _takes_any_key(objects: Objects) -> bool:
    """An archive cannot delete objects, and Icechunk has only those of the Zarr format."""
    key = f"{UNFINISHED}/{os.urandom(8).hex()}.partial"
    try:
        objects.remove(key)
        objects.put(key, b"?")
        is_listed = key.rpartition("/")[2] in objects.names(UNFINISHED)
        objects.remove(key)
    except Exception:  # each kind of store refuses it in its own way
        return False
    return is_listed


def site_of(store: Any, path: str) -> Site | None:
    """Return the site of a folder that can hold records."""
    if (objects := objects_in(store, path)) is None:
        return None
    is_plain = type(store).__name__ in ("LocalStore", "FsspecStore", "UrlStore", "ObjectStore")
    if is_plain and os.path.isabs(objects.root):
        return Directory(store, path, Objects(objects.root))
    return Prefix(store, path, objects)


def site_in_any_store(store: Any, path: str) -> Site | None:
    """Like `site_of`, but try a store of an unknown kind. Its readers do not look for records."""
    if (site := site_of(store, path)) is not None:
        return site
    if not (store.supports_deletes and store.supports_listing):
        return None
    objects = InStore(store, path, store_locations(store, path)[0])
    return Prefix(store, path, objects) if _takes_any_key(objects) else None
