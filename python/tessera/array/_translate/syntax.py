# SPDX-License-Identifier: Apache-2.0
"""Traces the statements and expressions of a function, without running any of its code.

Each kind of node in a syntax tree has a method with its name. A kind without one is declined. What
values do in operators, calls and attributes is left to `interpreter.py`.
"""

import abc
import ast
import contextlib
import enum
import operator
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from tessera.array._translate.budget import SYNTAX_NODE_NS
from tessera.array._translate.callables import Closure, Raised, Scope, is_users, reachable
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.environment import MISSING, Environment
from tessera.array._translate.imports import imported
from tessera.array._translate.operators import (
    BY_SYNTAX,
    IN_PLACE,
    Operator,
)
from tessera.array._translate.source import local_names
from tessera.array._translate.values import Flags, Symbolic, Tracer, Value, concrete, is_concrete

STEPS_MAX, DEPTH_MAX = 20_000, 24


class Jump(enum.Enum):
    """How a statement ends if the next one does not follow."""

    BREAK = enum.auto()
    CONTINUE = enum.auto()
    RETURN = enum.auto()


class Context(Symbolic):
    """A context manager that only silences warnings."""

    __slots__ = ("keeps_filters",)

    def __init__(self, keeps_filters: bool = False) -> None:
        self.keeps_filters = keeps_filters

    def description(self) -> str:
        return "a context manager"


RESULT = "<result>"  # the variable that a return statement assigns


def _collector(loop: ast.For, scope: Scope, args: Value) -> str:
    """Return the name of the list that an iteration appends to at its end, if nothing else reaches it."""
    match loop.body[-1]:
        case ast.Expr(ast.Call(ast.Attribute(ast.Name(name), "append"), [_], [])):
            found, others = scope.names.get(name), dict(scope.names, **{name: None})
            if type(found) is list and name not in local_names(loop):
                roots = [others, scope.parent, args]
                return "" if any(x is found for x in reachable(roots, scope)) else name
    return ""


