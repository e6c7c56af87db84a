# SPDX-License-Identifier: Apache-2.0
"""Notices, in the run on Dask, why results may differ from Tessera's although both are correct.

The causes are random numbers, single precision and factorizations. The run on Tessera does not use
this module, so that nothing but the observed calls is changed there.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import Iterator
from types import FrameType
from typing import Any

from tessera._util.imports import when_imported
from tessera._util.libraries import is_library_file
from tessera._verify.recording import TRAITS, Result

SINGLE_PRECISION = ("float16", "float32", "complex64")


def _callers_in_dask() -> list[str]:
    """Return the full names of the functions of Dask that are creating an array."""
    callers = []
    frame: FrameType | None = sys._getframe(2)
    while frame is not None and (name := str(frame.f_globals.get("__name__"))).startswith("dask."):
        callers.append(f"{name}.{frame.f_code.co_name}")
        frame = frame.f_back
    return callers


def _leaves(value: Any) -> Iterator[Any]:
    if isinstance(value, (list, tuple, set, dict)):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _leaves(item)
    else:
        yield value


def _names_in(value: Any) -> Any:
    """Return the names of the arrays from which a collection is computed, or a future's key."""
    if type(value).__name__ == "Future":
        return [value.key]
    graph = value.__dask_graph__() if hasattr(type(value), "__dask_graph__") else None
    if hasattr(graph, "layers"):
        return graph.layers  # type: ignore[union-attr]
    return (key[0] if isinstance(key, tuple) else key for key in graph or ())


def _depends_on(names: set[Any], arguments: Any) -> bool:
    return bool(names) and any(not names.isdisjoint(_names_in(x)) for x in _leaves(arguments))


def _global_state() -> tuple[int, ...]:
    """Return enough of the state of NumPy's global generator to notice that it was used."""
    state = sys.modules["numpy.random"].get_state(legacy=False)["state"]
    return (int(state["key"][0]), state["pos"]) if "key" in state else ()


class Causes:
    """What the program has done so far."""

    def __init__(self) -> None:
        # For each trait, the names of the arrays and futures that have it.
        self._names: dict[str, set[Any]] = {trait: set() for trait in TRAITS}
        self._has_unseeded = self._has_written_random = False
        self._unseeded_state: tuple[int, ...] | None = None
        when_imported("dask.array.core", self._watch_arrays)
        when_imported("numpy.random", self._watch_numpy)

    def _own_traits(self, array: Any, callers: list[str]) -> dict[str, bool]:
        """Return which traits a new array has, regardless of its inputs."""

        def is_made_in(prefix: str) -> bool:
            return any(caller.startswith(f"dask.array.{prefix}") for caller in callers)

        return {
            "is_random": is_made_in("random."),
            "may_be_random": self._has_written_random and is_made_in("core.from_"),
            "has_float32_input": getattr(array.dtype, "name", "") in SINGLE_PRECISION,
            "has_factorized_input": is_made_in("linalg.") and not is_made_in("linalg.norm"),
        }

    def _watch_arrays(self) -> None:
        array_class = sys.modules["dask.array.core"].Array
        usual = array_class.__new__

        @functools.wraps(usual)
        def create(*args: Any, **keywords: Any) -> Any:
            array = usual(*args, **keywords)
            own = self._own_traits(array, _callers_in_dask())
            for trait, names in self._names.items():
                if own[trait] or _depends_on(names, array):
                    names.add(array.name)  # which a persisted array keeps
            return array

        array_class.__new__ = staticmethod(create)

    def _watch_numpy(self) -> None:
        module: Any = sys.modules["numpy.random"]
        self._unseeded_state = _global_state()
        usual_seed, usual_generator = module.seed, module.default_rng

        def seed(seed: Any = None) -> None:
            self._check_global_generator()
            usual_seed(seed)
            self._unseeded_state = _global_state() if seed is None else None

        def default_rng(seed: Any = None) -> Any:
            if seed is None and not is_library_file(sys._getframe(1).f_code.co_filename):
                self._has_unseeded = True
            return usual_generator(seed)

        for function, usual in (seed, usual_seed), (default_rng, usual_generator):
            functools.update_wrapper(function, usual).__module__ = module.__name__  # for pickle
            setattr(module, function.__name__, function)

    def _check_global_generator(self) -> None:
        if self._unseeded_state is not None:
            self._has_unseeded |= _global_state() != self._unseeded_state

    def note_arguments(self, result: Result, arguments: Any) -> None:
        """Note from what the collections and futures among a call's arguments are computed."""
        for trait, names in self._names.items():
            setattr(result, trait, _depends_on(names, arguments))

    def note_return(self, result: Result, returned: Any, has_written: bool) -> None:
        """Follow the traits of a call into the futures and files that it has made."""
        self._has_written_random |= has_written and result.is_random
        keys = {x.key for x in _leaves(returned) if type(x).__name__ == "Future"}
        for trait, names in self._names.items():
            if getattr(result, trait):
                names.update(keys)

    def annotate(self, result: Result) -> None:
        """Note in a result what came before it."""
        self._check_global_generator()
        result.follows_random = bool(self._names["is_random"])
        result.follows_unseeded = self._has_unseeded
        result.follows_float32 = bool(self._names["has_float32_input"])
