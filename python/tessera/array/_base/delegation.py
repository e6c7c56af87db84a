# SPDX-License-Identifier: Apache-2.0
"""Passes calls that Tessera declines to the functions of the installed Dask.

Those build task graphs from our arrays, and Tessera runs the graphs like any others.
"""

import contextvars
import inspect
from collections.abc import Callable
from typing import Any

from tessera import _core
from tessera._runtime.errors import DeclinedError
from tessera._util import hooks, policy, scoped
from tessera.array._base.catalog import traits_of
from tessera.array._base.chunks import at_least

REFUSALS = (TypeError, ValueError, IndexError, NotImplementedError)
FAN_IN_MAX = 2**16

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
    if type(fan_in := options.get("split_every")) is int:  # Dask makes a tuple of that length
        options = options | {"split_every": min(fan_in, FAN_IN_MAX)}
    with scoped.variable(_delegated, (*_delegated.get(), name)):
        return function(*_without_short_chunks(name, args, options), **options)


def is_declined(
    refusal: Exception, function: Callable[..., Any], args: Any, options: dict[str, Any]
) -> bool:
    """Whether our `function` lacks something for a call, such as a parameter of Dask's or NumPy's."""
    if type(refusal) is TypeError:
        try:
            inspect.signature(function).bind(*args, **options)
        except TypeError:
            return True
    return isinstance(refusal, DeclinedError)


def left_to_dask(
    name: str, args: Any, options: dict[str, Any], refusal: Exception | None = None
) -> Any:
    """Return Dask's result for a call, or NotImplemented if Tessera keeps it or its `refusal`."""
    if not traits_of(name).falls_back or _core.is_called_back():  # a translation needs expressions
        return NotImplemented
    if name in ("asarray", "asanyarray") and options.get("copy") is False:  # Dask would copy
        return NotImplemented
    if (function := function_of_dask(name, args, options)) is None:
        return NotImplemented
    try:
        return delegate(name, function, args, options)
    except Exception as error:
        if refusal is not None:
            error.__context__ = None  # it is the refusal, and the two must not form a cycle
            refusal.__context__ = refusal.__context__ or error.with_traceback(None)
        return NotImplemented
