# SPDX-License-Identifier: Apache-2.0
"""What a compute does about a function that has returned something other than was declared.

The declaration gets the dtype or the mask of the chunks, so that they still stream. If their dtypes
differ, it gets the common one, whichever chunk came first.
Masked arrays in which nothing is masked leave the declaration as it is (clear_masks.py).
After any other misfit, the function is measured: all its results are made and kept first.
"""

import itertools
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from typing import Any

import numpy as np

from tessera._graph.collections import arrays_of
from tessera._graph.labels import label_of, label_of_call
from tessera._runtime.errors import UndeclaredError, UndeclaredFillError, UndeclaredMaskError
from tessera.array._base.dtypes import DtypeCheck, can_replace, dtype_of
from tessera.array._functions.apply import Result
from tessera.array._functions.clear_masks import Chunks, Knowledge, MaskCheck
from tessera.array._functions.execution import key_of_function
from tessera.array._functions.fill_values import FillValues
from tessera.array._functions.layouts import Step
from tessera.array._functions.marshal import MaskedType, plain_type
from tessera.array._functions.origins import Function

ATTEMPTS_MAX = 4  # after which all functions with the same declaration are measured together
DTYPE_ATTEMPTS_MAX = 32  # the same for a dtype or a class that is wrong from the first chunk on


def first_parts(results: Sequence[Result]) -> list[int]:
    """Return for each result the number of its first array in the engine. A mask is a second one."""
    counts = [1 + isinstance(kind, MaskedType) for kind, _ in results]
    return [0, *itertools.accumulate(counts)][:-1]


def _common_dtype(dtypes: Collection[np.dtype[Any]]) -> np.dtype[Any] | None:
    """Return the dtype of chunks that are joined, or None if it would round 64-bit integers."""
    common = np.result_type(*dtypes)
    return None if common.kind == "f" and all(one.kind in "biu" for one in dtypes) else common


def _with_dtype(kind: Any, dtype: np.dtype[Any]) -> Any:
    if not isinstance(kind, MaskedType):
        return dtype
    fill_value = kind.fill_value if np.can_cast(kind.dtype, dtype) else None
    return kind._replace(dtype=dtype, fill_value=fill_value)


def _kinds(results: Sequence[Result]) -> list[tuple[bool, Any]]:
    return [(isinstance(kind, MaskedType), plain_type(kind)) for kind, _ in results]


def _label(function: Function) -> str:
    """Return the name of the user's function. For a source of tasks, that of the first is taken."""
    if function.kernel is not None:
        return label_of(function.kernel)
    (grid,) = function.grids()
    call = getattr(grid.block((0,) * grid.ndim), "_call", None)
    return label_of_call(*call[:2]) if call else ""


def _inputs(step: Step) -> list[Step]:
    origins = (part._origin for x in step.arrays for part in arrays_of(x))
    return [origin.step for origin in origins if origin is not None]


def _joined_with(function: Function, steps: Iterable[Step], roots: Collection[Step]) -> list[Any]:
    """Return the functions whose results are only moved into one array with that of `function`.

    That array gets their common type anyway. Correcting them all saves an attempt for each of them.
    """
    readers: dict[Step, set[Step]] = defaultdict(set)
    for step in steps:
        for one in _inputs(step):
            readers[one].add(step)

    def is_only_moved(step: Step) -> bool:
        return step not in roots and [getattr(x, "moves", False) for x in readers[step]] == [True]

    top: Step = function
    while is_only_moved(top):
        (top,) = readers[top]
    found, stack = [], [top]
    while stack:
        if type(step := stack.pop()) is Function:
            found.append(step)
        elif getattr(step, "moves", False):
            stack += filter(is_only_moved, set(_inputs(step)))
    return found


def producer_keys(steps: Iterable[Step]) -> set[str]:
    """Return the keys of the functions that are among `steps`, or whose results those only move."""
    keys, seen, stack = set(), set(), list(steps)
    while stack:
        if type(one := stack.pop()) is Function:
            keys.add(one.key)
        elif getattr(one, "moves", False) and one not in seen:
            seen.add(one)
            stack += _inputs(one)
    return keys


