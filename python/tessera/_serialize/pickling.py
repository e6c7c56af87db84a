# SPDX-License-Identifier: Apache-2.0
"""Python objects as bytes, for clusters whose owner allows code to travel.

A pickle contains bytecode, so it starts with a line that names the version of Python. That line
also says whether the sender serves Dask's module names, which the receiver then needs too.

Large buffers, such as the elements of NumPy arrays, may follow the pickle instead of being copied
into it. A table of their sizes then stands between the line and the pickle.
"""

from __future__ import annotations

import contextlib
import contextvars
import functools
import io
import json
import marshal
import operator
import os
import struct
import sys
import types
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._runtime import clock
from tessera._serialize import dask_serializers, memory_stores, secrets
from tessera._util import hooks, mode
from tessera._util.libraries import package_of

if TYPE_CHECKING:
    from tessera._distributed.cluster.base import Cluster
    from tessera._serialize.recording import Recording  # noqa: F401

VERSION = f"{sys.implementation.name} {sys.version_info.major}.{sys.version_info.minor}"
HEADER_BYTES_MAX = 64
TABLE_MARK = b"T"  # which no pickle starts with
ALIGNMENT = 64  # of the buffers that follow a pickle
STDERR_VARIABLE = "_TESSERA_STDERR"  # names a descriptor that the client has passed on
ANSWER_SECONDS = 1.0  # for which the scheduler's answer about its workers is used

Reductions = dict[int, tuple[Any, tuple[Any, ...]]]  # objects with their reductions, by their ids

# While a compute runs in the background, this has the state of its functions at its start.
recording = contextvars.ContextVar["Recording | None"]("tessera_recording", default=None)


@dataclass
class Rule:
    """What a client knows about pickles on its cluster."""

    is_open: bool | None = None  # None: it depends on the workers
    modules: tuple[str, ...] = ()  # which the workers are known to have loaded
    timeout: float = 10.0  # for the first worker to join
    is_local: bool = False  # the workers can read the vault of this process
    has_journal: bool | None = None  # None: the scheduler has not been asked
    last_answer: bool = False
    asked_at: float = -ANSWER_SECONDS


_rules: dict[_core.Session, Rule] = {}


def set_rule(
    session: _core.Session, allow_pickle: bool | None, cluster: Cluster | None, timeout: float
) -> None:
    """Record the arguments of the client that has `session`."""
    for closed in [old for old in _rules if old.closed]:
        del _rules[closed]
    is_open = None if cluster is None else cluster.allows_pickle
    if (
        is_open
        and cluster is not None
        and not (cluster.worker_count or cluster._queued_worker_bytes)
    ):
        is_open = None  # others may join it
    modules = () if cluster is None else tuple(cluster.python_modules)
    _rules[session] = Rule(False if allow_pickle is False else is_open, modules, timeout)
    _rules[session].is_local = cluster is not None and cluster._is_local


def rule_of(session: _core.Session) -> Rule:
    return _rules.setdefault(session, Rule())


def is_open(session: _core.Session, ask: Callable[[], str] | None = None) -> bool:
    """Whether pickles may be sent to the cluster of `session`.

    A compute passes `ask`, which returns the cluster's status. It is never refused on the strength
    of an earlier answer, because a worker may have joined since.
    """
    rule = rule_of(session)
    if rule.is_open is not None:
        return rule.is_open
    if ask and not rule.last_answer:
        rule.asked_at = -ANSWER_SECONDS
    start = clock.now()
    while start - rule.asked_at >= ANSWER_SECONDS:
        status = json.loads(ask() if ask else _core.cluster(session))
        workers, rule.has_journal = status.get("workers"), status.get("has_journal", False)
        if workers == [] and clock.now() < start + rule.timeout:
            clock.sleep(0.02)
            continue
        rule.last_answer = any(worker["allows_pickle"] for worker in workers or ())
        rule.asked_at = clock.now()
    return rule.last_answer


def _may_be_journaled() -> bool:
    """Whether this process may send pickles to a scheduler that keeps a journal."""
    rules = {x: rule for x, rule in list(_rules.items()) if rule.is_open is None and not x.closed}
    for session, rule in rules.items():
        if rule.has_journal is None:
            with contextlib.suppress(RuntimeError):  # a compute of another session is pickling
                rule.has_journal = json.loads(_core.cluster(session)).get("has_journal", False)
    return any(rule.has_journal for rule in rules.values())


def is_allowed() -> bool:
    """Whether this process belongs to a worker that was started with --allow-pickle."""
    return os.environ.get("TESSERA_ALLOW_PICKLE") == "1"


def print_with_the_client() -> None:
    """In a worker of a local cluster, send Python's standard error to the client's.

    The worker's own log stays in its file.
    """
    with contextlib.suppress(KeyError, OSError):
        descriptor = int(os.environ[STDERR_VARIABLE])
        sys.stderr = os.fdopen(descriptor, "w", 1, errors="backslashreplace", closefd=False)


def header() -> bytes:
    """The line that precedes a pickle."""
    suffix = ",dask" if mode.is_dask else ""
    return f"{VERSION}{suffix}\n".encode()


def after_header(data: bytes | memoryview) -> memoryview:
    """Check the header of `data`, and return the rest."""
    line = bytes(data[:HEADER_BYTES_MAX]).partition(b"\n")[0]
    version, _, serves_dask = line.decode(errors="replace").partition(",")
    if version != VERSION:
        raise RuntimeError(
            f"a pickle from {version} cannot be loaded by {VERSION} ({sys.executable}); clients and "
            "workers need the same version of Python, which TESSERA_PYTHON selects for a worker"
        )
    if serves_dask and "dask" not in sys.modules:
        hooks.enter_dask_mode()
    return memoryview(data)[len(line) + 1 :]


