# SPDX-License-Identifier: Apache-2.0
"""The folders in which writes keep their records, which docs/guide/resume.md specifies.

The record of an unfinished call of xarray lies in the group. That of a finished, resumable one lies
in the folder of a variable, because zarr-python warns of unknown members of a group.
"""

import contextlib
import errno
import fcntl
import json
import os
import re
from collections.abc import Callable, Iterable
from importlib import import_module
from typing import Any, NamedTuple

from tessera._serialize.identity import unique_key
from tessera._util import shared_files
from tessera._util.file_version import version_of
from tessera._util.locations import store_locations

VERSION = 1
UNFINISHED, FINISHED = ".tessera-unfinished", ".tessera-finished"
DOCUMENTS = (".zmetadata", "zarr.json", ".zgroup", ".zarray", ".zattrs")
PUT_ATTEMPTS = 16
# The places that are known to list and delete what they store. An archive, for example, may not.
SCHEMES = ("s3://", "gs://", "abfs://", "memory://")
# gcsfs, adlfs and obstore have no class for a denied request, but name the server's answer.
DENIAL = re.compile(
    r"\b(40[135]|501)( |$)|NotImplemented|MethodNotAllowed|Forbidden|AccessDenied|Unauthenticated"
    r"|PermissionDenied|Authorization\w+|NoAuthenticationInformation|ResourceNotFound"
)

Record = dict[str, Any]


class Facts(NamedTuple):
    size: int
    modified_ns: int


