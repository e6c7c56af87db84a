# SPDX-License-Identifier: Apache-2.0
"""Calls that are put off, as dask.delayed. compute() runs them on threads or on the workers."""

from __future__ import annotations

import copy
import operator
import types
from collections.abc import Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Any, overload

import numpy as np

from tessera import _core, config
from tessera._graph.annotations import annotated
from tessera._graph.labels import labelled_key
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred
from tessera._serialize.identity import claim_of, combined_key, unique_key
from tessera._serialize.registry import registered
from tessera._serialize.tokens import key_of
from tessera._util import hooks, imports, policy
from tessera._util.nested import SCALARS, leaves, parts_of
from tessera._util.warnings import warn_unknown

BINARY = ("add", "sub", "mul", "truediv", "floordiv", "mod", "pow", "matmul", "and", "or", "xor")
SHIFTS = ("lshift", "rshift")
OTHERS = ("neg", "pos", "abs", "invert", "lt", "le", "gt", "ge", "eq", "ne", "getitem")
NOTHING = object()
ITERATORS: tuple[type, ...] = (type(iter([])), type(iter(())), type(iter(set())))


@registered
def _itself(value: Any) -> Any:
    return value


class _DaskAttribute:
    """An attribute of Dask's protocol for collections."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __call__(self, value: Any) -> Any:
        """Dask also calls a method through the class, with an object that is no delayed value."""
        return self.__get__(value)()

    def __get__(self, value: Any, owner: type | None = None) -> Any:
        return self if value is None else hooks.attribute_of_delayed(value, self._name)


class _Docstring:
    """The docstring of a class, whose instances have that of the function that they wrap."""

    def __init__(self, text: str | None) -> None:
        self._text = text

    def __get__(self, value: Any, owner: type | None = None) -> Any:
        return value.__wrapped__.__doc__ if hasattr(value, "__wrapped__") else self._text


class Delayed(Deferred):
    """A value that has not been computed yet.

    Use `delayed` to create one. Its attributes, items, calls and operators return delayed values
    too. You cannot use it as a condition, and it has a length and an iterator only with `nout`.

    Parameters
    ----------
    function : callable
        The function that produces the value.
    *args
        Its positional arguments, which may contain other lazy values.
    **keywords
        Its keyword arguments.

    Notes
    -----
    As in Dask, `Delayed(key, graph, length=None)` stands for a task of a graph.

    Examples
    --------
    >>> from tessera import delayed
    >>> (delayed("a,b").split(",")[0] * 3).compute()
    'aaa'
    """

    __slots__ = ("_held", "_is_pure", "_length", "_name", "_queued", "_skips_optimizer")
    __array_ufunc__ = None
    __dask_graph__ = _DaskAttribute()
    __dask_keys__ = _DaskAttribute()
    __dask_layers__ = _DaskAttribute()
    __dask_optimize__ = _DaskAttribute()
    __dask_postcompute__ = _DaskAttribute()
    __dask_postpersist__ = _DaskAttribute()
    __dask_scheduler__ = _DaskAttribute()

    def __init__(self, function: Any, /, *args: Any, **keywords: Any) -> None:
        self._length: int | None = None
        self._is_pure: bool | None = None  # of the calls of this value
        self._name: Any = None
        self._held: Any = None  # the claim on an object whose identity is part of the key
        self._queued = annotated() or None
        if isinstance(function, (str, bytes, int, float, tuple)) and not callable(function):
            self._take_task(function, *args, **keywords)
        else:
            super().__init__(function, *args, **keywords)
            self._identity = labelled_key(function, self._identity)

    def _take_task(self, key: Any, dsk: Any, length: int | None = None, layer: Any = None) -> None:
        """Stand for a task of a graph. Dask's `layer` only names the part that has the key."""
        from tessera._graph.explicit import delayed_of

        super().__init__(_itself, delayed_of(dsk, key, what="Delayed"))
        self._name, self._length = key, length

    def _shared(self, *parts: Any) -> Delayed:
        """Give this call the key of all calls whose `parts` are equal."""
        self._identity = labelled_key(self._call[0], key_of(*parts))
        return self

    def _without_optimizer(self) -> Delayed:
        """Switch the optimizer off in each compute that needs this value."""
        self._skips_optimizer = True
        return self

    @property
    def key(self) -> Any:
        """The name of the call. Pure calls with equal arguments have the same name."""
        return self._identity if self._name is None else self._name

    def compute(self, **options: Any) -> Any:
        """Run the calls that this value needs, and return the value.

        Parameters
        ----------
        **options
            Options of `tessera.compute`, such as `scheduler` and `num_workers`.

        Returns
        -------
        object
            The computed value.

        Examples
        --------
        >>> from tessera import delayed
        >>> delayed(max)(2, 5).compute()
        5
        """
        from tessera._graph.compute import compute

        return compute(self, **options)[0]

    def persist(self, **options: Any) -> Delayed:
        """Start the call, and return a delayed value that holds its result.

        Parameters
        ----------
        **options
            Options of `tessera.compute`, such as `scheduler` and `num_workers`.

        Returns
        -------
        Delayed
            A value that later computations use without running the call again.

        Notes
        -----
        If the call runs on workers, this method returns without waiting for it. If it runs in this
        process, the method waits.
        """
        from tessera._graph.compute import persist

        persisted: Delayed = persist(self, **options)[0]
        return persisted

    def visualize(self, *args: Any, **options: Any) -> Any:
        """Draw the plan that would compute this value.

        Parameters
        ----------
        *args
            The file name and the format, as for `tessera.visualize`.
        **options
            Other arguments of `tessera.visualize`.

        Returns
        -------
        Plan
            An object that a notebook shows as the drawing.
        """
        from tessera._graph.visualize import visualize_one

        return visualize_one(self, *args, **options)

    @property
    def _tessera_function(self) -> Any:
        function, given, _ = self._call
        is_plain = function is _itself and isinstance(given[0], Captured)
        return given[0].snapshot if is_plain else self

    def __call__(
        self, /, *args: Any, pure: bool | None = None, dask_key_name: Any = None, **keywords: Any
    ) -> Delayed:
        made = Delayed(self._tessera_function, *map(_listed, args), **keywords)
        made._length, made._name = self._length, dask_key_name
        if dask_key_name is not None:  # a name may be used again for another call
            return made._shared(dask_key_name, made._call)
        pure = self._is_pure if pure is None else pure
        if not (config.get("delayed_pure") if pure is None else pure):
            return made
        function, arguments = self._tessera_function, made._call[1:]
        if self._is_pure or function is self:  # its key stands for the function
            return made._shared(self, arguments)
        made._held = self._held = claim_of(function)
        return made._shared(made._held.key, arguments)

    def __get__(self, instance: Any, owner: type | None = None) -> Any:
        is_method = instance is not None and isinstance(self._tessera_function, types.FunctionType)
        return types.MethodType(self, instance) if is_method else self

    def __getattr__(self, name: str) -> Delayed:
        if name == "dask" and policy.exposes_task_graphs:
            return self.__dask_graph__()  # type: ignore[no-any-return]
        if name in ("__name__", "__wrapped__") and (function := self._tessera_function) is not self:
            return function if name == "__wrapped__" else function.__name__  # type: ignore[no-any-return]
        if name.startswith("_"):
            raise AttributeError(f"a delayed value has no attribute {name!r}")
        if name == "explain":  # for any other value, it is an attribute of the result
            from tessera._graph.visualize import explain_writes, only_writes

            if only_writes(self):
                return partial(explain_writes, self)  # type: ignore[return-value]
        made = Delayed(getattr, self, name)
        made._identity = labelled_key(getattr, combined_key(self._identity, name))
        return made

    def __len__(self) -> int:
        if self._length is None:
            raise TypeError(
                "the length of a delayed value is not known; declare it with delayed(f, nout=n)"
            )
        return self._length

    def __iter__(self) -> Iterator[Delayed]:
        return (self[i] for i in range(len(self)))

    def __bool__(self) -> bool:
        raise TypeError("the truth value of a delayed value is not known before compute()")

    def __repr__(self) -> str:
        return f"Delayed({getattr(self._call[0], '__name__', 'call')})"

    if TYPE_CHECKING:  # the operators are added below the class

        def __add__(self, other: Any, /) -> Delayed: ...
        def __sub__(self, other: Any, /) -> Delayed: ...
        def __mul__(self, other: Any, /) -> Delayed: ...
        def __truediv__(self, other: Any, /) -> Delayed: ...
        def __floordiv__(self, other: Any, /) -> Delayed: ...
        def __mod__(self, other: Any, /) -> Delayed: ...
        def __pow__(self, other: Any, /) -> Delayed: ...
        def __matmul__(self, other: Any, /) -> Delayed: ...
        def __and__(self, other: Any, /) -> Delayed: ...
        def __or__(self, other: Any, /) -> Delayed: ...
        def __xor__(self, other: Any, /) -> Delayed: ...
        def __lshift__(self, other: Any, /) -> Delayed: ...
        def __rshift__(self, other: Any, /) -> Delayed: ...
        def __radd__(self, other: Any, /) -> Delayed: ...
        def __rsub__(self, other: Any, /) -> Delayed: ...
        def __rmul__(self, other: Any, /) -> Delayed: ...
        def __rtruediv__(self, other: Any, /) -> Delayed: ...
        def __rfloordiv__(self, other: Any, /) -> Delayed: ...
        def __rmod__(self, other: Any, /) -> Delayed: ...
        def __rpow__(self, other: Any, /) -> Delayed: ...
        def __rmatmul__(self, other: Any, /) -> Delayed: ...
        def __rand__(self, other: Any, /) -> Delayed: ...
        def __ror__(self, other: Any, /) -> Delayed: ...
        def __rxor__(self, other: Any, /) -> Delayed: ...
        def __rlshift__(self, other: Any, /) -> Delayed: ...
        def __rrshift__(self, other: Any, /) -> Delayed: ...
        def __lt__(self, other: Any, /) -> Delayed: ...
        def __le__(self, other: Any, /) -> Delayed: ...
        def __gt__(self, other: Any, /) -> Delayed: ...
        def __ge__(self, other: Any, /) -> Delayed: ...
        def __getitem__(self, other: Any, /) -> Delayed: ...
        def __eq__(self, other: object, /) -> Delayed: ...  # type: ignore[override]
        def __ne__(self, other: object, /) -> Delayed: ...  # type: ignore[override]
        def __neg__(self) -> Delayed: ...
        def __pos__(self) -> Delayed: ...
        def __abs__(self) -> Delayed: ...
        def __invert__(self) -> Delayed: ...
        def __hash__(self) -> int: ...


