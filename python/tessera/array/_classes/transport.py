# SPDX-License-Identifier: Apache-2.0
"""Pickles of lazy arrays, by which they reach other processes of the same release.

A pickle holds the expression, the functions on chunks, and the elements of arrays in memory and of
persisted arrays. Nothing else is computed or read for it.
"""

import contextvars
import weakref
import zlib
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.expressions import live_handles
from tessera._graph.plan import elements
from tessera._graph.reuse.premises import premises_of
from tessera._graph.scheduling import Scheduling
from tessera._runtime import sessions
from tessera._serialize import pickling
from tessera._serialize.tokens import private
from tessera._util import scoped
from tessera.array._base.encoded import encoded, stored, with_origin
from tessera.array._functions.known_sizes import CHANGED
from tessera.array._functions.origins import declared_dtypes, refuse_other_dtypes
from tessera.array._ops.convert import from_array

FETCHED_BYTES_MAX = 2**28  # of the arrays that are persisted on a cluster

_pickling = contextvars.ContextVar[tuple[int, ...]]("pickling", default=())  # tokens of functions


def _pickled_kernel(handle: Any) -> bytes:
    if handle.token in _pickling.get():
        raise ValueError(
            "pickle: a function on chunks refers to an array that is made from its results"
        )
    with scoped.variable(_pickling, (*_pickling.get(), handle.token)):
        return pickling.dumps(handle.kernel)


class _Source:
    """A source of an expression. A pickle has it once, however many of its arrays read it."""

    def __init__(self, x: Any, lender: Any) -> None:
        self._array, self._lender = x, lender

    def __reduce__(self) -> tuple[Any, ...]:
        x, lender = self._array, self._lender
        if hasattr(lender, "kernel"):
            details = lender.task_count, lender.is_source, lender.results, lender.retries
            return _function, (_pickled_kernel(lender), *details)
        is_in_memory = lender is not None
        how = Scheduling(sessions.local() if is_in_memory else x.session, is_chosen=is_in_memory)
        return _values, (elements([x], how)[0], x.chunks)


_sources = weakref.WeakValueDictionary[Any, _Source]()  # those of the pickles that are being made


def _function(
    pickled: bytes, task_count: int, is_source: bool, results: Any, retries: int | None = None
) -> tuple[Any, int]:
    from tessera.array._functions.execution import FunctionHandle

    kernel = pickling.loads(pickled)
    handle = FunctionHandle(kernel, task_count, is_source)
    handle.results = results
    handle.annotate(retries)
    return _core.from_buffer(sessions.current(), handle, "uint8", (-1,)), handle.token


def _values(values: Any, chunks: Any) -> tuple[Any, int]:
    return from_array(private(np.asarray(values)), chunks), 0


def _rebuilt(
    packed: bytes, sources: list[Any], dtype: Any, is_fortran: bool, declared: Sequence[Any] = ()
) -> Any:
    """`declared` is empty, or has the dtypes of each function among the sources."""
    made = [one if isinstance(one[0], _core.Array) else one[0](*one[1:]) for one in sources]
    handles = [live_handles[token] for _, token in made if token]
    for handle, dtypes in zip(handles, declared, strict=False):
        if dtypes:
            refuse_other_dtypes(handle, dtypes)
    words = memoryview(zlib.decompress(packed)).cast("q").tolist()
    try:
        raw = _core.routines.expression_read(words, [x for x, _ in made], [tag for _, tag in made])
    except ConnectionError as error:  # which stands for another version
        raise ValueError(f"{error}; pickles of lazy arrays are not for storage") from None
    x = encoded(raw, dtype)
    x._is_fortran = is_fortran
    return x


def _given(x: Any) -> tuple[Any, int]:
    return x, 0


def _with_checks(x: Any) -> Any:
    """Premises stay in this process, so they are confirmed now, or become a part of the expression."""
    for premise in premises_of([x.compute_chunk_sizes()]):
        if not premise.is_certain():
            premise.confirm(Scheduling(x.session))
        for check in premise.lazy_checks():
            x = _core.routines.require(with_origin(x, None), check, CHANGED)
    return x


def reduced(x: Any, by_token: Any = None) -> tuple[Any, ...]:
    """Return what `Array.__reduce_ex__` does.

    Arrays that are persisted on a cluster are fetched, unless `by_token` makes stand-ins for them.
    """
    if x._backing is not None:
        return _core.backed, (type(x), x._backing)
    words, sources = _core.write_expression(_with_checks(stored(x)))
    if sessions.is_local(x.session):
        by_token = None
    fetched = sum(one.nbytes for one, lender in sources if lender is None)
    if fetched > FETCHED_BYTES_MAX and not by_token and not sessions.is_local(x.session):
        raise ValueError(
            f"pickle: the array depends on {fetched} bytes that are persisted on a cluster, but a "
            f"pickle can fetch at most {FETCHED_BYTES_MAX}; pass the array itself to submit() or "
            "store it"
        )

    def part(one: Any, lender: Any) -> Any:
        if by_token and lender is None:
            return _given, by_token(one)
        return _sources.setdefault(one._node, _Source(one, lender))

    parts = [part(*source) for source in sources]
    handles = [lender for _, lender in sources if hasattr(lender, "kernel")]
    declared = declared_dtypes(x, handles)
    return _rebuilt, (zlib.compress(words, 1), parts, x.dtype, x._is_fortran, declared)