class Objects:
    """The objects below a directory."""

    def __init__(self, root: str) -> None:
        self.root = root
        self._locks = contextlib.ExitStack()

    def get(self, key: str) -> bytes | None:
        with (
            contextlib.suppress(FileNotFoundError, NotADirectoryError),
            open(shared_files.fresh(f"{self.root}/{key}"), "rb") as file,
        ):
            return file.read()
        return None

    def put(self, key: str, content: bytes) -> None:
        folder = os.path.dirname(path := f"{self.root}/{key}")
        temporary = f"{folder}/.{unique_key()}.partial"
        for attempts_left in reversed(range(PUT_ATTEMPTS)):
            try:
                os.makedirs(shared_files.fresh(folder), exist_ok=True)
                with open(temporary, "wb") as file:
                    file.write(content)
                os.replace(temporary, path)
                return
            except OSError as error:
                with contextlib.suppress(OSError):
                    os.unlink(temporary)
                # Another writer removes the folder if it finds that empty.
                if (
                    error.errno not in (errno.ENOENT, errno.EEXIST, errno.ESTALE)
                    or not attempts_left
                ):
                    raise

    def remove(self, key: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(f"{self.root}/{key}")
        if os.path.basename(folder := os.path.dirname(f"{self.root}/{key}")) == UNFINISHED:
            with contextlib.suppress(OSError):
                os.rmdir(folder)

    def names(self, folder: str) -> list[str]:
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            return os.listdir(shared_files.fresh(f"{self.root}/{folder}"))
        return []

    def remove_tree(self, folder: str) -> None:
        import shutil

        with contextlib.suppress(FileNotFoundError):
            shutil.rmtree(f"{self.root}/{folder}")

    def remove_member(self, key: str) -> None:
        """Remove a file, a link or a folder of a directory."""
        if os.path.isdir(path := f"{self.root}/{key}") and not os.path.islink(path):
            self.remove_tree(key)
        else:
            self.remove(key)

    def survey(self, folder: str) -> dict[str, Facts]:
        """Return all objects below a folder, by their keys within it."""
        top, found = f"{self.root}/{folder}", {}
        for parent, _, names in os.walk(shared_files.fresh(top)):
            for path in (f"{parent}/{name}" for name in names):
                if version := version_of(path):
                    found[path[len(top) + 1 :]] = Facts(version.size, version.modified_ns)
        return found

    def modified_ns(self, key: str) -> int:
        """Return the time of an object, or 0 if there is none."""
        version = version_of(f"{self.root}/{key}")
        return 0 if version is None else version.modified_ns

    def texts(self, keys: Iterable[str]) -> dict[str, str]:
        """Return the contents of those objects that exist."""
        return {key: x.decode() for key in keys if (x := self.get(key)) is not None}

    def lock(self, key: str) -> None:
        """Keep other runs from locking an object, until `unlock` or the end of the process."""
        file = self._locks.enter_context(open(f"{self.root}/{key}", "r+b"))  # noqa: SIM115
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            message = f"to_zarr: another run of this write to {self.root} is in progress"
            raise OSError(message) from None
        except OSError:  # the file system has no locks, of which the engine warns
            return
        self._locks.callback(fcntl.flock, file, fcntl.LOCK_UN)  # a child may share the descriptor

    def unlock(self) -> None:
        self._locks.close()

    def records(self, folder: str) -> dict[str, Record]:
        """Return the records in a folder, by their keys."""
        keys = (f"{folder}/{name}" for name in self.names(folder) if name.endswith(".json"))
        return {key: record for key in keys if (record := self.record(key)) is not None}

    def record(self, key: str) -> Record | None:
        if (content := self.get(key)) is None:
            return None
        try:
            record: Record = json.loads(content)
            version = record["version"]
        except ValueError, LookupError, TypeError:
            raise ValueError(f"to_zarr: {self.root}/{key} is damaged") from None
        if version != VERSION:
            raise ValueError(f"to_zarr: {self.root}/{key} is from another release of Tessera")
        return record

    def put_record(self, key: str, fingerprint: str, **fields: Any) -> None:
        record = {"version": VERSION, "id": fingerprint, "resumable": True, "mode": "dataset"}
        self.put(key, json.dumps(record | fields, indent=2).encode())


class InStore(Objects):
    """The objects below a path in a store of zarr-python. They have neither times nor locks."""

    def __init__(self, store: Any, path: str, location: str) -> None:
        super().__init__(location)
        self._store, self._path = store, path

    def _key(self, key: str) -> str:
        return f"{self._path}/{key}".strip("/")

    def _wait(self, *requests: Any) -> list[Any]:
        async def together() -> list[Any]:
            return list(await import_module("asyncio").gather(*requests))

        return list(import_module("zarr.core.sync").sync(together()))

    def _list(self, lister: Callable[[str], Any], prefix: str) -> list[str]:
        async def collect() -> list[str]:  # obstore can begin a listing only in the event loop
            return [name async for name in lister(prefix)]

        if hasattr(self._store, "fs"):
            self._store.fs.invalidate_cache()
        return list(self._wait(collect())[0])

    def get(self, key: str) -> bytes | None:
        prototype = import_module("zarr.core.buffer").default_buffer_prototype()
        (found,) = self._wait(self._store.get(self._key(key), prototype))
        return None if found is None else bytes(found.to_bytes())

    def put(self, key: str, content: bytes) -> None:
        if os.path.isabs(self.root):  # fsspec makes no directories by default
            os.makedirs(os.path.dirname(f"{self.root}/{key}"), exist_ok=True)
        prototype = import_module("zarr.core.buffer").default_buffer_prototype()
        self._wait(self._store.set(self._key(key), prototype.buffer.from_bytes(content)))

    def remove(self, key: str) -> None:
        self._wait(self._store.delete(self._key(key)))
        if os.path.isabs(self.root):
            with contextlib.suppress(OSError):
                os.rmdir(f"{self.root}/{UNFINISHED}")

    def names(self, folder: str) -> list[str]:
        system: Any = getattr(self._store, "fs", None)
        if type(system).__name__ == "S3FileSystem" and hasattr(system, "_lsdir"):
            # If a folder is missing, `ls` would go on to list its parent, with all its chunks.
            path = f"{self._store.path}/{self._key(folder)}".rstrip("/")
            with contextlib.suppress(FileNotFoundError):
                (found,) = self._wait(system._lsdir(path, refresh=True))
                return [name for one in found if (name := one["name"].rpartition("/")[2])]
            return []
        return [name for name in self._list(self._store.list_dir, self._key(folder)) if name]

    def remove_tree(self, folder: str) -> None:
        self._wait(self._store.delete_dir(self._key(folder)))


def record_names(objects: Objects, folder: str = UNFINISHED) -> list[str]:
    """Return the names of the records in a folder, or none if the user may not list it."""
    try:
        return [name for name in objects.names(folder) if name.endswith(".json")]
    except PermissionError, FileNotFoundError, NotImplementedError:
        return []
    except Exception as error:
        if DENIAL.search(f"{type(error).__name__} {error}"):
            return []
        error.add_note(f"Tessera was looking for unfinished writes in {objects.root}.")
        raise


def objects_in(store: Any, path: str) -> Objects | None:
    """Return the folder of a group or an array of zarr-python, if its store can hold records."""
    kind = type(store)
    if kind is str:
        return Objects(store_locations(store, path)[0])
    if any(base.__name__ == "WrapperStore" for base in kind.__mro__):
        inner = objects_in(store._store, path)
        return None if inner is None else InStore(store, path, inner.root)
    if not kind.__module__.startswith(("zarr.", "tessera.")):
        return None
    if kind.__name__ == "LocalStore":
        return Objects(store_locations(store, path)[0])
    if kind.__name__ not in ("FsspecStore", "UrlStore", "ObjectStore", "MemoryStore"):
        return None
    location, *others = store_locations(store, path)
    if hasattr(store, "fs"):
        is_directory = os.path.isabs(location) and not os.path.isfile(store_locations(store)[0])
        if others or not (is_directory or location.startswith(SCHEMES)):
            return None
    elif type(getattr(store, "store", None)).__name__ == "HTTPStore":
        return None
    elif type(getattr(store, "store", None)).__name__ != "LocalStore" and os.path.isabs(location):
        location = f"{kind.__name__}:{location}"
    return InStore(store, path, location)