def option_of(call: Deferred | None, name: str) -> Any:
    """The value of an annotation under which a call was delayed, or None."""
    return (getattr(call, "_queued", None) or {}).get(name)


def needs_the_queue(call: Deferred | None) -> bool:
    """Whether a call has options that a task of the engine cannot honour."""
    is_placed = option_of(call, "resources") or option_of(call, "workers") is not None
    return option_of(call, "retries") is not None or bool(is_placed)


def has_retries(call: Deferred | None) -> bool:
    """Whether a call was delayed under `annotate(retries=...)`."""
    return bool(option_of(call, "retries"))


def _listed(argument: Any) -> Any:
    """An iterator over a list, a tuple or a set may hide delayed values."""
    items = list(copy.copy(argument)) if type(argument) in ITERATORS else []
    return Delayed(iter, items) if leaves(items, (Deferred, _core.Array)) else argument


def _operator(name: str, order: int) -> Callable[..., Delayed]:
    def apply(*operands: Any) -> Delayed:
        made = Delayed(getattr(operator, f"__{name}__"), *operands[::order])
        is_cheap_to_hash = all(isinstance(x, Delayed) or type(x) in SCALARS for x in operands)
        if is_cheap_to_hash:
            parts = ((x._identity,) if isinstance(x, Delayed) else key_of(x) for x in operands)
            made._identity = labelled_key(made._call[0], combined_key(order, *parts))
        return made

    return apply


