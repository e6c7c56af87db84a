# SPDX-License-Identifier: Apache-2.0
"""Helpers that programs import from `celery.utils`."""

from tessera.celery._ids import uuid

__all__ = ["uuid"]
