# SPDX-License-Identifier: Apache-2.0
"""Turns the call that xarray's `map_blocks` makes for each block into expressions.

The function is traced twice: on lazy objects, which gives the expressions, and on a sample in
memory. All objects along the way must have the same dimensions and dtypes both times.
"""

import itertools
from collections.abc import Hashable, Mapping, Sequence
from typing import Any

import numpy as np
import xarray

import tessera.array as da
from tessera import _core
from tessera._compat.xarray.map_blocks import Chunks, _Expected, _Labels
from tessera._compat.xarray.translation.blocks import Blocks, Sample, Uneven, input_of
from tessera._compat.xarray.translation.interpreter import Labelled
from tessera._compat.xarray.translation.methods import LABELLED
from tessera._graph.expressions import Handle
from tessera._runtime import sessions
from tessera._runtime.dry_run import ComputeNeeded, dry_run
from tessera.array._base.dtypes import is_encoded, is_wider
from tessera.array._translate.calls import BLOCK, UserCall
from tessera.array._translate.declined import Declined, Widened, require
from tessera.array._translate.environment import Environment
from tessera.array._translate.tiling import Tiling
from tessera.array._translate.tracing import Traces

RUNS_MAX = 4  # of blocks with equal sizes along a dimension

Box = Mapping[Hashable, range]  # the numbers of some blocks along each dimension


def _converted(x: Any, number: int, dtype: Any, environment: Environment) -> Any:
    """Give a result the dtype of the template, as a task would."""
    if x.dtype == dtype:
        return x
    if is_wider(x, dtype):
        raise Widened(number, x.dtype, dtype)
    if is_encoded(dtype):  # only a task can have this corrected
        raise Declined(f"returns {x.dtype} where the template has {dtype}")
    call = UserCall(np.asarray, ((BLOCK, 0),), {}, (), None, {}, None)
    returned = [*environment.returned, (number, x.dtype)]
    trace = Traces(call, [x.dtype], [dtype], environment)
    (result,) = Tiling([input_of(x)], [x.chunks], (), trace).results([x])
    environment.returned = returned
    return result


class Call:
    """The arguments of the kernel of `map_blocks`, as a LabelledCall."""

    def __init__(self, call: Any, expected: _Expected, chunks: Chunks, orders: Any) -> None:
        self._function, self._inputs, self._keywords = call
        self._expected, self._chunks, self._orders = expected, chunks, orders

    def reads(self) -> Any:
        """Indexes cannot change, so the identity of the template stands for them."""
        found = [self._function, self._keywords, self._expected, dict(xarray.get_options())]
        for x in self._inputs:
            if not isinstance(x, _Labels):
                found.append(x)
                continue
            found += [x.lazy, x.rest.attrs, [one.attrs for one in x.rest.variables.values()]]
            found += [one._data for k, one in x.rest.variables.items() if k not in x.rest.xindexes]
        return found

    def _trace_box(self, inputs: Sequence[Any], box: Box, environment: Environment) -> list[Any]:
        """Return the variables of the result for a box of blocks."""
        chunks = {dim: sizes[box[dim].start : box[dim].stop] for dim, sizes in self._chunks.items()}
        places = {
            dim: slice(sum(sizes[: box[dim].start]), sum(sizes[: box[dim].stop]))
            for dim, sizes in self._chunks.items()
            if len(sizes) > 1
        }
        args = [
            x.isel(places, missing_dims="ignore") if isinstance(x, LABELLED) else x for x in inputs
        ]
        lazy = Labelled(environment, blocks := Blocks(chunks))
        result = lazy.trace(self._function, args, self._keywords)
        eager = Labelled(environment, Sample(blocks))
        eager.trace(self._function, args, self._keywords)
        require(lazy.forms == eager.forms, "would have other dtypes with lazy arrays")
        try:
            parts = self._expected.joined(places).data(result, dict.fromkeys(places, 1))
        except ValueError:
            raise Declined("returns an object that differs from the template") from None
        pairs = zip(self._expected.lazy.values(), parts, strict=True)
        return [xarray.Variable(dims, da.asarray(data)) for (dims, _), data in pairs]

    def _variables(self, inputs: Sequence[Any], box: Box, environment: Environment) -> list[Any]:
        """The same, after dividing the box if the function needs blocks of equal sizes."""
        try:
            return self._trace_box(inputs, box, environment)
        except Uneven as uneven:
            dim = uneven.dim
        runs = [list(run) for _, run in itertools.groupby(box[dim], self._chunks[dim].__getitem__)]
        require(len(runs) <= RUNS_MAX, f"needs the size of {dim!r}, which varies too often")
        boxes = ({**box, dim: range(run[0], run[-1] + 1)} for run in runs)
        parts = zip(*(self._variables(inputs, one, environment) for one in boxes), strict=True)
        return [
            xarray.Variable.concat(own, dim) if dim in own[0].dims else own[-1] for own in parts
        ]

    def _results(
        self, arrays: Sequence[Any], declared: Sequence[Any], environment: Environment
    ) -> Any:
        for dim, sizes in self._chunks.items():
            is_kept = len(sizes) == 1 or self._expected.chunks.get(dim) == sizes
            require(is_kept, f"changes the size of {dim!r}, which has several chunks")
        rest = iter(arrays)
        inputs = [x.around(rest, {}, {}) if isinstance(x, _Labels) else x for x in self._inputs]
        box = {dim: range(len(sizes)) for dim, sizes in self._chunks.items()}
        variables, result = self._variables(inputs, box, environment), list[Any]()
        environment.returned.clear()  # those were the results of inner functions
        for one, order, (dtype, chunks) in zip(variables, self._orders, declared, strict=True):
            whole = one.set_dims(dict(zip(order, map(sum, chunks), strict=True))).data
            result.append(_converted(whole.rechunk(chunks), len(result), dtype, environment))
        return result

    def results(
        self, arrays: Sequence[Any], declared: Sequence[Any], environment: Environment
    ) -> Any:
        """Return expressions of the kernel's inputs with the declared dtypes and chunks."""
        try:
            result = dry_run(lambda: self._results(arrays, declared, environment))
        except ComputeNeeded:
            raise Declined("calls a method of xarray that needs the elements") from None
        lenders = _core.lenders(sessions.current(), tuple(result))
        is_native = not any(isinstance(x, Handle) for x in lenders)
        require(is_native, "calls a method of xarray that runs in Python")
        return result
