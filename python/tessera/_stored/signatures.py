# SPDX-License-Identifier: Apache-2.0
"""The signatures and workflows of `tessera.tasks`, which releases up to 0.6.0 had.

Each class turns the state in a pickle into Celery's signature with the same meaning.
"""

from functools import partial
from typing import Any

from tessera.celery import canvas


class Signature(canvas.Signature):
    def __setstate__(self, state: dict[str, Any]) -> None:
        submit = state["submit"]  # `send_task` with a name, or the method of a task
        name = submit.args[0] if isinstance(submit, partial) else submit.__self__.name
        args, kwargs, options = tuple(state["args"]), dict(state["kwargs"]), dict(state["options"])
        super().__init__(name, args, kwargs, options, immutable=state["immutable"])


class chain(canvas.chain):
    """A chord was a chain of a group and its body."""

    def __setstate__(self, state: dict[str, Any]) -> None:
        super().__init__(*state["tasks"])


class group(canvas.group):
    def __setstate__(self, state: dict[str, Any]) -> None:
        super().__init__(state["tasks"])
