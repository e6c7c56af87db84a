# SPDX-License-Identifier: Apache-2.0
"""Reductions of buffers.

Every algorithm combines the ranks from left to right, so the bits of a result depend neither on
timing nor on the length of the buffer.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera.mpi._buffers import Flat, even_counts, for_each, is_in_place, split, typed
from tessera.mpi._collectives import Collectives
from tessera.mpi._constants import ERR_COUNT
from tessera.mpi._datatypes import Datatype
from tessera.mpi._errors import Error
from tessera.mpi._operations import SUM, Op
from tessera.mpi._requests import Request
from tessera.mpi._steps import Step

_SHARED_BYTES = 1 << 18  # from here on, each rank combines a share of the elements
_FEW_RANKS = 4  # up to here, all ranks may send to each other


def _operands(sendbuf: Any, recvbuf: Any, op: Op) -> tuple[Flat, Flat, Datatype]:
    out, datatype = typed(recvbuf)
    own = out if is_in_place(sendbuf) else typed(sendbuf)[0]
    if own.dtype != out.dtype:
        raise ValueError("mismatch in send and receive MPI datatypes")
    if own.size != out.size:
        raise ValueError(f"mismatch in send count {own.size} and receive count {out.size}")
    op._check(datatype)
    return own, out, datatype


def _combine(
    step: Step, ranks: Sequence[int], own: Flat, out: Flat, op: Op, datatype: Datatype
) -> Request:
    """Receives from `ranks`, which may include this one, and folds their operands into `out`."""
    parts = [own if rank == step.rank else np.empty_like(own) for rank in ranks]
    pairs = zip(ranks, parts, strict=True)
    transfers = [step.receive(part, rank) for rank, part in pairs if rank != step.rank]

    def finish() -> None:
        if any(transfer.bytes != own.nbytes for transfer in transfers):
            raise Error(ERR_COUNT, "the ranks of a reduction have buffers of different lengths")
        if parts:
            op._fold(parts, out, datatype)

    return step.request(finish)


def _is_shared(step: Step, own: Flat, op: Op) -> bool:
    """A user's function always sees the whole buffer."""
    return step.size > 1 and own.nbytes >= _SHARED_BYTES and op.is_predefined


def _combine_share(step: Step, own: Flat, out: Flat | None, op: Op, datatype: Datatype) -> Flat:
    """Returns this rank's share of the result, which is part of `out` if that is given."""
    counts = even_counts(own.size, step.size)
    parts = split(own, counts)
    share = np.empty_like(parts[step.rank]) if out is None else split(out, counts)[step.rank]
    step.send_each(parts)
    _combine(step, range(step.size), parts[step.rank], share, op, datatype)._wait_or_cancel()
    return share


def _to_root(step: Step, own: Flat, out: Flat, op: Op, datatype: Datatype, root: int) -> Request:
    if step.rank == root:
        return _combine(step, range(step.size), own, out, op, datatype)
    step.send(own, [root])
    return step.request()


