# SPDX-License-Identifier: Apache-2.0
"""Hashes expressions, and remembers the digests of their steps so that only new steps cost time."""

from collections.abc import Callable
from typing import Any

from tessera import _core
from tessera._serialize.identity import digest

KNOWN_STEPS_MAX = 2**15  # about 8 MB; the steps of the latest expression are kept in any case


class StepHasher:
    """The functions give the texts for a description, a lender and a step without a description."""

    def __init__(
        self,
        of_words: Callable[[memoryview], bytes],
        of_lender: Callable[[Any], bytes],
        of_undescribed: Callable[[Any, int], bytes],
    ) -> None:
        self._of_words, self._of_lender, self._of_undescribed = of_words, of_lender, of_undescribed
        self._known: dict[tuple[int, int, int], bytes] = {}

    def _parsed(self, words: memoryview, lenders: list[Any]) -> dict[int, tuple[list[int], bytes]]:
        """Return the operands and the text of each step that has a description."""
        tokens = map(self._of_lender, lenders)
        steps: dict[int, tuple[list[int], bytes]] = {}
        at = 0
        while at < len(words):
            count, is_lent, number, operands = words[at : at + 4]
            own, at = words[at + 4 : at + 2 + count], at + 2 + count
            if own:
                text = self._of_words(own[operands:]) + (next(tokens) if is_lent else b"")
                steps[number] = own[:operands].tolist(), text
        return steps

    def digest(self, x: Any) -> str:
        done: dict[int, bytes] = {}
        (packed, lenders), scope = _core.steps(x, self._known, done)
        words = memoryview(packed).cast("Q")
        steps, last = self._parsed(words, lenders), words[2]
        waiting = [last]
        while waiting:  # expressions are deeper than recursion may be
            number = waiting.pop()
            inputs, text = steps.get(number) or ([], self._of_undescribed(x, number))
            if missing := [one for one in inputs if one not in done]:
                waiting += [number, *missing]
            else:
                done[number] = digest(b"".join([text, *map(done.__getitem__, inputs)])).encode()
        if len(self._known) > max(KNOWN_STEPS_MAX, 2 * len(done)):
            self._known = {}
        self._known.update({(*scope, number): one for number, one in done.items()})
        return digest(done[last] + str(x.dtype).encode())
