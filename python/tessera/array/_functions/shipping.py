# SPDX-License-Identifier: Apache-2.0
"""Functions on chunks as pickles, for workers that allow them.

A plan holds a small pickle for each call. Large functions and arguments are separate parts, named
by the hash of their content and identity. A part is an input of the tasks that need it, so a worker
fetches it once in a compute, however many calls share it.
"""

import hashlib
import io
import pickle
import threading
import time
import types
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, NoReturn

import numpy as np

from tessera import _core
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Calls, Stored
from tessera._runtime import read_logs, settings
from tessera._serialize import pickling, registry
from tessera._serialize.identity import serial_of, unique_key
from tessera._serialize.secrets import for_cluster
from tessera._serialize.unpickler import Unpickler
from tessera._util.thresholds import threshold
from tessera.array._base.encoded import stored

PART_BYTES_MIN = threshold(2**12)  # of a function or an argument
INLINE_BYTES_MAX = threshold(2**16)  # of the rest
SENT_BYTES_MAX = 2**28  # of the memory that an array reads, if a function refers to it
LINGER_BYTES_MIN, LINGER_SECONDS = 2**20, 2.0  # for parts that are slow to unpickle

CANDIDATES = (types.FunctionType, np.ndarray, bytes, Captured, Stored)


class _Outside:
    """Stands for an array that cannot be sent. The function may need only its shape, or nothing."""

    def __init__(self, shape: Any, dtype: Any, reason: str = "it was not sent") -> None:
        self.shape, self.dtype, self.ndim = shape, dtype, len(shape or ())
        self._reason = reason

    def _refuse(self, *unused: Any, **keywords: Any) -> NoReturn:
        raise RuntimeError(
            "a function on chunks cannot use this array, which was created outside it, on a worker: "
            f"{self._reason}; pass the array as an argument, or store it"
        )

    __array__ = __array_function__ = __array_ufunc__ = __getitem__ = __getattr__ = _refuse


def _reduced_array(x: Any) -> tuple[Any, ...]:
    """Pickle an array that a function refers to, with its sources in memory."""
    try:
        if x._backing is None:
            size = sum(one.nbytes for one, _ in _core.write_expression(stored(x))[1])
            if size > SENT_BYTES_MAX:
                raise ValueError(
                    f"it reads {size} bytes in memory, and the limit is {SENT_BYTES_MAX}"
                )
        return pickling.loads, (pickling.dumps(x),)
    except Exception as error:
        return _Outside, (x.shape if x._is_counted else None, x.dtype, str(error))


class _Pickler(pickling.pickler_class()):  # type: ignore[misc]
    """Writes references for the functions of loaded modules, and for what `as_part` accepts."""

    def __init__(self, modules: set[str], as_part: Callable[[Any], Any] | None = None) -> None:
        self._file = io.BytesIO()
        super().__init__(self._file, pickle.HIGHEST_PROTOCOL)
        self._modules, self._as_part = modules, as_part

    def persistent_id(self, value: Any) -> Any:
        kind = type(value)
        is_loaded = kind is types.FunctionType and _is_in(self._modules, value)
        if is_loaded and (name := registry.name_of(value)):
            return name, None if value.__module__ == "__main__" else value.__module__
        return self._as_part(value) if self._as_part and kind in CANDIDATES else None

    def reducer_override(self, value: Any) -> Any:
        if type(value) is Calls:  # without the state of a compute
            return list, (value.for_workers(),)
        if isinstance(value, _core.Array):
            return _reduced_array(value)
        return super().reducer_override(value)

    def dumps(self, value: Any) -> bytes:
        with for_cluster():
            self.dump(value)
        return self._file.getvalue()


class _Probe(_Pickler):
    """Leaves out arrays, which can always be pickled."""

    def persistent_id(self, value: Any) -> Any:
        is_array = type(value) in (np.ndarray, Stored) or isinstance(value, _core.Array)
        return "array" if is_array else None


def can_ship(kernel: Any, session: _core.Session, ask_cluster: Callable[[], str]) -> bool:
    """Whether a compute that is being planned could send a function to its workers."""
    try:
        _Probe(set()).dumps(kernel)
    except Exception:
        return False
    return pickling.is_open(session, ask_cluster)


def _is_in(modules: set[str], function: Any) -> bool:
    """Workers offer only the public functions of a module that they have loaded."""
    is_public = not function.__name__.startswith("_")
    return bool(modules) and is_public and registry.known_as(function.__module__ or "") in modules


def _identity_of(value: Any) -> str:
    """A function may change an object, so equal objects must stay separate on a worker."""
    original = value.original if type(value) is Captured else value
    if type(original) is bytes:
        return ""
    return str(serial_of(original)) if type(original).__weakrefoffset__ else unique_key()


