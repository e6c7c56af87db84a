# SPDX-License-Identifier: Apache-2.0
"""The values of the interpreter.

Numbers, strings, dtypes and containers stand for themselves. A `Tracer` stands for a NumPy array,
and an `Opaque` for any other object. Both decline all of Python's operators, so that the built-in
functions which the interpreter calls on containers can never run the user's code.
"""

from __future__ import annotations

import copy
import enum
import operator
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from types import EllipsisType, NoneType
from typing import TYPE_CHECKING, Any, NoReturn

import numpy as np
from numpy.typing import DTypeLike

from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import cast, combined, where
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.nodes import AxisMap, Node, Shape

NUMBERS = (bool, int, float, complex)
NUMPY_SCALARS = frozenset(np.dtype(char).type for char in f"{nodes.DTYPES}e")
SCALARS = frozenset({*NUMBERS, *NUMPY_SCALARS, NoneType, EllipsisType, str, bytes, range})
CONTAINERS = (tuple, list, set, frozenset)


class Symbolic:
    """A value of the interpreter that Python itself must not use."""

    __slots__ = ()

    def description(self) -> str:
        raise NotImplementedError

    def _decline(self, *_: Any) -> NoReturn:
        raise Declined(f"uses {self.description()} in a way that cannot be translated")

    if not TYPE_CHECKING:
        __bool__ = __eq__ = __format__ = __hash__ = __index__ = __iter__ = __len__ = _decline
        __array__ = __getitem__ = __ne__ = __repr__ = _decline


type Scalar = complex | str | bytes | range | EllipsisType | np.generic | None
type Container = Sequence[Value] | Set[Value] | Mapping[Any, Value] | Iterator[Value] | slice
type Value = Symbolic | Scalar | Container | np.dtype[Any] | type


class Opaque(Symbolic):
    """An object that only the interpreter looks into, such as a module or a function.

    `on_identity` is called with the object when a result depends on which object it is.
    """

    __slots__ = ("_on_identity", "target")

    def __init__(self, target: Any, on_identity: Callable[[Any], None] | None = None) -> None:
        self.target, self._on_identity = target, on_identity

    def description(self) -> str:
        return f"an object of type {type(self.target).__name__}"

    def _has_identity(self) -> bool:
        if self._on_identity is not None:
            self._on_identity(self.target)
        return not any("__eq__" in vars(kind) for kind in type(self.target).__mro__[:-1])

    def __hash__(self) -> int:
        return id(self.target) if self._has_identity() else self._decline()

    def __eq__(self, other: object) -> bool:
        if self._has_identity() and (type(other) is Opaque or type(other) in SCALARS):
            return type(other) is Opaque and other._has_identity() and self.target is other.target
        return self._decline()

    def __ne__(self, other: object) -> bool:
        return not self == other


class Unknown(Symbolic):
    """A value that cannot be used, such as an argument that differs from chunk to chunk."""

    __slots__ = ("name",)

    def __init__(self, name: str) -> None:
        self.name = name

    def description(self) -> str:
        return self.name


class Record(Symbolic):
    """A named tuple that a rule returns. Some of its `fields` may not be among its `items`."""

    __slots__ = ("fields", "items")

    def __init__(self, items: Sequence[Value], **fields: Value) -> None:
        self.items, self.fields = tuple(items), fields

    def description(self) -> str:
        return "a named tuple of results"

    def field(self, name: str) -> Value:
        require(name in self.fields, f"uses the attribute {name} of {self.description()}")
        return self.fields[name]


def without_names(value: Value) -> Value:
    """Return the plain tuple of a record, and any other value as it is."""
    return value.items if type(value) is Record else value


class Storage:
    """The memory of an array and of its views.

    NumPy copies in some calls, such as `reshape`, only if the layout of the memory requires it. The
    storages on both sides are `relatives`: after a write to one, the others cannot be read.
    """

    __slots__ = ("is_own", "node", "reads", "relatives")

    def __init__(self, node: Node, is_own: bool = True) -> None:
        self.node: Node | None = node
        self.is_own, self.relatives = is_own, [self]
        self.reads = 0  # of the elements

    def read(self) -> Node:
        if self.node is None:
            raise Declined(
                "reads an array after a write to another that may share its memory; copy one"
            )
        return self.node

    def write(self, node: Node) -> None:
        is_own = all(one.is_own for one in self.relatives)
        require(is_own, "writes to an array that it did not create; write to a copy")
        for one in self.relatives:
            one.node = None
        self.node = node


