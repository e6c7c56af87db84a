# SPDX-License-Identifier: Apache-2.0
"""The status of a receive."""

from tessera._ranks import CANCELLED, Transfer
from tessera.mpi._constants import ANY_SOURCE, ANY_TAG, UNDEFINED
from tessera.mpi._datatypes import BYTE, Datatype
from tessera.mpi._errors import Handle


class Status(Handle):
    """Information about a received message. Pass one to a receive to have it filled in.

    Parameters
    ----------
    status : Status, optional
        A status to copy.

    Attributes
    ----------
    source, tag, count : int
        The sender's rank, the tag, and the size of the message in bytes.
    """

    def __init__(self, status: Status | None = None) -> None:
        self.source, self.tag, self.count, self.error = ANY_SOURCE, ANY_TAG, 0, 0
        self.cancelled = False
        if status is not None:
            vars(self).update(vars(status))

    def Get_source(self) -> int:
        """Return the rank of the sender.

        Returns
        -------
        int
            The rank in the communicator of the receive.
        """
        return self.source

    def Get_tag(self) -> int:
        """Return the tag of the message.

        Returns
        -------
        int
            The tag.
        """
        return self.tag

    def Get_error(self) -> int:
        """Return the error code.

        Returns
        -------
        int
            `SUCCESS`, because errors are raised as exceptions.
        """
        return self.error

    def Get_count(self, datatype: Datatype = BYTE) -> int:
        """Return the number of elements in the message.

        Parameters
        ----------
        datatype : Datatype, default BYTE
            The type of the elements.

        Returns
        -------
        int
            The number, or `UNDEFINED` if the size is not a multiple of that of `datatype`.
        """
        return UNDEFINED if self.count % datatype.extent else self.count // datatype.extent

    Get_elements = Get_count

    def Is_cancelled(self) -> bool:
        """Return whether the receive was cancelled.

        Returns
        -------
        bool
            True if it was cancelled before a message matched it.
        """
        return self.cancelled

    def _fill(self, transfer: Transfer, places: dict[int, int]) -> None:
        self.cancelled = transfer.state == CANCELLED
        self.source = ANY_SOURCE if self.cancelled else places.get(transfer.peer, transfer.peer)
        self.tag = ANY_TAG if self.cancelled else transfer.tag
        self.count = transfer.bytes
