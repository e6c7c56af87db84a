# SPDX-License-Identifier: Apache-2.0
"""What a staged compute asks of a cluster. `executors` runs the tasks that stay in this process."""

import contextlib
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from tessera._graph.annotations import NO_RESOURCES, NO_WORKERS, refuse_resources
from tessera._graph.delayed import option_of
from tessera._graph.executors.interface import Executor
from tessera._graph.nodes import Node, Request
from tessera._graph.scheduling import Scheduling
from tessera._graph.task_graph import Constant
from tessera._runtime import sessions
from tessera._util.warnings import warn

Tick = Callable[[], None]
NO_CLIENT = "only a Client can ask the workers whether they reach the target"


class Queue(Executor):
    """The Python tasks of one compute on a cluster.

    This class takes no tasks, like a cluster without a Client. A Client supplies a subclass.
    """

    def __init__(self, how: Scheduling) -> None:
        self._how = how._replace(through=None)

    def takes_calls(self) -> bool:
        """Whether delayed calls may be sent to the workers."""
        return False

    def obstacle_to_writing(self, directory: str) -> str | None:
        """Return why some worker cannot write to a directory of this process, or None if all can."""
        return NO_CLIENT

    def obstacle_to_uploading(
        self, marker: str, server: tuple[Any, ...], passed: set[int]
    ) -> str | None:
        """Return why some worker cannot find and replace the object at the URL `marker`, or None.

        The workers in `passed` are not asked, and those that succeed are added to it.
        """
        return NO_CLIENT

    def obstacle_found_by(self, test: Callable[..., str | None], *args: Any) -> str | None:
        """Call `test(*args, is_first)` on each worker that allows pickle, and return an obstacle."""
        return NO_CLIENT

    def takes_code(self) -> bool:
        """Whether the workers allow pickle."""
        return False

    def tell_of_local_calls(self) -> None:
        """Tell the user that calls stay in this process."""

    def check_resources(self, order: Sequence[Node], local: Sequence[Node]) -> None:
        """Only calls that go through the queue can hold resources, or choose their workers."""
        is_placed = "workers" in (self._how.queued or {})
        if is_placed and any(isinstance(node, Request) for node in order):
            warn(NO_WORKERS.format("compute", "arrays"))
        elif any(is_placed or option_of(node.origin, "workers") is not None for node in local):
            warn(NO_WORKERS.format("compute", "calls that run in this process"))
        for_all = (self._how.queued or {}).get("resources")
        if for_all and any(isinstance(node, Request) for node in order):
            refuse_resources("arrays", self._how.session)
        elif any(for_all or option_of(node.origin, "resources") for node in local):
            warn(NO_RESOURCES.format("compute", "calls that run in this process"))

    def started_calls(self) -> Callable[[Any], Any] | None:
        """Return a function that finds the calls which an earlier compute has started and holds."""
        return None

    def running(self, work: Any, keeps_results: bool) -> contextlib.AbstractContextManager[None]:
        """Prepare for the tasks of a compute, and cancel them if it fails."""
        return contextlib.nullcontext()

    def submit(self, tasks: Sequence[Node]) -> None:
        raise NotImplementedError

    def cancel(self, error: BaseException) -> None:
        """No task has been submitted."""

    def finished(self) -> int:
        return 0

    def fetch(self, nodes: Sequence[Node], tick: Tick) -> None:
        """Replace the runs of nodes by their results."""

    def wait(self, values: Iterable[Any], tick: Tick, *, raises: bool = True) -> None:
        """Wait for the runs among some values. If it `raises`, the first failure ends the wait."""

    def future(self, node: Node) -> Any:
        """Return a future for the result of a submitted task."""
        raise NotImplementedError

    def run_program(self, program: Any, run: Callable[[Any], Any], tick: Tick) -> Any:
        """Run a program after its inputs. `run` takes the object that has their results."""
        return run(self)

    def constants(self, results: Sequence[Any]) -> list[Constant]:
        return list(map(Constant, results))

    def is_run(self, value: Any) -> bool:
        """Whether the value of a node stands for a result that is on the workers."""
        return False

    def keep_results(self, nodes: Sequence[Node], boxes: Sequence[Any], tick: Tick) -> None:
        """Let the submitted tasks end, and put the results that still exist into the memo."""

    def on_each_worker(self, seconds: float, function: Callable[..., Any], *args: Any) -> list[Any]:
        """Return the result of a call on each worker that allows pickle, or None if it is late."""
        return []

    def result_logs(self, name: str) -> list[tuple[Any, bool]]:
        """Return what `ResultLog.taken` returns for the log of this name on each worker."""
        return [({}, False)]


def queue_of(how: Scheduling) -> Queue | None:
    """Return the queue for a compute, or None if this process runs all of it."""
    if sessions.is_local(how.session):
        return None
    client = sessions.dispatchers.get(how.session)
    return Queue(how) if client is None else client.queue(client, how)
