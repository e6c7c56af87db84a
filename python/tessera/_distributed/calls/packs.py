# SPDX-License-Identifier: Apache-2.0
"""Stores many results in few arrays, from which each can be fetched without the others.

Every stored array costs the scheduler a record and several messages, so small results share one.
"""

import itertools
from typing import Any

from tessera._distributed.calls import payloads
from tessera._distributed.calls.cache import runner_bytes
from tessera._runtime import tickets
from tessera._serialize.pickling import ALIGNMENT

CHUNK_BYTES_MIN = 2**19
PACK_BYTES_MIN, PACK_BYTES_MAX = 2**21, 2**25
MEMBER_BYTES_MIN = 256  # a smaller pickle is hardly larger than a reference to it


class Packer:
    """Puts the payloads of results into dicts. They are complete after `close`."""

    def __init__(self) -> None:
        self._capacity = min(max(runner_bytes() // 32, PACK_BYTES_MIN), PACK_BYTES_MAX)
        self.member_bytes_max = self._capacity // 2
        self._waiting: list[tuple[dict[Any, Any], Any]] = []
        self._bytes = 0

    def add(self, target: dict[Any, Any], key: Any, value: Any) -> None:
        self.add_payload(
            target, key, payloads.pack(value, tickets.session, inline_max=self.member_bytes_max)
        )

    def add_payload(self, target: dict[Any, Any], key: Any, payload: Any) -> None:
        target[key] = payload
        if type(payload) is dict:
            for index, part in payload.items():
                self.add_payload(payload, index, part)
        elif (size := payloads.inline_bytes(payload)) >= MEMBER_BYTES_MIN:
            self._waiting.append((target, key))
            self._bytes += size
            if self._bytes >= self._capacity:
                self._store()

    def close(self, inline_max: int = payloads.INLINE_BYTES_MAX) -> None:
        if self._bytes > inline_max:
            self._store()

    def _store(self) -> None:
        waiting, self._waiting, self._bytes = self._waiting, [], 0
        pieces, places, borders, end = [], [], [0], 0
        for target, key in waiting:
            data = target[key][0]
            if end > borders[-1] and max(end - borders[-1], len(data)) >= CHUNK_BYTES_MIN:
                borders.append(end)
            places.append((len(borders) - 1, end, end + len(data)))
            pieces += [data, bytes(-len(data) % ALIGNMENT)]
            end += len(data) + len(pieces[-1])
        borders.append(end)
        home, chunks = tickets.session(), tuple(b - a for a, b in itertools.pairwise(borders))
        array = payloads.stored_chunks(home, b"".join(pieces), chunks)
        for (target, key), (chunk, start, stop) in zip(waiting, places, strict=True):
            target[key] = array, (*borders[chunk : chunk + 2], start, stop), target[key][2]
