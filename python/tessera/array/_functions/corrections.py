# SPDX-License-Identifier: Apache-2.0
"""What a compute does about a function that has returned something other than was declared.

A wider dtype or a mask is added to the declaration, so that the function's chunks still stream.
After any other misfit, the function is measured: all its results are made and kept first.
"""

from __future__ import annotations

import contextlib
import itertools
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from typing import Any

import numpy as np

from tessera._graph.collections import arrays_of
from tessera._runtime.errors import UndeclaredError, UndeclaredMaskError
from tessera.array._base.dtypes import dtype_of
from tessera.array._functions.apply import Result
from tessera.array._functions.execution import key_of_function
from tessera.array._functions.layouts import Step
from tessera.array._functions.marshal import MaskedType, plain_type
from tessera.array._functions.origins import Function

ATTEMPTS_MAX = 4  # after which all functions with the same declaration are measured together


def first_parts(results: Sequence[Result]) -> list[int]:
    """Return for each result the number of its first array in the engine. A mask is a second one."""
    counts = [1 + isinstance(kind, MaskedType) for kind, _ in results]
    return [0, *itertools.accumulate(counts)][:-1]


def _widened(kind: Any, error: UndeclaredError) -> Any:
    """Return a type that can also hold the chunk that `error` complains of, or None."""
    if isinstance(error, UndeclaredMaskError):
        return MaskedType(plain_type(kind), error.fill_value)
    with contextlib.suppress(TypeError):
        dtype = np.promote_types(plain_type(kind), dtype_of(error.found or object))
        if dtype.kind in "biufc" and dtype != plain_type(kind):  # float64 rounds large integers
            return kind._replace(dtype=dtype) if isinstance(kind, MaskedType) else dtype
    return None


def _kinds(results: Sequence[Result]) -> list[tuple[bool, Any]]:
    return [(isinstance(kind, MaskedType), plain_type(kind)) for kind, _ in results]


def _inputs(step: Step) -> list[Step]:
    origins = (part._origin for x in step.arrays for part in arrays_of(x))
    return [origin.step for origin in origins if origin is not None]


def _joined_with(function: Function, steps: Iterable[Step], roots: Collection[Step]) -> list[Any]:
    """Return the functions whose results are only moved into one array with that of `function`.

    That array gets the wider type anyway. Widening them all saves an attempt for each of them.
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


class Corrections:
    """The declarations that one compute has changed, by the keys of their functions."""

    def __init__(self) -> None:
        self._functions: dict[str, Function] = {}
        self._results: dict[str, Sequence[Result]] = {}
        self._measured: set[str] = set()
        self._replaced: set[str] = set()
        self._attempts = 0

    def __contains__(self, key: str) -> bool:
        return key in self._results or key in self._measured or key in self._replaced

    def add(self, function: Function) -> None:
        self._functions[function.key] = function

    def function_of(self, error: UndeclaredError) -> Function | None:
        return self._functions.get(key_of_function(error))

    def results_of(self, function: Function) -> Sequence[Result]:
        return self._results.get(function.key, function.results)

    def is_measured(self, function: Function) -> bool:
        return function.key in self._measured

    def is_replaced(self, function: Function) -> bool:
        return function.key in self._replaced

    def version_of(self, step: Step) -> Any:
        """Return a value that changes with each correction of the step."""
        if type(step) is not Function:
            return None
        return _kinds(self.results_of(step)), self.is_measured(step), self.is_replaced(step)

    def _measure(self, functions: Iterable[Function]) -> None:
        self._measured.update(one.key for one in functions if one.in_tasks and not one.instead)

    def correct(
        self, error: UndeclaredError, steps: Iterable[Step], roots: Collection[Step]
    ) -> bool:
        """Change the declaration of a function among `steps`. Returns whether that was possible."""
        if (function := self.function_of(error)) is None or self.is_measured(function):
            return False
        before, results = self.version_of(function), list(self.results_of(function))
        number = sum(first <= error.part for first in first_parts(results)) - 1
        kind, self._attempts = _widened(results[number][0], error), self._attempts + 1

        def is_alike(other: Function) -> bool:
            return _kinds(self.results_of(other)) == _kinds(results) and not other.instead

        if function.instead:
            self._replaced.add(function.key)
        elif self._attempts > ATTEMPTS_MAX and function.in_tasks:
            self._measure(list(filter(is_alike, self._functions.values())))
        elif kind is None:
            self._measure([function])
        else:
            for one in list(filter(is_alike, _joined_with(function, steps, roots))):
                own = self._results[one.key] = list(self.results_of(one))
                own[number] = kind, own[number][1]
        return bool(self.version_of(function) != before)
