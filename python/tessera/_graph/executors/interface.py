# SPDX-License-Identifier: Apache-2.0
"""What a compute asks of every place that runs Python tasks."""

import abc
from collections.abc import Sequence

from tessera._graph.nodes import Node


class Executor(abc.ABC):
    """Runs the tasks of one attempt at a compute."""

    @abc.abstractmethod
    def submit(self, tasks: Sequence[Node]) -> None:
        """Start tasks whose other inputs are done, or were submitted to this executor.

        Afterwards each task has its value, or a stand-in for it. An executor may wait for the
        tasks, and then raises the first failure.
        """

    @abc.abstractmethod
    def cancel(self, error: BaseException) -> None:
        """Start no further task, because the compute has ended with this error."""

    @abc.abstractmethod
    def finished(self) -> int:
        """Return the number of tasks that have ended."""
