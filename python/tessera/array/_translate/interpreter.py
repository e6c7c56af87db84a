# SPDX-License-Identifier: Apache-2.0
"""What the values of the interpreter do in calls, operators and attributes.

Real functions run only if they are known to be pure, and only on plain data. A branch on the
elements of a chunk is traced both ways, each time from the start of the function, and the results
are joined by `where`.
"""

import functools
import operator
import sys
import types
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera.array._translate import batching, folding, nodes, registry, rules
from tessera.array._translate.arithmetic import BOOL, branch, cast, checked, mapped
from tessera.array._translate.callables import Bound, Closure, Raised, Scope, closure_of, running
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.environment import (
    DISPATCHER,
    FUNCTION_FIELDS,
    MISSING,
    Environment,
    is_library,
    is_trusted,
)
from tessera.array._translate.nodes import Node, Operation
from tessera.array._translate.operators import (
    IDENTITY_TESTS,
    MEMBERSHIP_TESTS,
    OUT_OF_PLACE,
    SUBSCRIPTS,
    Operator,
)
from tessera.array._translate.registry import Intrinsic, Rule
from tessera.array._translate.syntax import Syntax
from tessera.array._translate.values import (
    CONTAINERS,
    SCALARS,
    Flags,
    Form,
    Opaque,
    Record,
    Storage,
    Symbolic,
    Tracer,
    Value,
    concrete,
    is_concrete,
    node_of,
)

BRANCHES_MAX = 32  # on the elements, along one path
# The functions and methods whose results depend on the order of a container.
ITERATING = {
    "format",
    "fromiter",
    "fromkeys",
    "iadd",
    "iter",
    "join",
    "list",
    "pop",
    "repr",
    "str",
    "tuple",
    "dict",
}
PATHS_MAX = 1024
FOLDED_BYTES_MAX = 2**27  # of all arrays that real functions return
TRUE, FALSE = nodes.constant(True), nodes.constant(False)
# The attributes of these classes are looked up as usual, unlike those of `threading.local`.
PLAIN_LOOKUPS = {
    object,
    type,
    tuple,
    list,
    dict,
    int,
    float,
    str,
    functools.partial,
    types.ModuleType,
    types.SimpleNamespace,
    types.BuiltinFunctionType,
    np.ufunc,
}
CACHED = type(functools.cache(len))
DISPATCHING = functools.singledispatch(len).__code__  # type: ignore[attr-defined]
NO_VALUE = np._NoValue
READERS = {
    "__contains__",
    "__getitem__",
    "copy",
    "count",
    "difference",
    "get",
    "index",
    "intersection",
    "isdisjoint",
    "issubset",
    "issuperset",
    "items",
    "keys",
    "union",
    "values",
}
WRITERS = {
    "add",
    "append",
    "clear",
    "discard",
    "extend",
    "insert",
    "pop",
    "remove",
    "reverse",
    "setdefault",
    "sort",
    "update",
}


def _name(function: Any) -> str:
    """Return the name of a function or else of its type, without running its code."""
    is_named = isinstance(function, (types.FunctionType, types.BuiltinFunctionType, type))
    is_named = is_named or type(function).__name__ == "cython_function_or_method"
    named = function if is_named or is_trusted(function) else type(function)
    module = getattr(named, "__module__", None) or "builtins"
    name = getattr(named, "__qualname__", named.__name__)
    return name if module in ("builtins", "__main__") else f"{module}.{name}"


def _holds_none(value: Value) -> bool:
    """Whether a value is the array that `apply_gufunc` makes of None."""
    target = value.target if type(value) is Opaque else None
    return type(target) is np.ndarray and target.shape == () and target[()] is None


def tracers_in(value: Any) -> Iterator[Tracer]:
    """Yield the arrays inside nested containers."""
    if type(value) is Tracer:
        yield value
    elif type(value) in CONTAINERS or type(value) is dict:
        for part in value.values() if type(value) is dict else value:
            yield from tracers_in(part)


class _Path:
    """The branches that one run takes. It follows `given`, and then assumes that tests are true."""

    def __init__(self, given: Sequence[bool]) -> None:
        self._given, self.taken = given, dict[Node, bool]()
        self.checks = 0  # how many had been made before the first branch
        self.warnings: dict[str | Operation, Node] = {}

    def choose(self, condition: Node) -> bool:
        count = len(self.taken)
        return self.taken.setdefault(condition, count >= len(self._given) or self._given[count])


