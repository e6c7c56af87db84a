# SPDX-License-Identifier: Apache-2.0
"""The collectives of pickled objects. As in mpi4py, a rank gets a copy of its own object too."""

import functools
from collections.abc import Callable, Iterable
from typing import Any

from tessera.mpi._operations import SUM
from tessera.mpi._pickling import check_allowed, object_of, pickle
from tessera.mpi._point_objects import ObjectMessages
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


class ObjectCollectives(ObjectMessages):
    def _pickle_each(self, objects: Iterable[Any] | None) -> list[bytes]:
        parts = [
            pickle.dumps(item) for item in ([None] * self.size if objects is None else objects)
        ]
        if len(parts) != self.size:
            raise ValueError(f"expecting {self.size} items, got {len(parts)}")
        return parts

    def bcast(self, obj: Any = None, root: int = 0) -> Any:
        """Send a Python object from the root to all ranks.

        Parameters
        ----------
        obj : object, optional
            The object on the root. Other ranks ignore it.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.

        Returns
        -------
        object
            A copy of the object, on the root too.

        Examples
        --------
        >>> from tessera.mpi import MPI
        >>> comm = MPI.COMM_WORLD
        >>> comm.bcast({"steps": 10} if comm.rank == 0 else None)
        {'steps': 10}
        """
        check_allowed()
        data = pickle.dumps(obj) if self.rank == root else None
        return pickle.loads(Step(self, "bcast", root).broadcast(data, root))

    def scatter(self, sendobj: Iterable[Any] | None = None, root: int = 0) -> Any:
        """Send one Python object from the root to each rank.

        Parameters
        ----------
        sendobj : iterable, optional
            On the root, one object per rank. Other ranks ignore it.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.

        Returns
        -------
        object
            The object for this rank.

        Examples
        --------
        >>> from tessera.mpi import MPI
        >>> comm = MPI.COMM_WORLD
        >>> comm.scatter([f"part {rank}" for rank in range(comm.size)])
        'part 0'
        """
        if self.rank != root:
            return _take(Step(self, "scatter", root), root)
        parts, step = self._pickle_each(sendobj), Step(self, "scatter")
        step.send_each(parts)
        step.wait()
        return pickle.loads(parts[root])

    def gather(self, sendobj: Any, root: int = 0) -> Any:
        """Collect one Python object from each rank on the root.

        Parameters
        ----------
        sendobj : object
            The object of this rank.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.

        Returns
        -------
        list or None
            On the root, the objects in the order of the ranks. None on the other ranks.

        Examples
        --------
        >>> from tessera.mpi import MPI
        >>> MPI.COMM_WORLD.gather("done")  # with one rank
        ['done']
        """
        data, step = pickle.dumps(sendobj), Step(self, "gather", root)
        if step.rank == root:
            return _collect(step, data)
        step.send(data, [root])
        step.wait()
        return None

    def allgather(self, sendobj: Any) -> list[Any]:
        """Collect one Python object from each rank on every rank.

        Parameters
        ----------
        sendobj : object
            The object of this rank.

        Returns
        -------
        list
            The objects in the order of the ranks.
        """
        data, step = pickle.dumps(sendobj), Step(self, "allgather")
        step.send(data, step.others())
        return _collect(step, data)

    def alltoall(self, sendobj: Iterable[Any] | None) -> list[Any]:
        """Send one Python object to each rank, and receive one from each.

        Parameters
        ----------
        sendobj : iterable
            One object per rank.

        Returns
        -------
        list
            The received objects, in the order of their senders.
        """
        parts, step = self._pickle_each(sendobj), Step(self, "alltoall")
        step.send_each(parts)
        return _collect(step, parts[step.rank])

    def reduce(self, sendobj: Any, op: Operation = SUM, root: int = 0) -> Any:
        """Combine one Python object from each rank on the root.

        Parameters
        ----------
        sendobj : object
            The object of this rank.
        op : Op or callable, default SUM
            The function that combines two objects, in the order of the ranks.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.

        Returns
        -------
        object
            The result on the root, and None on the other ranks.
        """
        objects = self.gather(sendobj, root)
        return None if objects is None else functools.reduce(op, objects)

    def allreduce(self, sendobj: Any, op: Operation = SUM) -> Any:
        """Combine one Python object from each rank, and return the result on every rank.

        Parameters
        ----------
        sendobj : object
            The object of this rank.
        op : Op or callable, default SUM
            The function that combines two objects, in the order of the ranks.

        Returns
        -------
        object
            The result.

        Examples
        --------
        >>> from tessera.mpi import MPI
        >>> comm = MPI.COMM_WORLD
        >>> comm.allreduce(comm.rank + 1, op=MPI.MAX) == comm.size
        True
        """
        return self.bcast(self.reduce(sendobj, op))

    def _scan_objects(self, sendobj: Any, op: Operation) -> tuple[bytes, Any]:
        """The pickled result before this rank, and the result that includes it."""
        total, step = pickle.loads(pickle.dumps(sendobj)), Step(self, "scan")
        before = _take(step, step.rank - 1) if step.rank > 0 else None
        kept = pickle.dumps(before)
        total = op(before, total) if step.rank > 0 else total
        step.send(pickle.dumps(total), range(step.size)[step.rank + 1 : step.rank + 2])
        step.wait()
        return kept, total

    def scan(self, sendobj: Any, op: Operation = SUM) -> Any:
        """Combine the Python objects of the ranks up to and including this one.

        Parameters
        ----------
        sendobj : object
            The object of this rank.
        op : Op or callable, default SUM
            The function that combines two objects, in the order of the ranks.

        Returns
        -------
        object
            The result for this rank.
        """
        return self._scan_objects(sendobj, op)[1]

    def exscan(self, sendobj: Any, op: Operation = SUM) -> Any:
        """Combine the Python objects of the ranks before this one.

        Parameters
        ----------
        sendobj : object
            The object of this rank.
        op : Op or callable, default SUM
            The function that combines two objects, in the order of the ranks.

        Returns
        -------
        object
            The result for this rank, which is None on rank 0.
        """
        return pickle.loads(self._scan_objects(sendobj, op)[0])
