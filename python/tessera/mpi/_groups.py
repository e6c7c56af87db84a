# SPDX-License-Identifier: Apache-2.0
"""Groups: ordered sets of the ranks of the world."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from tessera.mpi._constants import ERR_RANK, IDENT, SIMILAR, UNDEFINED, UNEQUAL
from tessera.mpi._errors import Error, Handle
from tessera.mpi._world import WORLD


class Group(Handle):
    def __init__(self, members: Iterable[int] = ()) -> None:
        self._members = tuple(members)

    def _place_of(self, member: int) -> int:
        return self._members.index(member) if member in self._members else UNDEFINED

    def _pick(self, ranks: Sequence[int]) -> list[int]:
        if not all(0 <= rank < self.size for rank in ranks):
            raise Error(ERR_RANK, f"invalid ranks {ranks} in a group of {self.size}")
        return [self._members[rank] for rank in ranks]

    def Get_size(self) -> int:
        return len(self._members)

    def Get_rank(self) -> int:
        return self._place_of(WORLD.rank)

    size = property(Get_size)
    rank = property(Get_rank)

    def Dup(self) -> Group:
        return Group(self._members)

    def Incl(self, ranks: Sequence[int]) -> Group:
        if len(set(ranks)) != len(ranks):
            raise Error(ERR_RANK, f"the ranks {ranks} are not distinct")
        return Group(self._pick(ranks))

    def Excl(self, ranks: Sequence[int]) -> Group:
        return self.Difference(self.Incl(ranks))

    def Union(self, group: Group) -> Group:
        return Group(dict.fromkeys(self._members + group._members))

    def Intersection(self, group: Group) -> Group:
        return Group(member for member in self._members if member in group._members)

    def Difference(self, group: Group) -> Group:
        return Group(member for member in self._members if member not in group._members)

    def Translate_ranks(
        self, ranks: Sequence[int] | None = None, group: Group | None = None
    ) -> list[int]:
        target = Group(range(WORLD.size)) if group is None else group
        members = self._members if ranks is None else self._pick(ranks)
        return [target._place_of(member) for member in members]

    def Compare(self, group: Group) -> int:
        if self._members == group._members:
            return IDENT
        return SIMILAR if set(self._members) == set(group._members) else UNEQUAL

    def Free(self) -> None:
        self._members = ()

    free = Free
