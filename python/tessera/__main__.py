# SPDX-License-Identifier: Apache-2.0
"""Run a program that was written for Dask, with Tessera in its place.

usage: python -m tessera [OPTION]... (SCRIPT | -m MODULE | -c CODE) [ARGUMENT]...

The program and its libraries get Tessera when they import dask or distributed.

  --report       at exit, print where the time went and which lines caused slow paths
  --record FILE  run the program on the real Dask instead, and summarize its results in FILE
  --verify FILE  compare the results with those in FILE; the exit status is 0 if all are
                 equal, 1 if one differs, and 3 if some could not be compared
  --output PATH  with --record and --verify, also compare this file or folder; can be repeated
  --rtol NUMBER  with --verify, the relative tolerance (default: 1e-9, or 1e-4 for float32)
  --atol NUMBER  with --verify, the absolute tolerance (default: 0)
"""

import functools
import math
import os
import runpy
import sys
from types import ModuleType
from typing import NoReturn

from tessera._compat.dask import modules

# Each option that takes a value, with the options of which it needs one.
NEEDS = {
    "--record": (),
    "--verify": (),
    "--output": ("--record", "--verify"),
    "--rtol": ("--verify",),
    "--atol": ("--verify",),
}

Options = dict[str, list[str]]


def _run_as_main(source: str | bytes, path: str) -> None:
    """Unlike runpy, this leaves the module in place for threads and exit handlers."""
    module = sys.modules["__main__"] = ModuleType("__main__")
    if path != "<string>":
        module.__file__ = path
    try:
        exec(compile(source, path, "exec", dont_inherit=True), vars(module))
    except Exception as error:
        assert error.__traceback__ is not None
        error.__traceback__ = error.__traceback__.tb_next  # it starts in the program
        sys.excepthook(type(error), error, error.__traceback__)
        raise SystemExit(1) from error


def _run(words: list[str]) -> None:
    first = words[0]
    sys.argv[:] = [first, *words[1 + (first in ("-c", "-m")) :]]
    if first == "-m":
        runpy.run_module(words[1], run_name="__main__", alter_sys=True)
    elif first == "-c":
        _run_as_main(words[1], "<string>")
    elif os.path.isdir(first):
        runpy.run_path(first, run_name="__main__")
    else:
        if not sys.flags.safe_path:
            sys.path[0] = os.path.dirname(os.path.realpath(first))
        with open(first, "rb") as file:
            source = file.read()
        _run_as_main(source, os.path.abspath(first))


def _refuse(reason: str) -> NoReturn:
    print(f"python -m tessera: {reason}", file=sys.stderr)
    sys.exit(2)


def _take_options(words: list[str]) -> Options:
    """Remove the options that precede the program from `words`, and return their values."""
    options: Options = {}
    while words and (name := words[0].partition("=")[0]) in ("--report", *NEEDS):
        _, has_value, value = words.pop(0).partition("=")
        if name in NEEDS and not has_value:
            value = words.pop(0) if words else ""
        if bool(value) != (name in NEEDS):
            _refuse(f"{name} takes no value" if value else f"{name} needs a value")
        options.setdefault(name, []).append(value)
    for name in options:
        if (needed := NEEDS.get(name)) and options.keys().isdisjoint(needed):
            _refuse(f"{name} needs {' or '.join(needed)}")
        if name in ("--report", "--verify") and "--record" in options:
            _refuse(f"--record runs the program on Dask, so it cannot be combined with {name}")
    return options


def _tolerance(options: Options, name: str) -> float | None:
    if name not in options:
        return None
    try:
        value = float(options[name][-1])
    except ValueError:
        value = math.nan
    if not 0 <= value < math.inf:
        _refuse(f"{name} needs a number that is not negative, but got {options[name][-1]}")
    return value


def _fix_order_of_sets() -> None:
    """Start again with a fixed hash seed. Otherwise, the order of sets differs between two runs."""
    if not os.environ.get("PYTHONHASHSEED"):
        words = [sys.executable, *sys.orig_argv[1:]]
        os.execve(sys.executable, words, os.environ | {"PYTHONHASHSEED": "0"})


def _run_observed(words: list[str], options: Options) -> int:
    from tessera._verify.commands import record, verify
    from tessera._verify.recording import RecordingError

    program, outputs = functools.partial(_run, words), options.get("--output", [])
    rtol, atol = (_tolerance(options, name) for name in ("--rtol", "--atol"))
    try:
        if "--record" in options:
            return record(options["--record"][-1], program, outputs)
        return verify(options["--verify"][-1], program, outputs, rtol, atol or 0.0)
    except RecordingError as error:
        _refuse(str(error))


def main(words: list[str]) -> None:
    options = _take_options(words := list(words))
    first = words[0] if words else "-"
    if first in ("-h", "--help"):
        print(__doc__, end="")
        return
    has_operand = first in ("-c", "-m")
    if first.startswith("-") and not (has_operand and words[1:]):
        print(__doc__, end="", file=sys.stderr)
        sys.exit(2)
    if not has_operand and not os.path.exists(first):
        _refuse(f"there is no file {first}")
    is_observed = "--record" in options or "--verify" in options
    if is_observed:
        _fix_order_of_sets()
    if "--report" in options:
        from tessera._timing.probes import Report

        Report().start()
    if "--record" not in options:
        modules.install()
    if is_observed:
        sys.exit(_run_observed(words, options))
    _run(words)


if __name__ == "__main__":
    main(sys.argv[1:])
