# SPDX-License-Identifier: Apache-2.0
"""The part of a communicator that sends from one rank to another."""

import functools
import itertools
from collections.abc import Sequence
from typing import Any

from tessera import _ranks
from tessera._ranks import DONE, PROBE, RECEIVE, SEND, SEND_SYNCHRONOUS, Transfer
from tessera.mpi._buffers import memory
from tessera.mpi._constants import ANY_SOURCE, ANY_TAG, ERR_COMM, ERR_RANK, ERR_TAG, PROC_NULL
from tessera.mpi._errors import Error, Handle
from tessera.mpi._requests import Prequest, Request
from tessera.mpi._status import Status
from tessera.mpi._world import WORLD

TAG_MAX = 2**31 - 1


class PointToPoint(Handle):
    def _set_up(self, members: Sequence[int], context: int) -> None:
        """`members` are ranks of the world. Collectives use the context after this one."""
        self._members = tuple(members)
        self._places = {member: rank for rank, member in enumerate(members)}
        self._targets = dict(enumerate(members)) | ({PROC_NULL: PROC_NULL} if members else {})
        self._sources = self._targets | ({ANY_SOURCE: ANY_SOURCE} if members else {})
        self._context = context
        self._collectives = itertools.count()
        for name in ("rank", "size"):
            vars(self).pop(name, None)

    def _check(self) -> None:
        if not self._members:
            raise Error(ERR_COMM, "invalid communicator")

    def Get_size(self) -> int:
        """Return the size of the communicator.

        Returns
        -------
        int
            The number of ranks.
        """
        self._check()
        return len(self._members)

    def Get_rank(self) -> int:
        """Return the rank of this process in the communicator.

        Returns
        -------
        int
            A number from 0 to `size - 1`.
        """
        self._check()
        return self._places[WORLD.rank]

    @functools.cached_property
    def size(self) -> int:
        """The number of ranks in the communicator."""
        return self.Get_size()

    @functools.cached_property
    def rank(self) -> int:
        """The rank of this process in the communicator."""
        return self.Get_rank()

    def _start(self, kind: int, data: Any, rank: int, tag: int, waits: bool) -> Transfer:
        is_send = kind <= SEND_SYNCHRONOUS
        peer = (self._targets if is_send else self._sources).get(rank)
        if peer is None:
            self._check()
            raise Error(ERR_RANK, f"invalid rank {rank!r} in a communicator of {self.size}")
        if not (0 if is_send else ANY_TAG) <= tag <= TAG_MAX:
            raise Error(ERR_TAG, f"invalid tag {tag}")
        return _ranks.start(kind, data, peer, self._context, tag, waits)

    def _run(self, kind: int, data: Any, rank: int, tag: int, status: Status | None) -> Transfer:
        transfer = self._start(kind, data, rank, tag, True)
        if transfer.state != DONE:
            Request([transfer], self._places)._wait_or_cancel(status)
        elif status is not None:
            status._fill(transfer, self._places)
        return transfer

    def _request(self, kind: int, data: Any, rank: int, tag: int) -> Request:
        return Request([self._start(kind, data, rank, tag, False)], self._places)

    def _exchange(self, send: tuple[Any, ...], receive: tuple[Any, ...], status: Any) -> Transfer:
        sent = self._start(SEND, send[0], send[1], send[2], False)
        received = self._start(receive[0], receive[1], receive[2], receive[3], True)
        Request([received, sent], self._places)._wait_or_cancel(status)
        return received

    def Send(self, buf: Any, dest: int, tag: int = 0) -> None:
        """Send a buffer, and return when you can reuse it.

        A message of up to 64 KiB is normally sent immediately. A larger one waits for its receive.
        `Rsend` is the same method.

        Parameters
        ----------
        buf : buffer
            The data to send.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.
        """
        self._run(SEND, memory(buf), dest, tag, None)

    def Ssend(self, buf: Any, dest: int, tag: int = 0) -> None:
        """Send a buffer, and return when a receive has matched it.

        Parameters
        ----------
        buf : buffer
            The data to send.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.
        """
        self._run(SEND_SYNCHRONOUS, memory(buf), dest, tag, None)

    def Bsend(self, buf: Any, dest: int, tag: int = 0) -> None:
        """Send a copy of a buffer, and return immediately.

        Parameters
        ----------
        buf : buffer
            The data to send.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.

        Notes
        -----
        Unlike in MPI, you do not need to attach a buffer first.
        """
        self._request(SEND, memory(buf).copy("K"), dest, tag).Test()

    def Recv(
        self, buf: Any, source: int = ANY_SOURCE, tag: int = ANY_TAG, status: Status | None = None
    ) -> None:
        """Wait for a message, and store it in a buffer.

        Parameters
        ----------
        buf : buffer
            The destination. A longer message raises an error.
        source : int, default ANY_SOURCE
            The rank of the sender, `ANY_SOURCE` or `PROC_NULL`.
        tag : int, default ANY_TAG
            The tag to match.
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Examples
        --------
        >>> from tessera.mpi import MPI
        >>> import numpy as np
        >>> comm, data = MPI.COMM_WORLD, np.zeros(3)
        >>> request = comm.Isend(np.arange(3.0), dest=0)
        >>> comm.Recv(data, source=0)
        >>> request.Wait(), data
        (True, array([0., 1., 2.]))
        """
        self._run(RECEIVE, memory(buf), source, tag, status)

    def Isend(self, buf: Any, dest: int, tag: int = 0) -> Request:
        """Start `Send` without waiting for it.

        Parameters
        ----------
        buf : buffer
            The data to send.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._request(SEND, memory(buf), dest, tag)

    def Issend(self, buf: Any, dest: int, tag: int = 0) -> Request:
        """Start `Ssend` without waiting for it.

        Parameters
        ----------
        buf : buffer
            The data to send.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._request(SEND_SYNCHRONOUS, memory(buf), dest, tag)

    def Ibsend(self, buf: Any, dest: int, tag: int = 0) -> Request:
        """Send a copy of a buffer, as `Bsend` does.

        Parameters
        ----------
        buf : buffer
            The data to send.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.

        Returns
        -------
        Request
            A request that is already complete.
        """
        self.Bsend(buf, dest, tag)
        return Request((), self._places)

    def Irecv(self, buf: Any, source: int = ANY_SOURCE, tag: int = ANY_TAG) -> Request:
        """Start `Recv` without waiting for it.

        Parameters
        ----------
        buf : buffer
            The destination. A longer message raises an error.
        source : int, default ANY_SOURCE
            The rank of the sender, `ANY_SOURCE` or `PROC_NULL`.
        tag : int, default ANY_TAG
            The tag to match.

        Returns
        -------
        Request
            The pending operation. Do not use its buffers until it has completed.
        """
        return self._request(RECEIVE, memory(buf), source, tag)

    Rsend = Send
    Irsend = Isend

    def Send_init(self, buf: Any, dest: int, tag: int = 0) -> Prequest:
        """Prepare a send that you can start repeatedly.

        Parameters
        ----------
        buf : buffer
            The data to send.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.

        Returns
        -------
        Prequest
            An inactive request. Each `Start` sends the current contents of `buf`.
        """
        data = memory(buf)
        return Prequest(lambda: self._request(SEND, data, dest, tag))

    def Recv_init(self, buf: Any, source: int = ANY_SOURCE, tag: int = ANY_TAG) -> Prequest:
        """Prepare a receive that you can start repeatedly.

        Parameters
        ----------
        buf : buffer
            The destination. A longer message raises an error.
        source : int, default ANY_SOURCE
            The rank of the sender, `ANY_SOURCE` or `PROC_NULL`.
        tag : int, default ANY_TAG
            The tag to match.

        Returns
        -------
        Prequest
            An inactive request.
        """
        data = memory(buf)
        return Prequest(lambda: self._request(RECEIVE, data, source, tag))

    def Sendrecv(
        self,
        sendbuf: Any,
        dest: int,
        sendtag: int = 0,
        recvbuf: Any = None,
        source: int = ANY_SOURCE,
        recvtag: int = ANY_TAG,
        status: Status | None = None,
    ) -> None:
        """Send one buffer and receive another at the same time, which avoids deadlock.

        Parameters
        ----------
        sendbuf : buffer
            The data to send.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        sendtag : int, default 0
            The tag of the message to send.
        recvbuf : buffer, optional
            The destination of the received message.
        source : int, default ANY_SOURCE
            The rank of the sender, `ANY_SOURCE` or `PROC_NULL`.
        recvtag : int, default ANY_TAG
            The tag of the message to receive.
        status : Status, optional
            An object to fill in with the source, tag and size of the message.
        """
        receive = (RECEIVE, memory(recvbuf), source, recvtag)
        self._exchange((memory(sendbuf), dest, sendtag), receive, status)

    def Sendrecv_replace(
        self,
        buf: Any,
        dest: int,
        sendtag: int = 0,
        source: int = ANY_SOURCE,
        recvtag: int = ANY_TAG,
        status: Status | None = None,
    ) -> None:
        """Send a buffer, and replace its contents with a received message.

        Parameters
        ----------
        buf : buffer
            The data to send, and the destination of the received message.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        sendtag : int, default 0
            The tag of the message to send.
        source : int, default ANY_SOURCE
            The rank of the sender, `ANY_SOURCE` or `PROC_NULL`.
        recvtag : int, default ANY_TAG
            The tag of the message to receive.
        status : Status, optional
            An object to fill in with the source, tag and size of the message.
        """
        data = memory(buf)
        self._exchange((data.copy("K"), dest, sendtag), (RECEIVE, data, source, recvtag), status)

    def Probe(
        self, source: int = ANY_SOURCE, tag: int = ANY_TAG, status: Status | None = None
    ) -> bool:
        """Wait until a matching message is available, without receiving it.

        Parameters
        ----------
        source : int, default ANY_SOURCE
            The rank of the sender, `ANY_SOURCE` or `PROC_NULL`.
        tag : int, default ANY_TAG
            The tag to match.
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        bool
            Always True.
        """
        self._run(PROBE, None, source, tag, status)
        return True

    def Iprobe(
        self, source: int = ANY_SOURCE, tag: int = ANY_TAG, status: Status | None = None
    ) -> bool:
        """Check whether a matching message is available, without receiving it.

        Parameters
        ----------
        source : int, default ANY_SOURCE
            The rank of the sender, `ANY_SOURCE` or `PROC_NULL`.
        tag : int, default ANY_TAG
            The tag to match.
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        bool
            Whether there is one.
        """
        transfer = self._start(PROBE, None, source, tag, False)
        request = Request([transfer], self._places)
        return request.Test(status) or (not transfer.cancel() and request.Wait(status))

    probe = Probe
    iprobe = Iprobe
