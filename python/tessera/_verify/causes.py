# SPDX-License-Identifier: Apache-2.0
"""Notices, in the run on Dask, why results may differ from Tessera's although both are correct.

The causes are random numbers, single precision, factorizations and the known differences. Each is a
trait of an array, which the arrays that are computed from it inherit. The run on Tessera does not
use this module.
"""

import functools
import itertools
import math
import os
import sys
from collections.abc import Iterable, Iterator, Mapping
from types import FrameType
from typing import Any

from tessera._util.imports import when_imported
from tessera._verify import calls, known, locations
from tessera._verify.earlier import overlap
from tessera._verify.recording import TRAITS, Result

SINGLE_PRECISION = ("float16", "float32", "complex64")
RANDOM_TRAITS = frozenset({"is_random", "may_be_random", "follows_unseeded"})
PARTS_MAX = 1000  # of one result, that get traits of their own

Frames = list[tuple[str, FrameType]]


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
    return [key[0] if isinstance(key, tuple) else key for key in graph or ()]


def named_parts(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    """Yield the collections in a value, with the names that values.py gives to their results."""
    kind = type(value).__name__
    if kind in ("Dataset", "DataArray") and hasattr(value, "coords"):
        variables = value.variables if kind == "Dataset" else value.coords.variables
        yield from ((f"{name}[{key!r}]", variable) for key, variable in variables.items())
        yield name, value if kind == "Dataset" else value.variable
    elif isinstance(value, dict):
        for key, item in value.items():
            yield from named_parts(f"{name}[{key!r}]", item)
    elif isinstance(value, (list, tuple)):
        for i, item in enumerate(value):
            yield from named_parts(f"{name}[{i}]", item)
    else:
        yield name, value


def _known_in(frames: Frames) -> Iterator[str]:
    running = {f"{package}.{frame.f_code.co_name}": frame for package, frame in frames}
    for difference in known.DIFFERENCES:
        found = (running[name] for name in difference.functions if name in running)
        if any(difference.applies(frame.f_locals) for frame in found):
            yield difference.name


def _sizes_in(value: Any) -> set[int]:
    """Return the sizes of the arrays in a value. A scalar has too little to be recognized by."""
    arrays = (x for _, x in named_parts("", value) if hasattr(type(x), "ndim"))
    sizes = (math.prod(x.shape) for x in arrays)
    return {size for size in sizes if isinstance(size, int) and size > 1}


def add_traits(result: Result, traits: Iterable[str]) -> None:
    """Set the fields of a result for some traits."""
    for trait in traits:
        if trait not in known.BY_NAME:
            setattr(result, trait, True)
        elif trait not in result.known:
            result.known.append(trait)


class Causes:
    """What the program has done so far."""

    def __init__(self) -> None:
        # For each trait, the names of the arrays and futures that have it.
        self._names: dict[str, set[Any]] = {x: set() for x in (*TRAITS, *known.BY_NAME)}
        self._opened: set[str] = set()  # the locations of the sources of arrays
        self._random_files: dict[str, set[int]] = {}  # by location, the sizes of their arrays
        self._random_sizes: set[int] = set()  # of the random arrays that the program has received
        self._first_random_ns = math.inf  # the start of the first call with a random result
        when_imported("dask.array.core", self._watch_arrays)

    def _note_source(self, frame: FrameType) -> bool:
        """Note what a function such as `from_array` reads, and return whether it may be random."""
        variables, name = frame.f_locals, frame.f_code.co_name
        source = variables.get("x") if name == "from_array" else None
        location = locations.of_array(source)
        if name == "from_npy_stack":
            location = os.path.realpath(variables["dirname"])
        if location == locations.MEMORY:
            return not self._random_sizes.isdisjoint(_sizes_in(source))
        if location:
            self._opened.add(location)
        return any(not (location and x) or overlap(location, x) for x in self._random_files)

    def _own_traits(self, array: Any) -> set[str]:
        """Return the traits of a new array, regardless of its inputs."""
        frames = list(itertools.takewhile(lambda x: x[0], calls.callers()))
        in_dask = [frame for _, frame in itertools.takewhile(lambda x: x[0] == "dask", frames)]

        def callers_in(prefix: str) -> list[FrameType]:
            names = (f"{x.f_globals['__name__']}.{x.f_code.co_name}" for x in in_dask)
            return list(itertools.compress(in_dask, (x.startswith(prefix) for x in names)))

        sources = callers_in("dask.array.core.from_")
        traits = {
            "is_random": callers_in("dask.array.random."),
            "may_be_random": any(map(self._note_source, sources[:1])),
            "has_float32_input": getattr(array.dtype, "name", "") in SINGLE_PRECISION,
            "has_factorized_input": callers_in("dask.array.linalg.")
            and not callers_in("dask.array.linalg.norm"),
        }
        # A source that a call wraps, such as the labels of groups, has the same name in other calls.
        differences = () if sources else _known_in(frames)
        return {trait for trait, has_it in traits.items() if has_it}.union(differences)

    def _watch_arrays(self) -> None:
        array_class = sys.modules["dask.array.core"].Array
        usual = array_class.__new__

        @functools.wraps(usual)
        def create(*args: Any, **keywords: Any) -> Any:
            array = usual(*args, **keywords)
            for trait in self._own_traits(array) | self.traits_of(array):
                self._names[trait].add(array.name)  # which a persisted array keeps
            return array

        array_class.__new__ = staticmethod(create)

    def traits_of(self, value: Any) -> set[str]:
        """Return the traits of all collections and futures in a value."""
        if not any(self._names.values()):
            return set()
        inputs = [_names_in(leaf) for leaf in _leaves(value)]
        return {
            trait
            for trait, names in self._names.items()
            if names and not all(map(names.isdisjoint, inputs))
        }

    def note_parts(self, result: Result, parts: Mapping[str, Any], common: set[str]) -> None:
        """Note the traits of each collection that a result consists of, and some that all have."""
        for name, collection in parts.items() if len(parts) <= PARTS_MAX else [("", dict(parts))]:
            traits = self.traits_of(collection) | common
            add_traits(result, traits)
            result.part_traits[name] = sorted(traits.union(result.part_traits.get(name, ())))

    def note_return(self, returned: Any, traits: set[str], start_ns: int) -> None:
        """Follow the traits of a call into the futures and arrays that it has returned."""
        for leaf in _leaves(returned):
            if type(leaf).__name__ == "Future":
                for trait in traits:
                    self._names[trait].add(leaf.key)
            elif hasattr(type(leaf), "__dask_graph__") and leaf.__dask_graph__() is not None:
                if "follows_unseeded" in traits:  # it keeps the other traits with its name
                    self._names["follows_unseeded"].update(_names_in(leaf))
            elif traits & RANDOM_TRAITS:
                self._random_sizes |= _sizes_in(leaf)
        if traits & RANDOM_TRAITS:
            self._first_random_ns = min(self._first_random_ns, start_ns)

    def note_write(self, location: str, contents: Mapping[str, Any], traits: set[str]) -> None:
        """Follow the traits of a call into its target."""
        if traits & RANDOM_TRAITS and location == locations.MEMORY:
            self._random_sizes |= _sizes_in(dict(contents))
        elif traits & RANDOM_TRAITS:
            self._random_files.setdefault(location, set()).update(_sizes_in(dict(contents)))

    def note_read(self, path: str) -> None:
        """Note that the program opens a file with Python's own functions."""
        for location, sizes in list(self._random_files.items()):
            if location and overlap(location, path):
                self._random_sizes |= sizes

    def has_opened(self, location: str) -> bool:
        """Whether an array has a file or folder as its source."""
        return any(overlap(location, x) for x in list(self._opened))

    def annotate_file(self, result: Result, changed_ns: int) -> None:
        """Note what a file may depend on, if the calls that wrote it were not observed."""
        result.may_be_random |= changed_ns >= self._first_random_ns
        add_traits(result, (name for name in known.BY_NAME if self._names[name]))

    def annotate(self, result: Result) -> None:
        """Note in a result what came before it."""
        result.follows_random = self._first_random_ns < math.inf
        result.follows_float32 = bool(self._names["has_float32_input"])
