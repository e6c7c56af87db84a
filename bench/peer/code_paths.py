# SPDX-License-Identifier: Apache-2.0
"""Counts the paths that Tessera takes, so that tessera-bench can check a row (bench_target.c).

It wraps functions that `python -m tessera --report` also wraps. They run in the client, once for
each function or compute and not for each chunk, so they can stay in place during a timed run.
"""

import functools
import sys
from collections.abc import Callable
from typing import Any

TRANSLATOR = "tessera.array._translate.expansion"

taken: dict[int, str] = {}  # the path of each function or source, by its token
_watched: list[str] = []


def _noting_decision(original: Callable[..., None], handle: Any, obstacle: str) -> None:
    original(handle, obstacle)
    if handle.label:  # as in `explain`, which leaves out Tessera's own functions
        taken[handle.token] = "called" if obstacle else "translated"


def _wrap_translator() -> None:
    module = sys.modules[TRANSLATOR]
    module._note = functools.partial(_noting_decision, module._note)


def _noting_sources(original: Callable[..., Any], session: Any, arrays: Any, *rest: Any) -> Any:
    for lender in sys.modules["tessera._core"].lenders(session, arrays):
        if getattr(lender, "is_source", False):
            taken[lender.token] = "python-sources"
    return original(session, arrays, *rest)


def watch_functions() -> None:
    """Count translated and called functions from now on, if this process has imported Tessera."""
    if "tessera" in sys.modules:
        from tessera._util.imports import when_imported

        when_imported(TRANSLATOR, _wrap_translator)
        _watched.extend(["translated", "called"])


def watch_functions_and_sources() -> None:
    """Also count the arrays that computes read through Python, which walks each expression."""
    watch_functions()
    if "tessera._core" in sys.modules:  # on Dask, xarray imports the package only for its plugins
        from tessera import _core

        _core.compute = functools.partial(_noting_sources, _core.compute)
        _core.persist = functools.partial(_noting_sources, _core.persist)
        _watched.append("python-sources")


def reset() -> None:
    taken.clear()


def notes() -> str:
    """Return the counts since the last reset, as notes to append to an answer."""
    paths = list(taken.values())
    return "".join(f" {path}={paths.count(path)}" for path in _watched)
