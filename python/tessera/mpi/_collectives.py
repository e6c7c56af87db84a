# SPDX-License-Identifier: Apache-2.0
"""The collectives that move buffers."""

from collections.abc import Callable
from typing import Any

from tessera.mpi._buffers import Flat, blocks, copy, is_in_place, memory, typed, vector
from tessera.mpi._point import PointToPoint
from tessera.mpi._requests import Request
from tessera.mpi._steps import Step

Parser = Callable[[Any, int], list[Flat]]


class Collectives(PointToPoint):
    def Barrier(self) -> None:
        """Wait until all ranks of the communicator have called this method."""
        step = Step(self, "Barrier")
        for bit in range((step.size - 1).bit_length()):
            step.send(b"", [(step.rank + (1 << bit)) % step.size])
            step.receive(None, (step.rank - (1 << bit)) % step.size)
            step.wait()

    barrier = Barrier

    def Ibarrier(self) -> Request:
        """Start `Barrier` without waiting for it.

        Returns
        -------
        Request
            The pending operation.
        """
        step = Step(self, "Barrier")
        step.send(b"", step.others())
        step.receive_each([None] * step.size)
        return step.request()

    def Bcast(self, buf: Any, root: int = 0) -> None:
        """Copy a buffer from the root to all other ranks.

        Parameters
        ----------
        buf : buffer
            The data on the root, and its destination on the other ranks.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.
        """
        data = memory(buf)
        Step(self, "Bcast", root).broadcast(data, root)

    def Ibcast(self, buf: Any, root: int = 0) -> Request:
        """Start `Bcast` without waiting for it.

        Parameters
        ----------
        buf : buffer
            The data on the root, and its destination on the other ranks.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        data, step = memory(buf), Step(self, "Bcast", root)
        if step.rank == root:
            step.send(data, step.others())
        else:
            step.receive(data, root)
        return step.request()

    def _scatter(self, sendbuf: Any, recvbuf: Any, root: int, parse: Parser) -> Request:
        if self.rank != root:
            data, step = memory(recvbuf), Step(self, "Scatter", root)
            step.receive(data, root)
            return step.request()
        parts = parse(sendbuf, self.size)
        own = None if is_in_place(recvbuf) else typed(recvbuf)[0]
        step = Step(self, "Scatter")
        step.send_each(parts)
        if own is not None:
            copy(parts[root], own)
        return step.request()

    def _gather(self, sendbuf: Any, recvbuf: Any, root: int, parse: Parser) -> Request:
        if self.rank != root:
            data, step = memory(sendbuf), Step(self, "Gather", root)
            step.send(data, [root])
            return step.request()
        parts = parse(recvbuf, self.size)
        if not is_in_place(sendbuf):
            copy(typed(sendbuf)[0], parts[root])
        step = Step(self, "Gather")
        step.receive_each(parts)
        return step.request()

    def _allgather(self, sendbuf: Any, recvbuf: Any, parse: Parser) -> Request:
        parts = parse(recvbuf, self.size)
        own = parts[self.rank]
        if not is_in_place(sendbuf):
            own = typed(sendbuf)[0]
            copy(own, parts[self.rank])
        step = Step(self, "Allgather")
        step.send(own, step.others())
        step.receive_each(parts)
        return step.request()

    def _alltoall(self, sendbuf: Any, recvbuf: Any, parse: Parser) -> Request:
        targets = parse(recvbuf, self.size)
        is_own = is_in_place(sendbuf)
        sources = [part.copy() for part in targets] if is_own else parse(sendbuf, self.size)
        copy(sources[self.rank], targets[self.rank])
        step = Step(self, "Alltoall")
        step.send_each(sources)
        step.receive_each(targets)
        return step.request()

    def Iscatter(self, sendbuf: Any, recvbuf: Any, root: int = 0) -> Request:
        """Start `Scatter` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            On the root, the parts in the order of the ranks. Other ranks ignore it.
        recvbuf : buffer
            Receives the part of this rank. The root may pass `IN_PLACE`.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._scatter(sendbuf, recvbuf, root, blocks)

    def Scatter(self, sendbuf: Any, recvbuf: Any, root: int = 0) -> None:
        """Send one equal part of a buffer from the root to each rank.

        Parameters
        ----------
        sendbuf : buffer
            On the root, the parts in the order of the ranks. Other ranks ignore it.
        recvbuf : buffer
            Receives the part of this rank. The root may pass `IN_PLACE`.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.
        """
        self._scatter(sendbuf, recvbuf, root, blocks)._wait_or_cancel()

    def Iscatterv(self, sendbuf: Any, recvbuf: Any, root: int = 0) -> Request:
        """Start `Scatterv` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            On the root, `[array, counts]` or `[array, counts, displacements, datatype]`, with one
            entry per rank in each list. Other ranks ignore it.
        recvbuf : buffer
            Receives the part of this rank. The root may pass `IN_PLACE`.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._scatter(sendbuf, recvbuf, root, vector)

    def Scatterv(self, sendbuf: Any, recvbuf: Any, root: int = 0) -> None:
        """Send parts of different lengths from the root to each rank.

        Parameters
        ----------
        sendbuf : buffer
            On the root, `[array, counts]` or `[array, counts, displacements, datatype]`, with one
            entry per rank in each list. Other ranks ignore it.
        recvbuf : buffer
            Receives the part of this rank. The root may pass `IN_PLACE`.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.
        """
        self._scatter(sendbuf, recvbuf, root, vector)._wait_or_cancel()

    def Igather(self, sendbuf: Any, recvbuf: Any, root: int = 0) -> Request:
        """Start `Gather` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            The part of this rank. The root may pass `IN_PLACE`.
        recvbuf : buffer
            On the root, receives the parts in the order of the ranks. Other ranks ignore it.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._gather(sendbuf, recvbuf, root, blocks)

    def Gather(self, sendbuf: Any, recvbuf: Any, root: int = 0) -> None:
        """Collect one equal part from each rank on the root.

        Parameters
        ----------
        sendbuf : buffer
            The part of this rank. The root may pass `IN_PLACE`.
        recvbuf : buffer
            On the root, receives the parts in the order of the ranks. Other ranks ignore it.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.
        """
        self._gather(sendbuf, recvbuf, root, blocks)._wait_or_cancel()

    def Igatherv(self, sendbuf: Any, recvbuf: Any, root: int = 0) -> Request:
        """Start `Gatherv` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            The part of this rank. The root may pass `IN_PLACE`.
        recvbuf : buffer
            On the root, `[array, counts]` or `[array, counts, displacements, datatype]`, with one
            entry per rank in each list. Other ranks ignore it.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._gather(sendbuf, recvbuf, root, vector)

    def Gatherv(self, sendbuf: Any, recvbuf: Any, root: int = 0) -> None:
        """Collect parts of different lengths from all ranks on the root.

        Parameters
        ----------
        sendbuf : buffer
            The part of this rank. The root may pass `IN_PLACE`.
        recvbuf : buffer
            On the root, `[array, counts]` or `[array, counts, displacements, datatype]`, with one
            entry per rank in each list. Other ranks ignore it.
        root : int, default 0
            The rank that sends or collects the data. It must be the same on all ranks.
        """
        self._gather(sendbuf, recvbuf, root, vector)._wait_or_cancel()

    def Iallgather(self, sendbuf: Any, recvbuf: Any) -> Request:
        """Start `Allgather` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            The part of this rank, or `IN_PLACE` if it is already in `recvbuf`.
        recvbuf : buffer
            Receives the parts in the order of the ranks.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._allgather(sendbuf, recvbuf, blocks)

    def Allgather(self, sendbuf: Any, recvbuf: Any) -> None:
        """Collect one equal part from each rank on every rank.

        Parameters
        ----------
        sendbuf : buffer
            The part of this rank, or `IN_PLACE` if it is already in `recvbuf`.
        recvbuf : buffer
            Receives the parts in the order of the ranks.
        """
        self._allgather(sendbuf, recvbuf, blocks)._wait_or_cancel()

    def Iallgatherv(self, sendbuf: Any, recvbuf: Any) -> Request:
        """Start `Allgatherv` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            The part of this rank, or `IN_PLACE` if it is already in `recvbuf`.
        recvbuf : buffer
            `[array, counts]` or `[array, counts, displacements, datatype]`, with one entry per rank
            in each list.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._allgather(sendbuf, recvbuf, vector)

    def Allgatherv(self, sendbuf: Any, recvbuf: Any) -> None:
        """Collect parts of different lengths from all ranks on every rank.

        Parameters
        ----------
        sendbuf : buffer
            The part of this rank, or `IN_PLACE` if it is already in `recvbuf`.
        recvbuf : buffer
            `[array, counts]` or `[array, counts, displacements, datatype]`, with one entry per rank
            in each list.
        """
        self._allgather(sendbuf, recvbuf, vector)._wait_or_cancel()

    def Ialltoall(self, sendbuf: Any, recvbuf: Any) -> Request:
        """Start `Alltoall` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            One part for each rank, or `IN_PLACE` to send the contents of `recvbuf`.
        recvbuf : buffer
            Receives one part from each rank.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._alltoall(sendbuf, recvbuf, blocks)

    def Alltoall(self, sendbuf: Any, recvbuf: Any) -> None:
        """Send one equal part to each rank, and receive one from each.

        Parameters
        ----------
        sendbuf : buffer
            One part for each rank, or `IN_PLACE` to send the contents of `recvbuf`.
        recvbuf : buffer
            Receives one part from each rank.
        """
        self._alltoall(sendbuf, recvbuf, blocks)._wait_or_cancel()

    def Ialltoallv(self, sendbuf: Any, recvbuf: Any) -> Request:
        """Start `Alltoallv` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            `[array, counts]` or `[array, counts, displacements, datatype]`, with one entry per rank
            in each list. `IN_PLACE` sends the contents of `recvbuf`.
        recvbuf : buffer
            Receives the parts. It has the same form.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._alltoall(sendbuf, recvbuf, vector)

    def Alltoallv(self, sendbuf: Any, recvbuf: Any) -> None:
        """Exchange parts of different lengths between all ranks.

        Parameters
        ----------
        sendbuf : buffer
            `[array, counts]` or `[array, counts, displacements, datatype]`, with one entry per rank
            in each list. `IN_PLACE` sends the contents of `recvbuf`.
        recvbuf : buffer
            Receives the parts. It has the same form.
        """
        self._alltoall(sendbuf, recvbuf, vector)._wait_or_cancel()
