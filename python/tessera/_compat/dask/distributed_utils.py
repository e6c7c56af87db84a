# SPDX-License-Identifier: Apache-2.0
"""The helpers of `distributed.utils` that libraries use most, for when it is not installed."""

import contextlib
import logging
from builtins import TimeoutError
from collections.abc import Iterator
from concurrent.futures import CancelledError
from typing import Any

__all__ = ["CancelledError", "TimeoutError", "log_errors"]


@contextlib.contextmanager
def _logging() -> Iterator[None]:
    try:
        yield
    except Exception as error:
        logging.getLogger("distributed.utils").exception(error)
        raise


def log_errors(func: Any = None, /) -> Any:
    """Log an exception and raise it again. This is a decorator, or else a context manager."""
    return _logging() if func is None else _logging()(func)
