# SPDX-License-Identifier: Apache-2.0
"""Numbers and summarizes the results of one run."""

import contextlib
import itertools
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from tessera._verify import calls
from tessera._verify.calls import Site
from tessera._verify.causes import Causes
from tessera._verify.draws import Draws
from tessera._verify.meter import Meter
from tessera._verify.recording import Result, is_of_attributes


class Results:
    """Passes each result to `add` when it is complete."""

    def __init__(self, add: Callable[[Result], None], draws: Draws, causes: Causes | None) -> None:
        self._add, self._causes, self._numbers = add, causes, itertools.count()
        self.draws, self.lock, self.meter = draws, threading.RLock(), Meter()
        self.has_completion_order = False

    def next_number(self) -> int:
        return next(self._numbers)

    def new(self, site: Site, call: str, file: str = "") -> Result:
        """Return an empty result of the call that is running."""
        result = Result(self.next_number(), *site, call, file, draws=self.draws.digest)
        is_in_thread = threading.current_thread() is not threading.main_thread()
        result.is_unordered = is_in_thread or self.has_completion_order
        return result

    @contextlib.contextmanager
    def aside(self) -> Iterator[None]:
        """Run a block that is not part of the program: it is neither observed nor timed."""
        with self.lock, self.meter.excluding(), calls.unobserved():
            yield

    def complete(self, result: Result, parts: Callable[[], Iterable[Any]]) -> None:
        """Summarize a result. A failure to do so must not change the course of the program."""
        with self.aside():
            from tessera._verify.values import fill

            try:
                fill(result, parts())
            except Exception as error:
                result.omitted["..."] = f"it could not be read ({type(error).__name__}: {error})"
            if result.file and not result.omitted and all(map(is_of_attributes, result.parts)):
                result.omitted[""] = "it has no arrays"
            if self._causes is not None and not result.writes:  # a write is annotated at its call
                self._causes.annotate(result)
            if result.parts or result.omitted or result.raised:
                self._add(result)
