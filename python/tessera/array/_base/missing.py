# SPDX-License-Identifier: Apache-2.0
"""What is not there, and the nearest thing that is. Nothing goes through NumPy unasked."""

import contextlib
import functools
import sys
from collections.abc import Iterable
from typing import Any

import numpy as np

from tessera._runtime import stored

GRAPH = "Tessera has no task graph, but x.explain() shows how an array would be computed"
OF_RESULTS = ("to_numpy", "toarray", "tobytes", "todense", "tofile", "tolist", "values")
NEAREST = {
    "from_tiledb": "use from_array(), which reads any object that can be sliced",
    "optimize": GRAPH,
    "to_backend": "map_blocks() can convert the chunks to another type",
    "to_tiledb": "use store(), which writes to any object that supports slice assignment",
}


@functools.lru_cache(256)
def _closest(name: str, names: tuple[str, ...]) -> list[str]:
    """This takes milliseconds, and libraries probe the same names with `hasattr` in each call."""
    import difflib  # which takes longer to load than the whole package

    return difflib.get_close_matches(name, names, 1)


def attribute_error(what: str, name: str, names: Iterable[str]) -> AttributeError:
    """The error for `name`, which `what` has not."""
    if name in NEAREST:
        return AttributeError(f"{what} has no {name}; {NEAREST[name]}")
    if what == "an array" and name in OF_RESULTS:
        return AttributeError(f"{what} has no {name}; call x.compute() first", name=name)
    for part in ("", ".ma", ".linalg", ".fft") if what == "an array" and name[:1] != "_" else ():
        found = getattr(sys.modules.get(f"tessera.array{part}"), "__dict__", {}).get(name)
        if callable(found) and (not part or hasattr(getattr(np, part[1:]), name)):
            # With `name`, Python adds no suggestion of its own.
            return AttributeError(f"{what} has no {name}; use da{part}.{name}()", name=name)
    close = [] if name.startswith("_") else _closest(name, tuple(names))
    hint = f"; did you mean {close[0]}?" if close else ""
    return AttributeError(f"{what} has no {name}{hint}")


def explain_missing(namespace: dict[str, Any], names: Iterable[str]) -> None:
    """Give a module a `__getattr__`, which type checkers do not see, that suggests one of `names`."""

    def refuse(name: str) -> Any:
        if name.startswith("_"):  # a pickle may name what has left the module
            with contextlib.suppress(AttributeError):
                return stored.attribute(namespace["__name__"], name)
        raise attribute_error(namespace["__name__"], name, names)

    namespace["__getattr__"] = refuse
