# SPDX-License-Identifier: Apache-2.0
"""Pickles by value what a script defines besides plain functions and classes.

cloudpickle sends these objects by name, or not at all. A worker never runs the script, so it cannot
look them up. What a worker can import is still sent by name.
"""

import annotationlib
import copy
import functools
import sys
import types
import typing
import weakref
from collections.abc import Callable
from typing import Any

from tessera._serialize.identity import serial_of

Reduction = tuple[Any, ...]
PARAMETER_PREFIXES = {typing.TypeVar: "", typing.TypeVarTuple: "*", typing.ParamSpec: "**"}
DISPATCHING_CODE = functools.singledispatch(id).__code__  # type: ignore[attr-defined]
# These attributes of a wrapper belong to its cache or its table, which are made anew.
OF_WRAPPER = ("cache_parameters", "register", "dispatch", "registry", "_clear_cache")

_singletons = weakref.WeakValueDictionary[str, Any]()


def is_importable(value: Any, name: str) -> bool:
    """Whether another process finds an object under its name in its module."""
    import cloudpickle

    module = getattr(value, "__module__", None)
    if not isinstance(module, str):
        return True  # pickle searches all modules
    by_value = cloudpickle.list_registry_pickle_by_value()
    if module == "__main__" or any(f"{module}.".startswith(f"{x}.") for x in by_value):
        return False
    found = sys.modules.get(module)
    for part in name.split("."):
        found = getattr(found, part, None)
    return found is value


def _attributes_of(wrapper: Any) -> dict[str, Any]:
    names = {x: getattr(wrapper, x, None) for x in ("__module__", "__name__", "__qualname__")}
    own = {x: value for x, value in vars(wrapper).items() if x not in (*OF_WRAPPER, "__annotate__")}
    return names | own


def _set_wrapper(wrapper: Any, state: tuple[dict[str, Any], dict[type, Any]]) -> None:
    attributes, registry = state
    for name, value in attributes.items():
        setattr(wrapper, name, value)
    for kind, function in registry.items():
        wrapper.register(kind, function)


def _cached(function: Callable[..., Any], parameters: dict[str, Any]) -> Any:
    return functools.lru_cache(**parameters)(function)


def _of_cached(wrapper: Any) -> Reduction:
    """The copy starts with an empty cache."""
    args = wrapper.__wrapped__, wrapper.cache_parameters()
    return _cached, args, (_attributes_of(wrapper), {}), None, None, _set_wrapper


def _of_dispatching(wrapper: Any) -> Reduction:
    state = _attributes_of(wrapper), dict(wrapper.registry)
    return functools.singledispatch, (wrapper.__wrapped__,), state, None, None, _set_wrapper


def reduced_partial_method(method: functools.partialmethod[Any]) -> Reduction:
    """Pickle would call the class without its arguments."""
    return functools.partial(type(method), **method.keywords), (method.func, *method.args)


def _alias(name: str, module: str, parameters: list[str]) -> Any:
    """Only the statement makes an alias whose value can follow later, and can contain the alias."""
    scope = {"__name__": module}
    exec(f"type {name}{f'[{", ".join(parameters)}]' if parameters else ''} = __value", scope)
    return scope[name]


def _set_alias(alias: Any, state: tuple[Any]) -> None:
    (value,), own = state, {x.__name__: x for x in alias.__type_params__}
    if isinstance(value, typing.TypeVar):
        value = own.get(value.__name__, value)
    elif own and (used := getattr(value, "__parameters__", ())):
        found = (own.get(x.__name__, x) for x in used)
        value = value[*(typing.Unpack[x] if type(x) is typing.TypeVarTuple else x for x in found)]
    alias.evaluate_value.__globals__["__value"] = value


def _of_alias(alias: Any) -> Reduction:
    parameters = [PARAMETER_PREFIXES[type(x)] + x.__name__ for x in alias.__type_params__]
    args = alias.__name__, alias.__module__, parameters
    try:
        return _alias, args, (alias.__value__,), None, None, _set_alias
    except NameError:  # only a type checker knows the value
        return _alias, args


def _singleton(key: str, kind: Any, state: dict[str, Any]) -> Any:
    if (made := _singletons.get(key)) is None:
        made = object.__new__(kind)
        made.__dict__.update(state)
    return _singletons.setdefault(key, made)


def _of_singleton(value: Any) -> Reduction:
    """All copies in one process are one object, and in the first process they are the original."""
    key = next((key for key, x in list(_singletons.items()) if x is value), None) or serial_of(
        value
    )
    _singletons[key] = value
    return _singleton, (key, type(value), vars(value))


def reduced_named(value: Any, name: str) -> Reduction | str:
    """Return the reduction of an object that asks to be pickled by a name."""
    kind: Any = type(value)
    if is_importable(value, name):
        return name
    if kind is functools._lru_cache_wrapper:
        return _of_cached(value)
    if kind is typing.TypeAliasType:
        return _of_alias(value)
    if kind in PARAMETER_PREFIXES:
        return kind, (name,)
    is_plain = kind.__new__ is object.__new__ and kind.__weakrefoffset__ and kind.__dictoffset__
    return _of_singleton(value) if is_plain else name


def _with_annotations_as_text(function: types.FunctionType) -> types.FunctionType:
    parts = function.__globals__, function.__name__, function.__defaults__, function.__closure__
    made = types.FunctionType(function.__code__, *parts, copy.copy(function.__kwdefaults__))
    for name in "__module__", "__qualname__", "__doc__", "__dict__":
        setattr(made, name, getattr(function, name))
    made.__annotations__ = annotationlib.get_annotations(
        function, format=annotationlib.Format.STRING
    )
    return made


def reduced_function(function: types.FunctionType, usual: Callable[[Any], Any]) -> Any:
    """Return the reduction of a function. `usual` returns that of cloudpickle."""
    if function.__code__ is DISPATCHING_CODE and not is_importable(function, function.__qualname__):
        return _of_dispatching(function)
    try:
        return usual(function)
    except NameError:  # its annotations have names that only a type checker imports
        return usual(_with_annotations_as_text(function))
