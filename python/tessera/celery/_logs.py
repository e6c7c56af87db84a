# SPDX-License-Identifier: Apache-2.0
"""The logging of workers and of beat."""

from __future__ import annotations

import logging
from typing import Any

from tessera.celery import _current, signals
from tessera.celery.utils.log import task_logger


def _name_task(record: logging.LogRecord) -> bool:
    request = _current.local.request
    record.task_name, record.task_id = (request.task, request.id) if request else ("???", "???")
    if _current.is_runner:
        record.processName = f"Runner-{record.process}"
    return True


def _add_handler(logger: logging.Logger, path: str | None, layout: str) -> None:
    handler = logging.FileHandler(path, encoding="utf-8") if path else logging.StreamHandler()
    handler.setFormatter(logging.Formatter(layout))
    handler.addFilter(_name_task)

    logger.addHandler(handler)


def set_up(app: Any, level: str, path: str | None) -> None:
    """Log to standard error or the file `path`, unless a receiver of setup_logging does it."""
    number, conf = logging.getLevelNamesMapping()[level], app.conf
    told = {
        "loglevel": number,
        "logfile": path,
        "format": conf.worker_log_format,
        "colorize": False,
    }
    if signals.setup_logging.send(None, **told):
        return
    root = logging.getLogger()
    if conf.worker_hijack_root_logger:
        root.handlers.clear()
    if not root.handlers:
        _add_handler(root, path, conf.worker_log_format)
    root.setLevel(number)
    _add_handler(task_logger, path, conf.worker_task_log_format)
    task_logger.setLevel(number)
    task_logger.propagate = False
    signals.after_setup_logger.send(None, logger=root, **told)
    signals.after_setup_task_logger.send(None, logger=task_logger, **told)
