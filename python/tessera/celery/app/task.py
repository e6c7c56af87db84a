# SPDX-License-Identifier: Apache-2.0
"""The names that programs import from `celery.app.task`."""

from tessera.celery._request import Context
from tessera.celery._task import Task

__all__ = ["Context", "Task"]
