# SPDX-License-Identifier: Apache-2.0
"""The operations of reductions, on buffers and on objects."""

import operator
from collections.abc import Callable
from typing import Any

import numpy as np

from tessera.mpi._buffers import Flat, typed
from tessera.mpi._constants import ERR_OP
from tessera.mpi._datatypes import Datatype
from tessera.mpi._errors import Constant, Error


class Op(Constant):
    """A reduction operation, such as `MPI.SUM`.

    Use `Op.Create` to define your own. Calling an operation applies it to two Python objects.

    Parameters
    ----------
    name : str
        The name of the constant in `MPI`.
    on_objects : callable
        The function that combines two objects.
    on_arrays : callable
        The function that combines two buffers.
    kinds : str
        The kinds of NumPy dtypes that the operation accepts.
    """

    def __init__(
        self, name: str, on_objects: Callable[[Any, Any], Any], on_arrays: Any, kinds: str
    ) -> None:
        super().__init__(name)
        self._on_objects = on_objects
        self._on_arrays = on_arrays
        self._kinds = kinds
        self.is_commutative = self.is_predefined = True

    def __call__(self, x: Any, y: Any) -> Any:
        return self._on_objects(x, y)

    @classmethod
    def Create(cls, function: Callable[[Any, Any, Any], Any], commute: bool = False) -> Op:
        """Define a reduction operation.

        Parameters
        ----------
        function : callable
            For buffers, `function(a, b, datatype)` must store the combination of `a` and `b` in
            `b`. For objects, `datatype` is None and the function must return the result.
        commute : bool, default False
            Whether the operation is commutative. The ranks are combined in order in either case.

        Returns
        -------
        Op
            The operation.
        """
        op = cls("Op", lambda x, y: function(x, y, None), function, "biufcV")
        op.is_commutative, op.is_predefined = bool(commute), False
        return op

    def Free(self) -> None:
        """Free an operation that was made by `Create`, so that it no longer accepts buffers."""
        if self.is_predefined:
            raise Error(ERR_OP, f"cannot free {self!r}")
        self._name, self._kinds = "OP_NULL", ""

    def Is_commutative(self) -> bool:
        """Return whether the operation is commutative.

        Returns
        -------
        bool
            True for all predefined operations.
        """
        return self.is_commutative

    def Reduce_local(self, inbuf: Any, inoutbuf: Any) -> None:
        """Combine two buffers of this process element by element.

        Parameters
        ----------
        inbuf : buffer
            The left operand.
        inoutbuf : buffer
            The right operand, which is replaced by the result.
        """
        (left, datatype), (right, _) = typed(inbuf), typed(inoutbuf)
        self._check(datatype)
        self._fold([left, right], right, datatype)

    def _check(self, datatype: Datatype) -> None:
        if datatype._dtype.kind not in self._kinds:
            raise Error(ERR_OP, f"{self!r} is not defined for {datatype!r}")

    def _fold(self, parts: list[Flat], out: Flat, datatype: Datatype) -> None:
        """Sets `out`, which may be one of the parts, to ((p0 op p1) op p2) and so on."""
        total = parts[0]
        if len(parts) > 1 and self.is_predefined:
            scratch = np.empty_like(out) if len(parts) > 2 else out
            with np.errstate(all="ignore"):
                for part in parts[1:-1]:
                    total = self._on_arrays(total, part, out=scratch)
                self._on_arrays(total, parts[-1], out=out)
            return
        for part in parts[1:]:
            left, total = total, part.copy()
            self._on_arrays(left.view(np.uint8).data, total.view(np.uint8).data, datatype)
        out[...] = total


def _locating(name: str, is_better: Callable[[Any, Any], Any]) -> Op:
    """Of pairs of a value and an index, the better value wins, and then the lower index."""

    def on_objects(x: Any, y: Any) -> Any:
        (u, i), (v, j) = x, y
        return (v, j) if is_better(v, u) or (not is_better(u, v) and j < i) else (u, i)

    def on_arrays(x: Flat, y: Flat, out: Flat) -> Flat:
        is_tied = (x["f0"] == y["f0"]) & (y["f1"] < x["f1"])
        out[...] = np.where(is_better(y["f0"], x["f0"]) | is_tied, y, x)
        return out

    return Op(name, on_objects, on_arrays, "V")


SUM = Op("SUM", operator.add, np.add, "iufc")
_OPERATIONS = (
    SUM,
    Op("PROD", operator.mul, np.multiply, "iufc"),
    Op("MAX", max, np.maximum, "iuf"),
    Op("MIN", min, np.minimum, "iuf"),
    Op("LAND", lambda x, y: bool(x) and bool(y), np.logical_and, "biu"),
    Op("LOR", lambda x, y: bool(x) or bool(y), np.logical_or, "biu"),
    Op("LXOR", lambda x, y: bool(x) != bool(y), np.logical_xor, "biu"),
    Op("BAND", operator.and_, np.bitwise_and, "iu"),
    Op("BOR", operator.or_, np.bitwise_or, "iu"),
    Op("BXOR", operator.xor, np.bitwise_xor, "iu"),
    _locating("MINLOC", operator.lt),
    _locating("MAXLOC", operator.gt),
    Op("REPLACE", lambda x, y: y, None, ""),
    Op("NO_OP", lambda x, y: x, None, ""),
)
PREDEFINED = {op._name: op for op in _OPERATIONS}
