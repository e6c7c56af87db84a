# SPDX-License-Identifier: Apache-2.0
"""Runs a program for `--record` or `--verify`."""

import contextlib
import importlib.util
import os
import secrets
import sys
from collections.abc import Callable

from tessera._compat.dask import installed
from tessera._util.warnings import PACKAGE
from tessera._verify import recording
from tessera._verify.causes import Causes
from tessera._verify.draws import Draws
from tessera._verify.observer import Observer
from tessera._verify.recording import Outcome, Recording, RecordingError, Result


def _observed(program: Callable[[], None], observer: Observer) -> Outcome:
    """Run the program to its end, and print its exception as Python would."""
    pid, failure = os.getpid(), ""
    try:
        program()
    except SystemExit as stop:
        if os.getpid() != pid:
            raise
        if stop.__cause__ is not None:
            failure = type(stop.__cause__).__name__
        elif isinstance(stop.code, int | None):
            failure = f"the exit status {stop.code}" if stop.code else ""
        else:
            print(stop.code, file=sys.stderr)
            failure = "the exit status 1"
    except Exception as error:
        sys.excepthook(type(error), error, error.__traceback__)
        failure = type(error).__name__
    if os.getpid() != pid:  # a child that the program has forked
        sys.exit(bool(failure))
    return observer.finish(failure)


def _print(*lines: str) -> None:
    with contextlib.suppress(OSError, ValueError):  # the program has closed a stream
        sys.stdout.flush()
    with contextlib.suppress(OSError, ValueError):
        print("", *lines, sep="\n", file=sys.__stderr__)


def record(path: str, program: Callable[[], None], outputs: list[str]) -> int:
    """Run a program on Dask, store its results in `path`, and return the exit status."""
    spec = importlib.util.find_spec("dask")
    if spec is None or str(spec.origin).startswith(PACKAGE):
        raise RecordingError("--record runs the program on Dask, which is not installed")
    if complaint := installed.complaint():
        raise RecordingError(complaint)
    seed = secrets.randbits(52)
    writer, count = recording.Writer(path, seed), 0

    def add(result: Result) -> None:
        nonlocal count
        writer.add(result)
        count += 1

    outcome = _observed(program, Observer(add, outputs, Draws(seed), Causes(), None))
    writer.close(outcome)
    from tessera._verify.report import counted

    ending = f" The run ended with {outcome.failure}." if outcome.failure else ""
    _print(f"Recorded {counted(count, 'result')} of Dask in {path}.{ending}")
    return int(bool(outcome.failure))


def verify(
    path: str, program: Callable[[], None], outputs: list[str], rtol: float | None, atol: float
) -> int:
    """Run a program, compare its results with the recording in `path`, and return the exit status."""
    dask = recording.load(path)
    results: list[Result] = []
    observer = Observer(results.append, outputs, Draws(dask.seed), None, dask)
    outcome = _observed(program, observer)
    from tessera._verify import comparison, differences, report

    tolerance = differences.Tolerance(rtol, atol)
    findings = comparison.compare(dask, Recording(results, outcome), tolerance)
    _print(*report.lines(findings, dask.outcome, outcome))
    return report.status(findings, dask.outcome, outcome)
