# SPDX-License-Identifier: Apache-2.0
"""The point at which a call of a public function or method goes to the engine, or elsewhere.

`enter` is the public entry. Only there does a call follow Dask's conventions, or pass to
Dask. `dispatch` then chooses an implementation from the arguments and the operation's record. If an
argument is masked or needs a grid of Python tasks, the call goes to array/_grid/rules.py. If one has
an unknown size, the call may be recorded. The result gets its chunks from
array/_chunking. Other operations call `dispatch` through `internal.py`.
"""

import contextlib
import functools
import re
from collections.abc import Callable, Iterator
from functools import partial
from types import FunctionType
from typing import Any, cast

from tessera import _core
from tessera._graph.collections import Masked, arrays_of
from tessera._graph.layout.parts import follows_dask
from tessera._runtime import stored
from tessera._runtime.dry_run import ComputeNeeded, dry_run
from tessera._runtime.errors import UndeclaredError
from tessera._util import error_secrets, hooks
from tessera._util.nested import leaves, mapped
from tessera.array._base import errstate, shortcuts
from tessera.array._base.adapt import CORRECTABLE, MASKS, UNSIZED, need_of
from tessera.array._base.catalog import traits_of
from tessera.array._base.delegation import REFUSALS, is_declined, left_to_dask
from tessera.array._base.mask_flags import CLEAR, clearness
from tessera.array._base.traits import Kind, Loss, Masks, Replay
from tessera.array._chunking.calls import Call, apply_rule
from tessera.array._chunking.table import rule_of
from tessera.array._classes.float_errors import obeyed
from tessera.array._classes.frames import apply_to_frames
from tessera.array._classes.mask_loss import with_loss_of_masks
from tessera.array._classes.rehearsal import check_limits
from tessera.array._classes.short_floats import has_short_integers, with_short_floats
from tessera.array._functions import recorded
from tessera.array._functions.whole_calls import replayable_call
from tessera.array._ops.sort.producers import RULES

_adapted: dict[Callable[..., Any], Callable[..., Any]] = {}
_FIRST_PARAMETER = re.compile(r"(Parameters\n *-+\n)( *)(\w+) : .*\n(?:\2 .*\n)*")
_NO_PARAMETERS = re.compile(r" *Parameters\n *-+\n *\n")


