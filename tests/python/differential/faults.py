# SPDX-License-Identifier: Apache-2.0
"""Interrupts writes at each of their steps, and checks the target against one rule.

python -m tessera -m differential.faults FIRST:STOP[:STEP] [--client] [--failures N] [--kills N] ...

The rule: reading a target gives its old data or its new data. After a write in place it may also
raise. After a commit that was cut short it may raise until the next write has begun. The expected
data comes from xarray without lazy arrays, or from NumPy. A *step* is a change of a file by Python,
or a call of the function on a chunk. The programs are numbered, and each is run in these ways:

- once without a fault. The target is copied before each step, since a kill would leave it so;
- with an error in some steps. The program is then run again, and must leave an ordinary target;
- with a disk that is full from some steps on;
- with a second writer, which runs from its beginning to its end in some steps;
- in a new process that gets SIGKILL in some steps.
"""

import argparse
import collections
import contextlib
import errno
import gc
import importlib
import itertools
import os
import pathlib
import random
import signal
import subprocess
import sys
import tempfile
import warnings
from typing import Any

import dask
from fsspec.implementations.memory import MemoryFileSystem

from differential.targets import ALLOCATING, PROGRAMS, STEPS, VALUES, Program, Target, expected

ERRORS = "refusal", "nothing"  # the results of a reader that raises


def _at_step(number: int, action: Any) -> Any:
    counter = itertools.count()
    return lambda kind: action() if next(counter) == number else None


def _full_from(number: int) -> Any:
    def refuse(kind: str) -> None:
        if next(counter) >= number and kind in ALLOCATING:
            raise OSError(errno.ENOSPC, "injected")

    counter = itertools.count()
    return refuse


def _rival_values(program: Program) -> Any:
    """Two writes in place of the same elements have no order, so they get the same values."""
    return VALUES if program.is_in_place else 100 * VALUES


def _kill() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


class Trial:
    """One program in the working directory."""

    def __init__(self, number: int, counts: collections.Counter) -> None:
        self.number, self.program, self._counts = number, PROGRAMS[number], counts
        self.old = Target(self.program, "old")
        self.old.prepare()
        self.new = expected(self.old)
        self.allowed = [self.old.seen(), self.new]
        self.step_count = 0
        self._failed_kind: str | None = None  # of the step with an error, while that is checked

    def _check(self, target: Target, what: str, allowed: list[dict] | None = None) -> None:
        self._counts[way := what.partition(" ")[0]] += 1
        seen = target.seen()
        # If a file's record cannot be removed, the merge that it covers has not ended.
        is_cut_short = way in ("copy", "kill", "full") or self._failed_kind == "os.remove"
        if is_cut_short and not self.program.is_in_place and {*ERRORS} & {*seen.values()}:
            (target := target.copy_to("recovered")).recover()
            seen |= {name: x for name, x in target.seen().items() if seen[name] in ERRORS}
        for reader, found in seen.items():
            is_allowed = any(found == one[reader] for one in allowed or self.allowed)
            is_allowed = is_allowed or (found in ERRORS and self.program.is_in_place)
            assert is_allowed, f"{self.number} {self.program}, {what}: {reader} finds {found}"

    def _check_finished(self, target: Target, what: str) -> None:
        found = target.seen(), target.litter()
        assert found == (self.new, []), f"{self.number} {self.program}, {what}: {found}"

    def run_with_copies(self) -> None:
        target, copies = self.old.copy_to("work"), []

        def copy(kind: str) -> None:
            copies.append(target.copy_to(f"copy{len(copies)}"))

        with STEPS.calling(copy):
            later = target.call()
        if later is not None and self.program.kind.startswith("netcdf"):
            self._check(target.copy_to("template"), "definition")
        elif later is not None:  # a Zarr store may be only defined, to be filled in regions
            self.allowed.append(target.copy_to("template").seen())
            assert "refusal" not in self.allowed[-1].values(), self.program
        with STEPS.calling(copy):
            dask.compute(later)
        self._check_finished(target, "without a fault")
        self.step_count = len(copies)
        contents = set()
        for step, one in enumerate(copies):
            files = (x for x in sorted(pathlib.Path(one.folder).rglob("*")) if x.is_file())
            state = [
                (x.relative_to(one.folder), x.read_bytes()) for x in files if x.suffix != ".partial"
            ]
            state += [
                (x.removeprefix(one.folder), MemoryFileSystem.store[x].getvalue())
                for x in one._keys()
            ]
            if tuple(state) not in contents:
                contents.add(tuple(state))
                self._check(one, f"copy at step {step}")
            one.remove()  # every request to fsspec's memory looks at all its objects

    def run_with_failure(self, step: int | None) -> None:
        """Without a step, the task of the last chunk fails."""
        target, later = self.old.copy_to("work"), None
        flag = pathlib.Path("fail")
        if step is None:
            flag.touch()

        def fail(kind: str) -> None:
            if next(counter) == step:
                self._failed_kind = kind
                raise OSError(errno.EIO, "injected")

        counter = itertools.count()
        with contextlib.suppress(Exception), STEPS.calling(fail):
            later = target.call()
            dask.compute(later)
        flag.unlink(missing_ok=True)
        self._check(target.copy_to("failed"), f"failure at step {step}")
        self._failed_kind = None
        if step is None and self.program.mode != "loaded":
            assert target.seen() != self.new, f"{self.program} has not failed"
            if not self.program.is_in_place:
                self._check(target, "failure of a task", [self.old.seen()])
            if self.program.mode != "w-" or later is not None:
                dask.compute(later if later is not None else target.call())
                self._check_finished(target, "after a second attempt")

    def run_with_full_disk(self, step: int) -> None:
        target = self.old.copy_to("work")
        with contextlib.suppress(Exception), STEPS.calling(_full_from(step)):
            dask.compute(target.call())
        self._check(target.copy_to("failed"), f"full disk at step {step}")

    def _in_process(self, step: int, option: str) -> subprocess.CompletedProcess:
        command = [sys.executable, "-m", "tessera", "-m", __spec__.name, f"{self.number}:{step}"]
        root = pathlib.Path(__file__).parents[1]
        return subprocess.run([*command, option, os.getcwd()], cwd=root, timeout=300, check=False)

    def run_with_rival(self, step: int) -> None:
        """A write that has succeeded is lost only to another one that has succeeded."""
        target, program, statuses, has_succeeded = self.old.copy_to("work"), self.program, [], False

        def race() -> None:
            statuses.append(self._in_process(step, "--race-in").returncode)

        with contextlib.suppress(Exception), STEPS.calling(_at_step(step, race)):
            dask.compute(target.call())
            has_succeeded = True
        allowed = [self.new] if has_succeeded else []
        if statuses == [0]:
            allowed.append(expected(self.old, _rival_values(program)))
            if has_succeeded and program.mode == "append":
                allowed = [expected(self.old, times=2)]
        self._check(target.copy_to("raced"), f"race at step {step}", allowed)

    def run_with_kill(self, step: int) -> None:
        target = self.old.copy_to("work")
        ended = self._in_process(step, "--die-in")
        assert ended.returncode in (0, -signal.SIGKILL), self.program
        self._check(target, f"{'kill' if ended.returncode else 'survival'} at step {step}")


