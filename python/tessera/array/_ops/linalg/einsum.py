# SPDX-License-Identifier: Apache-2.0
"""NumPy's ways to write a sum of products, brought to the one of the library."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._ops.convert import asarray

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = ["einsum"]

LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"


def _spelled(axes: Sequence[Any]) -> str:
    if not all(axis is ... or 0 <= axis < len(LETTERS) for axis in axes):
        raise ValueError(
            f"einsum: axis labels must be from 0 to {len(LETTERS) - 1}, but got {axes}"
        )
    return "".join("..." if axis is ... else LETTERS[axis] for axis in axes)


def _pairs(path: Sequence[Sequence[int]], count: int) -> list[int]:
    """A path whose steps have any number of operands as one of steps of two."""
    theirs = [object() for _ in range(count)]
    ours, pairs = list(theirs), []
    for step in path:
        if not step or len(set(step) & set(range(len(theirs)))) < len(step):
            raise ValueError(
                f"einsum: the step {step} of the path is not valid for {len(theirs)} operands"
            )
        product, *others = (theirs[i] for i in step)
        theirs = [term for i, term in enumerate(theirs) if i not in step] + [product]
        for other in others:
            pairs += [ours.index(product), ours.index(other)]
            ours = [term for term in ours if term not in (product, other)] + [product]
    return pairs


def einsum(
    *operands: Any,
    dtype: DTypeLike | None = None,
    optimize: Any = False,
    casting: Any = "safe",
    order: str = "K",
    split_every: Any = None,
) -> Array:
    """Evaluate a sum of products that is written in Einstein notation.

    Parameters
    ----------
    *operands
        A string of subscripts such as "ij,jk->ik", followed by the arrays. Alternatively, each
        array followed by a list of integer labels, and optionally a list for the result.
    dtype : dtype, optional
        Dtype to which all operands are cast.
    optimize : bool, str or list, default False
        With "optimal", or a path from `numpy.einsum_path`, the operands are contracted in that
        order. With any other value, Tessera chooses the order.
    casting : str, default "safe"
        The rule that the cast to `dtype` must satisfy, as in `numpy.can_cast`.
    order : str, default "K"
        Accepted for compatibility with NumPy, and ignored.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        An array with the axes that follow "->". Without "->", it has the labels that occur once, in
        alphabetical order.

    Notes
    -----
    The parameter `out` of NumPy is not supported.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.asarray([[1, 2], [3, 4]], chunks=1)
    >>> da.einsum("ij,ij->i", x, x).compute()
    array([ 5, 25])
    """
    if len(operands) < 2:
        raise ValueError("einsum: subscripts and at least one operand are needed")
    if isinstance(operands[0], str):
        subscripts, given = operands[0], operands[1:]
    else:
        subscripts, given = ",".join(map(_spelled, operands[1::2])), operands[:-1:2]
        subscripts += "->" + _spelled(operands[-1]) if len(operands) % 2 == 1 else ""
    arrays = [asarray(x) for x in given]
    if dtype is not None and not all(np.can_cast(x.dtype, dtype, casting) for x in arrays):
        raise TypeError(f"einsum: cannot cast an operand to {dtype} under the rule {casting!r}")
    if optimize == "optimal":
        shaped = (np.broadcast_to(0, x.shape) for x in arrays)
        optimize = np.einsum_path(subscripts, *shaped, optimize="optimal")[0]
    is_path = isinstance(optimize, (list, tuple)) and "einsum_path" in optimize
    path = _pairs(optimize[1:], len(arrays)) if is_path else None
    return make.einsum_ordered(subscripts, [asarray(x, dtype) for x in arrays], path)
