# SPDX-License-Identifier: Apache-2.0
"""Arrays that are persisted during a compute, because several of its parts read the same chunks."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from tessera._graph.expressions import Cover, Layout
from tessera._graph.nodes import Kind, Node, Request


class Hold(Request):
    """Persists the needed chunks of an array, or of all results of a function.

    The value has an array for each key of `wholes`, with zeros in the other chunks.
    """

    __slots__ = ("_covers", "is_stale", "numbers", "token", "wholes")

    def __init__(self, token: int = 0, after: Sequence[Node] = ()) -> None:
        super().__init__(Kind.HOLD, after=after)
        self.token = token  # of the function
        self.wholes: dict[int, Any] = {}
        self.numbers: set[int] = set()
        self.is_stale = False  # `arrays` lacks some of the chunks
        self._covers: dict[int, Cover] = {}

    def need(self, numbers: Sequence[int]) -> None:
        self.is_stale = self.is_stale or not self.numbers.issuperset(numbers)
        self.numbers.update(numbers)

    def refresh(self) -> None:
        """Make `arrays` the slices that cover the needed chunks."""
        self.is_stale, self.arrays = False, []
        for key, x in self.wholes.items():
            cover = self._covers[key] = Cover(Layout(x.chunks), self.numbers, x.npartitions)
            self.arrays += [x[cover.layout.region_of_box(box)] for box in cover.boxes]

    def joined(
        self, persisted: Iterable[Any], others: Mapping[int, Any] | None = None
    ) -> dict[int, Any]:
        """Return the value, given `arrays` as persisted arrays. `others` replace the zeros."""
        rest = iter(persisted)
        return {
            key: cover.joined(
                [next(rest) for _ in cover.boxes],
                self.wholes[key].dtype,
                (),
                others and others[key],
            )
            for key, cover in self._covers.items()
        }