def _wrapper_of(ufunc: Any) -> Any:
    """Numba's object for a ufunc that it has compiled, or None. Only that object can be pickled."""
    if hasattr(ufunc, "__module__"):
        return None
    scopes = (getattr(module, "__dict__", {}) for module in list(sys.modules.values()))
    named = (scope.get(ufunc.__name__) for scope in scopes)
    return next((one for one in named if getattr(one, "ufunc", None) is ufunc), None)


def _reduced_code(code: types.CodeType) -> tuple[Any, ...]:
    """Later formats of marshal depend on reference counts, but format 2 lacks constant slices."""
    if code.co_consts:
        with_constants = operator.methodcaller("replace", co_consts=code.co_consts)
        return operator.call, (with_constants, code.replace(co_consts=()))
    return marshal.loads, (marshal.dumps(code, 2),)


def replayed(reduction: tuple[Any, ...]) -> tuple[Any, ...]:
    """Return a recorded reduction in the form that pickle takes, with iterators over its items."""
    items = (None if part is None else iter(part) for part in reduction[3:5])
    return *reduction[:3], *items, *reduction[5:]


def _reduced_instance(value: Any, protocol: int) -> Any:
    """Return the object's own reduction, or else that of a serializer of distributed."""
    is_registered = dask_serializers.is_registered_by_program(type(value))
    if is_registered and (reduced := dask_serializers.reduced(value)) is not None:
        return reduced
    try:
        return value.__reduce_ex__(protocol)
    except Exception:
        # distributed has no serializers for the locks, sockets and files of the standard library.
        is_standard = package_of(type(value)) in sys.stdlib_module_names
        if is_standard or (reduced := dask_serializers.reduced(value)) is None:
            raise
        return reduced


@functools.cache
def pickler_class() -> Any:
    """Return the base of our picklers. cloudpickle is imported when it is first needed."""
    import cloudpickle

    from tessera._serialize import definitions

    class Pickler(cloudpickle.Pickler):  # type: ignore[misc]
        def reducer_override(self, value: Any) -> Any:
            if type(value) is types.CodeType:  # cloudpickle would drop the name of its file
                return _reduced_code(value)
            if type(value).__name__ == "ufunc" and (wrapper := _wrapper_of(value)) is not None:
                return getattr, (wrapper, "ufunc")
            if (with_contents := memory_stores.reduced(value)) is not None:
                return with_contents
            if secrets.has_keys(value) and _may_be_journaled():
                return secrets.reduced_without_keys(value)
            if (recorded := recording.get()) is not None and id(value) in recorded.reductions:
                return replayed(recorded.reductions[id(value)][1])
            if type(value) is types.FunctionType:
                return definitions.reduced_function(value, super().reducer_override)
            if type(value) is functools.partialmethod:
                return definitions.reduced_partial_method(value)
            if issubclass(type(value), type):
                return super().reducer_override(value)
            if (reduce := self.dispatch_table.get(type(value))) is not None:
                return reduce(value)
            made = _reduced_instance(value, self.proto)
            return definitions.reduced_named(value, made) if isinstance(made, str) else made

    return Pickler


def dumps(value: Any) -> bytes:
    """Pickle `value`. Lambdas, closures and what the main program defines are pickled by value."""
    file = io.BytesIO()
    file.write(header())
    pickler_class()(file, 5).dump(value)
    return file.getvalue()


def with_buffers(data: bytes, buffers: Sequence[memoryview]) -> list[bytes | memoryview]:
    """Return the pieces that, put end to end, hold a pickle and its out-of-band buffers."""
    line, _, body = data.partition(b"\n")
    sizes = [len(body), *map(len, buffers)]
    table = TABLE_MARK + struct.pack(f"<{len(sizes) + 1}Q", len(sizes), *sizes)
    head = line + b"\n" + table
    pieces: list[bytes | memoryview] = [
        b"".join((head, body, bytes(-(len(head) + len(body)) % ALIGNMENT)))
    ]
    for buffer in buffers:
        pieces += [buffer, bytes(-len(buffer) % ALIGNMENT)]
    return [piece for piece in pieces[:-1] if piece]


def _split(data: bytes | memoryview) -> list[memoryview]:
    """Return the pickle in `data`, and the buffers that follow it."""
    rest, whole = after_header(data), memoryview(data)
    if rest[:1] != TABLE_MARK:
        return [rest]
    (count,) = struct.unpack_from("<Q", rest, 1)
    start, pieces = len(whole) - len(rest) + 9 + 8 * count, []
    for size in struct.unpack_from(f"<{count}Q", rest, 9):
        pieces.append(whole[start : start + size])
        start += size + -(start + size) % ALIGNMENT
    return pieces


def loads(data: bytes | memoryview, *, is_own: bool = False, apart: Sequence[Any] = ()) -> Any:
    """Return the value that dumps() was given. This runs whatever code `data` contains.

    If nothing else uses `data`, pass `is_own`: large arrays then keep their elements there.
    `apart` has the buffers of a pickle that with_buffers() has not joined to them.
    """
    from tessera._serialize.unpickler import Unpickler

    body, *buffers = _split(data)
    return Unpickler(body, apart or (buffers if is_own else map(bytearray, buffers))).load()
