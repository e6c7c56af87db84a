# SPDX-License-Identifier: Apache-2.0
"""`Celery` and `shared_task`, for programs that import them from `celery.app`."""

from tessera.celery._app import Celery, shared_task

__all__ = ["Celery", "shared_task"]