def _run(number: int, options: argparse.Namespace, counts: collections.Counter) -> None:
    trial, choices = Trial(number, counts), random.Random(number)
    trial.run_with_copies()
    steps = choices.sample(range(trial.step_count), trial.step_count)
    for step in None, *steps[: options.failures]:
        trial.run_with_failure(step)
    for step in steps[: options.failures]:
        trial.run_with_full_disk(step)
    if trial.program.place == "directory":  # which other processes see
        for step in steps[: options.kills]:
            trial.run_with_kill(step)
        for step in steps[::-1][: options.races]:
            trial.run_with_rival(step)
    MemoryFileSystem.store.clear()
    gc.collect(1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("numbers", type=lambda text: [int(x) for x in text.split(":")])
    parser.add_argument("--client", action="store_true")
    parser.add_argument("--failures", type=int, help="for each program; by default in every step")
    parser.add_argument("--kills", type=int, default=0, help="for each program in a directory")
    parser.add_argument("--races", type=int, default=0, help="for each program in a directory")
    parser.add_argument("--race-in", help=argparse.SUPPRESS)
    parser.add_argument("--die-in", help=argparse.SUPPRESS)
    options, counts = parser.parse_args(), collections.Counter()
    warnings.simplefilter("ignore")
    if options.race_in:
        os.chdir(options.race_in)
        program = PROGRAMS[options.numbers[0]]
        try:
            dask.compute(Target(program, "work").call(values=_rival_values(program)))
        except OSError, RuntimeError, ValueError:
            sys.exit(1)
        return
    if options.die_in:
        os.chdir(options.die_in)
        STEPS.install(options.die_in)
        with STEPS.calling(_at_step(options.numbers[1], _kill)):
            dask.compute(Target(PROGRAMS[options.numbers[0]], "work").call())
        return
    with contextlib.ExitStack() as stack:
        if options.client:
            from dask.distributed import Client

            stack.enter_context(
                Client(n_workers=2, threads_per_worker=1, host="127.0.0.1", dashboard_address=None)
            )
        STEPS.install(room := os.path.realpath(stack.enter_context(tempfile.TemporaryDirectory())))
        for number in range(len(PROGRAMS))[slice(*options.numbers)]:
            with tempfile.TemporaryDirectory(dir=room) as folder, contextlib.chdir(folder):
                try:
                    _run(number, options, counts)
                except AssertionError as error:
                    print(f"FAILED {error}")
                    counts["fault"] += 1
            counts["program"] += 1
    print(dict(counts))
    sys.exit(1 if counts["fault"] else 0)


if __name__ == "__main__":
    importlib.import_module(__spec__.name).main()  # the tasks refer to the module by its name
