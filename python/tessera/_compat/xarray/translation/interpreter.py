# SPDX-License-Identifier: Apache-2.0
"""The interpreter of functions that receive objects of xarray.

It follows the user's code like any other, but it really calls xarray, on objects that hold all blocks
at once. That gives each block its own result as long as no call works along a chunked dimension.
"""

import functools
import inspect
import math
import operator
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np
import xarray

import tessera.array as da
from tessera._compat.xarray.translation import methods
from tessera._compat.xarray.translation.blocks import Blocks, variables_of
from tessera._compat.xarray.translation.methods import LABELLED, Kind
from tessera.array._translate import registry
from tessera.array._translate.callables import Bound, Closure, Raised
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.environment import Environment
from tessera.array._translate.interpreter import Interpreter
from tessera.array._translate.operators import (
    IDENTITY_TESTS,
    MEMBERSHIP_TESTS,
    OUT_OF_PLACE,
    SUBSCRIPTS,
    Operator,
)
from tessera.array._translate.registry import Intrinsic, Rule
from tessera.array._translate.values import SCALARS, Opaque, Symbolic, Tracer, concrete

CALLS_MAX = 400
EAGER_SIZE_MAX = 2**22  # of what xarray computes at once, from coordinates and data in memory


class Held(Symbolic):
    """A DataArray, a Dataset, or an object such as a GroupBy that xarray has made of `bases`.

    The function may change it if it `is_own`. Nothing shares its elements while it `is_fresh`.
    """

    __slots__ = ("bases", "is_fresh", "is_own", "target")

    def __init__(
        self, target: Any, bases: Sequence[Any] = (), is_own: bool = True, is_fresh: bool = False
    ) -> None:
        self.target, self.bases, self.is_own, self.is_fresh = target, bases, is_own, is_fresh

    def description(self) -> str:
        return f"a {type(self.target).__name__}"

    @property
    def objects(self) -> Sequence[Any]:
        """The DataArrays and Datasets that it consists of."""
        return [self.target] if isinstance(self.target, LABELLED) else self.bases


def _is_labelled(value: Any) -> bool:
    return type(value) is Held or (type(value) is Opaque and type(value.target) in LABELLED)


def _is_variable(value: Any) -> bool:
    """Whether a value is a tuple of dimensions and an array, by which xarray takes a variable."""
    has_array = type(value) is tuple and len(value) > 1 and type(value[1]) is Tracer
    return has_array and value[1].ndim > 0 and set(map(type, methods.leaves(value[0]))) == {str}


def _check_eager_size(objects: Sequence[Any]) -> None:
    """xarray would compute at once, and for all blocks, whatever has no lazy operand."""
    variables = [(x, one) for x in objects for one in variables_of(x).values()]
    eager = [one for _, one in variables if not isinstance(one.data, da.Array)]
    is_lazy = any(type(x) is xarray.DataArray and x.chunks for x, _ in variables)
    sizes = {dim: size for one in eager for dim, size in one.sizes.items()}
    fits = is_lazy or math.prod(sizes.values()) <= EAGER_SIZE_MAX
    require(fits, "computes with large arrays that are not chunked")


def _check_numbers(name: str, operands: Sequence[Any], objects: Sequence[Any], result: Any) -> None:
    """Decline the operations in which lazy arrays differ from NumPy's."""
    given = {one.dtype.kind for x in objects for one in variables_of(x).values()}
    kinds = {one.dtype.kind for one in variables_of(result).values()}
    if name == "astype":
        require("f" not in given or not kinds & set("iu"), "converts floats to integers")
    if name in ("pow", "ipow", "power"):
        is_safe = type(operands[-1]) in SCALARS or not kinds & set("iu")
        require(is_safe, "takes integer powers, which may be negative")
    for one in variables_of(result).values():
        is_real = one.dtype.kind in "biuf" and one.dtype != np.float16
        require(is_real or one.chunks is None, f"computes with the dtype {one.dtype}")


def _is_new(name: str, held: Sequence[Held], result: Any) -> bool:
    """Whether the result of a reduction cannot be a view of its operand."""
    x = held[0].target
    return name != "squeeze" and type(x) is xarray.DataArray and result.ndim < x.ndim


def _form(obj: Any) -> Any:
    return [(name, one.dims, one.dtype) for name, one in variables_of(obj).items()], set(obj.coords)


