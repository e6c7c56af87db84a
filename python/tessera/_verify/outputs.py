# SPDX-License-Identifier: Apache-2.0
"""Turns the files and arrays that a program writes into results.

A file is summarized once, however many calls have written parts of it. That happens when the
program ends, or just before it removes, renames or replaces the file. A write to an array object or
to a region of a Zarr store also has a result with just its own elements. Nothing is ever written.
"""

import dataclasses
import gc
import os
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from tessera._verify import calls, locations, other_files, regions, targets
from tessera._verify.calls import Call
from tessera._verify.causes import Causes
from tessera._verify.earlier import Earlier, fingerprint, matches, now_ns, overlap, stamps_in
from tessera._verify.recording import VERSION, Recording, Result
from tessera._verify.results import Results
from tessera._verify.targets import Target

OTHER_FILE = "output"  # the call of a file that no observed call has written
# The audit events that destroy files, with the number of their arguments that are paths.
DESTROYING_EVENTS = {"os.remove": 1, "os.rename": 2, "shutil.rmtree": 1, "shutil.move": 2}
NOT_LOCAL = "only local files and arrays are read back"
LOST = "a library has replaced it before it could be read"


@dataclasses.dataclass(eq=False)
class Write:
    """One target of a call, from before the call until it is read back."""

    call: Call
    target: Target
    location: str
    start: str  # the fingerprint of the target before the call
    since_ns: int
    is_own_input: bool

    @property
    def is_file(self) -> bool:
        return self.location not in ("", locations.MEMORY)


def _is_by_tessera() -> bool:
    """Whether Tessera handles a file itself. It may keep old contents through a copy."""
    packages = (name for name, _ in calls.callers() if name not in sys.stdlib_module_names)
    return next(packages, "") == "tessera"


def _entry_at(path: str) -> str:
    """Return what is removed or renamed under a name. If it is a link, its target stays."""
    folder, name = os.path.split(os.path.abspath(path))
    return os.path.join(os.path.realpath(folder), name)


def _changed_ns(path: str) -> int:
    return max((stamp[0] for _, stamp in stamps_in(path)), default=0)


