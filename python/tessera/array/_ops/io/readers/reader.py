# SPDX-License-Identifier: Apache-2.0
"""What all readers have in common."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from tessera._runtime.fast_paths import FastPath, engine_may_refuse, require
from tessera.array._functions.rereading import Rereading, with_rereading

if TYPE_CHECKING:
    from tessera.array._base.chunks import Chunks
    from tessera.array._classes.array import Array
    from tessera.array._ops.io.entry import Entry


class Reading(NamedTuple):
    """The elements of a source as the engine reads them, and when its library must do so instead."""

    stored: Array
    rereading: Rereading | None = None

    def array(self) -> Array:
        return (
            self.stored if self.rereading is None else with_rereading(self.stored, self.rereading)
        )


class Reader(NamedTuple):
    """`accepts` tells by the classes alone whether a source is its concern. `read` may decline."""

    path: FastPath
    accepts: Callable[[Any], bool]
    read: Callable[[Any, Chunks], Reading]


def require_numbers(source: Any) -> None:
    dtype = source.dtype
    is_plain = dtype.kind in "biufc" and not dtype.metadata
    require(is_plain, f"its dtype {dtype} is not a plain number")


def array_like(entry: Entry, source: Any, chunks: Chunks) -> Array:
    """Return the array of `entry`, if the engine reads it and it is like the library's `source`."""
    require(not entry.refusal, f"the engine refuses it: {entry.refusal}")
    require(not entry.is_group, "the engine finds a group in its place")
    with engine_may_refuse():
        x = entry.array(chunks)
    is_alike = (x.shape, x.dtype) == (tuple(source.shape), source.dtype.newbyteorder("="))
    require(is_alike, "the engine finds another shape or dtype")
    return x
