# SPDX-License-Identifier: Apache-2.0
"""`Task` and `Context`, for programs that import them from `celery.app.task`."""

from tessera.celery._request import Context
from tessera.celery._task import Task

__all__ = ["Context", "Task"]