class Outputs:
    """The targets of one run. `recorded` is Dask's run, if that came before."""

    def __init__(
        self, results: Results, causes: Causes | None, named: list[str], recorded: Recording | None
    ) -> None:
        self._results, self._causes = results, causes
        self._pid, self._lock = os.getpid(), results.lock
        self._directory, self.earlier = os.path.realpath(os.getcwd()), Earlier()
        self._files: dict[str, Result] = {}  # by path, those that have no summary yet
        self._deferred: dict[Write, list[Result]] = {}  # those that may not have run yet
        self._covered: set[str] = set()  # the locations that have a result
        self._opened: set[str] = set()  # what the program's own code has opened for writing
        self._own_inputs: set[str] = set()  # the locations that were read before they were written
        self._named = [(x, fingerprint(x.path)) for x in map(targets.of_path, named)]
        for target, _ in self._named:
            self.earlier.note_at_start(target.path)
        self._version = recorded.version if recorded else VERSION
        for result in recorded.results if recorded else ():
            if location := result.location or result.file:  # version 1 has no locations
                path = targets.of_path(location).path
                self.earlier.note_at_start(path)
                if result.call == OTHER_FILE and not result.line:
                    self._opened.add(path)
        sys.addaudithook(self._on_event)

    def _name_of(self, path: str) -> str:
        is_inside = Path(path).is_relative_to(self._directory)
        return os.path.relpath(path, self._directory) if is_inside else path

    def _complete_file(self, result: Result, path: str) -> None:
        def parts() -> Iterator[Any]:
            from tessera._verify.files import file_parts

            if self._causes is not None and not result.writes:
                self._causes.annotate_file(result, _changed_ns(path))
            if self._causes is not None:
                result.end = fingerprint(path) if result.start else ""
            return file_parts(path, self.earlier, self._version)

        self._covered.update([path, *matches(path)])
        result.location = self._name_of(path)
        self._results.complete(result, parts)

    def _complete_region(self, result: Result, write: Write) -> None:
        def parts() -> Iterable[Any]:
            is_deferred = targets.is_deferred(write.call)
            return regions.parts(write.target, self.earlier, write.since_ns, is_deferred)

        self._results.complete(result, parts)

    def _complete_within(self, place: str) -> None:
        """Summarize what is affected if something at this path is destroyed."""
        with self._lock:
            self.note_done([x for x in self._deferred if x.is_file and overlap(x.location, place)])
            for path in [path for path in self._files if overlap(path, place)]:
                self._complete_file(self._files.pop(path), path)

    def _abandon_within(self, place: str) -> None:
        """Give up the stores in a folder that a library's thread removes, as zarr-python's does.

        They cannot be read in that thread, and must not be judged by what replaces them.
        """
        with self._lock:
            unwritten = {write.location for write in self._deferred}
            for path in [x for x in self._files if Path(x).is_relative_to(place)]:
                if path not in unwritten:
                    result = self._files.pop(path)
                    result.omitted[""] = LOST
                    self._results.complete(result, tuple)

    def _on_open(self, path: str, flags: int) -> None:
        if flags & (os.O_WRONLY | os.O_RDWR):
            path = os.path.realpath(path)
            if flags & os.O_TRUNC and not _is_by_tessera():
                if path in self._files and calls.user_site():
                    self._complete_within(path)
                self.earlier.discard(path)
            if calls.is_called_by_program(other_files.NO_RESULTS):
                self._opened.add(path)
        elif self._causes is not None and calls.user_site():
            self._causes.note_read(os.path.realpath(path))

    def _on_destroy(self, event: str, paths: list[str]) -> None:
        if calls.user_site():
            for path in paths:
                self._complete_within(path)
        elif event == "shutil.rmtree" and not (calls.is_any_running() or _is_by_tessera()):
            self._abandon_within(paths[0])
        if _is_by_tessera() or event == "shutil.move":  # which renames or copies in turn
            return
        if event != "os.rename":
            self.earlier.discard(paths[0])
            return
        self.earlier.move(*paths)
        if paths[0] in self._opened or calls.is_called_by_program(other_files.NO_RESULTS):
            self._opened.add(paths[1])

    def _on_event(self, event: str, args: tuple[Any, ...]) -> None:
        if (event != "open" and event not in DESTROYING_EVENTS) or os.getpid() != self._pid:
            return
        count = DESTROYING_EVENTS.get(event, 1)
        if not all(isinstance(x, (str, bytes, os.PathLike)) for x in args[:count]):
            return
        paths = [os.fsdecode(x) for x in args[:count]]
        if any("\0" in path for path in paths):  # the call itself will raise the error
            return
        if event == "open":
            self._on_open(paths[0], args[2])
        elif all(folder in (None, -1) for folder in args[count:]):  # else the paths are relative
            self._on_destroy(event, [_entry_at(path) for path in paths])

    def _prepare(self, call: Call, target: Target) -> Write:
        location, start = target.path or locations.of_array(target.array), ""
        replaced = targets.replaced_path(call, target)
        if replaced and replaced == target.path:
            self._complete_within(replaced)
        is_file = location not in ("", locations.MEMORY)
        is_first = is_file and location not in self._files and location not in self._covered
        with self._results.aside():
            if is_file:
                self.earlier.note(location)
            if is_first and target.array is not None and self.earlier.has_shrunk(location):
                self.earlier.discard(location)  # a C library has created the file again
            if target.path and target.path not in self._files and replaced != target.path:
                start = fingerprint(target.path)
            elif target.array is not None:
                start = regions.fingerprint(target)
        if is_first and self._causes is not None and self._causes.has_opened(location):
            self._own_inputs.add(location)
        return Write(call, target, location, start, now_ns(), location in self._own_inputs)

    def before(self, call: Call) -> list[Write]:
        """Look at the targets of a call, and summarize the files that it will replace."""
        try:
            found = (targets.of_write if call.kind is calls.Kind.WRITE else targets.of_store)(call)
        except TypeError, ValueError:  # the call itself will refuse such arguments
            found = [Target("an unknown target")]
        return [self._prepare(call, target) for target in found]

    def _note_call(self, result: Result, write: Write, common: set[str]) -> None:
        result.draws = self._results.draws.digest
        result.is_own_input |= write.is_own_input
        if self._causes is not None:
            self._causes.note_parts(result, write.target.contents, common)
            self._causes.annotate(result)

    def _note_file(self, write: Write, common: set[str]) -> None:
        call, target = write.call, write.target
        if replaced := targets.replaced_path(call, target):
            self.earlier.discard(replaced)
        name = target.description if target.path else self._name_of(write.location)
        result = self._results.new(call.site, call.name, name)
        result.start, result.is_around_arrays = write.start if target.path else "", not target.path
        result = self._files.setdefault(write.location, result)
        result.writes += targets.digest(call, target)
        result.has_regions |= target.region is not None
        self._note_call(result, write, common)
        if targets.is_deferred(call):
            self._deferred.setdefault(write, []).append(result)

    def _note_region(self, write: Write, common: set[str]) -> None:
        call, target = write.call, write.target
        result = self._results.new(call.site, call.name, regions.description(target))
        result.start = "" if target.path else write.start  # that of a path covers all of the store
        result.writes, result.is_region = 1, True
        self._note_call(result, write, common)
        if write.is_file:
            result.location = self._name_of(write.location)
            self._covered.add(write.location)
        if not target.path and target.array is None:
            result.omitted[""] = NOT_LOCAL
            self._results.complete(result, tuple)
        elif targets.is_deferred(call):
            self._deferred.setdefault(write, []).append(result)
        else:
            self._complete_region(result, write)

    def after(self, writes: list[Write], common: set[str]) -> None:
        """Note the writes of a call that has succeeded. All of them have the `common` traits."""
        with self._lock:
            for write in writes:
                if write.is_file:
                    self._note_file(write, common)
                if not write.target.path or write.target.region is not None:
                    self._note_region(write, common)
                if self._causes is not None:
                    traits = self._causes.traits_of(dict(write.target.contents)) | common
                    self._causes.note_write(write.location, write.target.contents, traits)

    def note_done(self, writes: list[Write]) -> None:
        """Summarize the regions of deferred writes, before the program changes or closes them."""
        with self._lock:
            for write in writes:
                for result in self._deferred.pop(write, ()):
                    if result.is_region:
                        self._complete_region(result, write)

    def note_task_draws(self, since_ns: int) -> None:
        """Note that the tasks of a call have drawn random numbers, and may have run writes."""
        with self._lock:
            for write, results in self._deferred.items():
                if not write.is_file or _changed_ns(write.location) >= since_ns:
                    for result in results:
                        self._note_call(result, write, {"follows_unseeded"})

    def note_returned(self, of_call: Result, target: Target) -> None:
        """Note a new file whose path a task has returned."""
        number = self._results.next_number()
        result = dataclasses.replace(of_call, number=number, call=OTHER_FILE, parts={}, omitted={})
        result.file, result.part_traits, result.known = target.description, {}, [*of_call.known]
        self._files.setdefault(target.path, result)

    def _other_files(self) -> list[str]:
        """Return the files that the program has left, and that have no result yet."""
        found = other_files.new_data_in(self._directory, self.earlier.start_ns)
        found |= {x for x in self._opened.copy() if other_files.is_result(x, self._directory)}
        around = {str(parent) for path in self._covered for parent in Path(path).parents}
        wholes = found | self._covered
        return sorted(
            path
            for path in found - self._covered - around
            if os.path.exists(path) and wholes.isdisjoint(map(str, Path(path).parents))
        )

    def _complete_unobserved(self, call: str, target: Target, start: str) -> None:
        result = Result(self._results.next_number(), "", "", 0, call, target.description)
        result.start, result.draws = start, self._results.draws.digest
        self._complete_file(result, target.path)

    def finish(self) -> list[str]:
        """Summarize all that the program has left. Returns the outputs that it has removed."""
        other_files.flush_open_files()
        self.note_done(list(self._deferred))
        gc.collect()  # which closes the files of libraries that the program has left open
        self._complete_within(os.sep)
        for target, start in self._named:
            self._complete_unobserved("--output", target, start)
        for path in self._other_files():
            self._complete_unobserved(OTHER_FILE, Target(self._name_of(path), path), "")
        return sorted(self._name_of(path) for path in self._covered if not matches(path))
