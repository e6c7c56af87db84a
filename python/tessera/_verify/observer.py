# SPDX-License-Identifier: Apache-2.0
"""Turns the calls of a running program into results.

A file is summarized once, however many calls have written parts of it. That happens when the
program ends, or just before it removes, renames or replaces the file.
"""

from __future__ import annotations

import dataclasses
import itertools
import os
import sys
import threading
import time
import warnings
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from tessera._verify import calls, targets
from tessera._verify.calls import Call, Kind, Site
from tessera._verify.causes import Causes
from tessera._verify.deferred import DeferredWrites
from tessera._verify.meter import Meter
from tessera._verify.recording import TRAITS, Outcome, Result
from tessera._verify.targets import Target

# The audit events that destroy files, with the number of their arguments that are paths.
DESTROYING_EVENTS = {"os.remove": 1, "os.rename": 2, "shutil.rmtree": 1, "shutil.move": 2}
CLOCK_OF_FILES = 5  # CLOCK_REALTIME_COARSE, for which Python has no name
NO_VALUE = "it returned only None; if its tasks write files, name them with --output"


class Observer:
    """Observes the program from its creation until `finish`, and passes each result to `add`."""

    def __init__(self, add: Callable[[Result], None], outputs: list[str], causes: Causes | None):
        self._add, self._causes = add, causes
        self._outputs = [Target(path, os.path.abspath(path)) for path in outputs]
        self._pid, self._numbers, self._lock = os.getpid(), itertools.count(), threading.RLock()
        self._files: dict[str, Result] = {}  # by path, those that have no summary yet
        self._arrays: list[tuple[Result, Target]] = []  # the targets of deferred stores
        self._opened: set[str] = set()  # what the program itself has opened for writing
        self._read_back: set[Path] = set()
        self._directory = os.getcwd()  # it may itself be inside a hidden one
        self._deferred = DeferredWrites()
        self._has_completion_order = False
        self._meter, self._start_ns = Meter(), time.clock_gettime_ns(CLOCK_OF_FILES)
        calls.observe(self._on_call)
        sys.addaudithook(self._on_event)

    def _new_result(self, site: Site, call: str, file: str = "") -> Result:
        result = Result(next(self._numbers), *site, call, file)
        is_in_thread = threading.current_thread() is not threading.main_thread()
        result.is_unordered = is_in_thread or self._has_completion_order
        return result

    def _complete(self, result: Result, parts: Callable[[], Iterable[Any]]) -> None:
        """Summarize a result. A failure to do so must not change the course of the program."""
        with self._lock, self._meter.excluding(), calls.unobserved():
            from tessera._verify.values import fill

            try:
                fill(result, parts())
            except Exception as error:
                result.omitted["..."] = f"it could not be read ({type(error).__name__}: {error})"
            if self._causes is not None:
                self._causes.annotate(result)
            if result.parts or result.omitted or result.raised or result.file:
                self._add(result)

    def _complete_target(self, result: Result, target: Target) -> None:
        def parts() -> Iterable[Any]:
            from tessera._verify.files import file_parts, stored_array

            if target.path:
                self._read_back.add(Path(target.path))
                return file_parts(target.path, self._start_ns)
            if target.array is not None:
                return stored_array("", target.array, target.region)
            result.omitted[""] = "only local files and arrays are read back"
            return ()

        self._complete(result, parts)

    def _complete_value(self, result: Result, call: Call, value: Any) -> None:
        def parts() -> Iterable[Any]:
            from tessera._verify.values import parts_of

            found = list(parts_of("", self._deferred.follow(call, value)))
            for target in targets.of_names((part for _, part in found), self._start_ns):
                self._note_returned_file(result, target)
            if not found or any(part is not None for _, part in found):
                return found
            if not self._outputs:
                result.omitted[""] = NO_VALUE
            return ()

        self._complete(result, parts)

    def _note_returned_file(self, of_call: Result, target: Target) -> None:
        result = dataclasses.replace(
            of_call, number=next(self._numbers), file=target.description, parts={}, omitted={}
        )
        result.call = "output"
        self._files.setdefault(target.path, result)

    def _complete_files(self, place: str) -> None:
        """Summarize the files that are affected if something at this path is destroyed."""
        with self._lock:
            for path in list(self._files):
                if os.path.commonpath([path, place]) in (path, place):
                    self._complete_target(self._files.pop(path), Target(path, path))

    def _on_event(self, event: str, args: tuple[Any, ...]) -> None:
        if event == "open" and args[2] & (os.O_WRONLY | os.O_RDWR):
            if isinstance(args[0], str) and calls.user_site():
                self._opened.add(os.path.abspath(args[0]))
        elif event in DESTROYING_EVENTS and self._files and os.getpid() == self._pid:
            for path in args[: DESTROYING_EVENTS[event]] if calls.user_site() else ():
                self._complete_files(os.path.abspath(os.fsdecode(path)))

    def _note_write(self, call: Call, target: Target, of_call: Result) -> None:
        result = self._new_result(call.site, call.name, target.description)
        with self._lock:
            if target.path:
                result = self._files.setdefault(target.path, result)
            for trait in TRAITS:
                setattr(result, trait, getattr(result, trait) or getattr(of_call, trait))
            if not target.path and targets.is_deferred(call):
                self._arrays.append((result, target))
            elif not target.path:
                self._complete_target(result, target)

    def _targets_of(self, call: Call) -> list[Target]:
        """Return where a call will write, after summarizing the files that it will replace."""
        if call.kind is not Kind.WRITE:
            return []
        found = targets.of_write(call)
        for target in found:
            if target.path and targets.replaces(call):
                self._complete_files(target.path)
        return found

    def _on_call(self, call: Call) -> Any:
        if os.getpid() != self._pid:
            return call.function(*call.args, **call.keywords)
        if call.kind is Kind.PERSIST:
            persisted = call.function(*call.args, **call.keywords)
            self._deferred.follow(call, persisted)
            return persisted
        self._has_completion_order |= call.kind is Kind.COMPLETE
        written = self._targets_of(call)
        result = self._new_result(call.site, call.name)
        if self._causes is not None:
            self._causes.note_arguments(result, (call.args, call.keywords))
        try:
            value = call.function(*call.args, **call.keywords)
        except StopIteration:
            raise
        except Exception as error:
            result.raised = type(error).__name__
            self._complete(result, tuple)
            raise
        has_written = call.kind in (Kind.STORE, Kind.WRITE)
        if self._causes is not None:
            self._causes.note_return(result, value, has_written)
        if has_written:
            for target in written or targets.of_store(call):
                self._note_write(call, target, result)
            if targets.is_deferred(call) and not targets.returns_stored(call):
                self._deferred.add(value)
        else:
            self._complete_value(result, call, value)
        return value

    def _is_other_file(self, path: str) -> bool:
        """Whether the program has left a file that was not compared, and is not a cache."""
        names = Path(os.path.relpath(path, self._directory)).parts
        if any(name == "__pycache__" or (name[0] == "." and name != "..") for name in names):
            return False
        return os.path.isfile(path) and self._read_back.isdisjoint(
            [Path(path), *Path(path).parents]
        )

    def finish(self, failure: str) -> Outcome:
        """Summarize the files that the program has left, and return its outcome."""
        outcome = self._meter.stop(failure)
        calls.stop()
        with self._lock, warnings.catch_warnings(action="ignore"):
            for result, target in self._arrays:
                self._complete_target(result, target)
            self._complete_files(os.sep)
            for target in self._outputs:
                result = Result(next(self._numbers), "", "", 0, "--output", target.description)
                self._complete_target(result, target)
        outcome.other_files = sorted(filter(self._is_other_file, self._opened))
        return outcome
