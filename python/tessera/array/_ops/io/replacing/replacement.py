# SPDX-License-Identifier: Apache-2.0
"""The transaction that replaces the contents of a Zarr group or array.

The new contents are written to a *stage*, a folder with a unique name among the records of the
target. The commit stores a record, exchanges the contents and removes the record. Readers refuse a
target with that record, and the next writer completes the commit that it describes.

A stage can be committed only while it has its claim. A commit first makes sure that no other one has
a record, and then removes the claims of all other stages. Of two writers that overlap, the later one
to commit therefore fails, and changes nothing.
"""

import contextlib
import json
import os
import re
from collections.abc import Iterator
from importlib import import_module
from typing import Any

from tessera.array._base.records import UNFINISHED, VERSION, Record
from tessera.array._ops.io.drafting.draft_names import has_ended, owner
from tessera.array._ops.io.replacing.sites import CLAIM, COMMIT, Site
from tessera.array._ops.io.unfinished import is_active, running_ids

NEW, OLD = "new", "old"  # the folders of a stage
STAGE = "stage-"  # begins the name of a stage, and is followed by its owner and a random number
DEFINED = "defined-"  # takes the place of STAGE for a deferred write
REQUEST_SECONDS_MAX = 30


def wait_for_requests() -> None:
    """If one of several requests fails, zarr-python raises while the others are still running."""
    asyncio = import_module("asyncio")

    async def wait() -> None:
        if others := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(others, timeout=REQUEST_SECONDS_MAX)

    import_module("zarr.core.sync").sync(wait())


def _is_folder(name: str) -> bool:
    return not name.endswith((".json", ".partial"))


