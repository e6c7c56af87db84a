# SPDX-License-Identifier: Apache-2.0
"""The records of writes that have not finished.

A record is stored before its write changes anything, and stays if that fails or is killed. A later
write removes it by writing all of its elements. docs/guide/resume.md specifies the formats.
"""

import contextlib
import json
import os
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Any

from tessera import _core
from tessera._graph.writes import Transaction
from tessera._serialize.identity import digest
from tessera._util.file_version import version_of
from tessera._util.warnings import warn
from tessera.array._base.doubts import canonical_name as canonical_name
from tessera.array._base.doubts import forget_listings, own_doubts
from tessera.array._base.records import (
    UNFINISHED,
    VERSION,
    Objects,
    Record,
    objects_in,
    record_names,
)
from tessera.array._ops.io.drafting.draft_names import is_local, is_running, owner

Box = Sequence[range]  # the indices along each axis

WHOLE = ""  # in place of the name of a variable: the array or the file itself
# Hundreds of programs may write regions of one store, and must not all read each other's records.
EXAMINED_MAX = 16

running_ids: set[str] = set()  # of the records whose writes are running in this process


def is_active(record: Record | None) -> bool:
    """Whether the write of a record is known to be running."""
    if record is None or record.get("owner") != owner():
        return record is not None and is_running(record.get("owner"))
    return record.get("id") in running_ids


def _fields(box: Box) -> Record:
    return {"start": [one.start for one in box], "shape": [one.stop - one.start for one in box]}


def _covers(box: Box | None, fields: Record) -> bool:
    if box is None or len(box) != len(fields["start"]):
        return False
    triples = zip(box, fields["start"], fields["shape"], strict=True)
    return all(x.step == 1 and x.start <= start <= x.stop - size for x, start, size in triples)


def _others(objects: Objects, names: Sequence[str]) -> Iterator[tuple[str, Record]]:
    """Yield the records of writes that are not resumable, and not known to be running."""
    for key in (f"{UNFINISHED}/{name}" for name in names[:EXAMINED_MAX]):
        with contextlib.suppress(OSError, ValueError):  # it is damaged, or from a later release
            record = objects.record(key)
            if record and not (record.get("resumable") or is_running(record.get("owner"))):
                yield key, record


def remove_beyond(array: Any, shape: Sequence[int]) -> None:
    """Remove the records of the elements that an array has lost by returning to `shape`."""
    if (objects := objects_in(array.store, array.path)) is not None:
        for key, record in _others(objects, record_names(objects)):
            if any(x >= size for x, size in zip(record.get("start", ()), shape, strict=False)):
                objects.remove(key)


class Unfinished(Transaction):
    """The record of a write to the variables of a Zarr group, or with WHOLE to an array."""

    def __init__(self, objects: Objects, boxes: Mapping[str, Box]) -> None:
        self._objects, self._boxes = objects, boxes
        self._place = digest(repr(sorted(boxes.items())).encode())[:8]
        self._id = f"{self._place}{os.urandom(3).hex()}01"
        self.key = f"{UNFINISHED}/{self._id}.json"
        self._earlier: list[str] = []  # the records that were there when this write began
        self._written: dict[str, tuple[Any, Any]] = {}  # arrays and regions that are complete
        self._is_open = False
        self.spared: set[str] = set()  # the variables that keep their values so far
        self._rewritten: set[str] = set()  # those that have existed, and may have records

    @classmethod
    def of_array(cls, array: Any, key: Any) -> Unfinished | None:
        """Return the record for an index of slices, ranges and integers, if the store can have one."""
        if (objects := objects_in(array.store, array.path)) is None:
            return None
        index = [*(key or ()), *[slice(None)] * len(array.shape)]
        picked = (
            one if type(one) is range else range(size)[one]
            for size, one in zip(array.shape, index, strict=False)
        )
        return cls(objects, {WHOLE: [x if type(x) is range else range(x, x + 1) for x in picked]})

    def _put(self, **fields: Any) -> None:
        record: Record = {"version": VERSION, "id": self._id, "resumable": False}
        if WHOLE in self._boxes:
            record |= {"mode": "region", **_fields(self._boxes[WHOLE]), "stored_bytes": None}
        else:
            changed = [name for name in self._boxes if name not in self.spared]
            if self.spared and not changed:  # a record without variables would cover all
                return
            names = [name for name in changed if name not in self._written] or changed
            record |= {"mode": "dataset", "variables": {x: _fields(self._boxes[x]) for x in names}}
        self._objects.put(self.key, json.dumps(record | fields, indent=2).encode())

    def begin(self, boxes: Mapping[str, Box] | None = None) -> None:
        """Store the record, or store it again with the variables that are known by now."""
        self._boxes = self._boxes if boxes is None else boxes
        is_first = not self._is_open
        with contextlib.suppress(PermissionError):  # the user may write only the arrays of a group
            self._put(owner=owner(), process=_core.process_mark())
            self._is_open = True
            running_ids.add(self._id)
        # Of two writes that begin together, at least one now finds the record of the other.
        if is_first:
            others = (name for name in record_names(self._objects) if not name.startswith(self._id))
            self._earlier = sorted(others, key=lambda name: not name.startswith(self._place))

    def spare(self, names: Collection[str]) -> None:
        """Leave existing variables out of the record, until they are taken out of `spared`."""
        self.spared, self._rewritten = set(names), set(names)

    def has_rival(self) -> bool:
        """Whether another write that may still be running had a record when this one began."""
        for name in self._earlier[:EXAMINED_MAX]:
            with contextlib.suppress(ValueError):  # it is damaged, or from a later release
                record = self._objects.record(f"{UNFINISHED}/{name}") or {}
                if is_active(record) or ("owner" in record and not is_local(record["owner"])):
                    return True
        return False

    def note_written(self, name: str, array: Any, region: Any) -> None:
        """Note that a variable of the group has been written from memory."""
        self._written[name] = array, region

    def _remove_covered(self, names: Sequence[str]) -> None:
        for key, record in _others(self._objects, names):
            with contextlib.suppress(AttributeError, LookupError, OSError, TypeError):
                theirs = record["variables"] if record["mode"] == "dataset" else {WHOLE: record}
                if theirs and all(_covers(self._boxes.get(x), theirs[x]) for x in theirs):
                    self._objects.remove(key)

    def commit(self) -> None:
        """End a write that has succeeded, and remove the earlier records that it covers."""
        if self._is_open:
            for name, (array, region) in self._written.items():
                may_have_records = self._earlier or name in self._rewritten
                if may_have_records and (own := Unfinished.of_array(array, region)) is not None:
                    own._remove_covered(record_names(own._objects))
            self._remove_covered(self._earlier)
        self.withdraw()

    def withdraw(self) -> None:
        """End a write that has left nothing incomplete."""
        was_open, self._is_open = self._is_open, False
        running_ids.discard(self._id)
        try:
            if was_open:
                self._objects.remove(self.key)
        except PermissionError:
            warn(
                f"cannot delete {self._objects.root}/{self.key}, so readers will refuse its elements"
            )

    def abort(self) -> None:
        """End a write that has failed. Without its owner, a later write may remove the record."""
        was_open, self._is_open = self._is_open, False
        running_ids.discard(self._id)
        forget_listings()
        with contextlib.suppress(Exception):  # the disk may be full, or the server gone
            if was_open and self._objects.get(self.key) is not None:
                self._put()


