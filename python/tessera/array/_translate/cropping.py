# SPDX-License-Identifier: Apache-2.0
"""Removes from an expression on a chunk what its results do not read.

A stencil usually treats the edges of its chunk specially: it pads them, rolls around them, or
assigns only to the interior. `map_overlap` trims those edges. Without them, only slices and
element-wise operations remain, which mean the same on a chunk as on the whole array.
"""

import itertools
from collections.abc import Sequence

from tessera.array._translate import nodes
from tessera.array._translate.nodes import Kind, Node

Box = tuple[range, ...]


def _whole(node: Node) -> Box:
    return tuple(map(range, node.shape))


def _inside(span: range, start: int, length: int) -> range:
    """Return the indices of `span` within a part that starts at `start`, counted from there."""
    return range(max(span.start - start, 0), min(span.stop - start, length))


def _starts(node: Node) -> list[int]:
    return [0, *itertools.accumulate(x.shape[node.detail] for x in node.operands)]


def _needed_box(node: Node, box: Box) -> Box:
    """Return the part of a node that has to be computed for `box`."""
    if node.kind in (Kind.VIEW, Kind.CONCATENATE):
        return box
    if node.kind is Kind.PASTE:
        whole = [axis for axis, (_, step) in enumerate(node.detail) if step != 1]
    elif node.kind is Kind.OPERATION and not node.detail.is_check:
        whole = node.detail.along
    else:
        return _whole(node)
    return tuple(range(node.shape[a]) if a in whole else span for a, span in enumerate(box))


def _read_by_view(node: Node, box: Box) -> Box:
    spans = []
    for axis, start, step in node.detail:
        ends = [start] if axis is None else [start + step * box[axis][i] for i in (0, -1)]
        spans.append(range(min(ends), max(ends) + 1))
    return tuple(spans)


def _read_by_paste(node: Node, box: Box) -> list[Box | None]:
    axes = list(zip(box, node.detail, node.operands[1].shape, strict=True))
    inner = tuple(_inside(s, start, n) if step == 1 else range(n) for s, (start, step), n in axes)
    is_covered = list(map(len, inner)) == list(map(len, box))
    return [None if is_covered else box, inner if all(inner) else None]


def _reads(node: Node, box: Box) -> list[Box | None]:
    """Return the part of each operand that a part of the node reads, or None."""
    if node.kind is Kind.VIEW:
        return [_read_by_view(node, box)]
    if node.kind is Kind.PASTE:
        return _read_by_paste(node, box)
    if node.kind is Kind.CONCATENATE:
        axis, pairs = node.detail, zip(node.operands, _starts(node), strict=False)
        spans = [_inside(box[axis], start, x.shape[axis]) for x, start in pairs]
        return [(*box[:axis], span, *box[axis + 1 :]) if span else None for span in spans]
    if node.kind is not Kind.OPERATION:
        return list(map(_whole, node.operands))
    operation, count = node.detail, len(node.operands) - node.detail.tables
    reach = operation.reach or (0,) * node.ndim
    wider = [range(span.start, span.stop + more) for span, more in zip(box, reach, strict=True)]
    return [
        tuple(
            range(n) if i >= count or a in operation.along else wider[a]
            for a, n in enumerate(x.shape)
        )
        for i, x in enumerate(node.operands)
    ]


def _rebuild(node: Node, box: Box, reads: list[Box | None], parts: list[Node]) -> Node:
    shape = tuple(map(len, box))
    if node.kind is Kind.VIEW:
        axis_maps = [
            (axis, 0 if step > 0 else n - 1, step)
            for (axis, _, step), n in zip(node.detail, parts[0].shape, strict=True)
        ]
        return nodes.view(parts[0], axis_maps, shape)
    if node.kind is Kind.PASTE:
        if reads[0] is None or reads[1] is None:
            return parts[0]
        axes = zip(node.detail, box, reads[1], strict=True)
        places = [(start + inner.start - own.start, step) for (start, step), own, inner in axes]
        return nodes.pasted(parts[0], parts[1], places)
    if node.kind is Kind.CONCATENATE:
        return nodes.concatenated(parts, node.detail)
    if node.kind is Kind.RESHAPE:
        return nodes.reshaped(parts[0], shape)
    return nodes.operated(node.detail, parts, shape, node.dtype, node.bounds)


def crop(roots: Sequence[Node]) -> list[Node]:
    """Return nodes with the elements of `roots`, in which no operation makes more than is read."""
    order, boxes = nodes.topological_order(roots), {root: _whole(root) for root in roots}
    reads = {}
    for node in (one for one in reversed(order) if one in boxes):
        boxes[node] = _needed_box(node, boxes[node])
        reads[node] = _reads(node, boxes[node])
        for x, box in zip(node.operands, reads[node], strict=True):
            if box is not None:
                pairs = zip(box, boxes.get(x, box), strict=True)
                boxes[x] = tuple(
                    range(min(a.start, b.start), max(a.stop, b.stop)) for a, b in pairs
                )
    result: dict[Node, Node] = {}

    def part(x: Node, box: Box) -> Node:
        pairs = enumerate(zip(box, boxes[x], strict=True))
        axis_maps = [(axis, span.start - own.start, 1) for axis, (span, own) in pairs]
        return nodes.view(result[x], axis_maps, tuple(map(len, box)))

    for node in (one for one in order if one in boxes):
        operands = zip(node.operands, reads[node], strict=True)
        parts = [part(x, box) for x, box in operands if box is not None]
        result[node] = _rebuild(node, boxes[node], reads[node], parts) if parts else node
    return [result[root] for root in roots]
