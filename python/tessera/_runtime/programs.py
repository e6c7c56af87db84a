# SPDX-License-Identifier: Apache-2.0
"""The daemons, which lie in the package, as commands."""

import os
import pathlib
import sys
from typing import NoReturn

from tessera import _core


def path_of(name: str) -> str:
    """Return the path of a program. An editable install keeps it apart from this file."""
    return str(pathlib.Path(_core.__file__).parent / "bin" / name)


def _become(name: str) -> NoReturn:
    os.environ.setdefault("TESSERA_PYTHON", sys.executable)
    os.execv(path_of(name), [name, *sys.argv[1:]])


def tessera() -> NoReturn:
    _become("tessera")


def bench() -> NoReturn:
    _become("tessera-bench")


def scheduler() -> NoReturn:
    _become("tessera-scheduler")


def store() -> NoReturn:
    _become("tessera-store")


def worker() -> NoReturn:
    _become("tessera-worker")
