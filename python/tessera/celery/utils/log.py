# SPDX-License-Identifier: Apache-2.0
"""Loggers for tasks."""

from __future__ import annotations

import logging

task_logger = logging.getLogger("celery.task")


def get_logger(name: str) -> logging.Logger:
    return logging.getLogger(name)


def get_task_logger(name: str) -> logging.Logger:
    """Return a logger whose lines, in a worker, have the name and the id of the running task."""
    if name in ("celery", "celery.task"):
        raise RuntimeError(f"the name {name!r} is reserved for a logger of the worker")
    logger = logging.getLogger(name)
    logger.parent = task_logger
    return logger
