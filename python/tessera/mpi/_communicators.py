# SPDX-License-Identifier: Apache-2.0
"""Communicators, and how new ones are made of them."""

import collections
import hashlib
import math
from collections.abc import Sequence
from typing import Any, NoReturn, Self

import numpy as np

from tessera.mpi import _constants
from tessera.mpi._attributes import Attributes
from tessera.mpi._buffers import for_each
from tessera.mpi._constants import ERR_ARG, ERR_DIMS, PROC_NULL, UNDEFINED
from tessera.mpi._errors import Constant, Error, _predefined, unsupported
from tessera.mpi._groups import Group
from tessera.mpi._objects import ObjectCollectives
from tessera.mpi._reductions import Reductions
from tessera.mpi._world import WORLD

INFO_NULL = Constant("INFO_NULL")


def _check_info(info: Any) -> None:
    if info is not None and info is not INFO_NULL:
        raise unsupported("info objects")


class Comm(Reductions, ObjectCollectives, Attributes):
    """A group of ranks that exchange messages with each other.

    Start with `COMM_WORLD`, and derive others with `Split`, `Dup` or `Create_cart`.

    Parameters
    ----------
    comm : Comm, optional
        A communicator to refer to. The default is a null communicator.

    Notes
    -----
    All ranks must call the same collectives in the same order. A mismatch is not detected, and may
    return the data of another collective where mpi4py would hang.
    """

    is_inter, is_intra, is_topo = False, True, False
    topology = UNDEFINED

    def __init__(self, comm: Comm | None = None) -> None:
        self._set_up((), 0)
        self._derived: collections.Counter[Any] = collections.Counter()
        self.name = ""
        if comm is not None:
            vars(self).update(vars(comm))

    def __bool__(self) -> bool:
        return bool(self._members)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Comm) and self._context == other._context

    def __hash__(self) -> int:
        return self._context

    def __reduce__(self) -> Any:
        names = {0: "COMM_NULL", 2: "COMM_WORLD", 4: "COMM_SELF"}
        if self._context not in names:
            raise ValueError("cannot serialize a communicator that is not predefined")
        return _predefined, (names[self._context],)

    def _derive[Kind: Comm](self, kind: type[Kind], members: Sequence[int]) -> Kind:
        """The members have derived equally many communicators of themselves from this one, so they
        agree on a context without a message."""
        self._check()
        comm, members = kind(), tuple(members)
        if WORLD.rank in members:
            self._derived[members] += 1
            text = repr((self._context, members, self._derived[members])).encode()
            comm._set_up(members, int.from_bytes(hashlib.sha256(text).digest()[:8]) & ~1)
        return comm

    def Dup(self, info: Any = None) -> Self:
        """Create a communicator with the same ranks, whose messages are separate.

        Parameters
        ----------
        info : None, optional
            Info objects are not supported, so this must be None or `INFO_NULL`.

        Returns
        -------
        Comm
            A communicator of the same class.
        """
        _check_info(info)
        comm = self._derive(type(self), self._members)
        vars(comm).update(vars(self) | vars(comm))
        return comm

    Clone = Dup

    def Split(self, color: int = 0, key: int = 0) -> Intracomm:
        """Divide the ranks into new communicators. All ranks must call this method.

        Parameters
        ----------
        color : int, default 0
            Ranks with the same color join the same communicator. It must be at least 0, or
            `UNDEFINED` to join none.
        key : int, default 0
            The order of the ranks in the new communicator. Ties keep their order.

        Returns
        -------
        Intracomm
            The communicator of this rank, or a null communicator.

        Examples
        --------
        >>> from tessera.mpi import MPI
        >>> comm = MPI.COMM_WORLD
        >>> comm.Split(color=comm.rank % 2).size  # with one rank
        1
        """
        color = int(color)
        if color < 0 and color != UNDEFINED:
            raise Error(ERR_ARG, f"invalid color {color}")
        table = np.empty((self.size, 2), np.int64)
        self.Allgather(np.array([color, key], np.int64), table)
        ranks = np.argsort(table[:, 1], kind="stable")
        members = [self._members[rank] for rank in ranks if table[rank, 0] == color != UNDEFINED]
        return self._derive(Intracomm, members)

    def Split_type(self, split_type: int, key: int = 0, info: Any = INFO_NULL) -> Intracomm:
        """Divide the ranks by the machine that they run on.

        Parameters
        ----------
        split_type : int
            `COMM_TYPE_SHARED`, or `UNDEFINED` to join no communicator.
        key : int, default 0
            The order of the ranks in the new communicator. Ties keep their order.
        info : None, default INFO_NULL
            Info objects are not supported, so this must be None or `INFO_NULL`.

        Returns
        -------
        Intracomm
            The communicator of the ranks on this machine, or a null communicator.
        """
        _check_info(info)
        if split_type not in (_constants.COMM_TYPE_SHARED, UNDEFINED):
            raise unsupported(f"Split_type({split_type})")
        host = WORLD.hosts.index(WORLD.hosts[WORLD.rank])
        return self.Split(UNDEFINED if split_type == UNDEFINED else host, key)

    def Get_group(self) -> Group:
        """Return the processes of the communicator.

        Returns
        -------
        Group
            The processes, in the order of their ranks.
        """
        self._check()
        return Group(self._members)

    @property
    def group(self) -> Group:
        """The group of the processes in the communicator."""
        return self.Get_group()

    def Create(self, group: Group) -> Intracomm:
        """Create a communicator for some of the ranks. No messages are exchanged.

        Parameters
        ----------
        group : Group
            The members of the new communicator, which must all be in this one.

        Returns
        -------
        Intracomm
            The new communicator, or a null communicator if this rank is not in `group`.
        """
        if not set(group._members) <= set(self._members):
            raise Error(_constants.ERR_GROUP, "the group is not a subset of the communicator")
        return self._derive(Intracomm, group._members)

    def Create_group(self, group: Group, tag: int = 0) -> Intracomm:
        """Create a communicator for some of the ranks, as `Create` does.

        Parameters
        ----------
        group : Group
            The members of the new communicator, which must all be in this one.
        tag : int, default 0
            Accepted for compatibility with mpi4py. It has no effect.

        Returns
        -------
        Intracomm
            The new communicator, or a null communicator if this rank is not in `group`.
        """
        return self.Create(group)

    def Create_cart(
        self, dims: Sequence[int], periods: Any = None, reorder: bool = False
    ) -> Cartcomm:
        """Arrange the ranks in a grid.

        Parameters
        ----------
        dims : sequence of int
            The number of ranks along each dimension.
        periods : bool or sequence of bool, optional
            Whether all dimensions, or each one, wrap around.
        reorder : bool, default False
            Accepted for compatibility with mpi4py. It has no effect: the ranks keep their order.

        Returns
        -------
        Cartcomm
            The grid, or a null communicator for a rank that does not fit in it.
        """
        dims = for_each(dims, len(dims))
        if min(dims, default=1) < 1 or math.prod(dims) > self.size:
            raise Error(ERR_ARG, f"a grid of {dims} does not fit {self.size} ranks")
        periods = periods if hasattr(periods, "__len__") else [bool(periods)] * len(dims)
        comm = self._derive(Cartcomm, self._members[: math.prod(dims)])
        comm._dims, comm._periods = dims, for_each(periods, len(dims))
        return comm

    def Compare(self, comm: Comm) -> int:
        """Compare two communicators.

        Parameters
        ----------
        comm : Comm
            The other communicator.

        Returns
        -------
        int
            `IDENT` if they are the same, `CONGRUENT` if they have the same ranks in the same order,
            `SIMILAR` if only the order differs, and otherwise `UNEQUAL`.
        """
        groups = self.Get_group().Compare(comm.Get_group())
        return _constants.CONGRUENT if groups == _constants.IDENT and self != comm else groups

    def Free(self) -> None:
        """Turn this into a null communicator. A predefined one raises an error."""
        if self in (COMM_WORLD, COMM_SELF, COMM_NULL):
            raise Error(_constants.ERR_COMM, "cannot free a predefined communicator")
        self._set_up((), 0)

    Disconnect = Free

    def free(self) -> None:
        """Free the communicator, unless it is predefined or null."""
        if self not in (COMM_WORLD, COMM_SELF, COMM_NULL):
            self.Free()

    def Abort(self, errorcode: int = 0) -> NoReturn:
        """End all ranks of the program.

        Parameters
        ----------
        errorcode : int, default 0
            The exit status of this process.
        """
        WORLD.abort(errorcode)

    @classmethod
    def Get_parent(cls) -> Comm:
        """Return the communicator of the process that spawned this one.

        Returns
        -------
        Comm
            Always `COMM_NULL`, because `Spawn` is not supported.
        """
        return COMM_NULL


