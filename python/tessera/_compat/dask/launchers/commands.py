# SPDX-License-Identifier: Apache-2.0
"""Makes Dask's commands run in Dask mode, in child processes and on other hosts."""

import os
import re
from collections.abc import Mapping
from typing import Any

from tessera._compat.dask import installed
from tessera._compat.patches import Function, wraps

COMMAND = r"\bdask[ -](scheduler|worker|spec|mpi)\b|-m distributed\.cli\."


def in_dask_mode(command: str) -> str:
    """Change a command of the form `python -m MODULE`, which will not inherit our environment."""
    return re.sub(r" -m (?=(distributed\.cli|dask\w*)\b)", " -m tessera -m ", command, count=1)


def with_shims(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variable by which a process gets Tessera when it imports Dask."""
    paths = [installed.SHIMS, *environment.get("PYTHONPATH", "").split(os.pathsep)]
    return {"PYTHONPATH": os.pathsep.join(filter(None, dict.fromkeys(paths)))}


@wraps("subprocess:Popen.__init__")
def _start(usual: Function, self: Any, args: Any, *rest: Any, **options: Any) -> None:
    text = " ".join(map(str, args)) if isinstance(args, list | tuple) else str(args)
    if "dask" in text and re.search(COMMAND, text):
        environment = os.environ if options.get("env") is None else options["env"]
        options["env"] = {**environment, **with_shims(environment)}
    usual(self, args, *rest, **options)
