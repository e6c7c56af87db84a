# SPDX-License-Identifier: Apache-2.0
"""Communicators, and how new ones are made of them."""

from __future__ import annotations

import collections
import hashlib
import math
from collections.abc import Sequence, Sized
from typing import Any, NoReturn, Self, TypeVar

import numpy as np

from tessera.mpi import _constants
from tessera.mpi._buffers import for_each
from tessera.mpi._constants import ERR_ARG, ERR_DIMS, PROC_NULL, UNDEFINED
from tessera.mpi._errors import Constant, Error, _predefined, unsupported
from tessera.mpi._groups import Group
from tessera.mpi._objects import ObjectCollectives
from tessera.mpi._point import TAG_MAX
from tessera.mpi._reductions import Reductions
from tessera.mpi._world import WORLD

INFO_NULL = Constant("INFO_NULL")
ERRORS_RETURN = Constant("ERRORS_RETURN")

Kind = TypeVar("Kind", bound="Comm")


def _check_info(info: Any) -> None:
    if info is not None and info is not INFO_NULL:
        raise unsupported("info objects")


class Comm(Reductions, ObjectCollectives):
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

    def _derive(self, kind: type[Kind], members: Sequence[int]) -> Kind:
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
        _check_info(info)
        comm = self._derive(type(self), self._members)
        vars(comm).update(vars(self) | vars(comm))
        return comm

    Clone = Dup

    def Split(self, color: int = 0, key: int = 0) -> Intracomm:
        color = int(color)
        if color < 0 and color != UNDEFINED:
            raise Error(ERR_ARG, f"invalid color {color}")
        table = np.empty((self.size, 2), np.int64)
        self.Allgather(np.array([color, key], np.int64), table)
        ranks = np.argsort(table[:, 1], kind="stable")
        members = [self._members[rank] for rank in ranks if table[rank, 0] == color != UNDEFINED]
        return self._derive(Intracomm, members)

    def Split_type(self, split_type: int, key: int = 0, info: Any = INFO_NULL) -> Intracomm:
        _check_info(info)
        if split_type not in (_constants.COMM_TYPE_SHARED, UNDEFINED):
            raise unsupported(f"Split_type({split_type})")
        host = WORLD.hosts.index(WORLD.hosts[WORLD.rank])
        return self.Split(UNDEFINED if split_type == UNDEFINED else host, key)

    def Get_group(self) -> Group:
        self._check()
        return Group(self._members)

    group = property(Get_group)

    def Create(self, group: Group) -> Intracomm:
        if not set(group._members) <= set(self._members):
            raise Error(_constants.ERR_GROUP, "the group is no subset of the communicator")
        return self._derive(Intracomm, group._members)

    def Create_group(self, group: Group, tag: int = 0) -> Intracomm:
        """`tag` keeps the messages of concurrent calls apart, and there are none here."""
        return self.Create(group)

    def Create_cart(
        self, dims: Sequence[int], periods: Any = None, reorder: bool = False
    ) -> Cartcomm:
        """`reorder` permits another order of the ranks; they always keep theirs."""
        dims = for_each(dims, len(dims))
        if min(dims, default=1) < 1 or math.prod(dims) > self.size:
            raise Error(ERR_ARG, f"a grid of {dims} does not fit {self.size} ranks")
        periods = periods if hasattr(periods, "__len__") else [bool(periods)] * len(dims)
        comm = self._derive(Cartcomm, self._members[: math.prod(dims)])
        comm._dims, comm._periods = dims, for_each(periods, len(dims))
        return comm

    def Compare(self, comm: Comm) -> int:
        groups = self.Get_group().Compare(comm.Get_group())
        return _constants.CONGRUENT if groups == _constants.IDENT and self != comm else groups

    def Free(self) -> None:
        if self in (COMM_WORLD, COMM_SELF, COMM_NULL):
            raise Error(_constants.ERR_COMM, "cannot free a predefined communicator")
        self._set_up((), 0)

    Disconnect = Free

    def free(self) -> None:
        if self not in (COMM_WORLD, COMM_SELF, COMM_NULL):
            self.Free()

    def Abort(self, errorcode: int = 0) -> NoReturn:
        """Ends all ranks of the launch."""
        WORLD.abort(errorcode)

    def Get_name(self) -> str:
        return self.name

    def Set_name(self, name: str) -> None:
        self.name = name

    def Get_attr(self, keyval: int) -> int | None:
        known = {
            _constants.TAG_UB: TAG_MAX,
            _constants.UNIVERSE_SIZE: WORLD.size,
            _constants.APPNUM: 0,
            _constants.WTIME_IS_GLOBAL: 0,
        }
        return known.get(keyval)

    def Get_errhandler(self) -> Constant:
        return ERRORS_RETURN

    def Set_errhandler(self, errhandler: Constant) -> None:
        if errhandler is not ERRORS_RETURN:
            raise unsupported("error handlers other than ERRORS_RETURN")

    def Is_inter(self) -> bool:
        return False

    def Is_intra(self) -> bool:
        return True

    def Get_topology(self) -> int:
        return self.topology

    @classmethod
    def Get_parent(cls) -> Comm:
        return COMM_NULL


