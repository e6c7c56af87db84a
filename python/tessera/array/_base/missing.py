# SPDX-License-Identifier: Apache-2.0
"""What is not there, and the nearest thing that is. Nothing goes through NumPy unasked."""

from __future__ import annotations

from collections.abc import Iterable

GRAPH = "Tessera has no task graph, but x.explain() shows how an array would be computed"
NEAREST = {
    "from_tiledb": "use from_array(), which reads any object that can be sliced",
    "optimize": GRAPH,
    "to_backend": "map_blocks() can convert the chunks to another type",
    "to_tiledb": "use store(), which writes to any object that supports slice assignment",
}


def _closest(name: str, names: Iterable[str]) -> list[str]:
    import difflib  # which takes longer to load than the whole package

    return difflib.get_close_matches(name, names, 1)


def attribute_error(what: str, name: str, names: Iterable[str]) -> AttributeError:
    """The error for `name`, which `what` has not."""
    if name in NEAREST:
        return AttributeError(f"{what} has no {name}; {NEAREST[name]}")
    close = [] if name.startswith("_") else _closest(name, names)
    hint = f"; did you mean {close[0]}?" if close else ""
    return AttributeError(f"{what} has no {name}{hint}")
