# SPDX-License-Identifier: Apache-2.0
"""Warns the readers of a Zarr store, but not its writers, of a write that has not finished."""

import contextlib
import contextvars
import os
from typing import Any

from tessera._util.locations import is_zarr_array
from tessera._util.warnings import warn
from tessera.array._base.records import UNFINISHED, Objects, objects_in

is_writing = contextvars.ContextVar("is_writing", default=False)


def report(message: str | None) -> None:
    """Warn a reader, but not a writer that opens its target."""
    if message is not None and not is_writing.get():
        warn(message)


def warning_of(location: str, where: str) -> str:
    """Return the warning about `location`, whose record is `where`."""
    return (
        f"{location} has an unfinished write, which was interrupted or is still running, so it "
        f"may lack data; see {where}"
    )


def record_names(objects: Objects, folder: str = UNFINISHED) -> list[str]:
    """Return the names of the records in a folder, or none if it cannot be listed."""
    try:
        return [name for name in objects.names(folder) if name.endswith(".json")]
    except Exception:  # each kind of store refuses a listing in its own way
        return []


def report_group(objects: Objects) -> None:
    """Warn if a group, or in a directory one of its members, has a record."""
    if is_writing.get():
        return
    members: list[str] = []
    with contextlib.suppress(OSError):
        members = objects.names("") if type(objects) is Objects else []
    for prefix in ("", *(f"/{name}" for name in members)):
        if record_names(objects, f"{prefix}/{UNFINISHED}".lstrip("/")):
            warn(warning_of(f"{objects.root}{prefix}", f"its folder {UNFINISHED}"))
            return


def _concerns(objects: Objects, key: str, name: str) -> bool:
    """Whether a record of a group is about its variable `name`, or does not say."""
    with contextlib.suppress(OSError, ValueError):
        record = objects.record(key)
        return record is not None and name in (record.get("variables") or [name])
    return True


def report_array(store: Any, path: str) -> None:
    """Warn if an array of zarr-python has a record, or its group has one that is about it."""
    parent, _, name = path.strip("/").rpartition("/")
    if is_writing.get() or (own := objects_in(store, path.strip("/"))) is None:
        return
    is_folder = type(own) is Objects  # whose store may be the array itself
    group = Objects(os.path.dirname(own.root)) if is_folder else objects_in(store, parent)
    name = os.path.basename(own.root) if is_folder else name
    if record_names(own):
        warn(warning_of(own.root, f"its folder {UNFINISHED}"))
    elif (
        name
        and group
        and any(_concerns(group, f"{UNFINISHED}/{x}", name) for x in record_names(group))
    ):
        warn(warning_of(group.root, f"its folder {UNFINISHED}"))


def report_source(source: Any) -> None:
    """Warn if `source` is an array of zarr-python that has an unfinished write."""
    if type(source).__module__.startswith("zarr.") and is_zarr_array(source):
        report_array(source.store, source.path)
