# SPDX-License-Identifier: Apache-2.0
"""Turns the calls of a running program into results."""

import os
import warnings
from collections.abc import Callable, Iterable
from typing import Any

from tessera._verify import calls, targets
from tessera._verify.calls import Call, Kind
from tessera._verify.causes import Causes, add_traits, named_parts
from tessera._verify.deferred import DeferredWrites
from tessera._verify.draws import Draws
from tessera._verify.earlier import now_ns
from tessera._verify.outputs import Outputs
from tessera._verify.recording import Outcome, Recording, Result
from tessera._verify.results import Results

NO_VALUE = "it returned only None; if its tasks write files, name them with --output"


class Observer:
    """Observes the program from its creation until `finish`, and passes each result to `add`.

    The run on Dask has `causes`. The run on Tessera has what was `recorded` instead.
    """

    def __init__(
        self,
        add: Callable[[Result], None],
        outputs: list[str],
        draws: Draws,
        causes: Causes | None,
        recorded: Recording | None,
    ) -> None:
        self._draws, self._causes, self._has_outputs = draws, causes, bool(outputs)
        self._pid = os.getpid()
        self._results = Results(add, draws, causes)
        with self._results.aside():
            self._outputs = Outputs(self._results, causes, outputs, recorded)
        self._deferred = DeferredWrites(self._outputs.note_done)
        calls.observe(self._on_call)

    def _complete_value(self, result: Result, call: Call, value: Any) -> None:
        def parts() -> Iterable[Any]:
            from tessera._verify.values import parts_of

            found = list(parts_of("", self._deferred.follow(call, value)))
            for target in targets.of_names((x for _, x in found), self._outputs.earlier.start_ns):
                self._outputs.note_returned(result, target)
            if not found or any(part is not None for _, part in found):
                return found
            if not self._has_outputs:
                result.omitted[""] = NO_VALUE
            return ()

        self._results.complete(result, parts)

    def _note_arguments(self, result: Result, call: Call) -> set[str]:
        """Return the traits of a call. This has to precede it, since `load` changes its object."""
        if self._causes is None:
            return set()
        traits = self._causes.traits_of((call.args, call.keywords))
        add_traits(result, traits)
        if traits and call.name in ("compute", "load", "gather"):
            parts = dict(named_parts("", targets.computed_by(call)))
            self._causes.note_parts(result, parts, set())
        return traits

    def _run(self, call: Call, result: Result) -> tuple[Any, set[str]]:
        """Return the value of a call, and the traits that all its parts have got from its tasks."""
        traits, start_ns = self._note_arguments(result, call), now_ns()
        try:
            value = call.function(*call.args, **call.keywords)
        except StopIteration:
            raise
        except Exception as error:
            if call.kind is not Kind.PERSIST:
                result.raised = type(error).__name__
                self._results.complete(result, tuple)
            raise
        common = {"follows_unseeded"} if self._draws.have_tasks_drawn() else set()
        if self._causes is not None:
            self._causes.note_return(value, traits | common, start_ns)
            if common:
                result.follows_unseeded, result.part_traits = True, {}
                self._outputs.note_task_draws(start_ns)
        return value, common

    def _on_call(self, call: Call) -> Any:
        if os.getpid() != self._pid:
            return call.function(*call.args, **call.keywords)
        self._results.has_completion_order |= call.kind is Kind.COMPLETE
        self._draws.check_program()
        is_write = call.kind in (Kind.STORE, Kind.WRITE)
        writes = self._outputs.before(call) if is_write else []
        result = self._results.new(call.site, call.name)
        value, common = self._run(call, result)
        if is_write:
            self._outputs.after(writes, common)
            if targets.is_deferred(call) and not targets.returns_stored(call):
                self._deferred.add(value, writes)
        elif call.kind is Kind.PERSIST:
            self._deferred.follow(call, value)
        else:
            self._complete_value(result, call, value)
        return value

    def finish(self, failure: str) -> Outcome:
        """Summarize the files that the program has left, and return its outcome."""
        outcome = self._results.meter.stop(failure)
        calls.stop()
        self._draws.check_program()
        with self._results.aside(), warnings.catch_warnings(action="ignore"):
            outcome.removed = self._outputs.finish()
        return outcome
