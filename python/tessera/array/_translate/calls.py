# SPDX-License-Identifier: Apache-2.0
"""Finds the call of the user's function inside a kernel."""

from __future__ import annotations

import contextlib
import pickle
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import ArrayReference
from tessera._serialize.pickling import recording
from tessera.array._functions.ufunc_calls import run_ufunc
from tessera.array._functions.watched import _run_watched
from tessera.array._ops.apply.blockwise import _run_blockwise, _with_own_axes
from tessera.array._ops.apply.gufunc import _run_gufunc
from tessera.array._ops.apply.map_blocks import _run_blocks, _run_checking_ndim
from tessera.array._translate.declined import Declined, require

if TYPE_CHECKING:
    from tessera.array._translate.environment import Environment

BLOCK = object()  # the first item of a pair that stands for the chunk with the pair's number


class UserCall(NamedTuple):
    """What a kernel calls, and what it does to the chunks before and to the result afterwards."""

    function: Any
    args: tuple[Any, ...]
    keywords: dict[str, Any]
    chunk_keywords: tuple[str, ...]  # the keywords that describe the chunk
    axes: Any  # for each input, the axes of the loop that are its own; or None
    borders: Any  # for each input, where it is divided into lists of chunks
    ndim: int | None  # that the result must have


class LabelledCall(Protocol):
    """The call of a function that receives other objects than arrays, and how to translate it."""

    def reads(self) -> Any:
        """Return the values that a translation depends on, apart from those that have guards."""

    def results(
        self, arrays: Sequence[Any], declared: Sequence[Any], environment: Environment
    ) -> Any:
        """Return expressions of the kernel's inputs with the declared dtypes and chunks."""


# The kernels that call a user's function. A LabelledCall is made from the kernel's arguments.
CALLERS: dict[Any, Callable[..., LabelledCall] | None] = dict.fromkeys(
    [_run_blocks, _run_blockwise, _run_gufunc, run_ufunc]
)


def calls_user(kernel: Any) -> bool:
    """Whether a kernel calls a function that was passed to `map_blocks` or the like."""
    while type(kernel) is partial and kernel.func not in CALLERS and kernel.args:
        kernel = kernel.args[0]
    return type(kernel) is partial and kernel.func in CALLERS


def _plain(value: Any, loans: contextlib.ExitStack) -> Any:
    """Return an argument as the function would receive it now."""
    kind = type(value)
    if kind is Captured:
        return value.snapshot if recording.get() else loans.enter_context(value.lent())
    if kind is ArrayReference:
        return BLOCK, value.number
    if kind is dict:
        return {key: _plain(item, loans) for key, item in value.items()}
    return kind(_plain(item, loans) for item in value) if kind in (list, tuple) else value


def _as_started(value: Any) -> Any:
    """In the background, return a copy that has the state from the start of the compute."""
    if (recorded := recording.get()) is None:
        return value
    try:
        return recorded.restored(value)
    except pickle.UnpicklingError as error:
        raise Declined(f"holds an object that cannot be copied ({error})") from error


@contextlib.contextmanager
def user_call(kernel: Any) -> Iterator[UserCall | LabelledCall]:
    """Provide the call inside a kernel for which `calls_user` is true, or decline."""
    axes = ndim = None
    while kernel.func not in CALLERS:
        wrapper, (kernel, detail, *_) = kernel.func, kernel.args
        if wrapper is _run_watched:
            kinds = {"f" if one is None else one.kind for one in (detail.inputs if detail else ())}
            require(kinds <= set("fc"), "receives chunks whose declared dtype was corrected")
        else:
            is_plain = wrapper in (_with_own_axes, _run_checking_ndim)
            require(is_plain, "receives or returns masked arrays, times or strings")
            axes, ndim = (detail, ndim) if wrapper is _with_own_axes else (axes, detail)
    if (labelled := CALLERS[kernel.func]) is not None:
        yield labelled(*_as_started(kernel).args)
        return
    calls, *details = kernel.args
    require(len(calls) == 1, "has a delayed argument")
    chunk_keywords = tuple(details[0]) if kernel.func is _run_blocks else ()
    borders = details[0] if kernel.func is _run_blockwise else {}
    with contextlib.ExitStack() as loans:
        function, args, keywords = _as_started(_plain(calls[0], loans))
        yield UserCall(function, args, keywords, chunk_keywords, axes, borders, ndim)