class _Outcome(NamedTuple):
    """The results of some paths, unless all of them raise, and the condition of each error."""

    result: list[Node] | None
    errors: dict[str | Operation, Node]  # by its message, or by the operation that warns of it


def _joined(condition: Node, first: _Outcome, second: _Outcome) -> _Outcome:
    def chosen(x: Node, y: Node) -> Node:
        return x if x is y else branch(condition, x, y)

    errors = {
        message: chosen(first.errors.get(message, FALSE), second.errors.get(message, FALSE))
        for message in first.errors | second.errors
    }
    if first.result is None or second.result is None:
        return _Outcome(second.result if first.result is None else first.result, errors)
    forms = [[(x.shape, x.dtype) for x in result] for result in (first.result, second.result)]
    require(forms[0] == forms[1], "returns a dtype that depends on the elements")
    return _Outcome(list(map(chosen, first.result, second.result)), errors)


def _text(kind: type, message: str) -> str:
    """The class of the exception is found from these words (_runtime/errors.py)."""
    name = f"{kind.__module__}.{kind.__name__}".removeprefix("builtins.")
    return f"a function raised {name}: {message}"


def _checked(result: list[Node], errors: dict[str | Operation, Node]) -> list[Node]:
    """Each check passes over its operand, so only the last one is applied to the results."""
    holds, message = TRUE, ""
    for error, condition in errors.items():
        earlier = checked(holds, holds, message) if message else holds
        if isinstance(error, Operation):
            happens, message = nodes.operated(error, [condition], (), BOOL), "a warning failed"
        else:
            happens, message = condition, error
        holds = mapped("greater", [earlier, happens])
    return [checked(x, holds, message) for x in result] if message else result


def _for_arrays(function: Any, _: str) -> Any:
    return function.dispatch(np.ndarray)