class Packer:
    """Pickles the functions of one compute. The extension calls it while it plans."""

    def __init__(self, session: _core.Session, ask_cluster: Callable[[], str]) -> None:
        allowed = settings.of_clusters("distributed.scheduler.allowed-failures")
        _core.retry_crashes(allowed is not None)  # which the planner reads after packing
        self._is_open = pickling.is_open(session, ask_cluster)
        self._modules = set(map(registry.known_as, pickling.rule_of(session).modules))
        self._digests: dict[int, tuple[Any, bytes | None]] = {}  # by id, with the object
        self._parts: dict[bytes, Any] = {}  # bytes, or arrays of bytes

    def _added(self, part: bytes, identity: str = "") -> bytes:
        digest = hashlib.sha256(hashlib.sha256(part).digest() + identity.encode()).digest()
        self._parts.setdefault(digest, part)
        return digest

    def _digest_of(self, value: Any) -> bytes | None:
        """The name of `value` as a part, or None if it is too small for one."""
        if type(value) is Stored:
            digest = hashlib.sha256(str(value.token).encode()).digest()
            self._parts[digest] = value.array
            return digest
        if getattr(value, "nbytes", PART_BYTES_MIN) < PART_BYTES_MIN:
            return None
        key = id(value.snapshot if type(value) is Captured else value)
        if key not in self._digests:
            part = _Pickler(self._modules).dumps(value)
            is_large = len(part) >= PART_BYTES_MIN
            self._digests[key] = value, self._added(part, _identity_of(value)) if is_large else None
        return self._digests[key][1]

    def _pickled(self, kernel: Any, parts_max: int, held: int) -> tuple[bytes, list[bytes]]:
        digests: list[bytes] = []

        def as_part(value: Any) -> int | None:
            digest = self._digest_of(value)
            capacity = parts_max - (1 if type(value) is Stored else 1 + held)
            if digest is not None and digest not in digests and len(digests) < capacity:
                digests.append(digest)
            return digests.index(digest) if digest in digests else None

        main = _Pickler(self._modules, as_part).dumps(kernel)
        if len(main) > INLINE_BYTES_MAX and parts_max > 0:
            return b"", [*digests, self._added(main)]
        return main, digests

    def pack(self, handle: Any, parts_max: int) -> tuple[bytes, tuple[Any, ...]] | None:
        """Return the argument and the parts of a pickled call, or None for a call by name."""
        if not self._is_open or not hasattr(handle, "kernel"):
            for log in read_logs.active.get():
                log.note_doubt("its functions ran on workers that do not allow pickle")
            return None
        try:
            values = [one.value for one in handle.calls.constants.values()]
            held = len({id(value) for value in values if type(value) is Stored})
            main, digests = self._pickled(handle.running.get(None, handle.kernel), parts_max, held)
        except Exception as error:
            raise TypeError(
                f"compute: a function on chunks, one of its arguments or a source of from_array "
                f"cannot be pickled for the workers: {error}. Open files inside the function, or "
                'compute in this process with scheduler="threads"'
            ) from error
        head = pickling.header() + bytes([len(digests)]) + b"".join(digests)
        return head + main, tuple(self._parts[digest] for digest in digests)


class _Unpickler(Unpickler):
    def __init__(self, data: Any, parts: Sequence[Any]) -> None:
        super().__init__(data)
        self._parts = parts

    def persistent_load(self, reference: Any) -> Any:
        if type(reference) is int:
            return self._parts[reference]
        name, module = reference
        if name in registry.FUNCTIONS or module is None:
            return registry.find(name)
        return registry._bare(self.find_class(module, name.rpartition(".")[2]))


def _load(data: Any, parts: Sequence[Any] = ()) -> Any:
    if data[0] != pickle.PROTO[0]:  # the result of a call, which has a header
        return pickling.loads(data)
    return _Unpickler(data, parts).load()


class _Unpickled:
    """The objects that a worker has unpickled, until it rests or has not used them for a while."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._entries: dict[bytes, tuple[Any, float, bool]] = {}  # value, last use, is large
        self._is_timed = False

    def get(self, key: bytes, load: Callable[[], Any], size: int = 0) -> Any:
        with self._lock:
            value = self._entries[key][0] if key in self._entries else load()
            self._entries[key] = value, time.monotonic(), size >= LINGER_BYTES_MIN
            self._start_timer()
            return value

    def _start_timer(self) -> None:
        if self._entries and not self._is_timed:
            self._is_timed = True
            threading.Timer(LINGER_SECONDS, self._expire).start()

    def _expire(self) -> None:
        with self._lock:
            limit = time.monotonic() - LINGER_SECONDS
            self._entries = {key: one for key, one in self._entries.items() if one[1] > limit}
            self._is_timed = False
            self._start_timer()

    def rest(self) -> None:
        """Drop objects so that they close their files. Large parts stay for the next compute."""
        with self._lock:
            self._entries = {key: one for key, one in self._entries.items() if one[2]}


unpickled = _Unpickled()


def part_count(argument: bytes) -> int:
    """How many of the last inputs of a task are parts."""
    return argument[argument.index(b"\n") + 1]


def unpack(argument: bytes, data: Sequence[memoryview]) -> Any:
    """Return the kernel that Packer.pack() was given. Tasks that follow each other share it."""

    def load() -> Any:
        rest = io.BytesIO(pickling.after_header(argument)[1:])
        digests = [rest.read(hashlib.sha256().digest_size) for _ in data]
        main = rest.read()
        parts = [
            unpickled.get(digest, partial(_load, part), len(part))
            for digest, part in zip(digests if main else digests[:-1], data, strict=False)
        ]
        return _load(main or data[-1], parts)

    return unpickled.get(argument, load)