class Form(enum.Enum):
    """The type of object that a `Tracer` stands for."""

    ARRAY = enum.auto()
    SCALAR = enum.auto()  # of NumPy
    NUMBER = enum.auto()  # of Python, which takes the dtype of what it meets


class Tracer(Symbolic):
    """A view of a storage.

    If it has a `mask`, it stands for the vector of the elements where that is true, whose length is
    unknown. Such a *selection* declines to give its shape or its elements, so a rule cannot lose
    the mask. It can be read only through `each`, which keeps the mask, and `filled`, which applies it.
    """

    __slots__ = ("_mask", "_shape", "axis_maps", "form", "is_writable", "storage")

    def __init__(self, node: Node, form: Form = Form.ARRAY, mask: Node | None = None) -> None:
        self.storage, self.form, self._mask = Storage(node), form, mask
        self._shape, self.axis_maps, self.is_writable = node.shape, None, form is Form.ARRAY

    axis_maps: tuple[AxisMap, ...] | None

    def description(self) -> str:
        return (
            "an array" if self.form is Form.ARRAY else "a value that it has computed from a chunk"
        )

    def __index__(self) -> int:
        return operator.index(concrete(self))

    @property
    def mask(self) -> Node | None:
        return self._mask

    def _with_mask(self, mask: Node | None) -> Tracer:
        result = copy.copy(self)
        result._mask = mask
        return result

    def _check_whole(self) -> None:
        require(
            self._mask is None,
            "needs the length of an array that a mask has selected; keep the shape with numpy.where",
        )

    def filled(self, fill: Any) -> Node:
        """Return the elements in their places, with a number or a node where the mask is false."""
        node = self._with_mask(None).elements
        return node if self._mask is None else where(self._mask, node, fill)

    def selected(self, condition: Tracer) -> Tracer:
        """Return the elements where an array of booleans with the same shape and mask is true."""
        require(condition.mask is self._mask, "indexes an array that a mask has selected")
        node, mask = (x._with_mask(None).elements for x in (self, condition))
        if self._mask is not None:
            mask = combined("logical_and", self._mask, mask)
        return Tracer(node, mask=mask)

    @property
    def elements(self) -> Node:
        self._check_whole()
        node = self.storage.read()
        self.storage.reads += 1
        return node if self.axis_maps is None else nodes.view(node, self.axis_maps, self._shape)

    @property
    def shape(self) -> Shape:
        self._check_whole()
        return self._shape

    @property
    def ndim(self) -> int:
        return len(self._shape) if self.mask is None else 1

    @property
    def dtype(self) -> np.dtype[Any]:
        return self.storage.read().dtype

    def view(self, axis_maps: Sequence[AxisMap], shape: Shape) -> Tracer:
        """Return an array that shares this one's memory."""
        self._check_whole()
        result = Tracer(self.storage.read())
        result.axis_maps = nodes.composed(
            self.axis_maps or nodes.identity(len(self.shape)), axis_maps
        )
        result._shape = shape
        if self.form is Form.ARRAY:
            result.storage, result.is_writable = self.storage, self.is_writable
        return result

    def relative(self, node: Node) -> Tracer:
        """Return an array that may or may not share this one's memory."""
        result = Tracer(node)
        if self.form is Form.ARRAY:
            result.is_writable, result.storage.relatives = self.is_writable, self.storage.relatives
            self.storage.relatives.append(result.storage)
        return result

    def write(self, values: Node) -> None:
        """Replace all elements by those of a node with the same shape and dtype."""
        self._check_whole()
        require(self.is_writable, "writes to a read-only array")
        if self.axis_maps is None:
            self.storage.write(values)
            return
        axis_maps: list[AxisMap] = [(None, 0, 1)] * values.ndim
        places, shape = [], []
        for own, (axis, start, step) in enumerate(self.axis_maps):
            length = 1 if axis is None else self._shape[axis]
            if axis is not None:
                axis_maps[axis] = (own, 0, 1) if step > 0 else (own, length - 1, -1)
            places.append((min(start, start + step * (length - 1)), abs(step) if length > 1 else 1))
            shape.append(length)
        if values.size > 0:
            part = nodes.view(values, axis_maps, tuple(shape))
            self.storage.write(nodes.pasted(self.storage.read(), part, places))