class Interpreter(Syntax):
    """Traces calls of one function on chunks of one shape."""

    def __init__(self, environment: Environment) -> None:
        super().__init__(environment)
        self._path, self._paths, self._folded_bytes = _Path(()), 0, 0
        self.loops: list[batching.Loop] = []  # that are being traced once for all iterations
        self.freezes: list[list[Storage]] = []  # what those and vectorized calls may not change

    def _trace_path(self, run: Callable[[], list[Node]], path: _Path) -> _Outcome:
        outer, self._path = self._path, path
        try:
            outcome = _Outcome(run(), path.warnings)
        except Raised as raised:
            kind = type(raised.error)
            if not (raised.message and path.taken):
                raise Declined(f"may raise {kind.__name__}", raised.location) from None
            outcome = _Outcome(None, {_text(kind, raised.message): TRUE})
        finally:
            self._path = outer
        is_conditional = path.taken and len(self.checks) > path.checks
        require(not is_conditional, "branches on the elements, and may also raise an exception")
        return outcome

    def _trace_from(self, run: Callable[[], list[Node]], given: Sequence[bool]) -> _Outcome:
        outcome = self._trace_path(run, path := _Path(given))
        conditions, taken = list(path.taken), list(path.taken.values())
        for at in reversed(range(len(given), len(taken))):
            outcome = _joined(conditions[at], outcome, self._trace_from(run, [*taken[:at], False]))
        return outcome

    def trace_branches(self, run: Callable[[], list[Node]]) -> list[Node]:
        """Return the nodes that `run` makes, for every way that its branches may go."""
        token, own = nodes.checks.set(self.checks), running.set(self)
        observing = nodes.observer.set(self._count_node)
        try:
            result, errors = self._trace_from(run, ())
            if result is None:
                raise Declined("always raises an exception")
            return _checked(result, errors)
        finally:
            nodes.checks.reset(token)
            running.reset(own)
            nodes.observer.reset(observing)

    def _count_node(self, node: Node) -> None:
        self.environment.budget.count_node(node, may_be_skipped=self._paths > 0)

    def required(self, x: Node, holds: Node, error: type[Exception], message: str) -> Node:
        """Return `x` where NumPy raises an exception unless a single truth holds."""
        if not self._path.taken:
            return checked(x, holds, _text(error, message))
        if not self.truth(Tracer(holds)):
            raise Raised(error(), message)
        return x

    def warn(self, operation: Operation, happens: Node) -> None:
        """Apply an operation that warns and returns false to a condition, on this path only."""
        earlier = self._path.warnings.get(operation, FALSE)
        self._path.warnings[operation] = mapped("logical_or", [earlier, happens])

    def batched(
        self, function: Any, args: Sequence[Any], body: Callable[[Any], Any], scope: Scope
    ) -> list[Any] | None:
        return batching.batched(self, function, args, body, scope)

    def truth(self, value: Value) -> bool:
        if type(value) is Tracer:
            node = node_of(value)
            require(node.size == 1, "takes the truth of a whole array; use any() or all()")
            if node.value is not None:
                return bool(node.value)
            if not (count := len(self._path.taken)):
                self._path.checks = len(self.checks)
            answer = self._path.choose(cast(nodes.reshaped(node, ()), BOOL))
            self._paths += answer and len(self._path.taken) > count
            require(
                self._paths < PATHS_MAX and count < BRANCHES_MAX,
                "branches on the elements too often; use numpy.where",
            )
            return answer
        if type(value) is Opaque:
            special = (
                self.environment.attribute(type(value.target), x) for x in ("__bool__", "__len__")
            )
            return all(found is MISSING for found in special) or bool(value)
        return isinstance(value, (Closure, Bound, Intrinsic)) or bool(value)

    def items(self, value: Value) -> Iterator[Value]:
        if type(value) is Tracer:
            return (
                self.operate(operator.getitem, value, i) for i in self.items(range(value.shape[0]))
            )
        if type(value) is Record:
            return iter(value.items)
        if (found := self.call_pure(iter, [value], {})) is value:
            self.environment.check_own(value)
        return self._counting_steps(found)

    def _counting_steps(self, values: Iterator[Value]) -> Iterator[Value]:
        for value in values:
            self.count_step()
            yield value

    def _lift(self, value: Any, sources: Any) -> Value:
        """Return a value for the result of a real function."""
        kind = type(value)
        if kind is np.ndarray:
            self._folded_bytes += value.nbytes * value.flags.owndata
            require(self._folded_bytes <= FOLDED_BYTES_MAX, rules.TOO_LARGE)
            node = nodes.constant(value)
            owners = (
                x for x in tracers_in(sources) if np.may_share_memory(value, x.elements.value)
            )
            return (
                owner.relative(node) if (owner := next(owners, None)) is not None else Tracer(node)
            )
        if kind in (tuple, list):
            parts = [self._lift(part, sources) for part in value]
            return parts if kind is list else tuple(parts)
        return set(value) if kind is set else self.environment.value(value)

    def call_pure(self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]) -> Any:
        """Call a pure function. Its exceptions are the real ones if all arguments are known."""
        if getattr(function, "__name__", None) in ITERATING:
            self.environment.check_order([*args, getattr(function, "__self__", None)])
        try:
            return function(*args, **keywords)
        except Exception as error:
            flat = [*args, *keywords.values()]
            is_lookup = isinstance(error, LookupError) and not list(tracers_in(flat))
            if (is_lookup or all(map(_is_real, flat))) and "read-only" not in str(error):
                raise Raised(error.with_traceback(None)) from None
            raise

    def fold(self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]) -> Value:
        """Return the result of a pure function of known values."""
        given = list(args), dict(keywords)
        return self._lift(self.call_pure(function, *concrete(given)), given)

    def _call_intrinsic(
        self, function: Intrinsic, args: Sequence[Value], keywords: Mapping[str, Value]
    ) -> Value:
        rule = function.rule
        keywords = {k: v for k, v in keywords.items() if getattr(v, "target", None) is not NO_VALUE}
        size_max = np.inf if rule.function is None else nodes.FOLDED_SIZE_MAX
        has_out = keywords.get("out") is not None or len(args) > getattr(function.real, "nin", 99)
        if rule.folds and not has_out and is_concrete((tuple(args), keywords), size_max):
            return self.fold(function.real, args, keywords)
        if rule.function is None:
            return self._inline(function.real, args, keywords)
        arguments = (self, *args) if rule.takes_interpreter else args
        try:
            result = rule.function(*arguments, **keywords)
        except TypeError, ValueError, IndexError, OverflowError:
            raise Declined(function.mismatch(keywords)) from None
        return self._inline(function.real, args, keywords) if result is NotImplemented else result

    def _inline(self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]) -> Value:
        if (result := folding.evaluate(function, args, keywords)) is not MISSING:
            return self._lift(result, ())
        own = vars(function)["__wrapped__"] if type(function) is DISPATCHER else function
        require(
            type(own) is types.FunctionType, f"calls {_name(function)}, which is not translated"
        )
        try:
            return self.run(closure_of(own, self.environment), args, keywords)
        except (Declined, Raised) as ending:
            if is_trusted(own) or ending.location.has_passed_line:
                ending.location.leave_call(_name(function))
            raise

    def call(self, function: Value, args: Sequence[Value], keywords: Mapping[str, Value]) -> Value:
        if type(function) is Closure:
            return self.run(function, args, keywords)
        if type(function) is Bound:
            return self.call(
                function.function, [*function.args, *args], {**function.keywords, **keywords}
            )
        if type(function) is Intrinsic:
            return self._call_intrinsic(function, args, keywords)
        target = function.target if type(function) is Opaque else function
        found = (
            rules.intrinsic_of_vectorized(target)
            if type(target) is np.vectorize
            else registry.find_intrinsic(target)
        )
        if found is not None:
            return self._call_intrinsic(found, args, keywords)
        if type(target) is functools.partial:
            inner, *first = self.environment.values((target.func, *target.args))
            named = self.environment.keywords(target.keywords)
            return self.call(inner, [*first, *args], {**named, **keywords})
        if type(target) is types.MethodType:
            inner, owner = self.environment.values((target.__func__, target.__self__))
            return self.call(inner, [owner, *args], keywords)
        if type(target) is CACHED and is_trusted(vars(target)["__wrapped__"]):
            given = [x.target if type(x) is Opaque and is_trusted(x.target) else x for x in args]
            return self.environment.value(self.call_pure(target, *concrete((given, keywords))))
        if type(target) is types.FunctionType and target.__code__ is DISPATCHING:
            require(args and rules.class_of(args[0]) is np.ndarray, "dispatches on another type")
            inner = self.environment.guards.read(_for_arrays, target, "dispatch")
            return self.call(self.environment.value(inner), args, keywords)
        if type(target) is not DISPATCHER and not isinstance(target, Symbolic):
            method = self.environment.attribute(type(target), "__call__")
            if type(method) is types.FunctionType:
                return self._inline(method, [function, *args], keywords)
        return self._inline(target, args, keywords)

    def _method_of_container(
        self, name: str, owner: Value, /, *args: Value, **keywords: Value
    ) -> Any:
        if name in WRITERS:
            self.environment.check_own(owner)
        if name in ("extend", "update") and args and type(args[0]) is not dict:
            args = (list(self.items(args[0])),)
        return self.call_pure(getattr(owner, name), args, keywords)

    def _attribute_of_array(self, owner: Tracer, name: str) -> Value:
        kind = rules.class_of(owner)
        if not hasattr(kind, name):
            raise Raised(AttributeError(name))
        if name in registry.ATTRIBUTES and owner.form is not Form.NUMBER:
            return registry.ATTRIBUTES[name](owner)
        rule = registry.METHODS.get(name) if owner.form is not Form.NUMBER else None
        if rule is None and name in rules.PURE_METHODS and is_concrete(owner):
            rule = Rule(None)
        if rule is None:
            raise Declined(f"uses the attribute {name} of an array")
        return Bound(Intrinsic(f"the method {name}", rule, getattr(kind, name)), owner)

    def _attribute_of_object(self, owner: Opaque, name: str) -> Value:
        target, read = owner.target, self.environment.attribute
        if _holds_none(owner) and name in ("shape", "ndim", "size", "dtype"):
            return self._lift(getattr(target, name), ())
        kind, found = type(target), read(target, name)
        require(found is not sys.modules, "asks which modules are loaded")
        if kind is np.ufunc and name in rules.UFUNC_METHODS:
            return Bound(Intrinsic(f"{target.__name__}.{name}", rules.UFUNC_METHODS[name]), target)
        is_field = kind is types.FunctionType and name in FUNCTION_FIELDS
        if is_field or (kind in (np.ufunc, np.finfo, np.iinfo) and not callable(found)):
            return self.environment.value(self.call_pure(getattr, [target, name], {}))
        lookup = read(kind, "__getattribute__")
        is_plain = (
            type(lookup) is types.WrapperDescriptorType and lookup.__objclass__ in PLAIN_LOOKUPS
        )
        is_lazy = kind is types.ModuleType and not is_library(target)
        has_hook = (
            found is MISSING and read(target if is_lazy else kind, "__getattr__") is not MISSING
        )
        if found is MISSING and is_plain and not has_hook:
            raise Raised(AttributeError(name))
        require(
            is_plain and found is not MISSING,
            f"reads the attribute {name} of {owner.description()}",
        )
        is_class = issubclass(kind, type)
        if kind is types.ModuleType or found is not read(target if is_class else kind, name):
            return self.environment.value(found)
        if type(found) is staticmethod:
            return Bound(self.environment.value(found.__func__))
        if type(found) is classmethod:
            function = self.environment.value(found.__func__)
            return Bound(function, self.environment.value(target if is_class else kind))
        if type(found) is types.FunctionType:
            function = self.environment.value(found)
            return Bound(function) if is_class else Bound(function, owner)
        if type(found) is property and not is_class:
            return self.call(self.environment.value(found.fget), [owner], {})
        is_data = read(type(found), "__get__") is MISSING
        require(is_data, f"reads the attribute {name} of {owner.description()}")
        return self.environment.value(found)

    def attribute(self, owner: Value, name: str) -> Value:
        kind = type(owner)
        if type(owner) is Tracer:
            return self._attribute_of_array(owner, name)
        if type(owner) is Record:
            return owner.field(name)
        if type(owner) is Flags:
            return owner.flag(name)
        if type(owner) is Opaque:
            return self._attribute_of_object(owner, name)
        if (kind in CONTAINERS or kind is dict) and hasattr(kind, name):
            require(
                name in READERS or name in WRITERS, f"uses the method {name} of a {kind.__name__}"
            )
            rule = Rule(functools.partial(self._method_of_container, name), folds=False)
            return Bound(Intrinsic(f"{kind.__name__}.{name}", rule), owner)
        if kind in CONTAINERS or kind is dict:
            raise Raised(AttributeError(name))
        found = self.call_pure(getattr, [concrete(owner), name], {})
        if isinstance(found, type) or not callable(found):
            return self._lift(found, ())
        is_pure = kind in (str, slice, int, float, complex) or name in rules.PURE_METHODS
        require(is_pure, f"uses the method {name} of a {kind.__name__}")
        return Intrinsic(f"{kind.__name__}.{name}", Rule(None), found)

    def _is_identical(self, first: Value, second: Value) -> bool:
        left, right = (x.target if type(x) is Opaque else x for x in (first, second))
        require(
            rules.has_identity(left, right),
            "uses `is` on a value that depends on the chunk; use `==`",
        )
        self.environment.note_comparison(first, second)
        return left is right

    def _operate_on_arrays(self, op: Operator, *operands: Value) -> Value:
        first = operands[0]
        is_write = op in OUT_OF_PLACE and getattr(first, "form", None) is Form.ARRAY
        is_pure = op not in SUBSCRIPTS and not is_write and type(first) not in CONTAINERS
        if is_pure and is_concrete(operands, nodes.FOLDED_SIZE_MAX):
            return self.fold(op, operands, {})
        return rules.apply_operator(self, op, *operands)

    def operate(self, op: Operator, *operands: Value) -> Value:
        if self.loops and batching.has_position(op, operands):
            return batching.apply_operator(self, op, *operands)
        first, last = operands[0], operands[-1]
        if op in IDENTITY_TESTS:
            return self._is_identical(first, last) == (op is operator.is_)
        if op in MEMBERSHIP_TESTS:
            return self.fold(op, operands, {}) if type(last) is Tracer else bool(op(first, last))
        if op in (operator.eq, operator.ne) and last is None and _holds_none(first):
            return np.bool_(op is operator.eq)
        if op in SUBSCRIPTS and type(first) is Opaque:
            return self.call(self.attribute(first, f"__{op.__name__}__"), operands[1:], {})
        if op is operator.getitem and type(first) is Record:
            return self.operate(op, first.items, last)
        if type(first) is Tracer or (type(last) is Tracer and op not in SUBSCRIPTS):
            return self._operate_on_arrays(op, *operands)
        is_write = op in OUT_OF_PLACE or op in (operator.setitem, operator.delitem)
        if is_write and type(first) not in (tuple, frozenset):
            self.environment.check_own(first)
        rules.check_growth(OUT_OF_PLACE.get(op, op), *operands)
        result: Value | np.ndarray = self.call_pure(op, operands, {})
        return self._lift(result, ()) if isinstance(result, np.ndarray) else result


def _is_real(value: Any) -> bool:
    """Whether a value is the very object that the real function would have."""
    if type(value) in CONTAINERS or type(value) is dict:
        return all(map(_is_real, value.items() if type(value) is dict else value))
    return type(value) in SCALARS or (
        not isinstance(value, Symbolic) and not isinstance(value, Iterator)
    )