def _dispatched(name: str, function: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    """Replay a public call. A function may have returned masks that it had not declared."""
    return dispatch(name, function, args, options)


def _counting_finds_other_chunks(arrays: list[Any]) -> bool:
    """Count the arrays that come from functions. They may turn out to be masked, or to be grids."""
    unsized = [x for x in arrays if x._origin is not None and not x._is_counted]
    return need_of([x.compute_chunk_sizes() for x in unsized]) >= MASKS


def _apply_unsized(
    name: str, function: Callable[..., Any], args: Any, options: dict[str, Any]
) -> Any:
    """Call the public function `name`, or record the call if it would compute a size."""
    call, plain_name = partial(function, *args, **options), name.removeprefix("Array.")
    if not recorded.may_record(name, args, options):
        return call()
    if not recorded.must_wait(plain_name, args, options):
        with contextlib.suppress(ComputeNeeded):
            return dry_run(call)
    if recorded.count_in_loop([*args, *options.values()]):
        return dispatch(name, function, args, options)
    with contextlib.suppress(ComputeNeeded):
        replay = partial(_dispatched, name, function)
        return recorded.recorded(plain_name, RULES.get(name, function), replay, args, options)
    try:
        return recorded._with_sizes_computed(call)
    except UndeclaredError, TypeError:
        if not _counting_finds_other_chunks(leaves((args, options), _core.Array)):
            raise
    return dispatch(name, function, args, options)


class _Slot:
    """Stands for a masked argument, whose arrays are the `number`-th list of a call."""

    def __init__(self, x: Any, number: int) -> None:
        self.details, self.number = _details(x), number


def _details(x: Any) -> tuple[Any, int]:
    """Return what a masked array has besides its arrays."""
    return x._fill, x._was_clear


def _on_parts(name: str, function: Callable[..., Any], parts: Any, args: Any, options: Any) -> Any:
    """Make the call. Returns the arrays and the details of a masked result, or the result and None."""

    def joined(x: Any) -> Any:
        return hooks.masked_of_parts(parts[x.number], *x.details) if type(x) is _Slot else x

    made = dispatch(name, function, *mapped(joined, (args, options)))
    return (arrays_of(made), _details(made)) if isinstance(made, Masked) else (made, None)


def _apply_to_masked(
    name: str,
    function: Callable[..., Any],
    args: Any,
    options: dict[str, Any],
    call: Callable[[], Any],
) -> Any:
    """The same for `call`, which has masked arguments. It is recorded as one call on their parts.

    Otherwise it would count the elements and the mask in separate computes, which may see different
    results of a function.
    """
    is_in_place = traits_of(name).kind is Kind.ASSIGNMENT or "out" in options
    if is_in_place or not recorded.may_record(name, args, options):
        return call()
    with contextlib.suppress(ComputeNeeded):
        return dry_run(call)
    parts: list[Any] = []

    def split(x: Any) -> Any:
        if not isinstance(x, Masked):
            return x
        parts.append(list(arrays_of(x)))
        return _Slot(x, len(parts) - 1)

    with contextlib.suppress(ComputeNeeded):
        given, run = mapped(split, (args, options)), partial(_on_parts, name, function)
        made, details = recorded.recorded("masked", run, run, (parts, *given), {})
        return made if details is None else hooks.masked_of_parts(made, *details)
    return call()


def _by_need(name: str, function: Callable[..., Any], args: Any, options: dict[str, Any]) -> Any:
    need = need_of((*args, *options.values()) if options else args)
    if need >= MASKS:
        call = partial(hooks.apply_rules, name, function, args, options)
        if need == MASKS and not all(x._is_counted for x in leaves((args, options), _core.Array)):
            return _apply_to_masked(name, function, args, options, call)
        return call()
    traits = traits_of(name)
    if need == UNSIZED or traits.kind is Kind.SELECTION:
        return _apply_unsized(name, function, args, options)
    if need == CORRECTABLE and traits.replay is Replay.CALL:
        return replayable_call(name, function, partial(_entered, name, function), args, options)
    return function(*args, **options)


def _shows_masked_chunks(name: str, function: Callable[..., Any], args: Any, options: Any) -> bool:
    """Whether masked chunks reach Dask's function or a user's, whose result may depend on them."""
    traits = traits_of(name)
    is_open = traits.masks is Masks.NONE or traits.kind is Kind.FUNCTION
    if not (is_open or traits.masks_if) or need_of((*args, *options.values())) != MASKS:
        return False
    has_rule = not is_open and traits.takes_masks(Call(function, args, options))
    return not has_rule and (traits.heeds_clear_masks or clearness(args, options) != CLEAR)


def dispatch(name: str, function: Callable[..., Any], args: Any, options: dict[str, Any]) -> Any:
    """Call the operation `name`, whose implementation for expressions is `function`."""
    rule = rule_of(name, function, args, options) if follows_dask() else None
    if rule is not None and not _shows_masked_chunks(name, function, args, options):
        return apply_rule(rule, Call(function, args, options), partial(_by_need, name, function))
    return _by_need(name, function, args, options)


def _here_or_by_dask(
    name: str, function: Callable[..., Any], args: Any, options: dict[str, Any]
) -> Any:
    try:
        return dispatch(name, function, args, options)
    except REFUSALS as refusal:
        if not is_declined(refusal, function, args, options):
            raise
        check_limits(name, function, args, options)
        if (made := left_to_dask(name, args, options, refusal)) is NotImplemented:
            raise
    return made


def enter(name: str, function: Callable[..., Any], args: Any, options: dict[str, Any]) -> Any:
    """Like `dispatch`, but for a call from a program, which follows the conventions of Dask."""
    traits = traits_of(name)
    if traits.takes_frames and (made := apply_to_frames(name, args, options)) is not NotImplemented:
        return made
    if traits.short_floats and options.get("dtype") is None and has_short_integers(args):
        args = with_short_floats(traits.short_floats, args)
    is_special = (
        traits.leaves_to_dask and args and traits.leaves_to_dask(Call(function, args, options))
    )
    if is_special or need_of(args) >= MASKS:
        check_limits(name, function, args, options)
    if is_special and (made := left_to_dask(name, args, options)) is not NotImplemented:
        return made
    if traits.loses_masks is Loss.NEVER:
        return _here_or_by_dask(name, function, args, options)
    return with_loss_of_masks(name, partial(_here_or_by_dask, name, function), args, options)


def _entered(name: str, function: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    return enter(name, function, args, options)


def dispatching(name: str, function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that passes its calls to `enter`, and knows Dask's parameter names."""
    traits = traits_of(name)
    names, joins = traits.dask_names, traits.kind is Kind.JOIN

    @functools.wraps(function)
    def call(*args: Any, **options: Any) -> Any:
        if (
            name in shortcuts.BY_NAME
            and not (traits.short_floats and has_short_integers(args))
            and (made := shortcuts.BY_NAME[name](*args, **options)) is not None
        ):
            return made
        while len(args) < len(names) and names[len(args)] in options:
            args = (*args, options.pop(names[len(args)]))
        if joins and args and isinstance(args[0], Iterator):
            args = (list(args[0]), *args[1:])
        try:
            if errstate.changed() is not None:
                return obeyed(name, partial(enter, name, function), args, options)
            return enter(name, function, args, options)
        except Exception as error:
            error_secrets.hide_in(error)
            raise

    return function if traits.kind is Kind.CONTROL else call


def adapt(namespace: dict[str, Any]) -> None:
    """Replace the public functions of a module. Two names of one function stay so."""
    module = namespace["__name__"]
    prefix = f"{module}.".removeprefix("tessera.array.")
    for name, function in list(namespace.items()):
        if type(function) is FunctionType and name == function.__name__ and name[0] != "_":
            is_listed = not prefix or name in namespace.get("__all__", ())
            is_operation = is_listed or function.__module__ == module
            is_control = traits_of(prefix + name).kind is Kind.CONTROL
            if is_operation and function not in _adapted and not is_control:
                _adapted[function] = dispatching(prefix + name, function)
                _adapted[function].__module__ = module  # so that a pickle holds its name
    for name, function in list(namespace.items()):
        if type(function) is FunctionType and function in _adapted:
            namespace[name] = _adapted[function]


def _for_method(docstring: str, first: str) -> str:
    """Remove the entry of the parameter `first`, which is the array itself in a method."""
    found = _FIRST_PARAMETER.search(docstring)
    if found is None or found[3] != first:
        return docstring
    return _NO_PARAMETERS.sub("", docstring[: found.end(1)] + docstring[found.end() :], 1)


def method[Function: Callable[..., Any]](function: Function, name: str | None = None) -> Function:
    """Return a function that takes an array first as a method of Array, with its own docstring."""
    code = function.__code__
    made = FunctionType(
        code, function.__globals__, name, function.__defaults__, function.__closure__
    )
    made.__kwdefaults__, made.__annotate__ = function.__kwdefaults__, function.__annotate__
    made.__name__ = name or function.__name__
    made.__module__, made.__qualname__ = "tessera.array", f"Array.{made.__name__}"
    made.__doc__ = _for_method(function.__doc__ or "", code.co_varnames[0])
    is_public = function.__name__[0] != "_" and not function.__module__.endswith(".methods")
    return cast(Function, dispatching(function.__name__ if is_public else made.__qualname__, made))


# Users may have pickled a public function with its code, which names what was here then.
globals()["__getattr__"] = partial(stored.attribute, __name__)
