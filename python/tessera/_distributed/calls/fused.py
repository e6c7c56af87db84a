# SPDX-License-Identifier: Apache-2.0
"""Runs a group of fused tasks, with about the memory that one of them needs.

An input is fetched when it is first read, and an output is stored as soon as it exists. If the
results in between make the process grow, they are stored too, where the worker can spill them.
"""

import contextlib
import time
from collections.abc import Sequence
from typing import Any

from tessera import _core
from tessera._distributed.calls import inputs, objects, payloads, pickled, sizes
from tessera._distributed.calls.cache import runner_bytes
from tessera._distributed.calls.inputs import Input
from tessera._distributed.calls.packs import Packer
from tessera._graph.nodes import FusedCall

LOOK_SECONDS = 0.005


class _Results:
    """The arguments of a group, and the results of its tasks that later ones will read."""

    def __init__(self, given: Sequence[Any]) -> None:
        self.values = dict(enumerate(given))
        self._given_count = len(given)
        self._sources: dict[int, Input] = {}  # from which values can be fetched again
        self._looked = time.monotonic()
        self._bytes_max = 0

    def fetch(self, numbers: Sequence[int]) -> None:
        if missing := {n: self.values[n] for n in numbers if type(self.values[n]) is Input}:
            self.values.update(zip(missing, inputs.load(list(missing.values())), strict=True))
            self._sources.update(missing)

    def drop(self, number: int) -> None:
        self.values.pop(number, None)
        self._sources.pop(number, None)

    def make_room(self, needed: Sequence[int]) -> None:
        if (now := time.monotonic()) < self._looked + LOOK_SECONDS:
            return
        self._looked, used, share = now, sizes.private_bytes(), runner_bytes()
        if not self._bytes_max:
            used = sizes.trimmed_bytes() if used > share // 2 else used
            self._bytes_max = used + max((share - used) // 4, share // 16)
        elif used > self._bytes_max:
            self._spill(self.values.keys() - set(needed))
            # Spilling does not help against what a task has imported or cached.
            self._bytes_max = max(self._bytes_max, sizes.trimmed_bytes())

    def _spill(self, numbers: set[int]) -> None:
        packer, stored = Packer(), dict[int, Any]()
        with inputs.transferring():
            for number in sorted(numbers):
                if number in self._sources:
                    self.values[number] = self._sources.pop(number)
                elif number >= self._given_count and type(self.values[number]) is not Input:
                    with contextlib.suppress(payloads.Unpicklable):
                        packer.add(stored, number, self.values[number])
                        self.values[number] = None
            packer.close()
        self.values.update({number: Input(payload) for number, payload in stored.items()})


def _add_output(packer: Packer, parts: dict[int, Any], index: int, value: Any) -> None:
    prefers_object = pickled.runs_on_threads()
    inline_max = payloads.INLINE_BYTES_MAX if prefers_object else packer.member_bytes_max
    with inputs.transferring():
        payload = objects.packed(value, inline_max, prefers_object=prefers_object)
        packer.add_payload(parts, index, payload)


def _run_group(calls: Sequence[FusedCall], wanted: Sequence[int] | None, *given: Any) -> Any:
    """Run calls in order. Return the last result, or the parts that are `wanted`."""
    results, packer, parts = _Results(given), Packer(), payloads.Parts()
    indices = {number: index for index, number in enumerate(wanted or ())}
    numbered = list(enumerate(calls, len(given)))
    last_readers = {read: number for number, call in numbered for _, read in call[2]}
    for number, (function, constants, links) in numbered:
        args, reads, value = list(constants), [read for _, read in links], None
        if (request := _core.request()) is not None and request[2]:
            return None  # it was cancelled
        results.make_room(reads)
        results.fetch(reads)
        for position, read in links:
            args[position] = results.values[read]
        for read in reads:
            if last_readers[read] == number:
                results.drop(read)
        value = function(*args)
        del args
        if number in last_readers:
            results.values[number] = value
        if number in indices:
            _add_output(packer, parts, indices[number], value)
    with inputs.transferring():
        packer.close(_core.result_bytes_max(payloads.INLINE_BYTES_MAX))
    return value if wanted is None else parts