def operand_keys(step: Step) -> set[str]:
    """Return the keys of the functions with whose results, or moves of them, a step computes."""
    return set() if getattr(step, "moves", False) else producer_keys(_inputs(step))


class Corrections:
    """The declarations that one compute has changed, by the keys of their functions."""

    def __init__(self) -> None:
        self._functions: dict[str, Function] = {}
        self._results: dict[str, Sequence[Result]] = {}
        self._measured: set[str] = set()
        self._replaced: set[str] = set()
        self._seen: dict[tuple[str, int], frozenset[np.dtype[Any]]] = {}  # for each result
        self._classes: dict[tuple[str, int], Knowledge] = {}  # for each result
        self.fill_values = FillValues()
        self._attempts = self._dtype_attempts = self._wrong_assumptions = 0
        self.has_mixed_chunks = False  # some chunks of a corrected result are as declared

    def __contains__(self, key: str) -> bool:
        return key in self._results or key in self._measured or key in self._replaced

    def changes(self, function: Function) -> bool:
        """Whether a function has to be applied again, also because an assumption was dropped."""
        sources = [(function.key, number) for number in range(len(function.results))]
        return function.key in self or any(
            one in self._classes or self.fill_values.version_of(one) is not None for one in sources
        )

    def add(self, function: Function) -> None:
        self._functions[function.key] = function

    def function_of(self, error: UndeclaredError) -> Function | None:
        return self._functions.get(key_of_function(error))

    def results_of(self, function: Function) -> Sequence[Result]:
        return self._results.get(function.key, function.results)

    def _class_of(self, function: Function, number: int) -> Knowledge:
        if isinstance(self.results_of(function)[number][0], MaskedType):
            return Knowledge(Chunks.MASKED)
        return self._classes.get((function.key, number), Knowledge())

    def clear_masks_of(self, function: Function, *, is_checked: bool) -> dict[int, Any]:
        """Return the fill values of the results that get a mask that hides nothing, by number.

        An assumption counts only if the function `is_checked`.
        """
        wanted = (Chunks.MASKED, Chunks.ASSUMED) if is_checked else (Chunks.MASKED,)
        return {
            number: found.fill_value
            for number, (kind, _) in enumerate(self.results_of(function) if self._classes else ())
            if (found := self._classes.get((function.key, number)))
            and found.chunks in wanted
            and not isinstance(kind, MaskedType)
        }

    def assume_masks(self, function: Function, fill_value: Any) -> None:
        """Take the results of a function for masked arrays, unless a chunk has shown otherwise."""
        for number in range(0 if function.instead else len(function.results)):
            self._classes.setdefault((function.key, number), Knowledge(Chunks.ASSUMED, fill_value))

    def checks_of(self, function: Function, *, finds_masks: bool = True) -> list[DtypeCheck]:
        """Return a check for each result of a function."""
        results, finds_masks = self.results_of(function), finds_masks and not function.instead
        checks = [
            DtypeCheck(
                part,
                plain_type(results[number][0]),
                plain_type(function.results[number][0]),
                self._seen.get((function.key, number), ()),
            )
            for number, part in enumerate(first_parts(results))
        ]
        for number, (kind, _) in enumerate(function.results):
            if isinstance(kind, MaskedType):
                source = function.key, number
                checks[number] = self.fill_values.check_for(source, checks[number], kind.fill_value)
            elif finds_masks:
                checks[number] = MaskCheck(checks[number], self._class_of(function, number))
        return checks

    def is_measured(self, function: Function) -> bool:
        return function.key in self._measured

    def is_replaced(self, function: Function) -> bool:
        return function.key in self._replaced

    def version_of(self, step: Step) -> Any:
        """Return a value that changes with each correction of the step."""
        if type(step) is not Function:
            return None
        seen = [self._seen.get((step.key, number)) for number in range(len(step.results))]
        dtypes = _kinds(self.results_of(step)), seen, self.has_mixed_chunks
        classes = [self._class_of(step, number) for number in range(len(step.results))]
        fills = [self.fill_values.version_of((step.key, i)) for i in range(len(step.results))]
        return dtypes, repr(classes), fills, self.is_measured(step), self.is_replaced(step)

    def _measure(self, functions: Iterable[Function]) -> None:
        self._measured.update(one.key for one in functions if one.in_tasks and not one.instead)

    def _declare(self, function: Function, number: int, kind: Any) -> None:
        results = self._results[function.key] = list(self.results_of(function))
        results[number] = kind, results[number][1]

    def _anticipate(self, function: Function, number: int, dtype: np.dtype[Any]) -> None:
        """Assume that other uses of a function return this dtype too. Their checks verify that."""
        label, kinds = label_of(function.kernel), _kinds(function.results)
        for other in self._functions.values():
            is_untouched = other.key not in self and not other.instead
            if is_untouched and _kinds(other.results) == kinds and label_of(other.kernel) == label:
                self._declare(other, number, _with_dtype(other.results[number][0], dtype))

    def _correct_dtype(
        self, function: Function, number: int, error: UndeclaredError, joined: Sequence[Function]
    ) -> bool:
        """Declare the common dtype of the chunks so far. Returns False if that would not help."""
        kind = self.results_of(function)[number][0]
        declared, found = plain_type(kind), dtype_of(error.found or object)
        known = self._seen.get((function.key, number), frozenset())
        if not can_replace(found, declared) or found in known:
            return False
        seen = known | ({found, declared} if error.is_mixed else {found})
        if (dtype := _common_dtype(seen)) is None:
            return False
        original = plain_type(function.results[number][0])
        self.has_mixed_chunks |= original in seen and original != dtype
        for one in joined:
            self._seen[one.key, number] = seen
            self._declare(one, number, _with_dtype(kind, dtype))
        if not error.is_mixed and dtype.kind == original.kind == "f":
            self._anticipate(function, number, dtype)
        return True

    def _correct_class(
        self,
        function: Function,
        number: int,
        error: UndeclaredMaskError,
        joined: Sequence[Function],
    ) -> None:
        """Note the class of a chunk. Other uses of a function are assumed to return it too."""
        found = Chunks.PLAIN if error.is_absent else Chunks.MASKED
        self._classes |= {(one.key, number): Knowledge(found, error.fill_value) for one in joined}
        self._wrong_assumptions += error.is_absent
        if error.is_absent and self._wrong_assumptions <= ATTEMPTS_MAX:
            return
        label = _label(function)
        for other in self._functions.values():
            counts = {(len(one.arrays), len(one.results)) for one in (function, other)}
            if len(counts) > 1 or _label(other) != label:
                continue
            if error.is_clear:
                self.assume_masks(other, error.fill_value)
            elif self._class_of(other, number).chunks is Chunks.ASSUMED:
                self._classes[other.key, number] = Knowledge(Chunks.PLAIN)

    def correct(
        self, error: UndeclaredError, steps: Iterable[Step], roots: Collection[Step]
    ) -> bool:
        """Change the declaration of a function among `steps`. Returns whether that was possible."""
        if (function := self.function_of(error)) is None or self.is_measured(function):
            return False
        before, results = self.version_of(function), list(self.results_of(function))
        number = sum(first <= error.part for first in first_parts(results)) - 1
        self._attempts += error.is_mixed
        self._dtype_attempts += not error.is_mixed
        is_exhausted = self._attempts > ATTEMPTS_MAX or self._dtype_attempts > DTYPE_ATTEMPTS_MAX

        def is_alike(other: Function) -> bool:
            return _kinds(self.results_of(other)) == _kinds(results) and not other.instead

        joined = list(filter(is_alike, _joined_with(function, steps, roots)))
        if isinstance(error, UndeclaredFillError):
            self.fill_values.correct((function.key, number), error)
        elif function.instead:
            self._replaced.add(function.key)
        elif is_exhausted and function.in_tasks:
            self._measure(list(filter(is_alike, self._functions.values())))
        elif isinstance(error, UndeclaredMaskError) and (error.is_clear or error.is_absent):
            self._correct_class(function, number, error, joined)
        elif isinstance(error, UndeclaredMaskError):
            for one in joined:
                self._declare(
                    one, number, MaskedType(plain_type(results[number][0]), error.fill_value)
                )
        elif not self._correct_dtype(function, number, error, joined):
            self._measure([function])
        return bool(self.version_of(function) != before)
