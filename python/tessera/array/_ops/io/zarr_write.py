# SPDX-License-Identifier: Apache-2.0
"""Writes of Zarr by the library."""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._graph.sources import Sources
from tessera._graph.writes import Write
from tessera._runtime.read_logs import ReadLog
from tessera._runtime.sessions import current
from tessera._serialize.identity import combined_key
from tessera.array._base import encoded
from tessera.array._base.doubts import forget_listings
from tessera.array._base.records import Objects
from tessera.array._ops.creation.basic import zeros_like
from tessera.array._ops.io.files import is_url
from tessera.array._ops.io.unfinished import WHOLE, Unfinished
from tessera.array._ops.io.zarr_settings import APPEND, CREATE, REGION, REPLACE, Options

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

TURN_SECONDS = 10  # the limit of a wait, since the other writer may be waiting for this thread


def joined(location: str, name: str) -> str:
    from urllib.parse import quote

    key = "/".join(filter(None, name.split("/")))
    key = quote(key) if location.startswith(("http://", "https://")) else key
    return f"{location.rstrip('/')}/{key}" if key else location


class _Turns:
    """Makes the writers of a zip file, or of the end of an array, take turns in this process.

    The library refuses a second writer there, so this is a convenience and not the protection.
    """

    def __init__(self) -> None:
        self.reset()
        os.register_at_fork(after_in_child=self.reset)

    def reset(self) -> None:
        self._changed = threading.Condition()
        self._threads: dict[str, int] = {}

    def take(self, place: str, waits: bool) -> bool:
        with self._changed:
            # A thread that has a turn must not wait for another, or two could wait for each other.
            if waits and threading.get_ident() not in self._threads.values():
                self._changed.wait_for(lambda: place not in self._threads, TURN_SECONDS)
            is_free = place not in self._threads
            self._threads.setdefault(place, threading.get_ident())
            return is_free

    def give(self, place: str) -> None:
        with self._changed:
            del self._threads[place]
            self._changed.notify_all()


_turns = _Turns()


class ZarrWrite(Write):
    """A write to a directory, a zip file or a server."""

    def __init__(
        self,
        x: Array,
        location: str,
        name: str,
        dimensions: tuple[Any, ...],
        options: Options,
        result: Callable[[], Any],
    ) -> None:
        self.x, self.options, self.dimensions, self.result = x.copy(), options, dimensions, result
        self.location, self.name = location, name
        self.is_zip = (
            os.path.isabs(location) and location.endswith(".zip") and not os.path.isdir(location)
        )
        self.place = location if self.is_zip else joined(location, name)
        self._run = threading.local()  # the state of one performance

    @property
    def sources(self) -> Sequence[Any]:
        return [self.x]

    def _record(self) -> Unfinished | None:
        """Return a record for the whole array, if it is in a directory and is not resumable."""
        if is_url(self.place) or self.is_zip or self.options.resume_key is not None:
            return None
        return Unfinished(Objects(self.place), {WHOLE: list(map(range, self.x.shape))})

    def needs_staging(self, read: Sources) -> bool:
        # A new array and a zip file replace the old one only at the commit.
        is_in_place = self.options.mode in (REGION, APPEND) and not self.is_zip
        if not is_in_place or not read.include_path(self.place):
            return False
        # The library itself handles an array that it reads from the one that it writes.
        return read.has_reader_of(self.place) or read.without(self.x).include_path(self.place)

    def begin_staged(self, persisted: Sequence[Any]) -> None:
        self._run.staged = persisted[0]  # commit() writes it

    @contextlib.contextmanager
    def surrounding_tasks(self) -> Iterator[None]:
        """Identify a resumable write before any of its functions runs, and log what they read."""
        options = self.options
        if options.resume_key is None:
            with super().surrounding_tasks():
                yield
            return
        from tessera.array._ops.io.fingerprints import Fingerprints

        fingerprints, stored = Fingerprints(), encoded.stored(self.x)
        key, log = fingerprints.key_of(stored), None
        with contextlib.ExitStack() as stack:
            if fingerprints.has_functions and not self.is_zip:
                name = combined_key(_core.fingerprint(current(), stored, key), options.start)
                log = ReadLog(self.place, self.place, name, options.durable)
                stack.enter_context(log.recording(fingerprints.texts, fingerprints.doubts))
                key += f"-{log.generation}"
            self._run.key, self._run.log = key, log
            stack.callback(vars(self._run).clear)
            yield

    def _start(self, x: Array, options: Options) -> Any:
        where = os.fsencode(self.location), os.fsencode(self.name)
        log = getattr(self._run, "log", None)
        if options.resume_key is not None:
            options = options._replace(resume_key=options.resume_key + self._run.key)
        try:
            self._run.storing, written = _core.store_begin(
                current(), *where, options, encoded.stored(x), *self.dimensions
            )
        except ValueError as error:
            if log is not None and log.change is not None:
                error.add_note(log.change)
            raise
        if log is not None:
            log.note_beginning()
            if _core.store_is_resumed(self._run.storing):
                log.note_reuse()
        return written

    def prepare(self) -> None:
        """Validate a write that is deferred, and create its array if it is a new one."""
        is_new = self.options.mode in (CREATE, REPLACE)
        is_there = is_url(self.place) or os.path.exists(self.place)
        is_needed = is_there and (self.is_zip or self.options.mode == REPLACE)
        options = self.options
        if options.resume_key is not None:
            # Every run must take the same steps, and the empty array must not pass for a full one.
            options, is_needed = options._replace(resume_key="empty" if is_new else None), False
        if options.resume_key is not None:
            from tessera.array._ops.io.fingerprints import Fingerprints

            self._run.key = Fingerprints().key_of(encoded.stored(self.x))
        try:
            # A region that is computed from its own array would be computed by this step.
            self._start(self.x if is_new else zeros_like(self.x), options)
            if is_new and not is_needed:
                _core.store_commit(current(), self._run.storing)
                self.options = self.options._replace(mode=REGION, attributes=None)
                self.dimensions, self.transaction = (), self._record()
        finally:
            self.close()

    def begin(self) -> Sequence[Any]:
        is_labelled = self.options.mode == REGION and self.options.attributes is not None
        if self.is_zip or self.options.mode == APPEND or is_labelled:
            self._run.has_turn = _turns.take(self.place, waits=False)
            if not self._run.has_turn:
                return []  # commit() computes it
        return [self._start(self.x, self.options)]

    def commit(self) -> Any:
        if not hasattr(self._run, "storing"):
            self._run.has_turn = _turns.take(self.place, waits=True)
            self._start(getattr(self._run, "staged", self.x), self.options).compute()
        log = getattr(self._run, "log", None)
        with contextlib.nullcontext() if log is None else log.committing():
            _core.store_commit(current(), self._run.storing)
        self.close()
        return self.result()

    def close(self) -> None:
        vars(self._run).pop("storing", None)
        vars(self._run).pop("staged", None)
        forget_listings()
        if vars(self._run).pop("has_turn", False):
            _turns.give(self.place)
