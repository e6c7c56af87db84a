# SPDX-License-Identifier: Apache-2.0
"""The logs of the files that the Python tasks of a resumable write have read.

Those files are not known when the write gets its fingerprint. The log therefore has a *generation*,
which counts as a part of the fingerprint. If a logged file has changed, a run takes the next
generation, and so is a different write. docs/guide/resume.md specifies the format.
"""

import contextlib
import contextvars
import enum
import json
import os
import sys
import zlib
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from tessera._util import scoped
from tessera._util.file_version import version_of
from tessera._util.warnings import warn

FOLDER, SUFFIX = ".tessera-reads", ".jsonl"
SETTINGS_FOLDERS = (
    "/etc/",
    "/lib/",
    "/run/",
    "/var/run/",
    "/usr/local/",
    f"{sys.prefix}/etc/",
    f"{sys.prefix}/ssl/",
)
MERGED = f"all{SUFFIX}"
MISSING = (-1, 0, 0)  # the state of a file that does not exist


class Kind(enum.StrEnum):
    """What an entry says about its subject."""

    READ = "read"  # a task has read this file, or has found it missing
    OUTPUT = "output"  # a task has written this file, so it is no input
    TEMPORARY = "temporary"  # a task has read this file, which was gone when the task ended
    LISTED = "listed"  # a task has listed this directory
    NAMED = "named"  # a function holds the name of this file, and may have read it unobserved
    DIRECTORY = "directory"  # the program has run in this directory
    DOUBT = "doubt"  # why the log may be incomplete


class Entry(NamedTuple):
    kind: Kind
    subject: str
    state: tuple[int, ...] = ()
    host: str = ""


def _text_of(entries: Iterable[Entry]) -> bytes:
    return "".join(f"{json.dumps(entry)}\n" for entry in sorted(entries)).encode()


class LogAddress(NamedTuple):
    """Where the tasks of one run add their entries. `store` has the paths of what is written."""

    folder: str
    store: tuple[str, ...]
    run: str
    is_durable: bool

    @property
    def is_in_store(self) -> bool:
        """Whether the log lies beside the chunks, so that all writers of those can reach it."""
        return f"/{FOLDER}/" in self.folder

    def note_doubt(self, reason: str) -> None:
        self.append([Entry(Kind.DOUBT, reason)])

    def append(self, entries: Iterable[Entry]) -> None:
        """Each process has its own file, since appends are not atomic on network file systems."""
        if text := _text_of(x for x in entries if not f"{x.subject}/".startswith(self.store)):
            # The write has ended, or its client knows that this process cannot reach the log.
            with contextlib.suppress(FileNotFoundError, NotADirectoryError, PermissionError):
                self.write(f"{self.run}-{os.uname().nodename}-{os.getpid()}{SUFFIX}", text)

    def write(self, name: str, text: bytes) -> None:
        with open(f"{self.folder}/{name}", "ab") as file:
            file.write(text)
            if self.is_durable:
                file.flush()
                os.fsync(file.fileno())


active = contextvars.ContextVar[tuple[LogAddress, ...]]("tessera_read_logs", default=())


def file_state(path: str) -> tuple[int, ...]:
    """Return the size and the times of a file, which are the same on all hosts that share it."""
    version = version_of(path)
    return MISSING if version is None else version.portable


def _names_in(folder: str) -> list[str]:
    try:
        return sorted(os.listdir(folder))
    except FileNotFoundError, NotADirectoryError, PermissionError:
        return []


def listing_state(folder: str) -> tuple[int, ...]:
    names = _names_in(folder)
    return len(names), zlib.crc32(os.fsencode("/".join(names)))


def _named_state(path: str) -> tuple[int, ...]:
    """Return the state of a file or of a Zarr store, or MISSING for any other text."""
    if os.path.isfile(path):
        return file_state(path)
    documents = (f"{path}/{name}" for name in ("zarr.json", ".zarray", ".zgroup"))
    if not os.path.isdir(path) or not any(map(os.path.isfile, documents)):
        return MISSING
    files = (f"{folder}/{name}" for folder, _, names in os.walk(path) for name in names)
    return tuple(map(sum, zip(*map(file_state, files), strict=True)))


def _entries_in(folder: str) -> set[Entry]:
    """A line without an end is that of a killed task, whose result was never stored."""
    entries = set()
    for name in (name for name in _names_in(folder) if name.endswith(SUFFIX)):
        with open(f"{folder}/{name}", "rb") as file:
            for line in (line for line in file if line.endswith(b"\n")):
                try:
                    kind, subject, state, host = json.loads(line)
                    entries.add(Entry(Kind(kind), str(subject), tuple(map(int, state)), str(host)))
                except TypeError, ValueError:
                    entries.add(Entry(Kind.DOUBT, "the log of its reads is damaged"))
    outputs = {x.subject for x in entries if x.kind is Kind.OUTPUT}
    return {x for x in entries if x.kind is Kind.OUTPUT or x.subject not in outputs}


def _folder_for(array: str) -> str:
    """The log of an array in a bucket stays on this machine, like the files that it describes."""
    if os.path.isabs(array):
        return f"{array}/{FOLDER}"
    home = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return f"{home}/tessera/reads/{zlib.crc32(os.fsencode(array)):08x}"


