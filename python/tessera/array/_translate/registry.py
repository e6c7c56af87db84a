# SPDX-License-Identifier: Apache-2.0
"""The functions of Python, NumPy and SciPy that the interpreter knows, by their identity.

A rule takes values of the interpreter and has the parameters of its function, or some of them. It
must have that function's dtypes, values and aliasing, or decline. Any exception declines too.
A function of NumPy or SciPy that has no rule is interpreted like the user's own, and so is one whose
rule returns NotImplemented.
"""

import contextlib
import functools
import inspect
import sys
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from tessera.array._translate.values import Symbolic, Tracer, Value

Names = str | Iterable[str]  # one name or several


class Rule(NamedTuple):
    """What a call does. If it `folds`, the real function runs when all arguments are known."""

    function: Callable[..., Any] | None
    folds: bool = True
    takes_interpreter: bool = False  # its first argument is the interpreter


class Intrinsic(Symbolic):
    """A rule as a value. `real` is the function that it stands for, if it folds."""

    __slots__ = ("name", "real", "rule")

    def __init__(self, name: str, rule: Rule, real: Any = None) -> None:
        self.name, self.rule, self.real = name, rule, real

    def description(self) -> str:
        return self.name

    def mismatch(self, keywords: Iterable[str]) -> str:
        """Return the reason for declining a call that the rule has not accepted."""
        with contextlib.suppress(TypeError, ValueError):  # it has no signature
            parameters = inspect.signature(self.rule.function or self.real).parameters
            is_open = any(one.kind is one.VAR_KEYWORD for one in parameters.values())
            if not is_open and (unknown := sorted(set(keywords) - parameters.keys())):
                return f"calls {self.name} with the keyword {unknown[0]}=, which is not translated"
        return f"calls {self.name} with arguments that are not translated"


METHODS: dict[str, Rule] = {}  # of arrays
ATTRIBUTES: dict[str, Callable[[Tracer], Value]] = {}
_pending: dict[str, dict[str, Rule]] = {}  # by the names of their modules, until those are imported
_intrinsics: dict[int, Intrinsic] = {}  # which keeps the functions alive


def _as_tuple(names: Names) -> tuple[str, ...]:
    return (names,) if isinstance(names, str) else tuple(names)


def add(module: str, names: Names, rule: Rule) -> None:
    """Give some functions of a module a rule. "ndarray" stands for the methods of arrays.

    A rule without a function does not replace another one.
    """
    table = METHODS if module == "ndarray" else _pending.setdefault(module, {})
    table.update({name: rule for name in _as_tuple(names) if rule.function or name not in table})


def rule[Function: Callable[..., Any]](
    modules: Names, names: Names = "", **options: bool
) -> Callable[[Function], Function]:
    """Declare the rule of the functions with these names, by default the rule's own."""

    def declare(function: Function) -> Function:
        for module in _as_tuple(modules):
            add(module, names or function.__name__.strip("_"), Rule(function, **options))
        return function

    return declare


def rule_family[Function: Callable[..., Any]](
    modules: Names, names: Names, **options: bool
) -> Callable[[Function], Function]:
    """The same for a rule whose first argument is the name of the function."""

    def declare(function: Function) -> Function:
        for module in _as_tuple(modules):
            for name in _as_tuple(names):
                add(module, name, Rule(functools.partial(function, name), **options))
        return function

    return declare


def refresh() -> None:
    """Find the functions of the modules that have been imported since the last call."""
    for module in [name for name in list(_pending) if name in sys.modules]:
        found = vars(sys.modules[module])
        if getattr(found.get("__spec__"), "_initializing", False):
            continue
        for name, one in _pending.get(module, {}).items():
            if name in found:
                label = name if module == "builtins" else f"{module}.{name}"
                _intrinsics[id(found[name])] = Intrinsic(label, one, found[name])
        _pending.pop(module, None)


def find_intrinsic(function: Any) -> Intrinsic | None:
    """Return the rule of a function, or None."""
    if id(function) not in _intrinsics:
        refresh()
    return _intrinsics.get(id(function))
