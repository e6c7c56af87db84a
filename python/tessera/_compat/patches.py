# SPDX-License-Identifier: Apache-2.0
"""The functions of other libraries that Tessera wraps, because they have no hook for them.

Each wrapper calls the library's own function unless an array or a delayed value of Tessera is
involved. Each module of MODULES is imported when its library is. A wrapper that does not fit the
installed release is left out, and `tessera._compat.releases` warns of it.
"""

import builtins
import functools
import inspect
import types
from collections.abc import Callable, Collection
from inspect import Parameter
from typing import Any

from tessera._compat import releases
from tessera._util import imports, versions

Function = Callable[..., Any]

MODULES = {
    "xarray": (
        "xarray.patches",
        "xarray.declarations",
        "xarray.writers.patches",
        "xarray.patches_objects",
        "xarray.patches_doubts",
    ),
    "rioxarray": ("xarray.patches_rasters",),
    "flox": ("flox.patches",),
}
POSITIONAL = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
MISSING = (AttributeError, ImportError)  # how a wrapper fails if an internal is gone

_watched: set[str] = set()


def _patch(library: str) -> None:
    if versions.complaint(library):
        from tessera._compat.outdated import guard

        guard(library)
    else:
        releases.adapt(library, *(f"{__package__}.{name}" for name in MODULES[library]))


def watch() -> None:
    """Patch each library as soon as it is imported."""
    for library in sorted(MODULES.keys() - _watched):
        _watched.add(library)
        imports.when_imported(library, functools.partial(_patch, library))


def _fits(wrapper: Function, usual: Function) -> bool:
    """Whether `wrapper` takes every call of `usual`, and gives the arguments the same meaning.

    The parameters that the wrapper names must have the library's names, except for the first.
    """
    ours = list(inspect.signature(wrapper).parameters.values())[1:]
    theirs = list(inspect.signature(usual).parameters.values())
    named, given = ([p.name for p in some if p.kind in POSITIONAL] for some in (ours, theirs))
    if len(given) < len(named) or named[1:] != given[1 : len(named)]:
        return False
    needed = set[Any]()
    for other in theirs[len(named) :]:
        if other.kind in (*POSITIONAL, Parameter.VAR_POSITIONAL):
            needed.add(Parameter.VAR_POSITIONAL)
        if other.kind not in (Parameter.POSITIONAL_ONLY, Parameter.VAR_POSITIONAL):
            needed.add(Parameter.VAR_KEYWORD)
    return needed <= {one.kind for one in ours}


def _guarded(usual: Function, wrapper: Function, target: str) -> Function:
    """Return a function that calls `wrapper`, or `usual` if the wrapper lacks an internal."""
    first = next(iter(inspect.signature(usual).parameters), "")

    @functools.wraps(usual)
    def marking(*args: Any, **keywords: Any) -> Any:
        try:
            return usual(*args, **keywords)
        except MISSING as error:
            vars(error)["_is_of_library"] = True  # so that the call is not repeated
            raise

    @functools.wraps(usual)
    def call(*args: Any, **keywords: Any) -> Any:
        if not args and first in keywords:
            args = (keywords.pop(first),)
        try:
            return wrapper(marking, *args, **keywords)
        except MISSING as error:
            if "_is_of_library" in vars(error):
                raise
            made = usual(*args, **keywords)
            releases.report(target, f"lacks what the wrapper of {target} needs ({error})")
            return made

    return call


def _forward(*args: Any, _tessera_wrapper: Function, **keywords: Any) -> Any:
    return _tessera_wrapper(*args, **keywords)


def with_globals(function: Any, **names: Any) -> Function:
    """Return a copy of a library's function in whose own body some global names are replaced."""
    function = inspect.unwrap(function)
    scope = function.__globals__ | names if names else function.__globals__
    made = types.FunctionType(
        function.__code__, scope, None, function.__defaults__, function.__closure__
    )
    made.__kwdefaults__ = function.__kwdefaults__
    return made


def with_module(function: Any, name: str, module: Any) -> Function:
    """Return a copy of a library's function in whose own body `import name` gives `module`."""

    def find(wanted: str, *args: Any) -> Any:
        return module if wanted == name else builtins.__import__(wanted, *args)

    return with_globals(function, __builtins__=vars(builtins) | {"__import__": find})


def _wrap_in_place(function: Any, wrapper: Function, target: str) -> None:
    usual: Any = types.FunctionType(
        function.__code__, function.__globals__, None, function.__defaults__
    )
    usual.__kwdefaults__ = function.__kwdefaults__
    vars(usual).update(vars(function))
    call = _guarded(usual, wrapper, target)
    function.__code__, function.__defaults__ = _forward.__code__, None
    function.__kwdefaults__ = {"_tessera_wrapper": call}
    function.__wrapped__ = usual


def _install(target: str, wrapper: Function, everywhere: bool, reads: Collection[str]) -> None:
    owner, name = releases.locate(target)
    usual = getattr(owner, name)
    if isinstance(usual, property) and usual.fget is not None:
        setattr(owner, name, usual.getter(_guarded(usual.fget, wrapper, target)))
    elif not _fits(wrapper, usual) or not inspect.signature(usual).parameters.keys() >= set(reads):
        releases.report(target, f"has other parameters for {target}")
    elif everywhere and isinstance(usual, types.FunctionType) and usual.__closure__ is None:
        _wrap_in_place(usual, wrapper, target)
    else:
        setattr(owner, name, _guarded(usual, wrapper, target))


def wraps(
    *targets: str,
    everywhere: bool = False,
    reads: Collection[str] = (),
    when: bool = True,
) -> Callable[[Function], Function]:
    """Replace "module:attribute" by the decorated function, which gets the original first.

    Of a property, the getter is replaced.

    With `everywhere` the function object is changed, so that this also holds for modules that have
    imported it by name. `reads` names the parameters that the wrapper looks up among its `*args` and
    `**keywords`. Nothing is replaced if `when` is false.
    """

    def replace(target: str, wrapper: Function) -> None:
        if releases.has(target):
            with releases.Reporting(target):
                _install(target, wrapper, everywhere, reads)
        elif releases.is_held_up(
            target
        ):  # the program gets that error itself, if it needs the module
            module = target.partition(":")[0]
            imports.when_imported(module, functools.partial(replace, target, wrapper))
        else:
            releases.report(target, f"has no {target}")

    def install(wrapper: Function) -> Function:
        for target in targets if when else ():
            replace(target, wrapper)
        return wrapper

    return install
