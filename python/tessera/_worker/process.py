# SPDX-License-Identifier: Apache-2.0
"""The Python side of a tessera-worker that runs Python functions.

NumPy is imported by the first module or task that needs it, so an idle worker stays small.
"""

from __future__ import annotations

import importlib
import os
import signal
import sys
from typing import TYPE_CHECKING, NoReturn

from tessera import _daemon
from tessera._serialize import pickling, registry

if TYPE_CHECKING:
    from tessera._worker.calls import Calls

# Importing these modules registers all functions of the package that a plan may name.
WITH_FUNCTIONS = (
    "tessera._stored.kernels",
    "tessera.array._classes.masked_rules",
    "tessera.array._encodings.dispatch",
    "tessera.array._functions.execution",
    "tessera.array._functions.rereading",
    "tessera.array._translate.checking",
    "tessera.array._translate.warning",
)


_calls: list[Calls] = []


def load(module: bytes) -> None:
    """Register the functions of a --python-module, and those of the package."""
    registry.load(module)
    for name in WITH_FUNCTIONS:  # now, so that the worker's memory limit counts them
        importlib.import_module(name)


def start_calls() -> None:
    """The modules are loaded, so calls may start."""
    _calls[0].start()


def rest() -> None:
    """The worker has no tasks left, so unpickled objects may close their files."""
    import tessera.array  # noqa: F401 - before its modules
    from tessera.array._functions.shipping import unpickled

    unpickled.rest()


def main() -> NoReturn:
    """Run the worker whose command line follows the interpreter's own arguments."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    words, sys.argv[:] = sys.argv[1:], [""]
    leader = None
    if pickling.is_allowed():
        from tessera._worker import plugins, sleeping

        pickling.print_with_the_client()
        plugins.keep_logs()
        sleeping.install()
        leader = plugins.Leader()
        if "TESSERA_RUNNER_THREADS" in os.environ:  # engine/task/runner.h
            from tessera._worker.calls import Calls

            _calls.append(Calls(leader.worker))
    exit_code = _daemon.run(*map(os.fsencode, words))
    for calls in _calls:
        calls.close(exit_code)
    if leader is not None:
        leader.close()
    os._exit(exit_code)