class Flags(Symbolic):
    """The flags of an array. They are unknown, so a function may test them only to no effect."""

    __slots__ = ("node",)

    def __init__(self, x: Tracer) -> None:
        # Arrays with known elements share their flags, which saves tracing each combination.
        self.node = None if is_concrete(x) else x.filled(0)

    def description(self) -> str:
        return "the flags of an array"

    def flag(self, name: str) -> Tracer:
        """Return one of them."""
        require(isinstance(getattr(np.empty(0).flags, name), bool), "reads the flags of an array")
        return Tracer(nodes.placeholder((name, self.node), (), np.dtype(bool)), Form.NUMBER)


def array_or_scalar(node: Node) -> Tracer:
    """Return what NumPy returns for a new array: a scalar, if it has no axes."""
    return Tracer(node, Form.ARRAY if node.ndim else Form.SCALAR)


def node_of(value: Any) -> Node:
    """Return the elements of what `numpy.asarray` would make of a value."""
    if type(value) is Tracer:
        return value.elements
    value = without_names(value)
    if type(value) in (list, tuple) and not is_concrete(value):
        parts = list(map(node_of, value))
        require(len({x.shape for x in parts}) == 1, "makes an array of parts that do not match")
        dtype = np.result_type(*(x.dtype for x in parts))
        return nodes.concatenated(
            [nodes.broadcast(cast(x, dtype), (1, *x.shape)) for x in parts], 0
        )
    return nodes.constant(np.array(concrete(value)))


def mask_of(values: Sequence[Value]) -> Node | None:
    """Return the mask that has selected some of the operands. The others must be single numbers."""
    masks = {x.mask for x in values if type(x) is Tracer and x.mask is not None}
    if not masks:
        return None
    others = (x for x in values if x is not None and (type(x) is not Tracer or x.mask is None))
    fits = len(masks) == 1 and all(node_of(x).ndim == 0 for x in others)
    require(fits, "combines an array that a mask has selected with another array")
    return masks.pop()


def each(function: Callable[..., Tracer], *operands: Value) -> Tracer:
    """Apply an element-wise function to operands that may be selections, and keep their mask.

    The function receives whole arrays. It may write to them, or return one of them.
    """
    if (mask := mask_of(operands)) is None:
        return function(*operands)
    whole = [x._with_mask(None) if type(x) is Tracer else x for x in operands]
    result = function(*whole)
    require(result.shape == mask.shape, "changes the shape of an array that a mask has selected")
    pairs = zip(operands, whole, strict=True)
    same = (x for x, given in pairs if given is result and type(x) is Tracer)
    return next(same, result._with_mask(mask))


def converted(value: Value, dtype: DTypeLike | None) -> Tracer:
    """Return a copy of an array or a selection in another dtype."""
    return each(lambda x: Tracer(cast(node_of(x), dtype)), value)


def is_concrete(value: Any, size_max: float = np.inf) -> bool:
    """Whether a value is plain data whose elements are known.

    It must also have no array with more than `size_max` elements that only repeats some of them.
    """
    kind = type(value)
    if kind is Tracer:
        if value.mask is not None or (node := value.elements).value is None:
            return False
        return bool(node.size <= size_max or all(s.size >= node.size for s in node.operands))
    if kind in CONTAINERS or kind is dict:
        return all(is_concrete(x, size_max) for x in (value.items() if kind is dict else value))
    if kind is slice:
        return is_concrete((value.start, value.stop, value.step))
    return not isinstance(value, Symbolic) and (
        kind in SCALARS or isinstance(value, (np.dtype, type))
    )


def concrete(value: Any) -> Any:
    """Return the object that a value stands for, with read-only arrays, or decline."""
    kind = type(value)
    if kind is Tracer:
        array = node_of(value).value
        require(array is not None, "needs a number that depends on the elements of a chunk")
        array = array.view()
        array.flags.writeable = False
        if value.form is Form.ARRAY:
            return array
        return array[()] if value.form is Form.SCALAR else array.item()
    if kind in CONTAINERS:
        return kind(map(concrete, value))
    if kind is dict:
        return dict(map(concrete, value.items()))
    if kind is slice:
        return slice(*concrete((value.start, value.stop, value.step)))
    if isinstance(value, Symbolic):
        value._decline()
    return value
