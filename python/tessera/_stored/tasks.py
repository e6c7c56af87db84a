# SPDX-License-Identifier: Apache-2.0
"""The class of functions with the decorator `tessera.task`, which releases up to 0.6.0 had."""

from collections.abc import Callable
from typing import Any


class Task:
    """The function of a pickled call in a journal. The pickle sets `run`."""

    name: str
    run: Callable[..., Any]

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self.run(*args, **kwargs)

    def apply_async(self, *args: Any, **options: Any) -> Any:
        """A pickled signature holds this method, of which only the task's name is used."""
        return send_task(self.name, *args, **options)


def send_task(name: str, *args: Any, **options: Any) -> Any:
    raise RuntimeError(f"{name}: tessera.tasks was removed; send the task with tessera.celery")
