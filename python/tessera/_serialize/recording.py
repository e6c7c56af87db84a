# SPDX-License-Identifier: Apache-2.0
"""Records how objects are pickled now, for pickles that are written later.

Pickle asks each object for a *reduction*: a function, with the arguments and the state that rebuild
the object. A recording keeps the reductions, with copies of the containers and buffers in them. Unlike
finished pickles, they can be combined freely, and an object that several of them hold stays one object.
"""

import contextlib
import io
import pickle
import types
import weakref
from collections.abc import Iterator
from typing import Any

import numpy as np

from tessera import _core
from tessera._serialize import pickling
from tessera._serialize.secrets import for_cluster
from tessera._util import scoped
from tessera._util.nested import SCALARS

ARRAY_BYTES_MAX = 2**30  # a larger NumPy array is not copied
CONTAINERS = (tuple, list, dict, set, frozenset, bytearray)  # which have no reductions

# The computes of a sweep share the copy of an array for as long as it does not change.
_array_copies = weakref.WeakValueDictionary[Any, Any]()


def _copy_of_array(array: np.ndarray[Any, Any]) -> Any:
    checksum = _core.checksum(array.ravel("K").view(np.uint8))
    key = id(array), array.dtype, array.shape, array.strides, checksum
    if (copy := _array_copies.get(key)) is None:
        copy = _array_copies[key] = array.copy("A")
    return copy


class _CopyingPickler(pickle.Pickler):
    """Writes recorded objects, and puts all others into the list `shared`."""

    reductions: pickling.Reductions
    shared: list[Any]

    def persistent_id(self, value: Any) -> int | None:
        if type(value) in SCALARS or type(value) in CONTAINERS or id(value) in self.reductions:
            return None
        self.shared.append(value)
        return len(self.shared) - 1

    def reducer_override(self, value: Any) -> Any:
        function, args, *rest = pickling.replayed(self.reductions[id(value)][1])
        if isinstance(value, type) and function.__name__.startswith("_make_skeleton"):
            # Given its identifier, cloudpickle would reset the user's class instead of making one.
            args = (*args[:-2], None, args[-1])
        return function, args, *rest


class _CopyingUnpickler(pickle.Unpickler):
    shared: list[Any]

    def persistent_load(self, number: int) -> Any:
        return self.shared[number]


class _Copier:
    """Rebuilds recorded objects in this process, each of them once. Other objects are shared."""

    def __init__(self, reductions: pickling.Reductions) -> None:
        self._file = io.BytesIO()
        self._pickler = _CopyingPickler(self._file, 5)
        self._unpickler = _CopyingUnpickler(self._file)
        self._pickler.reductions = reductions
        self._pickler.shared = self._unpickler.shared = []

    def copy(self, value: Any) -> Any:
        start = self._file.tell()
        self._pickler.dump(value)
        self._file.seek(start)
        return self._unpickler.load()


class Recording:
    """The state of some objects at one time."""

    def __init__(self) -> None:
        self.reductions: pickling.Reductions = {}
        self._containers: dict[int, tuple[Any, Any]] = {}  # with their copies, by their ids
        self._pickler = pickling.pickler_class()(io.BytesIO(), 5)
        self._copier: _Copier | None = None

    def add(self, value: Any) -> list[Any]:
        """Record one object, and return the other objects that it holds, which are not recorded.

        An object that cannot be pickled is left out. A compute that has to send it raises the error.
        """
        held: list[Any] = []
        with contextlib.suppress(pickle.PicklingError, RecursionError):
            if (reduction := self._reduction(value, held)) is not None:
                self.reductions[id(value)] = value, reduction
        return held

    def _reduction(self, value: Any, held: list[Any]) -> Any:
        kind = type(value)
        if kind in (types.CodeType, object, np.memmap) or issubclass(kind, np.dtype):
            return None
        if issubclass(kind, np.ndarray) and value.nbytes > ARRAY_BYTES_MAX:
            return None
        if kind is np.ndarray and value.nbytes > 0 and not value.dtype.hasobject:
            return _copy_of_array(value).__reduce_ex__(5)
        try:
            with for_cluster():
                reduction = self._pickler.reducer_override(value)
            if not isinstance(reduction, tuple):  # it is pickled by name
                return None
            items = [None if part is None else list(part) for part in reduction[3:5]]
        except Exception as error:
            raise pickle.PicklingError(str(error)) from error
        return self._copied((*reduction[:3], *items, *reduction[5:]), held)

    def _copied(self, value: Any, held: list[Any]) -> Any:
        kind = type(value)
        if kind in SCALARS:
            return value
        if kind is pickle.PickleBuffer:
            return bytes(value.raw()) if value.raw().readonly else bytearray(value.raw())
        if kind not in CONTAINERS:
            held.append(value)
            return value
        if kind is tuple:
            return tuple([self._copied(item, held) for item in value])
        if id(value) in self._containers:
            return self._containers[id(value)][1]
        copy = value.copy()
        self._containers[id(value)] = value, copy
        if kind is list and not SCALARS.issuperset(map(type, copy)):
            copy[:] = [self._copied(item, held) for item in copy]
        elif kind is dict:
            copy.update({key: self._copied(item, held) for key, item in copy.items()})
        if kind in (dict, set, frozenset):
            held.extend(copy)
        return copy

    def restored(self, value: Any) -> Any:
        """Return `value` with copies of the recorded objects, as a worker would receive it."""
        copier, self._copier = self._copier or _Copier(self.reductions), None
        try:
            copy = copier.copy(value)
        except Exception as error:  # the copier is dropped, because it has incomplete objects
            raise pickle.UnpicklingError(str(error)) from error
        self._copier = copier
        return copy

    @contextlib.contextmanager
    def applied(self) -> Iterator[None]:
        """Let the pickles and translations of this thread use the recorded state."""
        with scoped.variable(pickling.recording, self):
            yield
