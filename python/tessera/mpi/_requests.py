# SPDX-License-Identifier: Apache-2.0
"""Requests, and the rules by which a wait gives up."""

import threading
from collections.abc import Callable, Sequence
from typing import Any

from tessera import _ranks
from tessera._ranks import CANCELLED, DIED, DONE, ENDED, PENDING, Transfer
from tessera.mpi import _constants
from tessera.mpi._constants import ANY_SOURCE, ERR_PROC_FAILED, UNDEFINED
from tessera.mpi._errors import Error
from tessera.mpi._request_lists import RequestLists
from tessera.mpi._status import Status
from tessera.mpi._world import WORLD

_SLICES_UNTIL_STALLED = 5


def _loss(rank: int, state: int) -> Error:
    how = "has ended without taking part" if state == ENDED else "has died or cannot be reached"
    return Error(ERR_PROC_FAILED, f"rank {rank} of COMM_WORLD {how}")


def _error_of(transfer: Transfer) -> Error | None:
    state = transfer.state
    if state in (PENDING, DONE, CANCELLED):
        return None
    if state in (ENDED, DIED):
        return _loss(transfer.peer, state)
    message = f"a message of {transfer.bytes} bytes from rank {transfer.peer} of COMM_WORLD"
    if state == _ranks.TRUNCATED:
        return Error(_constants.ERR_TRUNCATE, f"message truncated: {message} exceeds the buffer")
    if state == _ranks.NO_MEMORY:
        return Error(_constants.ERR_NO_MEM, f"out of memory for {message}")
    return WORLD.failure()


def _is_only_thread() -> bool:
    """Whether no other thread is expected to send anything."""
    current = threading.current_thread()
    return all(t is current or t.daemon or not t.is_alive() for t in threading.enumerate())