class Labelled(Interpreter):
    """Traces one call. `forms` gets the dimensions and dtypes of all that xarray has made."""

    def __init__(self, environment: Environment, blocks: Blocks) -> None:
        super().__init__(environment)
        self.forms: list[Any] = []
        self._blocks = blocks
        self._labels: dict[Hashable, tuple[int, Any]] = {}  # the size and index of chunked dims

    def trace(self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]) -> Any:
        """Return the DataArray or Dataset that a function of the user returns."""
        result = []

        def run() -> list[Any]:
            given = [
                self._argument(x) if isinstance(x, LABELLED) else self.environment.value(x)
                for x in args
            ]
            result.append(
                self.call(
                    self.environment.value(function), given, self.environment.keywords(keywords)
                )
            )
            require(not self._path.taken, "branches on the elements")
            require(not self.checks, "may raise an exception that depends on the elements")
            return []

        self.trace_branches(run)
        return self._returned(result[0])

    def _argument(self, obj: Any) -> Held:
        obj = self._blocks.entered(obj)
        require(all(type(dim) is str for dim in obj.dims), "has a dimension that is no string")
        for one in variables_of(obj).values():
            is_plain = type(one.data) is np.ndarray or isinstance(one.data, da.Array)
            require(is_plain, f"reads a {type(one.data).__name__}")
        for dim in self._blocks.chunked.keys() & obj.dims:
            if dim in obj.xindexes or dim not in self._labels:
                self._labels[dim] = obj.sizes[dim], obj.xindexes.get(dim)
        return Held(obj)

    def _held(self, value: Any) -> Held:
        """Return a labelled value, which may be an object from outside the function."""
        require(not self.freezes, "uses xarray in a loop over the positions of an array")
        if type(value) is Held:
            return value
        obj = value.target
        self.environment.guards.are_complete = False  # its elements may change
        is_loaded = all(one._in_memory for one in variables_of(obj).values())
        require(is_loaded, f"reads a {type(obj).__name__} that is not in memory")
        self._blocks.work_along(self._blocks.chunked.keys() & obj.dims)
        return Held(self._argument(obj).target, is_own=False)

    def _returned(self, value: Any) -> Any:
        obj = self._held(value).target if _is_labelled(value) else None
        require(isinstance(obj, LABELLED), "returns neither a DataArray nor a Dataset")
        return obj

    def _callback(self, function: Any, is_own: bool, /, *args: Any, **keywords: Any) -> Any:
        def value(x: Any) -> Any:
            return Held(x, is_own=is_own) if isinstance(x, LABELLED) else self.environment.value(x)

        try:
            named = {name: value(x) for name, x in keywords.items()}
            return self._returned(self.call(function, list(map(value, args)), named))
        except Raised as raised:
            raise Declined(f"may raise {type(raised.error).__name__}") from None

    def _real(self, name: str, value: Any, held: list[Held]) -> Any:
        """Return the object for an argument of xarray, and add the labelled ones to `held`."""
        kind = type(value)
        if _is_labelled(value):
            held.append(self._held(value))
            return held[-1].target
        if _is_variable(value):
            return value[0], self._blocks.data(value[1], value[0]), *concrete(value[2:])
        if kind in (list, tuple):
            return kind(self._real(name, part, held) for part in value)
        if kind is dict:
            return {concrete(key): self._real(name, part, held) for key, part in value.items()}
        if kind in (Closure, Bound, Intrinsic, Opaque) and name in methods.CALLING:
            return functools.partial(self._callback, value, all(x.is_own for x in held))
        return concrete(value)

    def _check_blocks(self, name: str, kind: Kind, objects: Sequence[Any], result: Any) -> None:
        """Decline unless the result has the chunked dimensions of the operands, unchanged."""
        chunked = self._blocks.chunked.keys()
        given, kept = chunked & {dim for x in objects for dim in x.dims}, chunked & result.dims
        fits = kept >= given or kind is Kind.SELECTING
        for dim in kept:
            size, index = self._labels[dim]
            is_same = dim not in result.xindexes or (index and index.equals(result.xindexes[dim]))
            fits = fits and result.sizes[dim] == size and bool(is_same)
        require(fits, f"changes a dimension with several chunks in {name}")

    def _called(
        self,
        name: str,
        kind: Kind,
        function: Callable[..., Any],
        owner: Held | None,
        args: Sequence[Any],
        keywords: Mapping[str, Any],
    ) -> Held:
        """Call xarray, or an operator or a ufunc that leads to it."""
        require(len(self.forms) < CALLS_MAX, f"calls xarray more than {CALLS_MAX} times")
        self.environment.budget.count_xarray_call()
        held = [] if owner is None else [self._held(owner)]
        args, keywords = self._real(name, [list(args), dict(keywords)], held)
        objects = [x for one in held for x in one.objects]
        _check_eager_size(objects)
        if any(isinstance(x, np.ndarray) and x.ndim for x in methods.leaves([args, keywords])):
            self._blocks.named.update(dim for x in objects for dim in x.dims)
        try:
            if inspect.isfunction(function) or inspect.ismethod(function):
                along = methods.dims_worked_along(name, kind, function, objects, args, keywords)
                self._blocks.work_along(along)
            result = function(*args, **keywords)
        except Exception as error:
            raise Declined(f"gets {type(error).__name__} from {name}") from None
        if isinstance(result, LABELLED):
            self._check_blocks(name, kind, objects, result)
            _check_numbers(name, args, objects, result)
        else:
            require(methods.is_genuine(type(result)), f"gets a {type(result).__name__} from {name}")
        self.forms.append(_form(result) if isinstance(result, LABELLED) else type(result))
        is_fresh = kind is Kind.ARITHMETIC or (
            kind is Kind.REDUCING and _is_new(name, held, result)
        )
        for one in held:
            one.is_fresh = one.is_fresh and is_fresh
        return Held(result, objects, is_fresh or all(one.is_own for one in held), is_fresh)

    def _with_data(
        self, name: str, function: Any, owner: Held | None, given: dict[str, Any]
    ) -> Held:
        """Call `copy` or `DataArray` with elements that the function has computed with NumPy."""
        dims = concrete(given.get("dims")) if owner is None else owner.target.dims
        require(dims is not None, "makes a DataArray without dims")
        data = self._blocks.data(given.pop("data"), dims)
        call = functools.partial(function, data=data)
        return self._called(name, Kind.ELEMENTWISE, call, owner, (), given)

    def _invoked(
        self, name: str, function: Any, owner: Held | None, /, *args: Any, **keywords: Any
    ) -> Any:
        if name in ("copy", "DataArray"):
            given = inspect.signature(function).bind(*args, **keywords).arguments
            if type(given.get("data")) is Tracer:
                return self._with_data(name, function, owner, given)
            require(not _is_labelled(given.get("data")), f"passes labelled data to {name}")
        kind = (methods.FUNCTIONS if owner is None else methods.METHODS)[name]
        return self._called(name, kind, function, owner, args, keywords)

    def _selected(self, owner: Held, names: Any) -> Held:
        """Return variables by their names. A dimension without labels counts within its block."""
        variables = {*owner.target.coords, *variables_of(owner.target)}
        for name in methods.leaves(names):
            if name not in variables:
                self._blocks.work_along({name.partition(".")[0]} - variables)
        return self._called("[]", Kind.SELECTING, operator.getitem, None, [owner, names], {})

    def _item(self, owner: Held, key: Any) -> Any:
        require(isinstance(owner.target, LABELLED), f"indexes {owner.description()}")
        names = key if type(key) is list else [key]
        if names and all(type(name) is str for name in names):
            return self._selected(owner, key)
        if type(key) is not dict:
            dims, parts = list(owner.target.dims), list(key) if type(key) is tuple else [key]
            require(type(owner.target) is xarray.DataArray, "indexes a Dataset by position")
            at = next((i for i, part in enumerate(parts) if part is ...), None)
            if at is not None:
                parts[at : at + 1] = [slice(None)] * (len(dims) + 1 - len(parts))
            pairs = zip(dims[: len(parts)], parts, strict=True)
            key = {d: x for d, x in pairs if type(x) is not slice or concrete(x) != slice(None)}
        return self.call(self.attribute(owner, "isel"), [key], {})

    def _assigned(self, owner: Held, name: Any, value: Any) -> None:
        is_variable = type(owner.target) is xarray.Dataset and type(name) is str
        require(is_variable, f"assigns to elements of {owner.description()}")
        require(owner.is_own, "changes a Dataset that it did not create")
        self._blocks.work_along(self._blocks.chunked.keys() & {name})

        def assigned(obj: Any, data: Any) -> Any:
            obj[name] = data
            return obj

        self._called("[]", Kind.ELEMENTWISE, assigned, None, [owner, value], {})

    def _fact(self, owner: Held, name: str) -> Any:
        """Return an attribute of a DataArray or a Dataset that is no method."""
        obj = owner.target
        is_array = type(obj) is xarray.DataArray
        if name in ("coords", "data_vars") and hasattr(type(obj), name):
            result = {key: self._selected(owner, key) for key in getattr(obj, name)}
            self.environment.frozen[id(result)] = result
            return result
        if name == "attrs":
            is_plain = owner.is_own and all(type(x) in SCALARS for x in obj.attrs.values())
            return obj.attrs if is_plain else self.environment.value(dict(obj.attrs))
        if name == "sizes" or (name in ("shape", "size") and is_array):
            sizes = {dim: self._blocks.size(obj, dim) for dim in obj.dims}
            shape = tuple(sizes.values())
            return self.environment.value(
                dict(sizes=sizes, shape=shape, size=math.prod(shape))[name]
            )
        if name in ("dims", "dtype", "name", "ndim") and is_array:
            return self.environment.value(getattr(obj, name))
        if name in ("data", "values") and is_array:
            owner.is_fresh = False
            return self._blocks.elements(obj.variable)
        if name in ("T", "dt") and is_array:
            return self._called(
                name, Kind.ELEMENTWISE, operator.attrgetter(name), None, [owner], {}
            )
        is_variable = name in (*obj.coords, *obj.dims, *variables_of(obj))
        is_hidden = inspect.getattr_static(obj, name, None) is not None
        require(
            is_variable and not is_hidden,
            f"uses {name} of {owner.description()}, which is not translated",
        )
        return self._selected(owner, name)

    def _own_methods(self, owner: Held) -> dict[str, Callable[..., Any]]:
        """Return the methods that would do something else on lazy objects, or call the user."""
        return {
            "compute": lambda: self.call(self.attribute(owner, "copy"), [False], {}),
            "get_axis_num": lambda dim: owner.target.get_axis_num(concrete(dim)),
            "load": lambda: owner,
            "pipe": lambda function, /, *args, **more: self.call(function, [owner, *args], more),
            "to_numpy": lambda: self._fact(owner, "values"),
        }

    def attribute(self, owner: Any, name: str) -> Any:
        if not _is_labelled(owner):
            return super().attribute(owner, name)
        owner = self._held(owner)
        obj, found = owner.target, inspect.getattr_static(type(owner.target), name, None)
        method: Callable[..., Any]
        if found is not None and name in methods.METHODS and methods.is_genuine(found):
            method = functools.partial(self._invoked, name, getattr(obj, name), owner)
        elif not isinstance(obj, LABELLED):
            is_field = name in methods.TIME_FIELDS
            require(is_field, f"uses {name} of {owner.description()}, which is not translated")
            return self._called(
                name, Kind.ELEMENTWISE, operator.attrgetter(name), None, [owner], {}
            )
        elif name in self._own_methods(owner) and hasattr(type(obj), name):
            method = self._own_methods(owner)[name]
        else:
            return self._fact(owner, name)
        return Intrinsic(f"the method {name}", Rule(method, folds=False))

    def call(self, function: Any, args: Sequence[Any], keywords: Mapping[str, Any]) -> Any:
        target = function.target if type(function) is Opaque else None
        if target is not None and (name := methods.function_name(target)) is not None:
            return self._invoked(name, target, None, *args, **keywords)
        if not any(map(_is_labelled, args)) or keywords:
            return super().call(function, args, keywords)
        if (
            type(target) is np.ufunc
            and len(args) == target.nin
            and registry.find_intrinsic(target) is not None
        ):
            require(target.signature is None, f"calls {target.__name__} on objects of xarray")
            return self._called(target.__name__, Kind.ARITHMETIC, target, None, args, {})
        if target is len and type(obj := self._held(args[0]).target) is xarray.DataArray:
            return self._blocks.size(obj, obj.dims[0])
        if target is isinstance and type(args[1]) is Opaque and args[1].target in LABELLED:
            return type(args[0].target) is args[1].target
        if (target is np.asarray or target is np.array) and len(args) == 1:
            args = [self.attribute(args[0], "values")]
        return super().call(function, args, keywords)

    def operate(self, op: Operator, *operands: Any) -> Any:
        first, last = operands[0], operands[-1]
        if op in MEMBERSHIP_TESTS and _is_labelled(last):
            is_dataset = type(obj := self._held(last).target) is xarray.Dataset
            require(is_dataset, "searches the elements of a DataArray")
            return bool(op(concrete(first), obj))
        if op in SUBSCRIPTS and _is_labelled(first):
            require(op is not operator.delitem, "deletes from an object of xarray")
            access = self._item if op is operator.getitem else self._assigned
            return access(self._held(first), *operands[1:])
        is_arithmetic = op not in (*IDENTITY_TESTS, *MEMBERSHIP_TESTS, *SUBSCRIPTS)
        if not is_arithmetic or not any(map(_is_labelled, operands)):
            return super().operate(op, *operands)
        require(
            OUT_OF_PLACE.get(op, op) is not operator.matmul,
            "multiplies objects of xarray as matrices",
        )
        is_in_place = op in OUT_OF_PLACE and type(first) not in SCALARS
        if is_in_place:
            require(
                getattr(first, "is_fresh", False), "changes an array whose memory may be shared"
            )
            first.target = first.target.copy()  # lazy arrays may be shared where NumPy's are not
        result = self._called(op.__name__, Kind.ARITHMETIC, op, None, operands, {})
        return first if is_in_place else result

    def truth(self, value: Any) -> bool:
        return super().truth(self.attribute(value, "values") if _is_labelled(value) else value)

    def items(self, value: Any) -> Iterator[Any]:
        if not _is_labelled(value):
            return super().items(value)
        obj = self._held(value).target
        require(type(obj) is xarray.Dataset, f"iterates over a {type(obj).__name__}")
        names: list[Any] = concrete(list(obj))
        return iter(names)