class Syntax(abc.ABC):
    """The part of the interpreter that depends on the syntax tree."""

    def __init__(self, environment: Environment) -> None:
        self.environment, self.contexts = environment, list[Context]()
        self.checks: list[Any] = []  # the nodes that may raise an exception
        self._steps = self._depth = 0

    @abc.abstractmethod
    def call(
        self, function: Value, args: Sequence[Value], keywords: Mapping[str, Value]
    ) -> Value: ...

    @abc.abstractmethod
    def attribute(self, owner: Value, name: str) -> Value: ...

    @abc.abstractmethod
    def operate(self, op: Operator, *operands: Value) -> Value: ...

    @abc.abstractmethod
    def truth(self, value: Value) -> bool: ...

    @abc.abstractmethod
    def items(self, value: Value) -> Iterator[Value]: ...

    @abc.abstractmethod
    def batched(
        self, function: Value, args: Sequence[Value], body: Callable[[Value], Value], scope: Scope
    ) -> list[Value] | None:
        """Trace a loop once for all its iterations, or return None (batching.py)."""

    def run(self, function: Closure, args: Sequence[Value], keywords: Mapping[str, Value]) -> Value:
        """Return the result of a call."""
        require(self._depth < DEPTH_MAX, f"nests more than {DEPTH_MAX} calls")
        scope, body = function.entered(args, keywords), function.tree.body
        self._depth += 1
        try:
            if isinstance(body, ast.expr):
                return self.visit(body, scope)
            self._block(body, scope)
            return scope.names.get(RESULT)
        finally:
            self._depth -= 1

    def count_step(self) -> None:
        """Decline if the function is taking too long to trace."""
        self.environment.budget.spend(SYNTAX_NODE_NS)
        self._steps += 1
        if self._steps > STEPS_MAX:
            raise Declined(
                f"takes more than {STEPS_MAX} steps; replace its loops by operations on arrays"
            )

    def visit(self, node: ast.expr, scope: Scope) -> Value:
        """Return the value of an expression."""
        value: Value = self._dispatch(node, scope)
        return value

    def _mapping(self, node: ast.expr, scope: Scope) -> dict[Any, Value]:
        if type(value := self.visit(node, scope)) is not dict:
            raise Declined("applies ** to something other than a dict")
        return value

    def _dispatch(self, node: ast.expr | ast.stmt, scope: Scope) -> Any:
        """Return the value of an expression, or the jump of a statement."""
        try:
            self.count_step()
            if (method := getattr(self, f"_{type(node).__name__}", None)) is None:
                raise Declined(f"has the construct `{ast.unparse(node).splitlines()[0][:40]}`")
            return method(node, scope)
        except (Declined, Raised) as error:
            ending = error
        except Exception as error:
            ending = Declined(f"cannot be traced in `{ast.unparse(node)[:40]}` ({error})")
        ending.location.leave_line(scope.function, node.lineno)
        try:
            raise ending
        finally:
            del ending  # or else it would form a cycle with this frame

    def _block(self, statements: Sequence[ast.stmt], scope: Scope) -> Jump | None:
        for statement in statements:
            jump: Jump | None = self._dispatch(statement, scope)
            if jump is not None:
                return jump
        return None

    def _values(self, elements: Sequence[Any], scope: Scope) -> list[Value]:
        found: list[Any] = []
        for one in elements:
            if isinstance(one, ast.Starred):
                found += self.items(self.visit(one.value, scope))
            else:
                found.append(self.visit(one, scope))
        return found

    def _assign(self, target: Any, value: Value, scope: Scope) -> None:
        if isinstance(target, ast.Name):
            scope.names[target.id] = value
        elif isinstance(target, ast.Subscript):
            self.operate(
                operator.setitem, *self._values([target.value, target.slice], scope), value
            )
        elif isinstance(target, (ast.Tuple, ast.List)):
            self._unpack(target.elts, list(self.items(value)), scope)
        else:
            raise Declined(f"assigns to `{ast.unparse(target)}`")

    def _unpack(self, targets: Sequence[Any], values: list[Value], scope: Scope) -> None:
        for at, target in enumerate(targets):
            if isinstance(target, ast.Starred) and len(values) >= len(targets) - 1:
                rest = slice(at, len(values) - (len(targets) - 1 - at))
                values[rest] = [values[rest]]
        require(len(values) == len(targets), "unpacks the wrong number of values")
        for target, value in zip(targets, values, strict=True):
            self._assign(target.value if isinstance(target, ast.Starred) else target, value, scope)

    def _closure(self, node: Any, scope: Scope) -> Closure:
        pairs = zip(node.args.kwonlyargs, node.args.kw_defaults, strict=True)
        defaults = self._values(node.args.defaults, scope)
        return Closure(node, scope, defaults, {a.arg: self.visit(x, scope) for a, x in pairs if x})

    def _loop(self, node: Any, iterations: Iterator[Value], scope: Scope) -> Jump | None:
        for _ in iterations:
            if (jump := self._block(node.body, scope)) in (Jump.BREAK, Jump.RETURN):
                return None if jump is Jump.BREAK else jump
        return self._block(node.orelse, scope)

    def _generated(
        self, node: Any, element: Callable[[Scope], Any], outer: Scope, iterable: Any = MISSING
    ) -> Iterator[Value]:
        scope = Scope(outer.function, outer)
        iterable = self.visit(node.generators[0].iter, outer) if iterable is MISSING else iterable

        def level(depth: int, values: Iterator[Value]) -> Iterator[Value]:
            clause, rest = node.generators[depth], node.generators[depth + 1 :]
            for value in values:
                self._assign(clause.target, value, scope)
                if not all(self.truth(self.visit(test, scope)) for test in clause.ifs):
                    continue
                if rest:
                    yield from level(depth + 1, self.items(self.visit(rest[0].iter, scope)))
                else:
                    yield element(scope)

        return level(0, self.items(iterable))

    def _module(self, name: str, scope: Scope) -> Any:
        names, is_remote = scope.function.__globals__, self.environment.is_remote
        return self.environment.value(imported(name, names, is_remote=is_remote))

    def _handled(self, node: ast.Try, scope: Scope) -> Jump | None:
        count = len(self.checks)
        try:
            try:
                jump = self._block(node.body, scope)
            finally:
                is_hidden = node.handlers and len(self.checks) > count
                require(not is_hidden, "catches an exception that depends on the elements")
        except Raised as raised:
            for handler in node.handlers:
                kind = BaseException if handler.type is None else self.visit(handler.type, scope)
                if isinstance(raised.error, concrete(kind)):
                    scope.names[handler.name or "<error>"] = self.environment.value(raised.error)
                    return self._block(handler.body, scope)
            raise
        return jump or self._block(node.orelse, scope)

    def _Expr(self, node: ast.Expr, scope: Scope) -> None:
        self.visit(node.value, scope)

    def _Pass(self, *_: Value) -> None:
        return

    def _Break(self, *_: Value) -> Jump:
        return Jump.BREAK

    def _Continue(self, *_: Value) -> Jump:
        return Jump.CONTINUE

    def _Return(self, node: ast.Return, scope: Scope) -> Jump:
        scope.names[RESULT] = node.value and self.visit(node.value, scope)
        return Jump.RETURN

    def _Assign(self, node: ast.Assign, scope: Scope) -> None:
        value = self.visit(node.value, scope)
        for target in node.targets:
            self._assign(target, value, scope)

    def _AnnAssign(self, node: ast.AnnAssign, scope: Scope) -> None:
        if node.value is not None:
            self._assign(node.target, self.visit(node.value, scope), scope)

    def _AugAssign(self, node: ast.AugAssign, scope: Scope) -> None:
        op, target = IN_PLACE[BY_SYNTAX[type(node.op)]], node.target
        if isinstance(target, ast.Subscript):
            place = self._values([target.value, target.slice], scope)
            old = self.operate(operator.getitem, *place)
            self.operate(
                operator.setitem, *place, self.operate(op, old, self.visit(node.value, scope))
            )
        else:
            require(isinstance(target, ast.Name), f"assigns to `{ast.unparse(target)}`")
            self._assign(
                target, self.operate(op, *self._values([target, node.value], scope)), scope
            )

    def _Delete(self, node: ast.Delete, scope: Scope) -> None:
        for target in node.targets:
            if isinstance(target, ast.Subscript):
                self.operate(operator.delitem, *self._values([target.value, target.slice], scope))
            else:
                del scope.names[ast.unparse(target)]

    def _If(self, node: ast.If, scope: Scope) -> Jump | None:
        return self._block(
            node.body if self.truth(self.visit(node.test, scope)) else node.orelse, scope
        )

    def _iterable(self, node: Any, scope: Scope) -> tuple[Any, Any, list[Any]]:
        """Return what a loop runs over, and a function and arguments that give its items."""
        if type(node) is not ast.Call or node.keywords:
            return (values := self.visit(node, scope)), iter, [values]
        function, args = self.visit(node.func, scope), self._values(node.args, scope)
        values = self.call(function, args, {})
        return (
            (values, iter, [values])
            if type(values) in (range, Tracer)
            else (values, function, args)
        )

    def _element(self, node: ast.expr, scope: Scope) -> Value:
        require((result := self.visit(node, scope)) is not None, "makes a list of None")
        return result

    def _For(self, node: ast.For, scope: Scope) -> Jump | None:
        def body(item: Value) -> Value:
            scope.names = dict(kept)
            self._assign(node.target, item, scope)
            jump = self._block(node.body[:-1] if collector else node.body, scope)
            require(jump is None or (jump is Jump.CONTINUE and not collector), "leaves a loop")
            return self._element(node.body[-1].value.args[0], scope) if collector else None  # type: ignore[attr-defined]

        iterable, function, args = self._iterable(node.iter, scope)
        before, collector = scope.names, _collector(node, scope, args)
        kept = {k: x for k, x in before.items() if k not in local_names(node) and k != collector}
        if (result := self.batched(function, args, body, scope)) is not None:
            scope.names = kept
            if collector:
                self.environment.check_own(before[collector])
                scope.names[collector] = before[collector]
                scope.names[collector] += result
            return self._block(node.orelse, scope)
        scope.names, values = before, self.items(iterable)
        return self._loop(node, (self._assign(node.target, x, scope) for x in values), scope)  # type: ignore[func-returns-value]

    def _While(self, node: ast.While, scope: Scope) -> Jump | None:
        return self._loop(
            node, iter(lambda: self.truth(self.visit(node.test, scope)), False), scope
        )

    def _With(self, node: ast.With, scope: Scope) -> Jump | None:
        with contextlib.ExitStack() as stack:
            for item in node.items:
                context = self.visit(item.context_expr, scope)
                if type(context) is not Context or item.optional_vars is not None:
                    raise Declined(f"enters `{ast.unparse(item)[:40]}`")
                self.contexts.append(context)
                stack.callback(self.contexts.pop)
            return self._block(node.body, scope)

    def _Try(self, node: ast.Try, scope: Scope) -> Jump | None:
        try:
            jump = self._handled(node, scope)
        except Raised:
            if (last := self._block(node.finalbody, scope)) is None:
                raise
            return last
        return self._block(node.finalbody, scope) or jump

    def _Raise(self, node: ast.Raise, scope: Scope) -> None:
        """The arguments are not evaluated, and a handler cannot look into the exception."""
        named = node.exc.func if isinstance(node.exc, ast.Call) else node.exc
        kind = named and self.visit(named, scope)
        if not (isinstance(kind, type) and issubclass(kind, Exception)):
            raise Declined("raises an exception")
        arguments = node.exc.args if isinstance(node.exc, ast.Call) else []
        if not is_users(scope):
            text = getattr(arguments[0], "value", None) if arguments else None
            raise Raised(kind.__new__(kind), text if type(text) is str else "invalid elements")
        is_pure = not any(isinstance(x, ast.Call) for one in arguments for x in ast.walk(one))
        require(is_pure, f"raises {kind.__name__}")
        raise Raised(kind.__new__(kind))

    def _Assert(self, node: ast.Assert, scope: Scope) -> None:
        require(
            not __debug__ or self.truth(self.visit(node.test, scope)),
            "has an assertion that may fail",
        )

    def _FunctionDef(self, node: ast.FunctionDef, scope: Scope) -> None:
        decorators = self._values(node.decorator_list, scope)
        result: Value = self._closure(node, scope)
        for decorator in reversed(decorators):
            result = self.call(decorator, [result], {})
        scope.names[node.name] = result

    def _Import(self, node: ast.Import, scope: Scope) -> None:
        for alias in node.names:
            module, top = self._module(alias.name, scope), alias.name.partition(".")[0]
            scope.names[alias.asname or top] = module if alias.asname else self._module(top, scope)

    def _ImportFrom(self, node: ast.ImportFrom, scope: Scope) -> None:
        package = str(scope.function.__globals__.get("__package__")).rsplit(".", node.level - 1)
        name = ".".join(filter(None, [package[0] if node.level else "", node.module]))
        module = self._module(name, scope)
        for alias in node.names:
            try:
                member = self.attribute(module, alias.name)
            except Raised:  # a submodule becomes an attribute only when it is imported
                member = self._module(f"{name}.{alias.name}", scope)
            scope.names[alias.asname or alias.name] = member

    def _Constant(self, node: ast.Constant, _: Scope) -> Value:
        return node.value

    def _Name(self, node: ast.Name, scope: Scope) -> Any:
        if (found := scope.find(node.id)) is not MISSING:
            return found
        return self.environment.global_value(scope.function.__globals__, node.id)

    def _NamedExpr(self, node: ast.NamedExpr, scope: Scope) -> Value:
        value = self.visit(node.value, scope)
        while node.target.id not in scope.declared and scope.parent is not None:
            scope = scope.parent
        scope.names[node.target.id] = value
        return value

    def _Attribute(self, node: ast.Attribute, scope: Scope) -> Value:
        owner = self.visit(node.value, scope)
        if type(owner) is Flags and node.attr == "contiguous" and not is_users(scope):
            return False  # SciPy then makes a copy, which saves tracing both cases
        return self.attribute(owner, node.attr)

    def _Subscript(self, node: ast.Subscript, scope: Scope) -> Value:
        return self.operate(operator.getitem, *self._values([node.value, node.slice], scope))

    def _Slice(self, node: ast.Slice, scope: Scope) -> slice:
        return slice(*(x and self.visit(x, scope) for x in (node.lower, node.upper, node.step)))

    def _Tuple(self, node: ast.Tuple, scope: Scope) -> tuple[Value, ...]:
        return tuple(self._values(node.elts, scope))

    def _List(self, node: ast.List, scope: Scope) -> list[Value]:
        return self._values(node.elts, scope)

    def _Set(self, node: ast.Set, scope: Scope) -> set[Value]:
        return set(self._values(node.elts, scope))

    def _Dict(self, node: ast.Dict, scope: Scope) -> Any:
        result: Any = {}
        for key, value in zip(node.keys, node.values, strict=True):
            result.update(
                [self._values([key, value], scope)] if key else self._mapping(value, scope)
            )
        return result

    def _GeneratorExp(self, node: ast.GeneratorExp, scope: Scope) -> Iterator[Value]:
        return self._generated(node, lambda inner: self.visit(node.elt, inner), scope)

    def _ListComp(self, node: Any, scope: Scope) -> list[Value]:
        def body(item: Value) -> Value:
            self._assign(clause.target, item, inner := Scope(scope.function, scope))
            return self._element(node.elt, inner)

        clause, *others = node.generators
        iterable, function, args = self._iterable(clause.iter, scope)
        assigns = any(type(x) is ast.NamedExpr for x in ast.walk(node.elt))
        if not (others or clause.ifs or assigns) and (
            result := self.batched(function, args, body, scope)
        ):
            return result
        return list(self._generated(node, lambda x: self.visit(node.elt, x), scope, iterable))

    def _SetComp(self, node: Any, scope: Scope) -> set[Value]:
        return set(self._GeneratorExp(node, scope))

    def _DictComp(self, node: ast.DictComp, scope: Scope) -> dict[Value, Value]:
        pair = [node.key, node.value]
        pairs: Any = self._generated(node, lambda inner: self._values(pair, inner), scope)
        return dict(pairs)

    def _Lambda(self, node: ast.Lambda, scope: Scope) -> Closure:
        return self._closure(node, scope)

    def _JoinedStr(self, node: ast.JoinedStr, scope: Scope) -> str:
        return "".join(map(str, self._values(node.values, scope)))

    def _FormattedValue(self, node: ast.FormattedValue, scope: Scope) -> str:
        require(
            is_concrete(value := self.visit(node.value, scope)), "formats an array or an object"
        )
        convert: Any = {ord("s"): str, ord("r"): repr, ord("a"): ascii}.get(
            node.conversion, lambda x: x
        )
        return format(
            convert(concrete(value)),
            str(self.visit(node.format_spec, scope)) if node.format_spec else "",
        )

    def _UnaryOp(self, node: ast.UnaryOp, scope: Scope) -> Value:
        value = self.visit(node.operand, scope)
        is_not = isinstance(node.op, ast.Not)
        return not self.truth(value) if is_not else self.operate(BY_SYNTAX[type(node.op)], value)

    def _BinOp(self, node: ast.BinOp, scope: Scope) -> Value:
        return self.operate(BY_SYNTAX[type(node.op)], *self._values([node.left, node.right], scope))

    def _BoolOp(self, node: ast.BoolOp, scope: Scope) -> Value:
        for operand in node.values[:-1]:
            if self.truth(value := self.visit(operand, scope)) == isinstance(node.op, ast.Or):
                return value
        return self.visit(node.values[-1], scope)

    def _Compare(self, node: ast.Compare, scope: Scope) -> Value:
        left = self.visit(node.left, scope)
        result: Value = True
        for op, operand in zip(node.ops, node.comparators, strict=True):
            if not self.truth(result):
                break
            result = self.operate(BY_SYNTAX[type(op)], left, left := self.visit(operand, scope))
        return result

    def _IfExp(self, node: ast.IfExp, scope: Scope) -> Value:
        return self.visit(
            node.body if self.truth(self.visit(node.test, scope)) else node.orelse, scope
        )

    def _Call(self, node: ast.Call, scope: Scope) -> Value:
        function, args = self.visit(node.func, scope), self._values(node.args, scope)
        keywords: dict[str, Any] = {}
        for one in node.keywords:
            if one.arg is None:
                keywords = dict(**keywords, **self._mapping(one.value, scope))
            else:
                keywords = dict(**keywords, **{one.arg: self.visit(one.value, scope)})
        return self.call(function, args, keywords)
