# SPDX-License-Identifier: Apache-2.0
"""The Python side of a tessera-worker that runs Python functions.

NumPy is imported by the first module or task that needs it, so an idle worker stays small.
"""

from __future__ import annotations

import os
import signal
import sys
from typing import NoReturn

from tessera import _daemon
from tessera._serialize import pickling, registry


def load(module: bytes) -> None:
    """Register the functions of a --python-module."""
    registry.load(module)
    import tessera.array._functions.execution  # noqa: F401 - so that the worker's memory limit counts it


def rest() -> None:
    """The worker has no tasks left, so unpickled objects may close their files."""
    from tessera.array._functions.shipping import unpickled

    unpickled.rest()


def main() -> NoReturn:
    """Run the worker whose command line follows the interpreter's own arguments."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    words, sys.argv[:] = sys.argv[1:], [""]
    leader = None
    if pickling.is_allowed():
        from tessera._worker import plugins

        pickling.print_with_the_client()
        plugins.keep_logs()
        leader = plugins.Leader()
    exit_code = _daemon.run(*map(os.fsencode, words))
    if leader is not None:
        leader.close()
    os._exit(exit_code)
