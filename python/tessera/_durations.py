# SPDX-License-Identifier: Apache-2.0
"""Timeouts in the forms that Dask accepts."""

from __future__ import annotations

from typing import Any


def seconds_of(timeout: Any) -> Any:
    """Of a number, a timedelta, or text such as "30s", "500 ms" or "2 minutes". None stays."""
    if timeout is None or isinstance(timeout, (int, float)):
        return timeout
    from tessera.utils import parse_timedelta

    try:
        return parse_timedelta(timeout)
    except (KeyError, ValueError):
        raise ValueError(f'the timeout {timeout!r} is not a duration such as "30s"') from None
