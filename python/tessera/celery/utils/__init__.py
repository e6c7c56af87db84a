# SPDX-License-Identifier: Apache-2.0
"""`uuid`, for programs that import it from `celery.utils`."""

from tessera.celery._ids import uuid

__all__ = ["uuid"]
