# SPDX-License-Identifier: Apache-2.0
"""The class of functions with the decorator `tessera.task`, which releases up to 0.6.0 had."""

from collections.abc import Callable
from typing import Any


class Task:
    """The function of a pickled call in a journal. The pickle sets `run`."""

    run: Callable[..., Any]

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self.run(*args, **kwargs)
