# SPDX-License-Identifier: Apache-2.0
"""Loggers for tasks, as in `celery.utils.log`."""

import logging

task_logger = logging.getLogger("celery.task")


def get_logger(name: str) -> logging.Logger:
    """Return a logger, as `logging.getLogger` does.

    Parameters
    ----------
    name : str
        The name of the logger.

    Returns
    -------
    logging.Logger
        The logger.
    """
    return logging.getLogger(name)


def get_task_logger(name: str) -> logging.Logger:
    """Return a logger whose lines in a worker include the name and ID of the task.

    Parameters
    ----------
    name : str
        The name of the logger, usually `__name__`. It cannot be "celery" or "celery.task".

    Returns
    -------
    logging.Logger
        The logger.
    """
    if name in ("celery", "celery.task"):
        raise RuntimeError(f"the name {name!r} is reserved for a logger of the worker")
    logger = logging.getLogger(name)
    logger.parent = task_logger
    return logger