class Request(RequestLists):
    """An operation that may not have completed yet.

    Nonblocking methods such as `Comm.Isend` return one. `Request()` is a null request; programs do
    not pass arguments.

    Parameters
    ----------
    transfers : sequence, optional
        The transfers of the operation.
    places : dict, optional
        The rank in the communicator for each rank in `COMM_WORLD`.
    finish : callable, optional
        A function that produces the result after the transfers.
    is_collective : bool, default False
        Whether the operation is a collective.

    Notes
    -----
    Transfers make progress while the program computes. Ctrl-C interrupts a wait.
    """

    _error: Error | None = None

    def __init__(
        self,
        transfers: Sequence[Transfer] = (),
        places: dict[int, int] | None = None,
        finish: Callable[[], Any] | None = None,
        is_collective: bool = False,
    ) -> None:
        self._is_active = places is not None
        self._transfers = transfers
        self._places = places or {}  # the rank in the communicator of each member
        self._finish = finish
        self._is_collective = is_collective

    def __bool__(self) -> bool:
        return self._is_active

    def __eq__(self, other: object) -> bool:
        return self is other or (isinstance(other, Request) and not self and not other)

    __hash__ = object.__hash__

    def _next_pending(self) -> Transfer | None:
        """None if the request is over, with or without an error."""
        first = None
        for transfer in self._transfers:
            state = transfer.state
            if state == PENDING:
                first = transfer if first is None else first
            elif state not in (DONE, CANCELLED):
                self._error = self._error or _error_of(transfer)
        return first if self._error is None else None

    def _fail_if_dead(self, states: bytes) -> None:
        if (failure := WORLD.failure()) is not None and self._next_pending() is not None:
            self._error = failure
        for transfer in self._transfers if DIED in states else ():
            watches_all = self._is_collective or transfer.peer == ANY_SOURCE
            for rank in self._places if watches_all else (transfer.peer,):
                is_lost = transfer.state == PENDING and states[rank] == DIED
                if is_lost and (self._is_collective or transfer.cancel()):
                    self._error = self._error or _loss(rank, DIED)

    def _why_hopeless(self, states: bytes) -> Error | None:
        """An error if the request needs a message that nobody is left to send."""
        for transfer in self._transfers:
            peer = transfer.peer
            senders = list(self._places) if peer == ANY_SOURCE else [peer]
            others = [rank for rank in senders if rank != WORLD.rank]
            if not transfer.is_posted() or any(states[rank] == PENDING for rank in others):
                continue
            if others and (others == senders or _is_only_thread()):
                return _loss(others[0], states[others[0]])
            if _is_only_thread():
                return Error(_constants.ERR_OTHER, "deadlock: this rank waits for itself")
        return None

    def _complete(self, status: Status | None) -> Any:
        transfers, finish, error = self._transfers, self._finish, self._error
        self._is_active, self._transfers, self._finish, self._error = False, (), None, None
        if status is not None and transfers and not self._is_collective:
            status._fill(transfers[0], self._places)
        elif status is not None:
            vars(status).update(vars(Status()))
        if error is not None:
            for transfer in transfers:
                transfer.cancel()
            raise error
        return None if finish is None else finish()

    def _wait_or_cancel(self, status: Status | None = None) -> Any:
        """The wait of a blocking call, which leaves no receive behind if it is interrupted."""
        try:
            _block([self])
        except BaseException:
            for transfer in self._transfers:
                transfer.cancel()
            raise
        return self._complete(status)

    def wait(self, status: Status | None = None) -> Any:
        """Wait for the operation, and return its object.

        Parameters
        ----------
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        object
            The received object for `irecv`, and otherwise None.
        """
        _block([self])
        return self._complete(status)

    def test(self, status: Status | None = None) -> tuple[bool, Any]:
        """Complete the operation if that is possible without waiting.

        Parameters
        ----------
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        tuple
            Whether it has completed, and the received object or None.
        """
        return (True, self._complete(status)) if _poll([self]) else (False, None)

    def Wait(self, status: Status | None = None) -> bool:
        """Wait for the operation.

        Parameters
        ----------
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        bool
            Always True.
        """
        self.wait(status)
        return True

    def Test(self, status: Status | None = None) -> bool:
        """Complete the operation if that is possible without waiting.

        Parameters
        ----------
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        bool
            Whether it has completed.
        """
        return self.test(status)[0]

    def Get_status(self, status: Status | None = None) -> bool:
        """Check whether the operation is over, and leave the request active.

        Parameters
        ----------
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        bool
            Whether it is over.
        """
        is_over = bool(_poll([self]))
        if is_over and self._is_collective and self._error is None and self._finish is not None:
            finish, self._finish = self._finish, None
            finish()
        elif is_over and status is not None and self._transfers and not self._is_collective:
            status._fill(self._transfers[0], self._places)
        return is_over

    def Cancel(self) -> None:
        """Cancel a receive that no message has matched. A send continues regardless."""
        if self._is_collective or not self:
            raise Error(_constants.ERR_REQUEST, "only a send or a receive can be cancelled")
        for transfer in self._transfers:
            transfer.cancel()

    def Free(self) -> None:
        """Drop the request without waiting for the operation."""
        self._is_active, self._transfers, self._finish = False, (), None

    get_status = Get_status
    cancel = Cancel
    free = Free

    @classmethod
    def waitall(
        cls, requests: Sequence[Request], statuses: list[Status] | None = None
    ) -> list[Any]:
        """Wait for all requests, and return their objects.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        statuses : list of Status, optional
            Objects to fill in for the completed requests. The list is extended if it is too short.

        Returns
        -------
        list
            The result of `wait` for each request.
        """
        for request in requests:
            if (over := _block([request], requests))._error is not None:
                over._complete(None)
        return _complete_some(requests, range(len(requests)), statuses)

    @classmethod
    def testall(
        cls, requests: Sequence[Request], statuses: list[Status] | None = None
    ) -> tuple[bool, list[Any] | None]:
        """Complete all requests if that is possible without waiting.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        statuses : list of Status, optional
            Objects to fill in for the completed requests. The list is extended if it is too short.

        Returns
        -------
        tuple
            True and the list of their objects, or `(False, None)`.
        """
        over = _poll(requests)
        for index in over:
            if requests[index]._error is not None:
                requests[index]._complete(None)
        if len(over) < len(requests):
            return False, None
        return True, _complete_some(requests, over, statuses)

    @classmethod
    def testsome(
        cls, requests: Sequence[Request], statuses: list[Status] | None = None
    ) -> tuple[list[int] | None, list[Any] | None]:
        """Complete those requests that are over, without waiting.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        statuses : list of Status, optional
            Objects to fill in for the completed requests. The list is extended if it is too short.

        Returns
        -------
        tuple
            The list of their indices and the list of their objects, or `(None, None)` if no request
            is active.
        """
        if not any(request._is_active for request in requests):
            return None, None
        over = [index for index in _poll(requests) if requests[index]._is_active]
        return over, _complete_some(requests, over, statuses)

    @classmethod
    def testany(
        cls, requests: Sequence[Request], status: Status | None = None
    ) -> tuple[int, bool, Any]:
        """Complete one request if any is over, without waiting.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        tuple
            Its index, True and its object. If there is none: `UNDEFINED`, whether no request is
            active, and None.
        """
        for index in _poll(requests):
            if requests[index]._is_active:
                return index, True, requests[index]._complete(status)
        return UNDEFINED, not any(request._is_active for request in requests), None

    @classmethod
    def waitsome(
        cls, requests: Sequence[Request], statuses: list[Status] | None = None
    ) -> tuple[list[int] | None, list[Any] | None]:
        """Wait until at least one request is over, and complete all that are.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        statuses : list of Status, optional
            Objects to fill in for the completed requests. The list is extended if it is too short.

        Returns
        -------
        tuple
            The list of their indices and the list of their objects, or `(None, None)` if no request
            is active.
        """
        _block([request for request in requests if request._is_active] or [REQUEST_NULL])
        return cls.testsome(requests, statuses)

    @classmethod
    def waitany(cls, requests: Sequence[Request], status: Status | None = None) -> tuple[int, Any]:
        """Wait for one of the requests, and complete it.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        tuple
            Its index and its object, or `(UNDEFINED, None)` if no request is active.
        """
        _block([request for request in requests if request._is_active] or [REQUEST_NULL])
        return cls.testany(requests, status)[::2]


