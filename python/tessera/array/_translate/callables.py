# SPDX-License-Identifier: Apache-2.0
"""Functions as values of the interpreter, and the scopes in which they run."""

from __future__ import annotations

import ast
import contextvars
from collections.abc import Container, Mapping, Sequence
from types import FunctionType
from typing import TYPE_CHECKING, Any

from tessera.array._translate import source
from tessera.array._translate.declined import Declined, Location, require
from tessera.array._translate.environment import MISSING, Environment, contents, is_trusted
from tessera.array._translate.values import CONTAINERS, Record, Symbolic, Value

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter

running: contextvars.ContextVar[Interpreter] = contextvars.ContextVar("running")


class Raised(Exception):
    """The real function would raise `error` here. Only such exceptions reach its handlers.

    If it has a `message`, the engine may raise it instead. The user's own exceptions have none,
    because they must keep their arguments and tracebacks.
    """

    def __init__(self, error: BaseException, message: str = "") -> None:
        self.error, self.message, self.location = error, message, Location()


class Scope:
    """The variables of a call or a comprehension. `declared` has the names of all its own."""

    __slots__ = ("declared", "function", "names", "parent")

    def __init__(
        self, function: FunctionType, parent: Scope | None, declared: Container[str] = ()
    ) -> None:
        self.function, self.parent, self.declared = function, parent, declared
        self.names: dict[str, Any] = {}

    def find(self, name: str) -> Any:
        """Return the value of a variable, or MISSING for a global."""
        scope: Scope | None = self
        while scope is not None:
            if name in scope.names:
                return scope.names[name]
            if name in scope.declared:
                raise Declined(f"reads {name} before it is assigned, or after its loop")
            scope = scope.parent
        return MISSING


class Closure(Symbolic):
    """A function whose syntax tree is known, with the values of its defaults."""

    __slots__ = ("defaults", "keyword_defaults", "scope", "tree")

    def __init__(
        self,
        tree: source.Function,
        scope: Scope,
        defaults: Sequence[Value],
        keyword_defaults: Mapping[str, Value],
    ) -> None:
        self.tree, self.scope = tree, scope
        self.defaults, self.keyword_defaults = defaults, keyword_defaults

    def description(self) -> str:
        return "a function"

    def entered(self, args: Sequence[Value], keywords: Mapping[str, Value]) -> Scope:
        """Return the scope of a call."""
        given: ast.arguments = self.tree.args
        scope = Scope(self.scope.function, self.scope, source.local_names(self.tree))
        positional = [one.arg for one in (*given.posonlyargs, *given.args)]
        named = [one.arg for one in (*given.args, *given.kwonlyargs)]
        names = dict(zip(positional, args, strict=False))
        rest = {name: value for name, value in keywords.items() if name not in named}
        fits = (given.vararg or len(args) <= len(positional)) and (given.kwarg or not rest)
        fits = fits and not any(name in names for name in keywords if name in named)
        scope.names = dict(zip(reversed(positional), reversed(self.defaults), strict=False))
        scope.names |= {**self.keyword_defaults, **names}
        scope.names |= {name: value for name, value in keywords.items() if name in named}
        fits = fits and all(name in scope.names for name in (*positional, *named))
        require(fits, "calls a function with the wrong arguments")
        if given.vararg:
            scope.names[given.vararg.arg] = tuple(args[len(positional) :])
        if given.kwarg:
            scope.names[given.kwarg.arg] = rest
        return scope


class Bound(Symbolic):
    """A function with some of its arguments."""

    __slots__ = ("args", "function", "keywords")

    def __init__(self, function: Value, /, *args: Value, **keywords: Value) -> None:
        self.function, self.args, self.keywords = function, args, keywords

    def description(self) -> str:
        return "a function"


def closure_of(function: FunctionType, environment: Environment) -> Closure:
    """Return a function that was made outside the interpreter as a value."""
    code = function.__code__
    environment.budget.count_source(code)
    scope = Scope(function, None, code.co_freevars)
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        if (value := contents(cell)) is not MISSING:
            scope.names[name] = environment.value(value)
    defaults = environment.values(function.__defaults__ or ())
    return Closure(
        source.tree_of(code),
        scope,
        defaults,
        environment.keywords(function.__kwdefaults__ or {}),
    )


def is_users(scope: Scope) -> bool:
    """Whether a scope belongs to other code than that of Python, NumPy and SciPy."""
    return not is_trusted(scope.function)


def reachable(roots: Any, skipped: Scope | None = None) -> list[Any]:
    """Return the values that a function can reach from its arguments and its closure."""
    found: dict[int, Any] = {}
    stack = [roots]
    while stack:
        if id(value := stack.pop()) in found:
            continue
        found[id(value)], kind = value, type(value)
        if kind in CONTAINERS or kind is dict:
            stack += value.values() if kind is dict else value
        elif kind is Record:
            stack += [value.items, value.fields]
        elif kind is Bound:
            stack += [value.function, value.args, value.keywords]
        elif kind is Closure:
            stack += [value.scope, value.defaults, value.keyword_defaults]
        elif kind is Scope and value is not skipped:
            stack += [*value.names.values(), value.parent]
    return list(found.values())