class Intracomm(Comm):
    """A communicator within one group of processes, such as `COMM_WORLD`.

    Parameters
    ----------
    comm : Comm, optional
        A communicator to refer to. The default is a null communicator.
    """


class Cartcomm(Intracomm):
    """A communicator whose ranks form a grid, in row-major order.

    `Comm.Create_cart` returns one.

    Parameters
    ----------
    comm : Comm, optional
        A communicator to refer to. The default is a null communicator.
    """

    is_topo = True
    topology = _constants.CART
    _dims: list[int]
    _periods: list[int]

    def Get_dim(self) -> int:
        """Return the number of dimensions of the grid.

        Returns
        -------
        int
            The number.
        """
        return len(self._dims)

    def Get_topo(self) -> tuple[list[int], list[int], list[int]]:
        """Describe the grid and the position of this process.

        Returns
        -------
        tuple of list
            The lengths of the dimensions, whether each wraps around, and the coordinates of this
            process.
        """
        return list(self._dims), list(self._periods), self.Get_coords(self.rank)

    @property
    def ndim(self) -> int:
        """The number of dimensions of the grid."""
        return self.Get_dim()

    dim = ndim

    @property
    def topo(self) -> tuple[list[int], list[int], list[int]]:
        """The tuple of `dims`, `periods` and `coords`."""
        return self.Get_topo()

    @property
    def dims(self) -> list[int]:
        """The number of ranks along each dimension."""
        return self.topo[0]

    @property
    def periods(self) -> list[int]:
        """For each dimension, 1 if it wraps around and 0 if it does not."""
        return self.topo[1]

    @property
    def coords(self) -> list[int]:
        """The coordinates of this process in the grid."""
        return self.topo[2]

    def Get_coords(self, rank: int) -> list[int]:
        """Convert a rank to coordinates.

        Parameters
        ----------
        rank : int
            The rank.

        Returns
        -------
        list of int
            Its coordinates in the grid.
        """
        if not 0 <= rank < self.size:
            raise Error(_constants.ERR_RANK, f"invalid rank {rank} in a grid of {self._dims}")
        return [int(place) for place in np.unravel_index(rank, self._dims)]

    def _rank_at(self, coords: Sequence[int]) -> int:
        rank = 0
        for place, length, is_periodic in zip(coords, self._dims, self._periods, strict=True):
            if not is_periodic and not 0 <= place < length:
                return PROC_NULL
            rank = rank * length + int(place) % length
        return rank

    def Get_cart_rank(self, coords: Sequence[int]) -> int:
        """Convert coordinates to a rank.

        Parameters
        ----------
        coords : sequence of int
            The coordinates. They wrap around in periodic dimensions.

        Returns
        -------
        int
            The rank.
        """
        if (rank := self._rank_at(coords)) == PROC_NULL:
            raise Error(ERR_ARG, f"{coords} is outside a grid of {self._dims}")
        return rank

    def Shift(self, direction: int, disp: int) -> tuple[int, int]:
        """Find the neighbours of this process along one dimension.

        Parameters
        ----------
        direction : int
            The dimension.
        disp : int
            The distance.

        Returns
        -------
        tuple of int
            The ranks at `-disp` and `+disp`, as source and destination. Beyond an edge that does
            not wrap around, the rank is `PROC_NULL`.
        """
        if not 0 <= direction < self.ndim:
            raise Error(ERR_DIMS, f"a grid of {self._dims} has no direction {direction}")
        source, target = self.coords, self.coords
        source[direction] -= disp
        target[direction] += disp
        return self._rank_at(source), self._rank_at(target)

    def Sub(self, remain_dims: Sequence[bool]) -> Cartcomm:
        """Split the grid into grids with fewer dimensions.

        Parameters
        ----------
        remain_dims : sequence of bool
            For each dimension, whether the new grids keep it.

        Returns
        -------
        Cartcomm
            The grid that contains this process.
        """
        kept = [axis for axis, stays in enumerate(for_each(remain_dims, self.ndim)) if stays]
        index = tuple(slice(None) if axis in kept else at for axis, at in enumerate(self.coords))
        comm = self._derive(Cartcomm, np.reshape(self._members, self._dims)[index].ravel().tolist())
        comm._dims = [self._dims[axis] for axis in kept]
        comm._periods = [self._periods[axis] for axis in kept]
        return comm


def _predefine(name: str, members: Sequence[int], context: int) -> Intracomm:
    comm = Intracomm()
    comm._set_up(members, context)
    comm.name = name
    return comm


COMM_NULL = Comm()
COMM_WORLD = _predefine("MPI_COMM_WORLD", range(WORLD.size), 2)
COMM_SELF = _predefine("MPI_COMM_SELF", [WORLD.rank], 4)