Delayed.__doc__ = _Docstring(Delayed.__doc__)  # type: ignore[assignment]
for _name in (*BINARY, *SHIFTS, *OTHERS):
    setattr(Delayed, f"__{_name}__", _operator(_name, 1))
for _name in (*BINARY, *SHIFTS):
    setattr(Delayed, f"__r{_name}__", _operator(_name, -1))


@overload
def delayed(
    obj: object,
    name: Any = None,
    pure: bool | None = None,
    nout: int | None = None,
    traverse: bool = True,
) -> Delayed: ...
@overload
def delayed(
    *, name: Any = None, pure: bool | None = None, nout: int | None = None, traverse: bool = True
) -> Callable[[Any], Delayed]: ...
def delayed(
    obj: Any = NOTHING,
    name: Any = None,
    pure: bool | None = None,
    nout: int | None = None,
    traverse: bool = True,
    **unknown: Any,
) -> Any:
    """Wrap a function so that its calls are lazy, or wrap any other object as a lazy value.

    Calling the wrapped function returns a `Delayed` instead of running it. Arguments that are
    delayed values, futures or arrays are computed first, and the function receives their results.

    Parameters
    ----------
    obj : object, optional
        The function or value. If you omit it, the result is a decorator with the other options.
    name : str, optional
        The `key` of the result. It does not name the calls of a wrapped function; pass
        `dask_key_name` in a call for that.
    pure : bool, optional
        Whether calls with equal arguments run only once in a computation. The default is the
        setting "delayed_pure", which is off.
    nout : int, optional
        The number of values that the function returns, so that you can unpack a call.
    traverse : bool, default True
        If false, a container is neither searched for delayed values nor copied.
    **unknown
        Other keywords have no effect and cause a warning.

    Returns
    -------
    Delayed
        The lazy function or value.

    Notes
    -----
    The calls run on threads of this process, unless the current client sends pickled calls to its
    workers; see `tessera.distributed.Client`. Unlike in Dask, a call in this process receives
    copies of its arguments, except those that exceed 32 MiB or cannot be copied. A NumPy array that
    you wrap with `delayed` is never copied.

    Examples
    --------
    >>> from tessera import delayed
    >>> @delayed
    ... def square(n):
    ...     return n * n
    >>> total = delayed(sum)([square(n) for n in range(4)])
    >>> total.compute()
    14
    >>> quotient, remainder = delayed(divmod, nout=2)(7, 2)
    >>> remainder.compute()
    1
    """
    warn_unknown("delayed", unknown)
    if obj is NOTHING:
        return partial(delayed, name=name, pure=pure, nout=nout, traverse=traverse)
    if isinstance(obj, Delayed):
        return obj
    is_opaque = isinstance(obj, np.ndarray) or (not traverse and parts_of(obj) is not None)
    made = Delayed(_itself, Captured(obj, by_reference=True) if is_opaque else obj)
    made._length, made._is_pure, made._name = nout, pure, name
    if pure is None and type(obj) in SCALARS:  # other equal objects may be changed separately
        pure = config.get("delayed_pure")
    token = key_of(made._call[1]) if pure else unique_key()
    made._identity = labelled_key(obj if isinstance(obj, types.FunctionType) else type(obj), token)
    return made


if not policy.exposes_task_graphs:
    imports.when_imported("dask", lambda: hooks.adapt_dask())
