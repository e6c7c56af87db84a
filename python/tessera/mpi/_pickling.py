# SPDX-License-Identifier: Apache-2.0
"""MPI.pickle, by which the lower-case methods turn objects into bytes."""

import pickle as _pickle
from collections.abc import Callable
from typing import Any

from tessera._ranks import DONE, Transfer
from tessera.mpi._constants import ERR_ACCESS
from tessera.mpi._errors import Error, Handle
from tessera.mpi._world import WORLD


class Pickle(Handle):
    """The serializer that the lower-case methods use, available as `MPI.pickle`.

    To use another one, call for example `MPI.pickle.__init__(dill.dumps, dill.loads)`.

    Parameters
    ----------
    dumps : callable, optional
        The function that serializes. The default is `pickle.dumps`.
    loads : callable, optional
        The function that deserializes. The default is `pickle.loads`.
    protocol : int, optional
        The protocol to pass to `dumps`. For `pickle.dumps`, the default is the highest.
    """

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
        """Serialize an object.

        Parameters
        ----------
        obj : object
            The object.

        Returns
        -------
        bytes
            The serialized data.
        """
        check_allowed()
        return self._dumps(obj) if self.PROTOCOL is None else self._dumps(obj, self.PROTOCOL)

    def loads(self, data: Any) -> Any:
        """Deserialize an object.

        Parameters
        ----------
        data : bytes-like
            The serialized data.

        Returns
        -------
        object
            The object.
        """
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
