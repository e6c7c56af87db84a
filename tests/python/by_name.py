# SPDX-License-Identifier: Apache-2.0
"""Calls of functions by their bare names, which outlive their caller, unlike futures."""

from typing import Any

from tessera import _core
from tessera.celery import Celery, Signature
from tessera.celery.result import AsyncResult

app = Celery("by_name", set_as_current=False)
app.conf.task_routes = {"*": "tessera.functions"}


def step(name: str, *args: Any) -> Signature:
    return app.signature(name, args)


def id_in_queue(result: AsyncResult) -> str:
    """Return the ID as the command `tessera` and the logs show it."""
    return _core.ticket_detach(result._handle)
