# SPDX-License-Identifier: Apache-2.0
"""The tasks of an application, and those that all applications share."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from tessera.celery import canvas, exceptions
from tessera.celery._task import Task

if TYPE_CHECKING:
    pass


class Registry(dict[str, Task]):
    """The tasks of an application by name."""

    NotRegistered = exceptions.NotRegistered

    def __missing__(self, name: str) -> Task:
        raise exceptions.NotRegistered(name)


def _map(task: Any, it: Any) -> list[Any]:
    return [canvas.signature(task)(item) for item in it]


def _starmap(task: Any, it: Any) -> list[Any]:
    return [canvas.signature(task)(*row) for row in it]


# Functions and options that every application makes a task of.
SHARED: list[tuple[Callable[..., Any], dict[str, Any]]] = [
    (_map, {"name": "celery.map"}),
    (_starmap, {"name": "celery.starmap"}),
    (lambda values: values, {"name": "celery.accumulate"}),
]
