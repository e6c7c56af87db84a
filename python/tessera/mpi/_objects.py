# SPDX-License-Identifier: Apache-2.0
"""The collectives of pickled objects. As in mpi4py, a rank gets a copy of its own object too."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from typing import Any

from tessera.mpi._operations import SUM
from tessera.mpi._pickling import check_allowed, object_of, pickle
from tessera.mpi._point import PointToPoint
from tessera.mpi._steps import Step

Operation = Callable[[Any, Any], Any]


def _collect(step: Step, own: bytes) -> list[Any]:
    transfers = step.receive_each([None] * step.size)
    step.wait()
    return [
        pickle.loads(own) if rank == step.rank else object_of(transfers[rank])
        for rank in range(step.size)
    ]


def _take(step: Step, rank: int) -> Any:
    check_allowed()
    transfer = step.receive(None, rank)
    step.wait()
    return object_of(transfer)


class ObjectCollectives(PointToPoint):
    def _pickle_each(self, objects: Iterable[Any] | None) -> list[bytes]:
        parts = [
            pickle.dumps(item) for item in ([None] * self.size if objects is None else objects)
        ]
        if len(parts) != self.size:
            raise ValueError(f"expecting {self.size} items, got {len(parts)}")
        return parts

    def bcast(self, obj: Any = None, root: int = 0) -> Any:
        check_allowed()
        data = pickle.dumps(obj) if self.rank == root else None
        return pickle.loads(Step(self, root).broadcast(data, root))

    def scatter(self, sendobj: Iterable[Any] | None = None, root: int = 0) -> Any:
        if self.rank != root:
            return _take(Step(self, root), root)
        parts, step = self._pickle_each(sendobj), Step(self)
        step.send_each(parts)
        step.wait()
        return pickle.loads(parts[root])

    def gather(self, sendobj: Any, root: int = 0) -> list[Any] | None:
        data, step = pickle.dumps(sendobj), Step(self, root)
        if step.rank == root:
            return _collect(step, data)
        step.send(data, [root])
        step.wait()
        return None

    def allgather(self, sendobj: Any) -> list[Any]:
        data, step = pickle.dumps(sendobj), Step(self)
        step.send(data, step.others())
        return _collect(step, data)

    def alltoall(self, sendobj: Iterable[Any] | None) -> list[Any]:
        parts, step = self._pickle_each(sendobj), Step(self)
        step.send_each(parts)
        return _collect(step, parts[step.rank])

    def reduce(self, sendobj: Any, op: Operation = SUM, root: int = 0) -> Any:
        objects = self.gather(sendobj, root)
        return None if objects is None else functools.reduce(op, objects)

    def allreduce(self, sendobj: Any, op: Operation = SUM) -> Any:
        return self.bcast(self.reduce(sendobj, op))

    def _scan_objects(self, sendobj: Any, op: Operation) -> tuple[bytes, Any]:
        """The pickled result before this rank, and the result that includes it."""
        total, step = pickle.loads(pickle.dumps(sendobj)), Step(self)
        before = _take(step, step.rank - 1) if step.rank > 0 else None
        kept = pickle.dumps(before)
        total = op(before, total) if step.rank > 0 else total
        step.send(pickle.dumps(total), range(step.size)[step.rank + 1 : step.rank + 2])
        step.wait()
        return kept, total

    def scan(self, sendobj: Any, op: Operation = SUM) -> Any:
        return self._scan_objects(sendobj, op)[1]

    def exscan(self, sendobj: Any, op: Operation = SUM) -> Any:
        return pickle.loads(self._scan_objects(sendobj, op)[0])
