# SPDX-License-Identifier: Apache-2.0
"""The automatic chunks that programs see. Programs rely on them, so they equal Dask's exactly."""

import math
from collections import Counter
from collections.abc import Mapping, Sequence

import numpy as np

from tessera import config
from tessera._runtime.chunk_sizes import closed_form, largest, regular_sizes, total

DASK_BYTES = 2**27

Axis = tuple[int, ...]  # the sizes of the chunks along one axis


class Automatic(tuple[int, ...]):
    """The automatic chunks of an axis, with the smaller parts that the engine computes them in."""

    parts: Axis


def parts_in(chunks: Sequence[Axis]) -> tuple[Axis, ...]:
    """Replace the automatic axes of `chunks` by their parts."""
    return tuple(sizes.parts if isinstance(sizes, Automatic) else sizes for sizes in chunks)


def tolerance() -> float:
    """Return the factor by which a chunk may exceed its target size."""
    return float(config.get("array.chunk-size-tolerance", None) or 1.25)


def regular(length: int, step: int) -> Axis:
    """Return chunks of the size `step`, of which the last may be smaller."""
    return regular_sizes(length, max(1, step), max(1, step))


def equal_sides(lengths: Mapping[int, int], elements: float) -> dict[int, Axis]:
    """Divide some axes into cubes of `elements`. Axes that are shorter than a side stay whole."""
    order = sorted(lengths, key=lengths.__getitem__)
    whole_elements, side = 1, math.inf
    for place, axis in enumerate(order):
        side = (elements / whole_elements) ** (1 / (len(order) - place))
        if lengths[axis] >= side:
            break
        whole_elements *= max(1, lengths[axis])
    return {axis: regular(length, int(side)) for axis, length in lengths.items()}


def _median(sizes: Axis) -> float:
    return form.step if (form := closed_form(sizes)) else float(np.median(sizes))


def _rounded(target: float, sizes: Axis) -> int:
    """Round `target` down, to a multiple of the usual size among `sizes` if it is above that."""
    form = closed_form(sizes)
    usual, count = (form.step, len(sizes)) if form else Counter(sizes).most_common(1)[0]
    unit = usual if 2 * count >= len(sizes) and 1 < usual < target else 1
    return max(1, int(target // unit) * unit)


def _merged(sizes: Axis, target: float) -> Axis:
    """Join neighbouring chunks for as long as they fit in `target`."""
    if (form := closed_form(sizes)) and form.first == form.step == sizes[-1]:
        return regular(form.length, max(1, int(target // form.step)) * form.step)
    joined = [0]
    for size in sizes:
        if joined[-1] and joined[-1] + size > target:
            joined.append(0)
        joined[-1] += size
    return tuple(filter(None, joined)) or (0,)


def _grown(previous: Mapping[int, Axis], elements: float) -> dict[int, Axis]:
    medians = {axis: _median(sizes) or 1 for axis, sizes in previous.items()}
    scale = (elements / math.prod(medians.values())) ** (1 / len(medians))
    lengths = {axis: total(sizes) for axis, sizes in previous.items()}
    whole = [axis for axis in previous if medians[axis] * scale > lengths[axis]]
    found: dict[int, Axis] = {axis: (lengths[axis],) for axis in whole}
    rest = {axis: sizes for axis, sizes in previous.items() if axis not in whole}
    if whole and rest:
        return found | _grown(rest, elements / math.prod(lengths[axis] or 1 for axis in whole))
    for axis, sizes in rest.items():
        target = medians[axis] * scale
        if largest(sizes) > target * tolerance() ** (1 / len(rest)):
            found[axis] = regular(lengths[axis], _rounded(target, sizes))
        else:
            found[axis] = _merged(sizes, target)
    return found


def _shrunk(previous: Mapping[int, Axis], elements: float) -> dict[int, Axis]:
    """Scale the steps repeatedly, so that one axis can use what rounding takes from another."""
    steps = {axis: _median(sizes) or 1 for axis, sizes in previous.items()}
    free, state = list(previous), (0.0, 0)
    while free and state != (state := (elements / math.prod(steps.values()), len(free))):
        scale = state[0] ** (1 / len(free))
        for axis in tuple(free):
            target, length = steps[axis] * scale, total(previous[axis]) or 1
            steps[axis] = length if target > length else _rounded(target, previous[axis])
            if not 1 <= target <= length:
                free.remove(axis)
    return {axis: regular(total(previous[axis]), int(step)) for axis, step in steps.items()}


def scaled(previous: Mapping[int, Axis], elements: float) -> dict[int, Axis]:
    """Scale the chunks of some axes by a common factor, so that a chunk has about `elements`."""
    usual = math.prod(_median(sizes) or 1 for sizes in previous.values())
    return _shrunk(previous, elements) if usual > elements else _grown(previous, elements)


def divided(sizes: Axis, step: int, unit: int) -> Axis:
    """Divide each chunk into parts of about `step`, and of whole `unit`s if `step` is.

    No part crosses the border of a chunk, so putting one chunk together leaves nothing over.
    """
    most, length = largest(sizes), total(sizes)
    if step >= most:
        return sizes
    if len(sizes) == 1:
        return regular(length, step)
    unit = unit if step % unit == 0 else 1
    fewest = -(-most // step)
    if sizes == regular(length, most):
        for count in range(fewest, 2 * fewest):
            if most % (count * unit) == 0:
                return regular(length, most // count)
    even_step = -(-most // (fewest * unit)) * unit
    return tuple(part for size in sizes for part in regular(size, even_step))
