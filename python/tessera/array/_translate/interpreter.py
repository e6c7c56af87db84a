# SPDX-License-Identifier: Apache-2.0
"""What the values of the interpreter do in calls, operators and attributes.

Real functions run only if they are known to be pure, and only on plain data. A branch on the
elements of a chunk is followed both ways, each time from the start of the function, and the results
are joined by `where`.
"""

from __future__ import annotations

import functools
import operator
import sys
import types
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera.array._translate import batching, nodes, rows, table
from tessera.array._translate.arithmetic import BOOL, cast, checked, mapped, where
from tessera.array._translate.callables import Bound, Closure, Raised, Scope, closure_of, running
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.nodes import Node, Operation
from tessera.array._translate.outside import (
    DISPATCHER,
    FUNCTION_FIELDS,
    MISSING,
    Outside,
    is_trusted,
)
from tessera.array._translate.syntax import Syntax
from tessera.array._translate.table import Native, Row
from tessera.array._translate.values import (
    CONTAINERS,
    SCALARS,
    Chunk,
    Flags,
    Form,
    Opaque,
    Sealed,
    Storage,
    is_known,
    known,
    node_of,
)

BRANCHES_MAX = 32  # on the elements, along one path
PATHS_MAX = 1024
FOLDED_BYTES_MAX = 2**27  # of all arrays that real functions return
TRUE, FALSE = nodes.constant(True), nodes.constant(False)
# The attributes of these classes are looked up as usual, unlike those of `threading.local`.
PLAIN_LOOKUPS = {object, type, tuple, list, dict, int, float, str, functools.partial}
PLAIN_LOOKUPS |= {types.ModuleType, types.SimpleNamespace, types.BuiltinFunctionType, np.ufunc}
CACHED = type(functools.cache(len))
DISPATCHING = functools.singledispatch(len).__code__  # type: ignore[attr-defined]
NO_VALUE = np._NoValue
_NAMES = """Add add Sub sub Mult mul Div truediv FloorDiv floordiv Mod mod Pow pow MatMult matmul
    LShift lshift RShift rshift BitAnd and_ BitOr or_ BitXor xor""".split()  # noqa: SIM905
_OTHERS = """USub neg UAdd pos Invert invert Eq eq NotEq ne Lt lt LtE le Gt gt GtE ge abs abs
    getitem getitem setitem setitem delitem delitem""".split()  # noqa: SIM905
OPERATORS = {
    **dict(zip((*_NAMES, *_OTHERS)[::2], (*_NAMES, *_OTHERS)[1::2], strict=True)),
    **{f"i{a}": f"i{b.strip('_')}" for a, b in zip(_NAMES[::2], _NAMES[1::2], strict=True)},
}
READERS = {"copy", "count", "get", "index", "items", "keys", "values", "union", "intersection"}
READERS |= {"difference", "isdisjoint", "issubset", "issuperset", "__getitem__", "__contains__"}
WRITERS = {"add", "append", "clear", "discard", "extend", "insert", "pop", "remove", "reverse"}
WRITERS |= {"setdefault", "sort", "update"}


def _name(function: Any) -> str:
    """Return the name of a function or else of its type, without running its code."""
    is_named = isinstance(function, (types.FunctionType, types.BuiltinFunctionType, type))
    is_named = is_named or type(function).__name__ == "cython_function_or_method"
    named = function if is_named or is_trusted(function) else type(function)
    module = getattr(named, "__module__", None) or "builtins"
    name = getattr(named, "__qualname__", named.__name__)
    return name if module in ("builtins", "__main__") else f"{module}.{name}"


def _holds_none(value: Any) -> bool:
    """Whether a value is the array that `apply_gufunc` makes of None."""
    target = value.target if type(value) is Opaque else None
    return type(target) is np.ndarray and target.shape == () and target[()] is None


def chunks_in(value: Any) -> Iterator[Chunk]:
    """Yield the arrays inside nested containers."""
    if type(value) is Chunk:
        yield value
    elif type(value) in CONTAINERS or type(value) is dict:
        for part in value.values() if type(value) is dict else value:
            yield from chunks_in(part)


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

    made: list[Node] | None
    errors: dict[str | Operation, Node]  # by its message, or by the operation that warns of it


def _joined(condition: Node, first: _Outcome, second: _Outcome) -> _Outcome:
    def chosen(x: Node, y: Node) -> Node:
        return x if x is y else where(condition, x, y)

    errors = {
        message: chosen(first.errors.get(message, FALSE), second.errors.get(message, FALSE))
        for message in first.errors | second.errors
    }
    if first.made is None or second.made is None:
        return _Outcome(second.made if first.made is None else first.made, errors)
    forms = [[(x.shape, x.dtype) for x in made] for made in (first.made, second.made)]
    require(forms[0] == forms[1], "returns a dtype that depends on the elements")
    return _Outcome(list(map(chosen, first.made, second.made)), errors)


