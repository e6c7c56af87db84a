# SPDX-License-Identifier: Apache-2.0
"""Groups: ordered sets of the ranks of the world."""

from collections.abc import Iterable, Sequence

from tessera.mpi._constants import ERR_RANK, IDENT, SIMILAR, UNDEFINED, UNEQUAL
from tessera.mpi._errors import Error, Handle
from tessera.mpi._world import WORLD


class Group(Handle):
    """An ordered set of processes. `Comm.Get_group` returns one.

    Parameters
    ----------
    members : iterable of int, optional
        The ranks of the processes in `COMM_WORLD`.

    Notes
    -----
    mpi4py's `Range_incl` and `Range_excl` are not supported.
    """

    def __init__(self, members: Iterable[int] = ()) -> None:
        self._members = tuple(members)

    def _place_of(self, member: int) -> int:
        return self._members.index(member) if member in self._members else UNDEFINED

    def _pick(self, ranks: Sequence[int]) -> list[int]:
        if not all(0 <= rank < self.size for rank in ranks):
            raise Error(ERR_RANK, f"invalid ranks {ranks} in a group of {self.size}")
        return [self._members[rank] for rank in ranks]

    def Get_size(self) -> int:
        """Return the size of the group.

        Returns
        -------
        int
            The number of processes.
        """
        return len(self._members)

    def Get_rank(self) -> int:
        """Return the rank of this process in the group.

        Returns
        -------
        int
            The rank, or `UNDEFINED` if the process is not a member.
        """
        return self._place_of(WORLD.rank)

    @property
    def size(self) -> int:
        """The number of processes in the group."""
        return self.Get_size()

    @property
    def rank(self) -> int:
        """The rank of this process in the group, or `UNDEFINED`."""
        return self.Get_rank()

    def Dup(self) -> Group:
        """Copy the group.

        Returns
        -------
        Group
            A group with the same members.
        """
        return Group(self._members)

    def Incl(self, ranks: Sequence[int]) -> Group:
        """Create a group from some members of this one.

        Parameters
        ----------
        ranks : sequence of int
            The distinct ranks to include, in their new order.

        Returns
        -------
        Group
            The new group.
        """
        if len(set(ranks)) != len(ranks):
            raise Error(ERR_RANK, f"the ranks {ranks} are not distinct")
        return Group(self._pick(ranks))

    def Excl(self, ranks: Sequence[int]) -> Group:
        """Create a group without some members of this one.

        Parameters
        ----------
        ranks : sequence of int
            The distinct ranks to leave out.

        Returns
        -------
        Group
            The other members, in their order.
        """
        return self.Difference(self.Incl(ranks))

    def Union(self, group: Group) -> Group:
        """Create a group of the processes that are in either group.

        Parameters
        ----------
        group : Group
            The other group.

        Returns
        -------
        Group
            The members of this group, followed by the other members of `group`.
        """
        return Group(dict.fromkeys(self._members + group._members))

    def Intersection(self, group: Group) -> Group:
        """Create a group of the processes that are in both groups.

        Parameters
        ----------
        group : Group
            The other group.

        Returns
        -------
        Group
            The common members, in the order of this group.
        """
        return Group(member for member in self._members if member in group._members)

    def Difference(self, group: Group) -> Group:
        """Create a group of the processes that are only in this group.

        Parameters
        ----------
        group : Group
            The other group.

        Returns
        -------
        Group
            The members that are not in `group`, in their order.
        """
        return Group(member for member in self._members if member not in group._members)

    def Translate_ranks(
        self, ranks: Sequence[int] | None = None, group: Group | None = None
    ) -> list[int]:
        """Find the ranks that members of this group have in another group.

        Parameters
        ----------
        ranks : sequence of int, optional
            Ranks in this group. The default is all of them.
        group : Group, optional
            The other group. The default is that of `COMM_WORLD`.

        Returns
        -------
        list of int
            The ranks in `group`, with `UNDEFINED` for a process that is not a member.
        """
        target = Group(range(WORLD.size)) if group is None else group
        members = self._members if ranks is None else self._pick(ranks)
        return [target._place_of(member) for member in members]

    def Compare(self, group: Group) -> int:
        """Compare the members of two groups.

        Parameters
        ----------
        group : Group
            The other group.

        Returns
        -------
        int
            `IDENT` if they are the same in the same order, `SIMILAR` if only the order differs, and
            otherwise `UNEQUAL`.
        """
        if self._members == group._members:
            return IDENT
        return SIMILAR if set(self._members) == set(group._members) else UNEQUAL

    def Free(self) -> None:
        """Make the group empty."""
        self._members = ()

    free = Free
