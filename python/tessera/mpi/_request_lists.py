# SPDX-License-Identifier: Apache-2.0
"""The upper-case methods of Request that take a list of requests."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, cast

from tessera.mpi._errors import Handle
from tessera.mpi._status import Status

if TYPE_CHECKING:
    from tessera.mpi._requests import Request


class RequestLists(Handle):
    """Each method returns part of the result of its lower-case form, which Request defines."""

    @classmethod
    def Waitall(cls, requests: Sequence[Request], statuses: list[Status] | None = None) -> bool:
        """Wait for all requests.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        statuses : list of Status, optional
            Objects to fill in for the completed requests. The list is extended if it is too short.

        Returns
        -------
        bool
            Always True.
        """
        cast("type[Request]", cls).waitall(requests, statuses)
        return True

    @classmethod
    def Testall(cls, requests: Sequence[Request], statuses: list[Status] | None = None) -> bool:
        """Complete all requests if that is possible without waiting.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        statuses : list of Status, optional
            Objects to fill in for the completed requests. The list is extended if it is too short.

        Returns
        -------
        bool
            Whether all have completed.
        """
        return cast("type[Request]", cls).testall(requests, statuses)[0]

    @classmethod
    def Waitsome(cls, requests: Sequence[Request], statuses: list[Status] | None = None) -> Any:
        """Wait until at least one request is over, and complete all that are.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        statuses : list of Status, optional
            Objects to fill in for the completed requests. The list is extended if it is too short.

        Returns
        -------
        list of int or None
            Their indices, or None if no request is active.
        """
        return cast("type[Request]", cls).waitsome(requests, statuses)[0]

    @classmethod
    def Testsome(cls, requests: Sequence[Request], statuses: list[Status] | None = None) -> Any:
        """Complete those requests that are over, without waiting.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        statuses : list of Status, optional
            Objects to fill in for the completed requests. The list is extended if it is too short.

        Returns
        -------
        list of int or None
            Their indices, or None if no request is active.
        """
        return cast("type[Request]", cls).testsome(requests, statuses)[0]

    @classmethod
    def Waitany(cls, requests: Sequence[Request], status: Status | None = None) -> int:
        """Wait for one of the requests, and complete it.

        Parameters
        ----------
        requests : sequence of Request
            The requests.
        status : Status, optional
            An object to fill in with the source, tag and size of the message.

        Returns
        -------
        int
            Its index, or `UNDEFINED` if no request is active.
        """
        return cast("type[Request]", cls).waitany(requests, status)[0]

    @classmethod
    def Testany(cls, requests: Sequence[Request], status: Status | None = None) -> tuple[int, bool]:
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
            Its index and True. If there is none: `UNDEFINED`, and whether no request is active.
        """
        return cast("type[Request]", cls).testany(requests, status)[:2]