class Prequest(Request):
    """A persistent send or receive, which you can start repeatedly.

    `Comm.Send_init` and `Comm.Recv_init` return one; programs do not call this class.

    Parameters
    ----------
    start : callable
        The function that starts the operation.
    """

    def __init__(self, start: Callable[[], Request]) -> None:
        super().__init__()
        self._start: Callable[[], Request] | None = start

    def __bool__(self) -> bool:
        return self._start is not None

    def Start(self) -> None:
        """Start the operation. The previous one must have completed."""
        if self._start is None or self._is_active:
            raise Error(_constants.ERR_REQUEST, "the request is active or has been freed")
        vars(self).update(vars(self._start()))

    @classmethod
    def Startall(cls, requests: Sequence[Prequest]) -> None:
        """Start several persistent requests.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        """
        for request in requests:
            request.Start()

    def Free(self) -> None:
        """Free the request, so that it can no longer be started."""
        super().Free()
        self._start = None

    free = Free


REQUEST_NULL = Request()


def _complete_some(
    requests: Sequence[Request], indices: Sequence[int], statuses: list[Status] | None
) -> list[Any]:
    if statuses is None:
        return [requests[index]._complete(None) for index in indices]
    statuses.extend(Status() for _ in range(len(indices) - len(statuses)))
    return [requests[index]._complete(statuses[i]) for i, index in enumerate(indices)]


def _poll(requests: Sequence[Request]) -> list[int]:
    """The indices of the requests that are over. A receive from a rank that has ended normally is
    not, since a correct program may test it and cancel it later."""
    _ranks.wait((), False, _ranks.WAIT_AGAIN)
    states = _ranks.states()
    for request in requests:
        request._fail_if_dead(states)
    return [index for index, request in enumerate(requests) if request._next_pending() is None]


def _block(requests: Sequence[Request], watched: Sequence[Request] = ()) -> Request:
    """Returns the first of `requests` that is over, or one of `watched` that has failed."""
    idle, how = 0, _ranks.WAIT_FRESH
    while True:
        transfers = []
        for request in requests:
            if (transfer := request._next_pending()) is None:
                return request
            transfers.append(transfer)
        outcome = _ranks.wait(tuple(transfers), True, how)
        if outcome == _ranks.READY:
            idle, how = 0, _ranks.WAIT_FRESH
            continue
        states = _ranks.states()
        for request in watched or requests:
            request._fail_if_dead(states)
            if request._next_pending() is None and request._error is not None:
                return request
        gone = [rank for rank, state in enumerate(states) if state != PENDING]
        reasons = [request._why_hopeless(states) for request in requests]
        if all(reason is not None for reason in reasons):
            requests[0]._error = reasons[0]
        elif outcome == _ranks.DEADLOCK:
            text = f"rank {gone[0]} of COMM_WORLD has ended, and all others wait for each other"
            requests[0]._error = Error(ERR_PROC_FAILED, text)
        idle += 1
        is_stalled = bool(gone) and idle >= _SLICES_UNTIL_STALLED and _is_only_thread()
        how = _ranks.WAIT_STALLED if is_stalled else _ranks.WAIT_AGAIN