class Reductions(Collectives):
    def _rooted(self, sendbuf: Any, recvbuf: Any, op: Op, root: int) -> tuple[Flat, Flat, Datatype]:
        if self.rank == root:
            return _operands(sendbuf, recvbuf, op)
        return _operands(None, recvbuf if is_in_place(sendbuf) else sendbuf, op)

    def Ireduce(self, sendbuf: Any, recvbuf: Any, op: Op = SUM, root: int = 0) -> Request:
        """Start `Reduce` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank. The root may pass `IN_PLACE`.
        recvbuf : buffer
            Receives the result on the root. Other ranks may pass None.
        op : Op, default SUM
            The operation that combines the elements.
        root : int, default 0
            The rank that receives the result. It must be the same on all ranks.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        own, out, datatype = self._rooted(sendbuf, recvbuf, op, root)
        return _to_root(Step(self, "Reduce", root), own, out, op, datatype, root)

    def Reduce(self, sendbuf: Any, recvbuf: Any, op: Op = SUM, root: int = 0) -> None:
        """Combine the buffers of all ranks element by element on the root.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank. The root may pass `IN_PLACE`.
        recvbuf : buffer
            Receives the result on the root. Other ranks may pass None.
        op : Op, default SUM
            The operation that combines the elements.
        root : int, default 0
            The rank that receives the result. It must be the same on all ranks.

        Notes
        -----
        The ranks are always combined from left to right, so sums of floats are reproducible, but
        may differ from an MPI library's in the last bits.
        """
        own, out, datatype = self._rooted(sendbuf, recvbuf, op, root)
        step = Step(self, "Reduce", root)
        if not _is_shared(step, own, op):
            _to_root(step, own, out, op, datatype, root)._wait_or_cancel()
        elif step.rank == root:
            _combine_share(step, own, out, op, datatype)
            step.receive_each(split(out, even_counts(out.size, step.size)))
        else:
            step.send(_combine_share(step, own, None, op, datatype), [root])
        step.wait()

    def Iallreduce(self, sendbuf: Any, recvbuf: Any, op: Op = SUM) -> Request:
        """Start `Allreduce` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank, or `IN_PLACE` if it is in `recvbuf`.
        recvbuf : buffer
            Receives the result.
        op : Op, default SUM
            The operation that combines the elements.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        own, out, datatype = _operands(sendbuf, recvbuf, op)
        step = Step(self, "Allreduce")
        step.send(own, step.others())
        return _combine(step, range(step.size), own, out, op, datatype)

    def Allreduce(self, sendbuf: Any, recvbuf: Any, op: Op = SUM) -> None:
        """Combine the buffers of all ranks element by element on every rank.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank, or `IN_PLACE` if it is in `recvbuf`.
        recvbuf : buffer
            Receives the result.
        op : Op, default SUM
            The operation that combines the elements.

        Notes
        -----
        The ranks are always combined from left to right, so sums of floats are reproducible, but
        may differ from an MPI library's in the last bits.

        Examples
        --------
        >>> from tessera.mpi import MPI
        >>> import numpy as np
        >>> total = np.empty(3)
        >>> MPI.COMM_WORLD.Allreduce(np.ones(3), total, op=MPI.SUM)
        >>> total  # with one rank
        array([1., 1., 1.])
        """
        own, out, datatype = _operands(sendbuf, recvbuf, op)
        step = Step(self, "Allreduce")
        if _is_shared(step, own, op):
            step.send(_combine_share(step, own, out, op, datatype), step.others())
            step.receive_each(split(out, even_counts(out.size, step.size)))
            step.wait()
        elif step.size <= _FEW_RANKS:
            step.send(own, step.others())
            _combine(step, range(step.size), own, out, op, datatype)._wait_or_cancel()
        else:
            _to_root(step, own, out, op, datatype, 0)._wait_or_cancel()
            step.broadcast(out, 0)

    def _scan(self, sendbuf: Any, recvbuf: Any, op: Op, includes_own: bool) -> Request:
        own, out, datatype = _operands(sendbuf, recvbuf, op)
        step = Step(self, "Scan")
        step.send(own, range(step.rank + 1, step.size))
        return _combine(step, range(step.rank + includes_own), own, out, op, datatype)

    def Iscan(self, sendbuf: Any, recvbuf: Any, op: Op = SUM) -> Request:
        """Start `Scan` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank, or `IN_PLACE` if it is in `recvbuf`.
        recvbuf : buffer
            Receives the result.
        op : Op, default SUM
            The operation that combines the elements.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._scan(sendbuf, recvbuf, op, True)

    def Iexscan(self, sendbuf: Any, recvbuf: Any, op: Op = SUM) -> Request:
        """Start `Exscan` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank, or `IN_PLACE` if it is in `recvbuf`.
        recvbuf : buffer
            Receives the result. On rank 0 it is left unchanged.
        op : Op, default SUM
            The operation that combines the elements.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._scan(sendbuf, recvbuf, op, False)

    def Scan(self, sendbuf: Any, recvbuf: Any, op: Op = SUM) -> None:
        """Combine the buffers of the ranks up to and including this one.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank, or `IN_PLACE` if it is in `recvbuf`.
        recvbuf : buffer
            Receives the result.
        op : Op, default SUM
            The operation that combines the elements.
        """
        own, out, datatype = _operands(sendbuf, recvbuf, op)
        step = Step(self, "Scan")
        ranks = range(max(0, step.rank - 1), step.rank + 1)
        _combine(step, ranks, own, out, op, datatype)._wait_or_cancel()
        step.send(out, range(step.size)[step.rank + 1 : step.rank + 2])
        step.wait()

    def Exscan(self, sendbuf: Any, recvbuf: Any, op: Op = SUM) -> None:
        """Combine the buffers of the ranks before this one.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank, or `IN_PLACE` if it is in `recvbuf`.
        recvbuf : buffer
            Receives the result. On rank 0 it is left unchanged.
        op : Op, default SUM
            The operation that combines the elements.
        """
        own, out, datatype = _operands(sendbuf, recvbuf, op)
        step, total = Step(self, "Exscan"), own.copy()
        if step.rank > 0:
            _combine(step, [step.rank - 1], own, out, op, datatype)._wait_or_cancel()
            op._fold([out, total], total, datatype)
        step.send(total, range(step.size)[step.rank + 1 : step.rank + 2])
        step.wait()

    def _reduce_scatter(self, sendbuf: Any, recvbuf: Any, counts: Any, op: Op) -> Request:
        is_own = is_in_place(sendbuf)
        own, datatype = typed(recvbuf if is_own else sendbuf, self.size if counts is None else 1)
        counts = even_counts(own.size, self.size) if counts is None else for_each(counts, self.size)
        if sum(counts) != own.size:
            raise ValueError(f"mismatch in send count {own.size} and receive counts {counts}")
        parts = split(own, counts)
        target = [own[: counts[self.rank]], datatype] if is_own else recvbuf
        part, out, datatype = _operands([parts[self.rank], datatype], target, op)
        step = Step(self, "Reduce_scatter")
        step.send_each(parts)
        return _combine(step, range(step.size), part, out, op, datatype)

    def Ireduce_scatter(
        self, sendbuf: Any, recvbuf: Any, recvcounts: Any = None, op: Op = SUM
    ) -> Request:
        """Start `Reduce_scatter` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank, or `IN_PLACE` if it is in `recvbuf`.
        recvbuf : buffer
            Receives the part of this rank.
        recvcounts : sequence of int, optional
            The length of the part of each rank. By default the ranks exchange the lengths of their
            `recvbuf` first, which blocks.
        op : Op, default SUM
            The operation that combines the elements.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        if recvcounts is None:
            recvcounts = np.empty(self.size, np.int64)
            self.Allgather(np.array([typed(recvbuf)[0].size], np.int64), recvcounts)
        return self._reduce_scatter(sendbuf, recvbuf, recvcounts, op)

    def Reduce_scatter(
        self, sendbuf: Any, recvbuf: Any, recvcounts: Any = None, op: Op = SUM
    ) -> None:
        """Combine the buffers of all ranks, and give each rank a part of the result.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank, or `IN_PLACE` if it is in `recvbuf`.
        recvbuf : buffer
            Receives the part of this rank.
        recvcounts : sequence of int, optional
            The length of the part of each rank. By default the ranks exchange the lengths of their
            `recvbuf` first, which blocks.
        op : Op, default SUM
            The operation that combines the elements.
        """
        self.Ireduce_scatter(sendbuf, recvbuf, recvcounts, op)._wait_or_cancel()

    def Ireduce_scatter_block(self, sendbuf: Any, recvbuf: Any, op: Op = SUM) -> Request:
        """Start `Reduce_scatter_block` without waiting for it.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank, or `IN_PLACE` if it is in `recvbuf`.
        recvbuf : buffer
            Receives the part of this rank.
        op : Op, default SUM
            The operation that combines the elements.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._reduce_scatter(sendbuf, recvbuf, None, op)

    def Reduce_scatter_block(self, sendbuf: Any, recvbuf: Any, op: Op = SUM) -> None:
        """Combine the buffers of all ranks, and give each an equal part.

        Parameters
        ----------
        sendbuf : buffer
            The operand of this rank, or `IN_PLACE` if it is in `recvbuf`.
        recvbuf : buffer
            Receives the part of this rank.
        op : Op, default SUM
            The operation that combines the elements.
        """
        self._reduce_scatter(sendbuf, recvbuf, None, op)._wait_or_cancel()
