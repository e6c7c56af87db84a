# SPDX-License-Identifier: Apache-2.0
"""The cost rule: a translation may not take much more time or memory than the function would.

All times are the nominal nanoseconds of estimates.py, so the decision does not depend on timing,
workers or free memory. An attempt may still be declined, so until the function has been traced it
may use only a small share of Python's time. The rest of the work has to be paid for by the saving.
"""

import contextlib
import math
from collections.abc import Iterator
from types import CodeType

from tessera.array._translate.declined import TooCostly
from tessera.array._translate.estimates import (
    COPY_NS,
    PYTHON_TASK_NS,
    Estimate,
    numpy_ns,
)
from tessera.array._translate.nodes import Kind, Node

# These are spent once for a function and its chunks, because the decision is kept.
CODE_BYTE_NS = 2_000  # for parsing the source of a function, and comparing it with its bytecode
SYNTAX_NODE_NS = 8_000
RULE_NS = 25_000  # for each node that a rule makes
CONSTANT_BYTE_NS = 2  # constants are checked, converted and copied into the plan
LOWERING_NS = 100_000  # for each node of a result
BUILDING_NS = 150_000  # for each step of each box
FREE_ATTEMPT_NS, FREE_ONCE_NS = 25e6, 32e6

# These are spent for each use in each compute.
PLANNING_NS = 30_000  # for each step of each box
FREE_EACH_NS = 1.5e6

XARRAY_CALL_NS, XARRAY_ELEMENT_NS = 500_000, 2

ATTEMPT_SHARE = 0.1
SKIPPED_SHARE = 0.25  # by which work after a branch counts for that
SAVING_SHARE = 0.5  # tasks run on several threads, but translating and planning do not
MEMORY_FACTOR, FREE_BYTES = 1.5, 2**23

SLOW_TO_TRANSLATE = "would take longer to translate than to run on so little data"


class Budget:
    """The costs of translating a function for `chunks` chunks that have `size` elements in all."""

    def __init__(self, chunks: int, size: int) -> None:
        self._size = size
        self._runs = chunks  # of the code that is being traced
        self._counted = set[Node | CodeType]()
        self._python_ns = chunks * PYTHON_TASK_NS + 3 * COPY_NS * size  # of what has been traced
        self._spent_ns = 0.0
        self._parsing_ns = 0  # is not repeated for other shapes
        self._is_approved = False

    @contextlib.contextmanager
    def loop(self, iterations: int) -> Iterator[None]:
        """Note that Python would repeat what is traced meanwhile."""
        outer, self._runs = self._runs, self._runs * iterations
        try:
            yield
        finally:
            self._runs = outer

    def count_node(self, node: Node, *, may_be_skipped: bool) -> None:
        """Count a node that a rule has made. Each path through the branches makes it again."""
        if node not in self._counted and not getattr(node.detail, "loop_axes", 0):
            self._counted.add(node)
            self._python_ns += (
                self._runs * numpy_ns(node) * (SKIPPED_SHARE if may_be_skipped else 1)
            )
            if node.kind is Kind.CONSTANT:
                self.spend(CONSTANT_BYTE_NS * node.value.nbytes)
        self.spend(RULE_NS)

    def count_source(self, code: CodeType) -> None:
        """Count the parsing of a function, even if an earlier attempt has cached its tree."""
        if code not in self._counted:
            self._counted.add(code)
            self._parsing_ns += CODE_BYTE_NS * len(code.co_code)
            self.spend(0)

    def count_xarray_call(self) -> None:
        """Count a call that the attempt really makes, and that Python would make for each block."""
        self._python_ns += self._runs * XARRAY_CALL_NS + self._size * XARRAY_ELEMENT_NS
        self.spend(XARRAY_CALL_NS)

    def spend(self, ns: float) -> None:
        """Count work of the attempt."""
        self._spent_ns += ns
        limit_ns = FREE_ATTEMPT_NS + ATTEMPT_SHARE * self._python_ns
        if self._parsing_ns + self._spent_ns > limit_ns and not self._is_approved:
            raise TooCostly(SLOW_TO_TRANSLATE)

    def approve(self, chunk: Estimate, count: float, steps: int, shapes: int, boxes: int) -> None:
        """Decide after the first trace, which stands for `count` chunks and has `steps` steps."""
        if self._is_approved:
            return
        saving_ns = SAVING_SHARE * count * ((1 + ATTEMPT_SHARE) * chunk.python_ns - chunk.engine_ns)
        if saving_ns < -FREE_EACH_NS and chunk.has_branches:
            raise TooCostly("may skip expensive work in a branch, which the engine would always do")
        if saving_ns < -FREE_EACH_NS:
            raise TooCostly("would be slower in the engine, which copies where NumPy does not")
        saving_ns -= boxes * steps * PLANNING_NS
        if saving_ns < -FREE_EACH_NS:
            raise TooCostly("would take longer to plan than to run on so little data")
        once_ns = self._parsing_ns + shapes * self._spent_ns + boxes * steps * BUILDING_NS
        if once_ns > FREE_ONCE_NS + saving_ns:
            raise TooCostly(SLOW_TO_TRANSLATE)
        self._is_approved = True

    def batch_count(self, chunk: Estimate) -> int:
        """Return the number of batches in which a chunk's intermediate values are small enough."""
        return math.ceil(chunk.engine_bytes / (MEMORY_FACTOR * chunk.python_bytes + FREE_BYTES))


class Unlimited(Budget):
    """The budget of a function that is translated whatever that costs."""

    def __init__(self) -> None:
        super().__init__(0, 0)
        self._is_approved = True

    def batch_count(self, chunk: Estimate) -> int:
        return 1
