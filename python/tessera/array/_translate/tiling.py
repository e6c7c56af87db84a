# SPDX-License-Identifier: Apache-2.0
"""Builds the expression for whole arrays from a function's expressions on single chunks.

The loop over chunks is divided into *boxes* whose chunks can share their steps. Usually there is
one. Each axis of a box is merged if possible and otherwise split (lowering.py), and only chunks of
equal size can be split.
"""

import functools
import itertools
import math
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from tessera.array._base.calls import make
from tessera.array._base.chunks import Sizes
from tessera.array._translate.budget import Budget
from tessera.array._translate.declined import TooCostly, require
from tessera.array._translate.estimates import estimate
from tessera.array._translate.lowering import (
    ALL,
    Loop,
    Merged,
    NotMergeable,
    Program,
    broadcast,
    lower,
    regridded,
    unsliceable,
)
from tessera.array._translate.nodes import Node, Shape

BOXES_MAX, SHAPES_MAX = 64, 64

Span = tuple[int, int]  # a start and a stop
Margin = tuple[int, int]  # what is trimmed before and after a chunk
Box = tuple[range, ...]


class Shapes(NamedTuple):
    """The shapes of the inputs and the results of one call, and what is trimmed from the result."""

    inputs: tuple[Shape, ...]
    results: tuple[Shape, ...]
    margins: tuple[Margin, ...]


class Input(NamedTuple):
    """An array, and for each axis the parts that the function receives. They overlap by halos."""

    dtype: Any
    chunks: Sizes
    spans: tuple[tuple[Span, ...], ...]


class Overlapping(Exception):
    """An axis would have to be split, but the parts of an input overlap along it."""


def spans_of(sizes: Sequence[int]) -> tuple[Span, ...]:
    """Return the start and the stop of each chunk along an axis."""
    return tuple(itertools.pairwise([0, *itertools.accumulate(sizes)]))


def spans_with_halos(
    extended: Sizes, chunks: Sizes, halos: Sequence[tuple[int, int, bool]]
) -> tuple[tuple[Span, ...], ...]:
    """Return where chunks with halos lie in the array with `chunks` that they are read from."""
    found = list(map(spans_of, extended))
    for axis, (before, after, is_padded) in enumerate(halos):
        if is_padded:
            inner = spans_of([size - before - after for size in extended[axis]])
            found[axis] = tuple((start, stop + before + after) for start, stop in inner)
        else:
            end = sum(chunks[axis])
            found[axis] = tuple(
                (max(a - before, 0), min(b + after, end)) for a, b in spans_of(chunks[axis])
            )
        if tuple(stop - start for start, stop in found[axis]) != extended[axis]:
            raise Overlapping
    return tuple(found)


def _runs(span: range, key: Callable[[int], Any]) -> Iterator[range]:
    for _, run in itertools.groupby(span, key):
        first, *rest = run
        yield range(first, first + len(rest) + 1)


def _inside(by_chunk: Any, axis: int | None, box: Box) -> Any:
    """Return the entries for those chunks along an axis that a box has."""
    return by_chunk if axis is None else by_chunk[box[axis].start : box[axis].stop]


class _Split(NamedTuple):
    """The form of an array whose axes at `places` are split."""

    chunks: list[tuple[int, ...]]
    order: list[int]  # of these axes, in which the chunks are in the order of the whole array's
    is_view: bool  # each chunk has a single index along those axes


def _split_form(chunks: Sequence[tuple[int, ...]], places: list[int]) -> _Split:
    inner = [sizes[:1] if place in places else sizes for place, sizes in enumerate(chunks)]
    order = []
    for place in range(len(chunks)):
        order += [*([places.index(place)] if place in places else []), len(places) + place]
    is_view = all(inner[place] == (1,) for place in places)
    is_ordered = not is_view and all(len(sizes) == 1 for sizes in inner[: places[-1]])
    return _Split(
        [*((1,) * len(chunks[place]) for place in places), *inner],
        sorted(order) if is_ordered else order,
        is_view,
    )


def _split(x: Any, places: list[int]) -> Any:
    chunks, order, is_view = _split_form(x.chunks, places)
    if is_view:
        x = make.slice(x, tuple(None if axis - len(places) in places else ALL for axis in order))
    else:
        x = regridded(x, [chunks[axis] for axis in order])
    return x.transpose([order.index(axis) for axis in range(len(order))])


