# SPDX-License-Identifier: Apache-2.0
"""Warns the readers of a Zarr store, but not its writers, of a write that has not finished."""

from __future__ import annotations

import contextvars

from tessera._util.warnings import warn

is_writing = contextvars.ContextVar("is_writing", default=False)


def report(message: str | None) -> None:
    if message is not None and not is_writing.get():
        warn(message)
