# SPDX-License-Identifier: Apache-2.0
"""Run a program that was written for Dask, with Tessera in its place.

usage: python -m tessera [--report] (SCRIPT | -m MODULE | -c CODE) [ARGUMENT]...

The program and its libraries get Tessera when they import dask or distributed.

  --report  at exit, print where the time went and which lines caused slow paths
"""

from __future__ import annotations

import os
import runpy
import sys
from types import ModuleType

from tessera._compat.dask import modules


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
        sys.exit(1)


def main(words: list[str]) -> None:
    has_report = words[:1] == ["--report"]
    if has_report:
        words = words[1:]
    first = words[0] if words else "-"
    if first in ("-h", "--help"):
        print(__doc__, end="")
        return
    has_operand = first in ("-c", "-m")
    if first.startswith("-") and not (has_operand and words[1:]):
        print(__doc__, end="", file=sys.stderr)
        sys.exit(2)
    if not has_operand and not os.path.exists(first):
        print(f"python -m tessera: there is no file {first}", file=sys.stderr)
        sys.exit(2)
    if has_report:
        from tessera._timing.probes import Report

        Report().start()
    modules.install()
    sys.argv[:] = [first, *words[1 + has_operand :]]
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


if __name__ == "__main__":
    main(sys.argv[1:])
