# SPDX-License-Identifier: Apache-2.0
"""MPI.pickle, by which the lower-case methods turn objects into bytes."""

from __future__ import annotations

import pickle as _pickle
from collections.abc import Callable
from typing import Any

from tessera._ranks import DONE, Transfer
from tessera.mpi._constants import ERR_ACCESS
from tessera.mpi._errors import Error, Handle
from tessera.mpi._world import WORLD


class Pickle(Handle):
    """`MPI.pickle.__init__(dill.dumps, dill.loads)` chooses another serializer."""

    def __init__(
        self,
        dumps: Callable[..., bytes] | None = None,
        loads: Callable[[Any], Any] | None = None,
        protocol: int | None = None,
    ) -> None:
        self._dumps = dumps or _pickle.dumps
        self._loads = loads
        self.PROTOCOL = _pickle.HIGHEST_PROTOCOL if protocol is None and not dumps else protocol

    def dumps(self, obj: Any) -> bytes:
        check_allowed()
        return self._dumps(obj) if self.PROTOCOL is None else self._dumps(obj, self.PROTOCOL)

    def loads(self, data: Any) -> Any:
        check_allowed()
        return _pickle.loads(data) if self._loads is None else self._loads(bytes(data))


pickle = Pickle()


def check_allowed() -> None:
    if WORLD.is_insecure:
        raise Error(
            ERR_ACCESS,
            "the lower-case methods use pickle, which is refused on an --insecure cluster",
        )


def object_of(transfer: Transfer) -> Any:
    """None for a receive that was cancelled or is from PROC_NULL."""
    has_object = transfer.state == DONE and transfer.bytes > 0
    return pickle.loads(memoryview(transfer)) if has_object else None
