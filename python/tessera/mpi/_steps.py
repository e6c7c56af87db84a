# SPDX-License-Identifier: Apache-2.0
"""The transfers of one collective call.

A non-blocking collective starts all its transfers at once, so it goes on without Python. Blocking
ones may take several rounds, which need fewer messages.
"""

import zlib
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from tessera import _ranks
from tessera.mpi._constants import ERR_ROOT
from tessera.mpi._errors import Error
from tessera.mpi._point import PointToPoint
from tessera.mpi._requests import Request


class Step:
    """All ranks call collectives in the same order, so the number of the call is in its tag.

    So is its kind. A rank that calls another collective by mistake does not receive this one's data.
    """

    def __init__(self, comm: PointToPoint, kind: str, root: int = 0) -> None:
        self.rank, self.size = comm.rank, comm.size
        if not 0 <= root < self.size:
            raise Error(ERR_ROOT, f"invalid root {root} in a communicator of {self.size}")
        self._comm = comm
        self._tag = next(comm._collectives) << 16 | zlib.crc32(kind.encode()) & 0xFFFF
        self._transfers: list[_ranks.Transfer] = []

    def others(self) -> list[int]:
        return [*range(self.rank + 1, self.size), *range(self.rank)]

    def _start(self, kind: int, data: Any, rank: int) -> _ranks.Transfer:
        comm = self._comm
        transfer = _ranks.start(
            kind, data, comm._members[rank], comm._context + 1, self._tag, False
        )
        self._transfers.append(transfer)
        return transfer

    def send(self, data: Any, ranks: Iterable[int]) -> None:
        for rank in ranks:
            self._start(_ranks.SEND, data, rank)

    def receive(self, data: Any, rank: int) -> _ranks.Transfer:
        """With None for `data`, the transfer itself holds the message."""
        return self._start(_ranks.RECEIVE_NEW if data is None else _ranks.RECEIVE, data, rank)

    def send_each(self, parts: Sequence[Any]) -> None:
        for rank in self.others():
            self._start(_ranks.SEND, parts[rank], rank)

    def receive_each(self, parts: Sequence[Any]) -> dict[int, _ranks.Transfer]:
        return {rank: self.receive(parts[rank], rank) for rank in self.others()}

    def request(self, finish: Callable[[], Any] | None = None) -> Request:
        transfers, self._transfers = self._transfers, []
        return Request(transfers, self._comm._places, finish, is_collective=True)

    def wait(self) -> None:
        self.request()._wait_or_cancel()

    def broadcast(self, data: Any, root: int) -> Any:
        """Along a binomial tree. Returns the message; see receive() for None."""
        root = int(root)
        place = (self.rank - root) % self.size
        if place > 0:
            transfer = self.receive(
                data, (place - (1 << (place.bit_length() - 1)) + root) % self.size
            )
            self.wait()
            data = memoryview(transfer)
        children = (place + (1 << bit) for bit in range(place.bit_length(), self.size.bit_length()))
        self.send(data, [(child + root) % self.size for child in children if child < self.size])
        self.wait()
        return data
