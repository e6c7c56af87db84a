# SPDX-License-Identifier: Apache-2.0
"""Writes in three steps, so that several of them can share one plan."""

from __future__ import annotations

import abc
import contextlib
from collections.abc import Sequence
from typing import Any

import tessera
from tessera._delayed import Delayed


class Write(abc.ABC):
    """A write of arrays to a store. A deferred write may be performed more than once."""

    @abc.abstractmethod
    def begin(self) -> Sequence[Any]:
        """Validate the write, and return arrays whose computation writes the chunks."""

    def commit(self) -> Any:
        """Complete the write after those arrays were computed, and return its result."""
        return None

    def close(self) -> None:  # noqa: B027
        """Free what `begin` acquired, and discard the write unless it was committed."""


def perform(write: Write) -> Any:
    """Run all steps of a write, and return its result."""
    with contextlib.closing(write):
        tessera.compute(*write.begin())
        return write.commit()


def deferred(write: Write) -> Delayed:
    """Return a delayed value whose computation performs the write."""
    return Delayed(perform, write)
