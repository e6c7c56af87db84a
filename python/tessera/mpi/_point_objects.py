# SPDX-License-Identifier: Apache-2.0
"""The part of a communicator that sends pickled objects from one rank to another."""

from typing import Any

from tessera._ranks import RECEIVE_NEW, SEND, SEND_SYNCHRONOUS
from tessera.mpi._constants import ANY_SOURCE, ANY_TAG
from tessera.mpi._pickling import check_allowed, object_of, pickle
from tessera.mpi._point import PointToPoint
from tessera.mpi._requests import Request
from tessera.mpi._status import Status


class ObjectMessages(PointToPoint):
    def send(self, obj: Any, dest: int, tag: int = 0) -> None:
        """Send a Python object. A large message waits for its receive, as with `Send`.

        Parameters
        ----------
        obj : object
            The object to send. It is pickled.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.

        Examples
        --------
        >>> from tessera.mpi import MPI
        >>> comm = MPI.COMM_WORLD
        >>> comm.send({"step": 1}, dest=0, tag=7)
        >>> comm.recv(source=0, tag=7)
        {'step': 1}
        """
        self._run(SEND, pickle.dumps(obj), dest, tag, None)

    def ssend(self, obj: Any, dest: int, tag: int = 0) -> None:
        """Send a Python object, and return when a receive has matched it.

        Parameters
        ----------
        obj : object
            The object to send. It is pickled.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.
        """
        self._run(SEND_SYNCHRONOUS, pickle.dumps(obj), dest, tag, None)

    def bsend(self, obj: Any, dest: int, tag: int = 0) -> None:
        """Send a Python object, and return immediately.

        Parameters
        ----------
        obj : object
            The object to send. It is pickled.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.
        """
        self.isend(obj, dest, tag).Test()

    def isend(self, obj: Any, dest: int, tag: int = 0) -> Request:
        """Start `send` without waiting for it.

        Parameters
        ----------
        obj : object
            The object to send. It is pickled.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.

        Returns
        -------
        Request
            The pending operation.
        """
        return self._request(SEND, pickle.dumps(obj), dest, tag)

    def issend(self, obj: Any, dest: int, tag: int = 0) -> Request:
        """Start `ssend` without waiting for it.

        Parameters
        ----------
        obj : object
            The object to send. It is pickled.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.

        Returns
        -------
        Request
            The pending operation.
        """
        return self._request(SEND_SYNCHRONOUS, pickle.dumps(obj), dest, tag)

    def ibsend(self, obj: Any, dest: int, tag: int = 0) -> Request:
        """Send a Python object, as `bsend` does.

        Parameters
        ----------
        obj : object
            The object to send. It is pickled.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        tag : int, default 0
            The tag of the message, from 0 to 2**31 - 1.

        Returns
        -------
        Request
            A request that is already complete.
        """
        self.bsend(obj, dest, tag)
        return Request((), self._places)

    def recv(
        self,
        buf: Any = None,
        source: int = ANY_SOURCE,
        tag: int = ANY_TAG,
        status: Status | None = None,
    ) -> Any:
        """Wait for a Python object, and return it.

        Parameters
        ----------
        buf : buffer, optional
            Accepted for compatibility with mpi4py. It has no effect: objects of any size are
            received.
        source : int, default ANY_SOURCE
            The rank of the sender, `ANY_SOURCE` or `PROC_NULL`.
        tag : int, default ANY_TAG
            The tag to match.
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        object
            The object, or None if `source` is `PROC_NULL`.
        """
        check_allowed()
        return object_of(self._run(RECEIVE_NEW, None, source, tag, status))

    def irecv(self, buf: Any = None, source: int = ANY_SOURCE, tag: int = ANY_TAG) -> Request:
        """Start `recv` without waiting for it.

        Parameters
        ----------
        buf : buffer, optional
            Accepted for compatibility with mpi4py. It has no effect: objects of any size are
            received.
        source : int, default ANY_SOURCE
            The rank of the sender, `ANY_SOURCE` or `PROC_NULL`.
        tag : int, default ANY_TAG
            The tag to match.

        Returns
        -------
        Request
            The pending operation. Its method `wait` returns the object.
        """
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
        """Send one Python object and receive another at the same time.

        Parameters
        ----------
        sendobj : object
            The object to send. It is pickled.
        dest : int
            The rank of the receiver, or `PROC_NULL`.
        sendtag : int, default 0
            The tag of the message to send.
        recvbuf : buffer, optional
            Accepted for compatibility with mpi4py. It has no effect: objects of any size are
            received.
        source : int, default ANY_SOURCE
            The rank of the sender, `ANY_SOURCE` or `PROC_NULL`.
        recvtag : int, default ANY_TAG
            The tag of the message to receive.
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        object
            The received object.
        """
        send = (pickle.dumps(sendobj), dest, sendtag)
        return object_of(self._exchange(send, (RECEIVE_NEW, None, source, recvtag), status))
