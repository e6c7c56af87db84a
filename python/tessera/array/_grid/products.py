# SPDX-License-Identifier: Apache-2.0
"""Products of grids: a task multiplies matching chunks, and a tree adds the terms."""

import functools
import operator
import string
from collections.abc import Hashable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._runtime.errors import DeclinedTypeError
from tessera.array._base.chunk_types import as_chunk, is_scipy
from tessera.array._base.chunks import axes_in, is_unknown
from tessera.array._functions.apply import quietly
from tessera.array._grid.blockwise import Function, aligned, blockwise, common_dtype, sample_of
from tessera.array._grid.grid import Grid
from tessera.array._grid.trees import tree

TERMS_MAX = 4  # that one task adds, since each is as large as a chunk of the result


def _added(dtype: Any, counts: Any, *terms: Any) -> Any:
    return as_chunk(functools.reduce(operator.add, terms), dtype)


def _contracted(function: Function, operands: Sequence[Any], out: Sequence[Hashable]) -> Grid:
    """`function` returns the product of chunks with the axes `out`. All others are summed."""
    chunking, operands = aligned(operands)
    summed = {label: (1,) * len(sizes) for label, sizes in chunking.items() if label not in out}
    with quietly():
        meta = function(*(sample_of(x) for x, _ in operands))
    meta = as_chunk(meta, common_dtype(*(x.dtype for x, _ in operands)))
    terms = blockwise(function, {x: chunking[x] for x in out} | summed, operands, object, None)
    add, axes = partial(_added, meta.dtype), range(len(out), terms.ndim)
    return tree(
        terms, axes, add, add, dtype=meta.dtype, meta=meta, keepdims=False, split_every=TERMS_MAX
    )


def _check_lengths(
    name: str, x: Grid, y: Grid, first: Sequence[int], second: Sequence[int]
) -> None:
    pairs = [(x.shape[a], y.shape[b]) for a, b in zip(first, second, strict=False)]
    if len(first) != len(second) or any(m != n and not is_unknown((m, n)) for m, n in pairs):
        raise ValueError(
            f"{name}: the axes {first} of {x.shape} do not match the axes {second} of {y.shape}"
        )


def _tensordot(first: tuple[int, ...], second: tuple[int, ...], a: Any, b: Any) -> Any:
    if not is_scipy(a) and not is_scipy(b):
        return np.tensordot(a, b, axes=(first, second))
    if len(first) != 1 or max(a.ndim, b.ndim) > 2:
        raise DeclinedTypeError(
            "tensordot: SciPy's sparse matrices have only products of matrices and vectors"
        )
    made = (a if first[0] == a.ndim - 1 else a.T) @ (b.T if second[0] else b)
    return made if is_scipy(made) else np.asarray(made)


def tensordot(x: Grid, y: Grid, first: Any, second: Any, name: str = "tensordot") -> Grid:
    first, second = axes_in(first, x.ndim, name), axes_in(second, y.ndim, name)
    _check_lengths(name, x, y, first, second)
    labels = [first[second.index(a)] if a in second else x.ndim + a for a in range(y.ndim)]
    out = [label for label in (*range(x.ndim), *labels) if label not in first]
    return _contracted(partial(_tensordot, first, second), [(x, range(x.ndim)), (y, labels)], out)


def dot(x: Grid, y: Grid, name: str = "dot") -> Grid:
    first, second = (-1, max(0, y.ndim - 2)) if x.ndim and y.ndim else ((), ())
    return tensordot(x, y, first, second, name)


def matmul(x: Grid, y: Grid) -> Grid:
    if not x.ndim or not y.ndim:
        raise ValueError("matmul: an operand has no axes; use * instead")
    if x.ndim == 1 or y.ndim <= 2:
        return dot(x, y, "matmul")
    _check_lengths("matmul", x, y, [-1], [-2])
    operands = (x, [*range(2 - x.ndim, 0), "i", "k"]), (y, [*range(2 - y.ndim, 0), "k", "j"])
    return _contracted(np.matmul, operands, [*range(2 - max(x.ndim, y.ndim), 0), "i", "j"])


def einsum(subscripts: str, grids: Sequence[Grid]) -> Grid:
    subscripts = subscripts.replace(" ", "")
    np.einsum(subscripts, *(np.ones((1,) * x.ndim) for x in grids))  # which checks the subscripts
    given, arrow, out = subscripts.partition("->")
    terms = given.split(",")
    counts = [x.ndim - len(term.replace("...", "")) for x, term in zip(grids, terms, strict=True)]
    batch = "".join(x for x in string.ascii_letters if x not in subscripts)[: max(counts)]
    terms = [x.replace("...", batch[len(batch) - n :]) for x, n in zip(terms, counts, strict=True)]
    if not arrow:
        out = "..." + "".join(sorted(x for x in given if x.isalpha() and given.count(x) == 1))
    out = out.replace("...", batch)
    function = partial(np.einsum, f"{','.join(terms)}->{out}")
    return _contracted(function, list(zip(grids, terms, strict=True)), list(out))
