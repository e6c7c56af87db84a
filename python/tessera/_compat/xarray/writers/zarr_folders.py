# SPDX-License-Identifier: Apache-2.0
"""Creates the folder of a Zarr group, so that it has a record at every moment."""

import contextlib
import os
from collections.abc import Mapping
from importlib import import_module
from typing import Any

import tessera.array  # noqa: F401 - before its modules
from tessera._util.locations import store_locations
from tessera.array._base.records import DOCUMENTS, Objects
from tessera.array._ops.io.replacing.replacement import settle
from tessera.array._ops.io.replacing.sites import Site, site_of
from tessera.array._ops.io.unfinished import Unfinished


def _parts_of(options: Mapping[str, Any]) -> list[str]:
    return [part for part in (options.get("group") or "").replace("\\", "/").split("/") if part]


def _resolved(store: Any, group: str, options: Mapping[str, Any]) -> tuple[Any, str]:
    if hasattr(store, "list_dir"):
        return store, group
    make = import_module("zarr.storage._common").make_store_path
    mode = options["mode"] if options["mode"] in ("r", "r+") else None  # which creates no directory
    place = import_module("zarr.core.sync").sync(
        make(store, path=group, mode=mode, storage_options=options.get("storage_options"))
    )
    return place.store, place.path


def folder_in_store(options: Mapping[str, Any]) -> tuple[Any, str] | None:
    """Return the store and the path that zarr-python is going to open, if that is certain."""
    store, group = options.get("store"), "/".join(_parts_of(options))
    is_refused = options["mode"] != "r" and getattr(store, "read_only", False)
    if store is None or is_refused or options.get("chunk_store") is not None:
        return None
    if {".", ".."} & {*group.split("/")}:
        return None
    try:
        return _resolved(store, group, options)
    except ImportError, OSError, TypeError, ValueError:  # which xarray is going to report
        return None


def _outermost_missing(path: str) -> str | None:
    missing = None
    while os.path.isabs(path) and not os.path.lexists(path):
        missing, path = path, os.path.dirname(path)
    return missing


class Folder:
    """The folder of the outermost group of a call, from before xarray opens it."""

    def __init__(self, site: Site, missing: str | None) -> None:
        self._site, self.objects, self._missing = site, site.objects, missing
        self.record: Unfinished | None = None
        self.is_new = False

    @classmethod
    def of(cls, options: Mapping[str, Any]) -> Folder | None:
        """Return the folder for the arguments with which xarray opens a group, if it has one."""
        location = store_locations(options["store"], "/".join(_parts_of(options)))[0]
        missing, found = _outermost_missing(location), folder_in_store(options)
        site = None if found is None else site_of(*found)
        return None if site is None else cls(site, missing)

    def prepare(self, mode: str) -> bool:
        """Begin the record of a group that is created, and return whether it is one.

        The mode "w" comes here only for a group without contents (zarr_overwrite.py).
        """
        if mode == "r+" or (mode != "w" and self.objects.names("")):
            settle(self._site, builds_on_it=mode != "w-")
            return False
        self.record, self.is_new = Unfinished(self.objects, {}), True
        self.record.begin()
        if mode in ("w", "w-") and self.record.has_rival():
            self.hand_over()
            raise OSError(
                f"to_zarr: another write is creating {self.objects.root}; repeat this one when "
                "that has ended"
            )
        return True

    def hand_over(self) -> None:
        """End the record, because another write has stored its own."""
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
