# SPDX-License-Identifier: Apache-2.0
"""Creates or empties the folder of a Zarr group, so that it has a record at every moment.

zarr-python would remove the files of an overwritten group in any order, and a record with them.
"""

import contextlib
import functools
import os
import shutil
from collections.abc import Mapping
from importlib import import_module
from typing import Any

import tessera.array  # noqa: F401 - before its modules
from tessera import _core
from tessera._util.locations import store_locations
from tessera.array._base.records import DOCUMENTS, UNFINISHED, InStore, Objects, objects_in
from tessera.array._ops.io.unfinished import Unfinished

REQUEST_SECONDS_MAX = 30
DEFINITION_BYTES = 2**22  # the room that new documents may need while the old group is still there


def _objects_of(store: Any, group: str, options: Mapping[str, Any]) -> Objects | None:
    """Return the folder that zarr-python is going to open, if that is certain."""
    if store is None or "\\" in group or {".", ".."} & {*group.split("/")}:
        return None
    if hasattr(store, "list_dir"):
        return objects_in(store, group)
    make = import_module("zarr.storage._common").make_store_path
    mode = "r" if options["mode"] in ("r", "r+") else None  # which creates no directory
    place = import_module("zarr.core.sync").sync(
        make(store, path=group, mode=mode, storage_options=options.get("storage_options"))
    )
    return objects_in(place.store, place.path)


def wait_for_requests() -> None:
    """If one of several requests fails, zarr-python raises while the others are still running."""
    asyncio = import_module("asyncio")

    async def wait() -> None:
        if others := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(others, timeout=REQUEST_SECONDS_MAX)

    import_module("zarr.core.sync").sync(wait())


def _is_full(folder: str) -> bool:
    return shutil.disk_usage(folder).free < DEFINITION_BYTES


def _outermost_missing(path: str) -> str | None:
    missing = None
    while os.path.isabs(path) and not os.path.lexists(path):
        missing, path = path, os.path.dirname(path)
    return missing


class Folder:
    """The folder of the outermost group of a call, from before xarray opens it."""

    def __init__(self, objects: Objects, missing: str | None) -> None:
        self.objects, self._missing = objects, missing
        self.record: Unfinished | None = None
        self.is_new = False  # the group is created or replaced
        self.has_old = False  # the old contents are only moved aside
        self.lacks_old = False  # they are being removed, or have been
        self._unmoved: set[str] = set()

    @classmethod
    def of(cls, options: Mapping[str, Any]) -> Folder | None:
        """Return the folder for the arguments with which xarray opens a group, if it has one."""
        store, group = options["store"], (options.get("group") or "").strip("/")
        is_refused = options["mode"] != "r" and getattr(store, "read_only", False)
        if is_refused or options.get("chunk_store") is not None:
            return None
        missing = _outermost_missing(store_locations(store, group)[0])
        try:
            objects = _objects_of(store, group, options)
        except ImportError, OSError, TypeError, ValueError:  # which xarray is going to report
            return None
        if objects is None or (options["mode"] == "w" and os.path.islink(objects.root)):
            return None  # zarr-python refuses to empty a link
        return cls(objects, missing)

    def prepare(self, mode: str) -> bool:
        """Begin the record of a group that is created or replaced, and return whether it is one."""
        if mode not in ("w", "w-", "a", "a-"):
            return False
        names = self.objects.names("")
        if names and mode != "w":
            return False
        self.record, self.is_new = Unfinished(self.objects, {}), True
        # The documents go first, so that no reader opens what has lost some of its chunks.
        members = sorted({*names} - {UNFINISHED}, key=lambda name: name not in DOCUMENTS)
        if names and type(self.objects) is Objects and _is_full(self.objects.root):
            self.lacks_old = True
            self.record.begin_removing(functools.partial(self._remove, members))
            self._remove_other_records()
            return True
        self.record.begin()
        if names:
            self._empty(members)
        return True

    def _remove(self, members: list[str]) -> None:
        for name in members:
            self.objects.remove_member(name)

    @property
    def _aside(self) -> str:
        assert self.record is not None
        return f"{self.objects.root}/{self.record.key.removesuffix('.json')}"

    def _empty(self, members: list[str]) -> None:
        if isinstance(self.objects, InStore):
            self.lacks_old = True
            self.objects.remove_members(members)
            self._remove_other_records()
            return
        os.mkdir(self._aside)
        self.has_old = True
        self._unmoved = set(members)
        for name in members:
            os.rename(f"{self.objects.root}/{name}", f"{self._aside}/{name}")
            self._unmoved.remove(name)

    def _remove_other_records(self) -> None:
        assert self.record is not None
        for key in (f"{UNFINISHED}/{name}" for name in self.objects.names(UNFINISHED)):
            if not key.endswith((".json", ".partial")):
                self.objects.remove_tree(key)
            elif key != self.record.key:
                self.objects.remove(key)

    def remove_old(self) -> None:
        """Free the room of the old contents, before the first element is written."""
        if self.has_old:
            self.has_old, self.lacks_old = False, True
            _core.empty_directory(os.fsencode(self._aside))  # on several threads
            self._remove_other_records()

    def restore_old(self) -> None:
        """Replace what xarray has defined by the old contents."""
        assert self.record is not None
        root = self.objects.root
        for name in {*self.objects.names("")} - {UNFINISHED} - self._unmoved:
            self.objects.remove_member(name)
        for name in sorted(os.listdir(self._aside), key=lambda name: name in DOCUMENTS):
            os.rename(f"{self._aside}/{name}", f"{root}/{name}")
        os.rmdir(self._aside)
        self.has_old = False
        self.record.withdraw()

    def hand_over(self) -> None:
        """End the record, because a resumable call has stored its own."""
        if self.record is not None:
            self.record.withdraw()
        self.record, self.is_new, self._missing = None, False, None

    def remove_if_unused(self) -> None:
        """Remove the group and the directories that the call has made, unless others use them."""
        if self.record is not None:
            self.record.withdraw()
        if self.is_new:
            _remove_empty_group(self.objects)
        path = self.objects.root
        while self._missing is not None and f"{path}/".startswith(f"{self._missing}/"):
            _remove_empty_group(Objects(path))
            with contextlib.suppress(OSError):
                os.rmdir(path)
            path = os.path.dirname(path)

    def close(self) -> None:
        """After a failure, leave the record if it is still there."""
        if self.record is not None:
            self.record.abort()


def _remove_empty_group(objects: Objects) -> None:
    names = objects.names("")
    if all(name in DOCUMENTS or name.endswith(".partial") for name in names):
        for name in names:
            objects.remove(name)
