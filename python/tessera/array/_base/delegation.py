# SPDX-License-Identifier: Apache-2.0
"""Passes calls that Tessera refuses to the functions of the installed Dask.

Those build task graphs from our arrays, and Tessera runs the graphs like any others.
"""

import contextvars
from collections.abc import Callable
from typing import Any

from tessera import _core
from tessera._runtime.errors import SizeError, UndeclaredError
from tessera._util import hooks, policy, scoped
from tessera._util.nested import leaves
from tessera.array._base.catalog import traits_of
from tessera.array._base.chunks import at_least

REFUSALS = (TypeError, ValueError, IndexError, NotImplementedError)

_delegated = contextvars.ContextVar[tuple[str, ...]]("delegated", default=())


def is_delegated(name: str) -> bool:
    """Whether Dask's function of this name is running. Its ufuncs, for example, call ours."""
    return name in _delegated.get()


def function_of_dask(name: str, args: Any, options: dict[str, Any]) -> Any:
    """Return Dask's function if it may be used and takes these arguments, or else None."""
    may_delegate = policy.falls_back_to_dask and not is_delegated(name)
    return hooks.function_of_dask(name, args, options) if may_delegate else None


def _without_short_chunks(name: str, args: Any, options: dict[str, Any]) -> Any:
    """Return the arguments, with chunks that Dask's function can take."""
    least_chunks = traits_of(name).least_chunks
    if least_chunks is None or not args or not isinstance(args[0], _core.Array):
        return args
    x: Any = args[0]
    if not x._is_counted or x.size == 0:
        return args
    wanted = least_chunks(*args, **options).items()
    merged = {a: at_least(x.chunks[a], n) for a, n in wanted if min(x.chunks[a]) < n <= x.shape[a]}
    return (x.rechunk(merged), *args[1:]) if merged else args


def delegate(name: str, function: Callable[..., Any], args: Any, options: dict[str, Any]) -> Any:
    """Call Dask's `function` in place of ours."""
    with scoped.variable(_delegated, (*_delegated.get(), name)):
        return function(*_without_short_chunks(name, args, options), **options)


def _has_empty_array(value: Any) -> bool:
    return any(x._is_counted and x.size == 0 for x in leaves(value, _core.Array))


def _hides_error(refusal: Exception, args: Any, made: Any) -> bool:
    """Dask leaves a length of zero for its tasks to refuse, but those of an empty array never run."""
    is_emptied = _has_empty_array(made) and not _has_empty_array(args)
    return isinstance(refusal, ValueError) and is_emptied and bool(leaves(args, _core.Array))


def after_refusal(refusal: Exception, name: str, args: Any, options: dict[str, Any]) -> Any:
    """Return Dask's result for a refused call, or NotImplemented if the refusal stands."""
    if not traits_of(name).falls_back or isinstance(refusal, (SizeError, UndeclaredError)):
        return NotImplemented
    if _core.is_called_back():  # a translation needs expressions
        return NotImplemented
    if name in ("asarray", "asanyarray") and options.get("copy") is False:  # Dask would copy
        return NotImplemented
    if (function := function_of_dask(name, args, options)) is None:
        return NotImplemented
    try:
        made = delegate(name, function, args, options)
    except Exception as error:
        error.__context__ = None  # it is the refusal, and the two must not form a cycle
        refusal.__context__ = refusal.__context__ or error.with_traceback(None)
        return NotImplemented
    return NotImplemented if _hides_error(refusal, args, made) else made


def left_to_dask(name: str, args: Any, options: dict[str, Any]) -> Any:
    """Return Dask's result for a call that Tessera could serve too, or else NotImplemented."""
    return after_refusal(TypeError(f"{name}: this call is left to Dask"), name, args, options)
