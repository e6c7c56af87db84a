# SPDX-License-Identifier: Apache-2.0
"""The static types of element-wise functions, and the decorators that declare them.

A declaration has only a name and a docstring. The signature is that of the decorator's protocol,
and the sections Parameters and Returns are added from the templates below.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol

from tessera.array._base.declare import DECLARATIONS
from tessera.array._ops.elementwise import composed  # noqa: F401  (it adds to FUNCTIONS)
from tessera.array._ops.elementwise.table import FUNCTIONS

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

Declaration = Callable[[], None]


class Unary[Result](Protocol):
    """An element-wise function of one operand."""

    __name__: str
    nin: int
    nout: int
    nargs: int
    identity: Any

    def __call__(
        self, x: Any, /, out: Any = None, *, where: Any = True, dtype: DTypeLike | None = None
    ) -> Result: ...


class Binary[Result](Protocol):
    """An element-wise function of two operands."""

    __name__: str
    nin: int
    nout: int
    nargs: int
    identity: Any

    def __call__(
        self,
        x1: Any,
        x2: Any,
        /,
        out: Any = None,
        *,
        where: Any = True,
        dtype: DTypeLike | None = None,
    ) -> Result: ...

    def outer(self, a: Any, b: Any, /, **options: Any) -> Result:
        """Apply the function to every pair of an element of `a` and an element of `b`."""


class Reducing(Binary["Array"], Protocol):
    """An element-wise function of two operands that can also reduce an array."""

    def reduce(self, array: Any, axis: Any = 0, **options: Any) -> Array:
        """Reduce an array along `axis` by applying the function repeatedly."""


class Accumulating(Reducing, Protocol):
    """An element-wise function of two operands that can also reduce and scan an array."""

    def accumulate(self, array: Any, axis: Any = 0, **options: Any) -> Array:
        """Return the running result of the function along `axis`."""


OPERANDS = {
    1: """x : array_like
    Input array.""",
    2: """x1, x2 : array_like
    Input arrays, which are broadcast against each other. A Python number adapts to the dtype of
    the other operand, as in NumPy 2.""",
}
SECTIONS = """

Parameters
----------
{operands}
out : {out}, optional
    Where to put the result. It is changed in place, without computing anything, and keeps its
    dtype. NumPy arrays are not accepted.
where : array_like of bool, default True
    Where this is false, the result has the element of `out`, or zero if there is no `out`.
dtype : dtype, optional
    Dtype in which the function is computed. By default it follows from the input.

Returns
-------
{out}
    The lazy result, which has the {shape}."""


def _declaring(protocol: Any, out: str = "Array") -> Callable[[Declaration], Any]:
    returned = {"return": "Array" if out == "Array" else "tuple[Array, Array]"}
    sections = {
        nin: SECTIONS.format(operands=OPERANDS[nin], out=out, shape=shape)
        for nin, shape in ((1, "shape of `x`"), (2, "broadcast shape of the inputs"))
    }

    def decorate(declaration: Declaration) -> Any:
        function: Any = FUNCTIONS[declaration.__name__]
        DECLARATIONS[declaration.__name__] = protocol
        function.__annotations__ |= returned
        text = declaration.__doc__ or ""
        starts = [text.find(f"\n\n{title}\n") for title in ("Notes", "Examples")]
        end = next((start for start in starts if start >= 0), len(text.rstrip()))
        function.__doc__ = text[:end] + sections[function.nin] + text[end:]
        return function

    return decorate


unary: Callable[[Declaration], Unary[Array]] = _declaring(Unary)
binary: Callable[[Declaration], Binary[Array]] = _declaring(Binary)
reducing: Callable[[Declaration], Reducing] = _declaring(Reducing)
accumulating: Callable[[Declaration], Accumulating] = _declaring(Accumulating)
unary_pair: Callable[[Declaration], Unary[tuple[Array, Array]]] = _declaring(
    Unary, "tuple of Array"
)
binary_pair: Callable[[Declaration], Binary[tuple[Array, Array]]] = _declaring(
    Binary, "tuple of Array"
)