class Intracomm(Comm):
    pass


class Cartcomm(Intracomm):
    is_topo = True
    topology = _constants.CART
    _dims: list[int]
    _periods: list[int]

    def Get_dim(self) -> int:
        return len(self._dims)

    def Get_topo(self) -> tuple[list[int], list[int], list[int]]:
        return list(self._dims), list(self._periods), self.Get_coords(self.rank)

    dim = ndim = property(Get_dim)
    topo = property(Get_topo)
    dims = property(lambda self: self.topo[0])
    periods = property(lambda self: self.topo[1])
    coords = property(lambda self: self.topo[2])

    def Get_coords(self, rank: int) -> list[int]:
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
        if (rank := self._rank_at(coords)) == PROC_NULL:
            raise Error(ERR_ARG, f"{coords} is outside a grid of {self._dims}")
        return rank

    def Shift(self, direction: int, disp: int) -> tuple[int, int]:
        if not 0 <= direction < self.ndim:
            raise Error(ERR_DIMS, f"a grid of {self._dims} has no direction {direction}")
        source, target = self.coords, self.coords
        source[direction] -= disp
        target[direction] += disp
        return self._rank_at(source), self._rank_at(target)

    def Sub(self, remain_dims: Sequence[bool]) -> Cartcomm:
        kept = [axis for axis, stays in enumerate(for_each(remain_dims, self.ndim)) if stays]
        index = tuple(slice(None) if axis in kept else at for axis, at in enumerate(self.coords))
        comm = self._derive(Cartcomm, np.reshape(self._members, self._dims)[index].ravel().tolist())
        comm._dims = [self._dims[axis] for axis in kept]
        comm._periods = [self._periods[axis] for axis in kept]
        return comm


def Compute_dims(nnodes: int, dims: int | Sequence[int]) -> list[int]:
    """Replaces the zeros of `dims` by lengths that are close to each other, the largest first."""
    given = for_each(dims, len(dims)) if isinstance(dims, Sized) else [0] * dims
    left, rest = divmod(nnodes, math.prod(length for length in given if length))
    if nnodes < 1 or min(given, default=0) < 0 or rest or (left > 1 and 0 not in given):
        raise Error(ERR_DIMS, f"{nnodes} ranks do not fit a grid of {given}")
    primes = []
    for factor in range(2, left + 1):
        while left % factor == 0:
            primes.append(factor)
            left //= factor
    lengths = [1] * given.count(0)
    for prime in reversed(primes):
        lengths[0] *= prime
        lengths.sort()
    return [length or lengths.pop() for length in given]


def _predefine(name: str, members: Sequence[int], context: int) -> Intracomm:
    comm = Intracomm()
    comm._set_up(members, context)
    comm.name = name
    return comm


COMM_NULL = Comm()
COMM_WORLD = _predefine("MPI_COMM_WORLD", range(WORLD.size), 2)
COMM_SELF = _predefine("MPI_COMM_SELF", [WORLD.rank], 4)