def recording(array: Any, key: Any = None) -> contextlib.AbstractContextManager[None]:
    """Return a context in which an array of zarr-python, or a part of it, is incomplete."""
    record = Unfinished.of_array(array, key)
    return contextlib.nullcontext() if record is None else record.attempt()


class UnfinishedFile:
    """The record beside a file. It lists the variables that may be incomplete."""

    def __init__(self, path: str) -> None:
        self._path = os.path.realpath(path)
        folder, name = os.path.split(self._path)
        self._objects, self._key = Objects(folder), f".{name}{UNFINISHED}"

    def variables(self) -> set[str]:
        try:
            record = self._objects.record(self._key)
            return set() if record is None else set(record["variables"])
        except OSError:  # such as a name that is too long
            return set()
        except LookupError, TypeError, ValueError:
            return {WHOLE}

    def _disown(self, variables: set[str]) -> None:
        if own := own_doubts.pop(self._path, set()) - variables:
            own_doubts[self._path] = own

    def _replace(self, variables: set[str]) -> None:
        record = {"version": VERSION, "mode": "file", "variables": sorted(variables)}
        self._disown(own_doubts.get(self._path, set()) - variables)
        if not variables:
            if self.variables():
                self._objects.remove(self._key)
            return
        content = json.dumps(record, indent=2).encode()
        try:
            self._objects.put(self._key, content)
        except OSError:
            with contextlib.suppress(OSError):  # a writable file may be in a directory that is not
                self._put_without_room(content)

    def _put_without_room(self, content: bytes) -> None:
        """Reuse the space of the old record. An empty one needs none, but covers the whole file."""
        try:
            with open(f"{self._objects.root}/{self._key}", "r+b") as file:
                file.write(content)
                file.truncate()
        except OSError:
            self._objects.put(self._key, b"")

    def add(self, variables: Collection[str]) -> set[str]:
        """Add the paths of variables to the record, and return what it has gained.

        On a full disk, that may be WHOLE.
        """
        old = self.variables()
        if new := set(map(canonical_name, variables)) - old:
            self._replace(old | new)
        if added := self.variables() - old:
            own_doubts[self._path] = own_doubts.get(self._path, set()) | added
        return added

    def remove(self, variables: Collection[str], *, but: Collection[str] = ()) -> None:
        """Note that some variables are complete. WHOLE stands for all."""
        if old := self.variables():
            done = old if WHOLE in variables else set(map(canonical_name, variables))
            self._replace(old - (done - set(map(canonical_name, but))))

    def observer(self, variables: Collection[str]) -> Callable[[BaseException | None], None]:
        """Return an observer of a draft, which notes that its variables have been published."""
        return lambda error: self.remove(variables) if error is None else None

    @contextlib.contextmanager
    def in_place(self, variables: Collection[str]) -> Iterator[None]:
        """Keep the record while a library writes the file itself, and afterwards if that fails."""
        before, added = version_of(self._path), self.add(variables)
        try:
            yield
        except BaseException:
            self._disown(added | set(map(canonical_name, variables)))
            if before is None and os.path.isfile(self._path):
                with contextlib.suppress(OSError):
                    os.unlink(self._path)
            if version_of(self._path) == before:
                self._replace(self.variables() - added)
            raise
        self.remove([*variables, *added])

    @contextlib.contextmanager
    def patching(self, is_intact: Callable[[], bool]) -> Iterator[None]:
        """Keep the record while bytes of the file are replaced. `is_intact` is asked on failure."""
        added, is_done = self.add([WHOLE]), False
        try:
            yield
            is_done = True
        finally:
            self._disown(added)
            if is_done or is_intact():
                self._replace(self.variables() - added)