def _is_setting(path: str) -> bool:
    """Whether a file probably has credentials, settings or caches, which libraries read unasked."""
    return path.startswith((*SETTINGS_FOLDERS, os.path.expanduser("~/.")))


def _findings(entries: Collection[Entry]) -> Iterator[tuple[bool, str]]:
    """Yield what speaks against reusing results, each with whether it rules that out."""
    kinds = {x.kind for x in entries}
    for kind, subject, state, host in sorted(entries):
        if kind is Kind.DOUBT:
            yield False, subject
        elif kind is Kind.READ and (now := file_state(subject)) != state:
            if now == MISSING and host != os.uname().nodename:
                yield False, f"{subject} was read on {host}, and does not exist here"
            else:
                yield not _is_setting(subject), f"{subject} has changed"
        elif kind is Kind.NAMED and _named_state(subject) not in (state, MISSING):
            yield Kind.DOUBT in kinds, f"{subject}, which a function names, has changed"
        elif kind is Kind.TEMPORARY and file_state(subject) != MISSING:
            yield True, f"{subject} has changed"
        elif kind is Kind.LISTED and listing_state(subject) != state:
            yield False, f"a function lists {subject}, which has other files now"
        elif kind is Kind.DIRECTORY and Kind.READ in kinds and subject != os.getcwd():
            yield False, f"it ran in {subject}, where relative paths name other files"


def _remove(folder: str) -> None:
    import shutil

    shutil.rmtree(folder, ignore_errors=True)


class ReadLog:
    """The log of the write with some fingerprint to `array`, which lies in `store`.

    `change` describes a logged file that has changed, if there is one.
    """

    def __init__(self, store: str, array: str, fingerprint: str, is_durable: bool = False) -> None:
        self._array, self._parent = array, f"{_folder_for(array)}/{fingerprint}"
        last = max(map(int, filter(str.isdecimal, _names_in(self._parent))), default=0)
        entries = _entries_in(f"{self._parent}/{last}")
        findings = list(_findings(entries))
        self.change = next((text for is_certain, text in findings if is_certain), None)
        self.generation = last + (self.change is not None)
        self._is_new = self.change is not None or not entries
        self._doubts = [text for _, text in findings]
        self._has_begun = False
        paths = f"{os.path.normpath(store)}/", f"{os.path.realpath(store)}/"
        folder = f"{self._parent}/{self.generation}"
        self._address = LogAddress(folder, paths, os.urandom(8).hex(), is_durable)

    def _store(self, entries: Iterable[Entry]) -> None:
        folder, temporary = self._address.folder, f".{self._address.run}.partial"
        os.makedirs(folder, exist_ok=True)
        self._address.write(temporary, _text_of(entries))
        os.replace(f"{folder}/{temporary}", f"{folder}/{MERGED}")

    def _create(self, texts: Iterable[str], doubts: Iterable[str]) -> None:
        paths = {os.path.abspath(text) for text in texts if os.path.exists(text)}
        outside = (path for path in paths if not f"{path}/".startswith(self._address.store))
        named = (Entry(Kind.NAMED, path, _named_state(path)) for path in outside)
        entries = [Entry(Kind.DIRECTORY, os.getcwd()), *(x for x in named if x.state != MISSING)]
        self._store([*entries, *(Entry(Kind.DOUBT, doubt) for doubt in doubts)])

    @contextlib.contextmanager
    def recording(self, texts: Iterable[str], doubts: Iterable[str]) -> Iterator[None]:
        """Let the computes of this thread add to the log. A write that never begins leaves none.

        `texts` are the strings in its functions, and `doubts` what those may read besides files.
        """
        missing = [self._address.folder]
        while not os.path.lexists(parent := os.path.dirname(missing[-1])):
            missing.append(parent)
        if self._is_new:
            # The engine reports a store that cannot be written, and a later run a missing log.
            with contextlib.suppress(OSError):
                self._create(texts, doubts)
        try:
            with scoped.variable(active, (*active.get(), self._address)):
                yield
        finally:
            if self._is_new and not self._has_begun:
                _remove(missing[0])
                for folder in missing[1:]:
                    with contextlib.suppress(OSError):  # another write uses it
                        os.rmdir(folder)

    def note_beginning(self) -> None:
        """Keep this generation in place of the earlier one, since the write has been accepted."""
        self._has_begun = True
        if self.change is not None:
            _remove(f"{self._parent}/{self.generation - 1}")

    def note_reuse(self) -> None:
        """Warn unless the results of earlier runs are known to be valid."""
        if self._is_new:
            self._doubts = ["the log of its reads is missing"]
            self._address.note_doubt(self._doubts[0])
        if self._doubts:
            warn(
                f"to_zarr: resuming {self._array} reuses the chunks of an earlier run, whose inputs "
                f"may have changed: {'; '.join(self._doubts[:3])}. If they have, write it again "
                "without resuming"
            )

    def merge(self) -> set[Entry]:
        """After the last task, replace the files of all processes by one. Return the entries."""
        folder = self._address.folder
        others, entries = {*_names_in(folder)} - {MERGED}, _entries_in(folder)
        if others:
            self._store(entries)
        for name in others:
            os.unlink(f"{folder}/{name}")
        return entries

    @contextlib.contextmanager
    def committing(self) -> Iterator[None]:
        """Keep the log through a commit, which may replace the directory that it is in."""
        entries = self.merge()
        yield
        if entries and not os.path.isdir(self._address.folder):
            self._store(entries)
