# SPDX-License-Identifier: Apache-2.0
"""The names that programs import from `celery.app`."""

from tessera.celery._app import Celery, shared_task

__all__ = ["Celery", "shared_task"]
