# SPDX-License-Identifier: Apache-2.0
"""The part of a communicator that sends from one rank to another."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Sequence
from typing import Any

from tessera import _ranks
from tessera._ranks import DONE, PROBE, RECEIVE, RECEIVE_NEW, SEND, SEND_SYNCHRONOUS, Transfer
from tessera.mpi._buffers import memory
from tessera.mpi._constants import ANY_SOURCE, ANY_TAG, ERR_COMM, ERR_RANK, ERR_TAG, PROC_NULL
from tessera.mpi._errors import Error, Handle
from tessera.mpi._pickling import check_allowed, object_of, pickle
from tessera.mpi._requests import Prequest, Request, Status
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
        self._check()
        return len(self._members)

    def Get_rank(self) -> int:
        self._check()
        return self._places[WORLD.rank]

    size = functools.cached_property(Get_size)
    rank = functools.cached_property(Get_rank)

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
        self._run(SEND, memory(buf), dest, tag, None)

    def Ssend(self, buf: Any, dest: int, tag: int = 0) -> None:
        self._run(SEND_SYNCHRONOUS, memory(buf), dest, tag, None)

    def Bsend(self, buf: Any, dest: int, tag: int = 0) -> None:
        self._request(SEND, memory(buf).copy("K"), dest, tag).Test()

    def Recv(
        self, buf: Any, source: int = ANY_SOURCE, tag: int = ANY_TAG, status: Status | None = None
    ) -> None:
        self._run(RECEIVE, memory(buf), source, tag, status)

    def Isend(self, buf: Any, dest: int, tag: int = 0) -> Request:
        return self._request(SEND, memory(buf), dest, tag)

    def Issend(self, buf: Any, dest: int, tag: int = 0) -> Request:
        return self._request(SEND_SYNCHRONOUS, memory(buf), dest, tag)

    def Ibsend(self, buf: Any, dest: int, tag: int = 0) -> Request:
        self.Bsend(buf, dest, tag)
        return Request((), self._places)

    def Irecv(self, buf: Any, source: int = ANY_SOURCE, tag: int = ANY_TAG) -> Request:
        return self._request(RECEIVE, memory(buf), source, tag)

    Rsend, Irsend = Send, Isend

    def Send_init(self, buf: Any, dest: int, tag: int = 0) -> Prequest:
        data = memory(buf)
        return Prequest(lambda: self._request(SEND, data, dest, tag))

    def Recv_init(self, buf: Any, source: int = ANY_SOURCE, tag: int = ANY_TAG) -> Prequest:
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
        data = memory(buf)
        self._exchange((data.copy("K"), dest, sendtag), (RECEIVE, data, source, recvtag), status)

    def Probe(
        self, source: int = ANY_SOURCE, tag: int = ANY_TAG, status: Status | None = None
    ) -> bool:
        self._run(PROBE, None, source, tag, status)
        return True

    def Iprobe(
        self, source: int = ANY_SOURCE, tag: int = ANY_TAG, status: Status | None = None
    ) -> bool:
        transfer = self._start(PROBE, None, source, tag, False)
        request = Request([transfer], self._places)
        return request.Test(status) or (not transfer.cancel() and request.Wait(status))

    probe, iprobe = Probe, Iprobe

    def send(self, obj: Any, dest: int, tag: int = 0) -> None:
        self._run(SEND, pickle.dumps(obj), dest, tag, None)

    def ssend(self, obj: Any, dest: int, tag: int = 0) -> None:
        self._run(SEND_SYNCHRONOUS, pickle.dumps(obj), dest, tag, None)

    def bsend(self, obj: Any, dest: int, tag: int = 0) -> None:
        self.isend(obj, dest, tag).Test()

    def isend(self, obj: Any, dest: int, tag: int = 0) -> Request:
        return self._request(SEND, pickle.dumps(obj), dest, tag)

    def issend(self, obj: Any, dest: int, tag: int = 0) -> Request:
        return self._request(SEND_SYNCHRONOUS, pickle.dumps(obj), dest, tag)

    def ibsend(self, obj: Any, dest: int, tag: int = 0) -> Request:
        self.bsend(obj, dest, tag)
        return Request((), self._places)

    def recv(
        self,
        buf: Any = None,
        source: int = ANY_SOURCE,
        tag: int = ANY_TAG,
        status: Status | None = None,
    ) -> Any:
        """`buf` is mpi4py's room for the pickle. Objects of any size arrive here without it."""
        check_allowed()
        return object_of(self._run(RECEIVE_NEW, None, source, tag, status))

    def irecv(self, buf: Any = None, source: int = ANY_SOURCE, tag: int = ANY_TAG) -> Request:
        check_allowed()
        transfer = self._start(RECEIVE_NEW, None, source, tag, False)
        return Request([transfer], self._places, lambda: object_of(transfer))

    def sendrecv(
        self,
        sendobj: Any,
        dest: int,
        sendtag: int = 0,
        recvbuf: Any = None,
        source: int = ANY_SOURCE,
        recvtag: int = ANY_TAG,
        status: Status | None = None,
    ) -> Any:
        send = (pickle.dumps(sendobj), dest, sendtag)
        return object_of(self._exchange(send, (RECEIVE_NEW, None, source, recvtag), status))