class Replacement:
    """A replacement of the contents of a site. It is resumed by giving the same `name` again."""

    def __init__(self, site: Site, name: str) -> None:
        self.site, self._objects, self._name = site, site.objects, name
        self._stage, self._key = f"{UNFINISHED}/{name}", f"{UNFINISHED}/{COMMIT}{name}.json"
        self.folder = f"{self._stage}/{NEW}"
        self._published = OLD  # the contents that the site has
        self.consolidated_format: int | None = None  # of the metadata in a group above the site

    @classmethod
    def unique(cls, site: Site, kind: str = STAGE) -> Replacement:
        return cls(site, f"{kind}{owner()}-{os.urandom(4).hex()}")

    def begin(self) -> Any:
        """Create the stage, and return a store for the new contents."""
        for name in self._objects.names(UNFINISHED):
            if name.startswith(STAGE) and has_ended(name.removeprefix(STAGE).rpartition("-")[0]):
                Replacement(self.site, name).discard()
        self.site.create_stage(self._stage)
        return self.site.store_of(self.folder)

    def has_claim(self) -> bool:
        return self._objects.get(f"{self._stage}/{CLAIM}") is not None

    def discard(self) -> None:
        """Remove the stage, unless an interrupted commit needs it."""
        if self._objects.get(self._key) is None:
            self._objects.remove(f"{self._stage}/{CLAIM}")
            self.site.remove_tree(self._stage)

    def clean_up(self) -> None:
        """Like `discard`, but leave to the next overwrite what cannot be removed now."""
        with contextlib.suppress(Exception):  # the server may be gone
            self.discard()

    @contextlib.contextmanager
    def staging(self) -> Iterator[Any]:
        """Yield a store for the new contents, and remove the stage if anything fails."""
        try:
            yield self.begin()
        except BaseException:
            wait_for_requests()
            self.clean_up()
            raise

    def _conflict(self, what: str) -> OSError:
        return OSError(
            f"to_zarr: cannot replace {self._objects.root}, because another write {what}. This one "
            "has changed nothing; repeat it if its data are to win"
        )

    def _exclude_rivals(self) -> list[str]:
        """Raise unless this commit is the only one. Return the stages that it has outdated."""
        names = self._objects.names(UNFINISHED)
        for key in (f"{UNFINISHED}/{name}" for name in names if name.endswith(".json")):
            with contextlib.suppress(ValueError):  # a damaged record goes with the old contents
                is_commit = key.startswith(f"{UNFINISHED}/{COMMIT}")
                if key != self._key and (is_commit or is_active(self._objects.record(key))):
                    raise self._conflict("to it is in progress")
        if not self.has_claim():
            raise self._conflict("has changed it since this one began")
        return self._remove_claims(names)

    def _remove_claims(self, names: list[str]) -> list[str]:
        others = [name for name in names if _is_folder(name) and name != self._name]
        for name in others:
            self._objects.remove(f"{UNFINISHED}/{name}/{CLAIM}")
        return others

    def _finish(self, incoming: str, outgoing: str) -> None:
        self.site.exchange(self._stage, incoming, outgoing)
        if self.consolidated_format is not None:
            zarr, version = import_module("zarr"), self.consolidated_format
            zarr.consolidate_metadata(self.site.store, zarr_format=version)
        self._objects.remove(self._key)
        self._published = incoming

    def _finish_or_undo(self, incoming: str, outgoing: str) -> None:
        try:
            self._finish(incoming, outgoing)
        except BaseException as error:
            try:
                wait_for_requests()
                if self.site.undo(self._stage, outgoing):
                    self._objects.remove(self._key)
                else:
                    self._finish(incoming, outgoing)
            except Exception:  # which must not hide the first failure
                error.add_note(f"The next write to {self._objects.root} completes this one.")
            raise

    def _record(self, incoming: str, outgoing: str, is_for_now: bool) -> bytes:
        """A record of a dataset without variables is about all of them."""
        record: Record = {"version": VERSION, "id": self._name, "resumable": False}
        record |= {"mode": "dataset", "variables": {}, "owner": owner()}
        record |= {"incoming": incoming, "outgoing": outgoing, "path": self.site.path}
        record |= {"consolidated_format": self.consolidated_format, "is_for_now": is_for_now}
        return json.dumps(record, indent=2).encode()

    def _exchange(self, incoming: str, outgoing: str, *, keeps: bool) -> None:
        with self.site.locking(self._stage), contextlib.ExitStack() as stack:
            if not self.has_claim():
                raise self._conflict("has changed it since this one began")
            self.site.prepare(self._stage, incoming, outgoing, keeps=keeps)
            running_ids.add(self._name)
            stack.callback(running_ids.discard, self._name)
            try:
                record = self._record(incoming, outgoing, keeps and incoming == NEW)
                self._objects.put(self._key, record)
                outdated = self._exclude_rivals()
            except BaseException:
                self._objects.remove(self._key)
                raise
            self._finish_or_undo(incoming, outgoing)
        for name in outdated:
            Replacement(self.site, name).clean_up()

    def commit(self) -> None:
        """Give the site the new contents, and remove the old ones."""
        self._exchange(NEW, OLD, keeps=False)
        self.clean_up()

    def commit_for_now(self) -> None:
        """Give the site the new contents, and keep the old ones in the stage."""
        try:
            self._exchange(NEW, OLD, keeps=True)
        except BaseException:
            if self._published == NEW:
                self.take_back()
            raise

    def take_back(self) -> None:
        """After `commit_for_now`, return the old contents to the site and the new to the stage."""
        self._exchange(OLD, NEW, keeps=True)

    def _complete(self) -> None:
        with self.site.locking(self._stage):
            if (record := self._objects.record(self._key)) is None:
                return
            if is_active(record):
                raise OSError(
                    f"to_zarr: another write is replacing {self._objects.root}; repeat this one "
                    "when that has ended"
                )
            if not self.has_claim():  # it has lost against another commit, and changed nothing
                self._objects.remove(self._key)
            elif {record.get("incoming"), record.get("outgoing")} != {NEW, OLD}:
                raise ValueError(f"to_zarr: {self._objects.root}/{self._key} is damaged")
            else:
                if record.get("path") == self.site.path:  # or else the store has another root
                    self.consolidated_format = record.get("consolidated_format")
                self._remove_claims(self._objects.names(UNFINISHED))
                self._finish(record["incoming"], record["outgoing"])
        if self._published == NEW and record.get("is_for_now"):  # its call has never returned
            self.take_back()
        self.clean_up()


def settle(site: Site, *, builds_on_it: bool) -> None:
    """Before a write: complete an interrupted commit.

    A write that builds on the definition of a deferred overwrite also makes that final.
    """
    try:
        names = site.objects.names(UNFINISHED)
    except PermissionError:  # the user may write objects, but not list them
        return
    for name in names:
        if found := re.fullmatch(rf"{COMMIT}(\w[\w-]*)\.json", name):
            Replacement(site, found[1])._complete()
    for name in names if builds_on_it else ():
        if name.startswith(DEFINED):
            site.objects.remove(f"{UNFINISHED}/{name}/{CLAIM}")
            Replacement(site, name).clean_up()