def _text(kind: type, message: str) -> str:
    """The class of the exception is found from these words (_runtime/errors.py)."""
    name = f"{kind.__module__}.{kind.__name__}".removeprefix("builtins.")
    return f"a function raised {name}: {message}"


def _checked(made: list[Node], errors: dict[str | Operation, Node]) -> list[Node]:
    """Each check passes over its operand, so only the last one is applied to the results."""
    holds, message = TRUE, ""
    for error, condition in errors.items():
        earlier = checked(holds, holds, message) if message else holds
        if isinstance(error, Operation):
            happens, message = nodes.operated(error, [condition], (), BOOL), "a warning failed"
        else:
            happens, message = condition, error
        holds = mapped("greater", [earlier, happens])
    return [checked(x, holds, message) for x in made] if message else made


def _for_arrays(function: Any, _: str) -> Any:
    return function.dispatch(np.ndarray)


class Interpreter(Syntax):
    """Follows calls of one function on chunks of one shape."""

    def __init__(self, outside: Outside) -> None:
        super().__init__(outside)
        self._path, self._paths, self._folded_bytes = _Path(()), 0, 0
        self.loops: list[batching.Loop] = []  # that are being followed once for all rounds
        self.freezes: list[list[Storage]] = []  # what those and vectorized calls may not change

    def _followed(self, run: Callable[[], list[Node]], path: _Path) -> _Outcome:
        outer, self._path = self._path, path
        try:
            outcome = _Outcome(run(), path.warnings)
        except Raised as raised:
            kind = type(raised.error)
            if not (raised.message and path.taken):
                raise Declined(f"may raise {kind.__name__}", raised.path, raised.line) from None
            outcome = _Outcome(None, {_text(kind, raised.message): TRUE})
        finally:
            self._path = outer
        is_conditional = path.taken and len(self.checks) > path.checks
        require(not is_conditional, "branches on the elements, and may also raise an exception")
        return outcome

    def _branched(self, run: Callable[[], list[Node]], given: Sequence[bool]) -> _Outcome:
        outcome = self._followed(run, path := _Path(given))
        conditions, taken = list(path.taken), list(path.taken.values())
        for at in reversed(range(len(given), len(taken))):
            outcome = _joined(conditions[at], outcome, self._branched(run, [*taken[:at], False]))
        return outcome

    def explored(self, run: Callable[[], list[Node]]) -> list[Node]:
        """Return the nodes that `run` makes, for every way that its branches may go."""
        token, own = nodes.checks.set(self.checks), running.set(self)
        try:
            made, errors = self._branched(run, ())
            if made is None:
                raise Declined("always raises an exception")
            return _checked(made, errors)
        finally:
            nodes.checks.reset(token)
            running.reset(own)

    def required(self, x: Node, holds: Node, error: type[Exception], message: str) -> Node:
        """Return `x` where NumPy raises an exception unless a single truth holds."""
        if not self._path.taken:
            return checked(x, holds, _text(error, message))
        if not self.truth(Chunk(holds)):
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

    def truth(self, value: Any) -> bool:
        if type(value) is Chunk:
            node = node_of(value)
            require(node.size == 1, "takes the truth of a whole array")
            if node.value is not None:
                return bool(node.value)
            if not (count := len(self._path.taken)):
                self._path.checks = len(self.checks)
            answer = self._path.choose(cast(nodes.reshaped(node, ()), BOOL))
            self._paths += answer and len(self._path.taken) > count
            require(
                self._paths < PATHS_MAX and count < BRANCHES_MAX,
                "branches on the elements too often",
            )
            return answer
        if type(value) is Opaque:
            special = (
                self.outside.attribute(type(value.target), x) for x in ("__bool__", "__len__")
            )
            return all(found is MISSING for found in special) or bool(value)
        return isinstance(value, (Closure, Bound, Native)) or bool(value)

    def items(self, value: Any) -> Iterator[Any]:
        if type(value) is Chunk:
            return (self.operate("getitem", value, i) for i in self.items(range(value.shape[0])))
        if (found := self._really(iter, [value], {})) is value:
            self.outside.check_own(value)
        return (self.count_step() or item for item in found)  # type: ignore[func-returns-value]

    def _adopted(self, value: Any, sources: Any) -> Any:
        """Return a value for the result of a real function."""
        kind = type(value)
        if kind is np.ndarray:
            self._folded_bytes += value.nbytes * value.flags.owndata
            require(self._folded_bytes <= FOLDED_BYTES_MAX, rows.TOO_LARGE)
            node = nodes.constant(value)
            owners = (x for x in chunks_in(sources) if np.may_share_memory(value, x.elements.value))
            return (
                owner.relative(node) if (owner := next(owners, None)) is not None else Chunk(node)
            )
        if kind in (tuple, list):
            return kind(self._adopted(part, sources) for part in value)
        return value if kind is set else self.outside.value(value)

    def _really(self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]) -> Any:
        """Call a pure function. Its exceptions are the real ones if all arguments are known."""
        try:
            return function(*args, **keywords)
        except Exception as error:
            flat = [*args, *keywords.values()]
            is_lookup = isinstance(error, LookupError) and not list(chunks_in(flat))
            if (is_lookup or all(map(_is_real, flat))) and "read-only" not in str(error):
                raise Raised(error.with_traceback(None)) from None
            raise

    def folded(self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]) -> Any:
        """Return the result of a pure function of known values."""
        given = list(args), dict(keywords)
        return self._adopted(self._really(function, *known(given)), given)

    def _native(self, function: Native, args: Sequence[Any], keywords: Mapping[str, Any]) -> Any:
        row = function.row
        keywords = {k: v for k, v in keywords.items() if getattr(v, "target", None) is not NO_VALUE}
        size_max = np.inf if row.function is None else nodes.FOLDED_SIZE_MAX
        has_out = keywords.get("out") is not None or len(args) > getattr(function.real, "nin", 99)
        if row.folds and not has_out and is_known((tuple(args), keywords), size_max):
            return self.folded(function.real, args, keywords)
        if row.function is None:
            return self._interpreted(function.real, args, keywords)
        try:
            made = row.function(*[self] * row.interprets, *args, **keywords)
        except (TypeError, ValueError, IndexError, OverflowError):
            raise Declined(
                f"calls {function.name} with arguments that are not translated"
            ) from None
        return self._interpreted(function.real, args, keywords) if made is NotImplemented else made

    def _interpreted(self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]) -> Any:
        own = vars(function)["__wrapped__"] if type(function) is DISPATCHER else function
        require(
            type(own) is types.FunctionType, f"calls {_name(function)}, which is not translated"
        )
        try:
            return self.run(closure_of(own, self.outside), args, keywords)
        except Declined as declined:
            if declined.path or not is_trusted(own):
                raise
            declined.reason = f"calls {_name(function)}, which {declined.first_reason}"
            raise

    def call(self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]) -> Any:
        if type(function) is Closure:
            return self.run(function, args, keywords)
        if type(function) is Bound:
            return self.call(
                function.function, [*function.args, *args], {**function.keywords, **keywords}
            )
        if type(function) is Native:
            return self._native(function, args, keywords)
        target = function.target if type(function) is Opaque else function
        found = rows.of_instance(target) if type(target) is np.vectorize else table.native(target)
        if found is not None:
            return self._native(found, args, keywords)
        if type(target) is functools.partial:
            inner, first, named = self.outside.value((target.func, target.args, target.keywords))
            return self.call(inner, [*first, *args], {**named, **keywords})
        if type(target) is types.MethodType:
            inner, owner = self.outside.value((target.__func__, target.__self__))
            return self.call(inner, [owner, *args], keywords)
        if type(target) is CACHED and is_trusted(vars(target)["__wrapped__"]):
            given = [x.target if type(x) is Opaque and is_trusted(x.target) else x for x in args]
            return self.outside.value(self._really(target, *known((given, keywords))))
        if type(target) is types.FunctionType and target.__code__ is DISPATCHING:
            require(args and rows.class_of(args[0]) is np.ndarray, "dispatches on another type")
            inner = self.outside.guards.read(_for_arrays, target, "dispatch")
            return self.call(self.outside.value(inner), args, keywords)
        if type(target) is not DISPATCHER and not isinstance(target, Sealed):
            method = self.outside.attribute(type(target), "__call__")
            if type(method) is types.FunctionType:
                return self._interpreted(method, [function, *args], keywords)
        return self._interpreted(target, args, keywords)

    def _method_of_container(self, name: str, owner: Any, /, *args: Any, **keywords: Any) -> Any:
        if name in WRITERS:
            self.outside.check_own(owner)
        if name in ("extend", "update") and args and type(args[0]) is not dict:
            args = (list(self.items(args[0])),)
        return self._really(getattr(owner, name), args, keywords)

    def _attribute_of_chunk(self, owner: Chunk, name: str) -> Any:
        kind = rows.class_of(owner)
        if not hasattr(kind, name):
            raise Raised(AttributeError(name))
        if name in table.ATTRIBUTES and owner.form is not Form.NUMBER:
            return table.ATTRIBUTES[name](owner)
        row = table.METHODS.get(name) if owner.form is not Form.NUMBER else None
        if row is None and name in rows.PURE_METHODS and is_known(owner):
            row = Row(None)
        if row is None:
            raise Declined(f"uses the attribute {name} of an array")
        return Bound(Native(f"the method {name}", row, getattr(kind, name)), owner)

    def _attribute_of_object(self, owner: Opaque, name: str) -> Any:
        target, read = owner.target, self.outside.attribute
        if _holds_none(owner) and name in ("shape", "ndim", "size", "dtype"):
            return getattr(target, name)
        kind, found = type(target), read(target, name)
        require(found is not sys.modules, "asks which modules are loaded")
        if kind is np.ufunc and name in rows.UFUNC_METHODS:
            return Bound(Native(f"{target.__name__}.{name}", rows.UFUNC_METHODS[name]), target)
        is_field = kind is types.FunctionType and name in FUNCTION_FIELDS
        if is_field or (kind in (np.ufunc, np.finfo, np.iinfo) and not callable(found)):
            return self.outside.value(self._really(getattr, [target, name], {}))
        lookup = read(kind, "__getattribute__")
        is_plain = (
            type(lookup) is types.WrapperDescriptorType and lookup.__objclass__ in PLAIN_LOOKUPS
        )
        is_lazy = kind is types.ModuleType and not is_trusted(target)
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
            return self.outside.value(found)
        if type(found) in (staticmethod, classmethod):
            first = [self.outside.value(target if is_class else kind)] * (
                type(found) is classmethod
            )
            return Bound(self.outside.value(found.__func__), *first)
        if type(found) is types.FunctionType:
            return Bound(self.outside.value(found), *[owner] * (not is_class))
        if type(found) is property and not is_class:
            return self.call(self.outside.value(found.fget), [owner], {})
        is_data = read(type(found), "__get__") is MISSING
        require(is_data, f"reads the attribute {name} of {owner.description()}")
        return self.outside.value(found)

    def attribute(self, owner: Any, name: str) -> Any:
        kind = type(owner)
        if kind is Chunk:
            return self._attribute_of_chunk(owner, name)
        if kind is Flags:
            return owner.flag(name)
        if kind is Opaque:
            return self._attribute_of_object(owner, name)
        if (kind in CONTAINERS or kind is dict) and hasattr(kind, name):
            require(
                name in READERS or name in WRITERS, f"uses the method {name} of a {kind.__name__}"
            )
            row = Row(functools.partial(self._method_of_container, name), folds=False)
            return Bound(Native(f"{kind.__name__}.{name}", row), owner)
        if kind in CONTAINERS or kind is dict:
            raise Raised(AttributeError(name))
        found = self._really(getattr, [known(owner), name], {})
        if isinstance(found, type) or not callable(found):
            return self._adopted(found, ())
        is_pure = kind in (str, slice, int, float, complex) or name in rows.PURE_METHODS
        require(is_pure, f"uses the method {name} of a {kind.__name__}")
        return Native(f"{kind.__name__}.{name}", Row(None), found)

    def operate(self, name: str, *operands: Any) -> Any:
        if self.loops and (made := batching.operated(self, name, *operands)) is not MISSING:
            return made
        first, last = operands[0], operands[-1]
        if name in ("Is", "IsNot"):
            left, right = (x.target if type(x) is Opaque else x for x in operands)
            require(
                rows.has_identity(left, right), "compares the identity of a value that is not known"
            )
            self.outside.note_comparison(first, last)
            return (left is right) == (name == "Is")
        if name in ("In", "NotIn"):
            if type(last) is Chunk:
                return self.folded(operator.contains, [last, first], {}) == (name == "In")
            return (first in last) == (name == "In")
        if name in ("Eq", "NotEq") and last is None and _holds_none(first):
            return np.bool_(name == "Eq")
        own = OPERATORS[name]
        if own.endswith("item") and type(first) is Opaque:
            return self.call(self.attribute(first, f"__{own}__"), operands[1:], {})
        is_in_place = name[0] == "i" or own in ("setitem", "delitem")
        if type(first) is Chunk or (type(last) is Chunk and not own.endswith("item")):
            is_pure = own != "getitem" and not (
                is_in_place and getattr(first, "form", None) is Form.ARRAY
            )
            if (
                is_pure
                and type(first) not in CONTAINERS
                and is_known(operands, nodes.FOLDED_SIZE_MAX)
            ):
                return self.folded(getattr(operator, own), operands, {})
            return rows.operated(self, own, *operands)
        if is_in_place:
            self.outside.check_own(first) if type(first) not in (tuple, frozenset) else None
        rows.check_growth(own, *operands)
        made = self._really(getattr(operator, own), operands, {})
        return self._adopted(made, ()) if type(made) is np.ndarray else made


def _is_real(value: Any) -> bool:
    """Whether a value is the very object that the real function would have."""
    if type(value) in CONTAINERS or type(value) is dict:
        return all(map(_is_real, value.items() if type(value) is dict else value))
    return type(value) in SCALARS or (
        not isinstance(value, Sealed) and not isinstance(value, Iterator)
    )