def _merged(x: Any, whole: Sequence[tuple[int, ...]], places: list[int]) -> Any:
    chunks, order, is_view = _split_form(whole, places)
    x = broadcast(x, chunks).transpose(order)
    if is_view:
        return make.slice(x, tuple(0 if axis - len(places) in places else ALL for axis in order))
    return regridded(x, whole)


def _batches(chunks: dict[int, tuple[int, ...]], count: int) -> dict[int, tuple[int, ...]]:
    """Divide the chunks along the merged axes into at least `count` batches of rows each."""
    batches = {}
    for axis, sizes in chunks.items():
        rows = max(1, max(sizes) // count)
        batches[axis] = tuple(min(rows, n - start) for n in sizes for start in range(0, n, rows))
        count = math.ceil(count * rows / max(sizes))
    if count > 1:
        raise TooCostly("has intermediate arrays that far exceed its chunk")
    return batches


def _in_batches(x: Any, axes: Sequence[int | None], batches: dict[int, tuple[int, ...]]) -> Any:
    """Rechunk an input. One that has halos is longer than the result."""
    wanted = {
        place: batches[axis] if sum(batches[axis]) == x.shape[place] else max(batches[axis])
        for place, axis in enumerate(axes, x.ndim - len(axes))
        if axis in batches
    }
    return x.rechunk(wanted)


class Tiling:
    """The loop of a function over chunks. Its axes are those that have several chunks.

    `trace` returns the results for single chunks. `margins` is empty, or has the margins of each
    chunk along each axis of the only result.
    """

    def __init__(
        self,
        inputs: Sequence[Input],
        results: Sequence[Sizes],
        margins: Sequence[Sequence[Margin]],
        trace: Callable[[Shapes], Sequence[Node]],
    ) -> None:
        self._inputs, self._results, self._margins = inputs, results, margins
        self._trace, self._boxes = trace, 0
        self._batch_count = 1  # into which each chunk is divided
        self._outputs = [list(map(spans_of, chunks)) for chunks in results]
        counts = {
            axis: len(spans)
            for x in inputs
            for axis, spans in enumerate(x.spans, -len(x.spans))
            if len(spans) > 1
        }
        places = sorted(counts)
        self._counts = [counts[place] for place in places]
        # For each axis of each input and result: the axis of the loop, or None.
        self._input_axes = [
            [places.index(a) if len(s) > 1 else None for a, s in enumerate(x.spans, -len(x.spans))]
            for x in inputs
        ]
        self._result_axes = []
        for chunks in results:
            own, numbers = [len(sizes) for sizes in chunks if len(sizes) > 1], itertools.count()
            require(own == self._counts, "returns chunks on other axes than it receives")
            self._result_axes.append([next(numbers) if len(s) > 1 else None for s in chunks])

    def _spans(self, axis: int, index: int) -> list[Span]:
        """Return the spans of all inputs and then of all results that run along an axis."""
        arrays = [*(x.spans for x in self._inputs), *self._outputs]
        pairs = zip(arrays, [*self._input_axes, *self._result_axes], strict=True)
        return [spans[axes.index(axis)][index] for spans, axes in pairs if axis in axes]

    def _sizes(self, axis: int, index: int) -> tuple[Any, ...]:
        sizes = (stop - start for start, stop in self._spans(axis, index))
        return *sizes, self._margins and self._margins[self._result_axes[0].index(axis)][index]

    def _offsets(self, axis: int, index: int) -> tuple[Any, ...]:
        """Return where the inputs lie relative to the result. Merged chunks agree in this."""
        *others, (first, last) = self._spans(axis, index)
        return tuple((start - first, stop - last) for start, stop in others)

    def _shapes(self, index: Sequence[int]) -> Shapes:
        def picked(lists: Sequence[Any], axes: Sequence[int | None]) -> list[Any]:
            return [x[0 if a is None else index[a]] for x, a in zip(lists, axes, strict=False)]

        return Shapes(
            tuple(
                tuple(stop - start for start, stop in picked(x.spans, axes))
                for x, axes in zip(self._inputs, self._input_axes, strict=True)
            ),
            tuple(map(tuple, map(picked, self._results, self._result_axes))),
            tuple(picked(self._margins, self._result_axes[0])),
        )

    def _programs(self, kinds: Sequence[Sequence[int]], merged: set[int]) -> list[Program]:
        def marked(arrays: Sequence[Sequence[int | None]]) -> list[list[Merged | None]]:
            return [[Merged(a) if a in merged else None for a in axes] for axes in arrays]

        indices = list(itertools.islice(itertools.product(*kinds), SHAPES_MAX + 1))
        require(len(indices) <= SHAPES_MAX, f"receives chunks of more than {SHAPES_MAX} shapes")
        inputs, results = marked(self._input_axes), marked(self._result_axes)
        return [lower(self._trace(self._shapes(index)), inputs, results) for index in indices]

    def _input(self, number: int, x: Any, box: Box, split: list[int]) -> Any:
        """Return the part of an input that a box reads, with the split axes in front."""
        axes = self._input_axes[number]
        used = list(map(_inside, self._inputs[number].spans, axes, [box] * x.ndim))
        x = make.slice(x, tuple(slice(spans[0][0], spans[-1][1]) for spans in used))
        places = [place for place, axis in enumerate(axes) if axis in split]
        if any(x.chunks[place] != tuple(b - a for a, b in used[place]) for place in places):
            raise Overlapping
        return make.slice(_split(x, places), tuple(ALL if axis in axes else None for axis in split))

    def _result(self, number: int, x: Any, box: Box, split: list[int]) -> Any:
        """Return a result in the form that is declared for a box."""
        axes = self._result_axes[number]
        chunks = list(map(_inside, self._results[number], axes, [box] * len(axes)))
        return _merged(x, chunks, [place for place, axis in enumerate(axes) if axis in split])

    def _divided(self, arrays: Sequence[Any], box: Box, axis: int, key: Any) -> list[Any]:
        runs = list(_runs(box[axis], functools.partial(key, axis)))
        self._boxes += len(runs) - 1
        require(
            self._boxes < BOXES_MAX, "depends on the edges of chunks whose sizes vary too often"
        )
        parts = [self._built(arrays, (*box[:axis], run, *box[axis + 1 :])) for run in runs]
        pairs = zip(zip(*parts, strict=True), self._result_axes, strict=True)
        return [make.concatenate(list(own), axes.index(axis)) for own, axes in pairs]

    def _is_mergeable(self, axis: int, span: range) -> bool:
        offsets = {self._offsets(axis, index) for index in span}
        has_equal_results = len(set(self._spans(axis, span[0])[-len(self._results) :])) == 1
        is_divided = len(span) > 1 or self._batch_count > 1
        return is_divided and len(offsets) == 1 and has_equal_results

    def _overlaps(self, axis: int) -> bool:
        pairs = zip(self._inputs, self._input_axes, strict=True)
        spans = [x.spans[axes.index(axis)] for x, axes in pairs if axis in axes]
        return any(
            first[1] > second[0] for one in spans for first, second in itertools.pairwise(one[:2])
        )

    def _halos(self, axis: int, index: int) -> tuple[Any, ...]:
        """Return what changes at the ends of an axis that has halos but no padding."""
        return self._sizes(axis, index)[-1], self._overlaps(axis) and self._offsets(axis, index)

    def _before_split(self, box: Box, merged: set[int]) -> set[int]:
        """Return the merged axes that would make a transposed copy necessary to split another."""
        split = [axis for axis, span in enumerate(box) if len(span) > 1 and axis not in merged]
        thick = [axis for axis in split if set(self._sizes(axis, box[axis][0])[:-1]) != {1}]
        if self._batch_count > 1:
            return set()
        return {axis for axis in merged if thick and axis < split[-1] and not self._overlaps(axis)}

    def _built(self, arrays: Sequence[Any], box: Box) -> list[Any]:
        for axis, span in enumerate(box):
            if len({self._halos(axis, index) for index in span}) > 1:
                return self._divided(arrays, box, axis, self._halos)
        merged = {axis for axis, span in enumerate(box) if self._is_mergeable(axis, span)}
        # One chunk stands for all that have its sizes.
        kinds = [list({self._sizes(a, i): i for i in span}.values()) for a, span in enumerate(box)]
        uneven = [axis for axis, indices in enumerate(kinds) if len(indices) > 1]
        while merged.issuperset(uneven):
            merged -= self._before_split(box, merged).difference(uneven)
            try:
                program, *others = self._programs(kinds, merged)
            except NotMergeable as error:
                merged.remove(error.axis)
                continue
            if all(other == program for other in others):
                return self._run(program, arrays, box, merged)
            merged.remove(uneven[0])
        return self._divided(arrays, box, min(set(uneven) - merged), self._sizes)

    def _run(
        self, program: Program, arrays: Sequence[Any], box: Box, merged: set[int]
    ) -> list[Any]:
        split = [axis for axis, span in enumerate(box) if len(span) > 1 and axis not in merged]
        chunks = {
            axis: sizes[box[axis].start : box[axis].stop]
            for sizes, axis in zip(self._results[0], self._result_axes[0], strict=True)
            if axis is not None
        }
        inputs = [self._input(number, x, box, split) for number, x in enumerate(arrays)]
        if self._batch_count > 1:
            batches = _batches({axis: chunks[axis] for axis in sorted(merged)}, self._batch_count)
            inputs = list(map(_in_batches, inputs, self._input_axes, itertools.repeat(batches)))
            chunks |= batches
        result = program.run(Loop(inputs, len(split), chunks))
        whole = [self._result(number, x, box, split) for number, x in enumerate(result)]
        return (
            list(map(unsliceable, whole)) if self._batch_count > 1 and program.may_raise else whole
        )

    def _most_merged(self, index: Sequence[int]) -> tuple[Program, set[int]]:
        """Return the steps for one chunk, and the axes along which they can be merged."""
        merged = set(range(len(index)))
        while True:
            try:
                return self._programs([[i] for i in index], merged)[0], merged
            except NotMergeable as error:
                merged.remove(error.axis)

    def _add_batch_axis(self, index: Sequence[int]) -> None:
        """Give the loop an axis that has one chunk, if the function treats all its rows alike."""
        input_axes, result_axes, new = self._input_axes, self._result_axes, len(index)
        from_ends = range(-max(map(len, input_axes)), 0)
        for (place, sizes), from_end in itertools.product(enumerate(self._results[0]), from_ends):
            if (
                len(sizes) > 1
                or sizes[0] < 2
                or any(x[place : place + 1] != (sizes,) for x in self._results)
            ):
                continue
            self._result_axes = [[*x[:place], new, *x[place + 1 :]] for x in result_axes]
            self._input_axes = list(map(list, input_axes))
            for x, axes in zip(self._inputs, self._input_axes, strict=True):
                if len(axes) >= -from_end and x.spans[from_end] == spans_of(sizes):
                    axes[from_end] = new
            if self._input_axes != input_axes and new in self._most_merged([*index, 0])[1]:
                self._counts.append(1)
                return
        self._input_axes, self._result_axes = input_axes, result_axes

    def review(self, budget: Budget) -> None:
        """Trace the largest chunk, and decline before any array is made if the rest would not pay."""
        sizes = [[self._sizes(axis, i) for i in range(n)] for axis, n in enumerate(self._counts)]
        lengths = [[max(one[:-1]) for one in along] for along in sizes]
        index = [along.index(max(along)) for along in lengths]
        chunk = estimate(self._trace(self._shapes(index)), is_trimmed=bool(self._margins))
        program, merged = self._most_merged(index)
        boxes = 1
        for axis, count in enumerate(self._counts):
            key = self._halos if axis in merged else self._sizes
            boxes *= len(list(_runs(range(count), functools.partial(key, axis))))
        budget.approve(
            chunk,
            count=math.prod(sum(along) / max(1, *along) for along in lengths),
            steps=len(program.steps),
            shapes=math.prod(len({one[:-1] for one in along}) for along in sizes),
            boxes=boxes,
        )
        self._batch_count = budget.batch_count(chunk)
        if self._batch_count > math.prod(max(lengths[axis]) for axis in merged):
            self._add_batch_axis(index)

    def results(self, arrays: Sequence[Any]) -> list[Any]:
        """Return the results for arrays with the chunks of the inputs."""
        result = self._built(arrays, tuple(map(range, self._counts)))
        return [x.rechunk(chunks) for x, chunks in zip(result, self._results, strict=True)]
