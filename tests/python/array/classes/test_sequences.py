# SPDX-License-Identifier: Apache-2.0
"""Random sequences of building, mutating, persisting, storing and computing, against NumPy.

The model of a lazy array is a function that evaluates it with NumPy from the sources as they are
now. Elements are integers, so all comparisons are exact.
"""

import functools
import itertools
import operator
import tempfile

import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    Bundle,
    RuleBasedStateMachine,
    initialize,
    invariant,
    multiple,
    rule,
    run_state_machine_as_test,
)
from numpy.testing import assert_array_equal as same

SIZE = 4
SHAPE = (SIZE, SIZE)
NUMBERS = st.integers(-3, 3)
CHUNKS = st.tuples(*[st.sampled_from([1, 3, 4, (1, 0, 3), (2, 2)])] * 2)
SOURCES = st.integers(0, 1)
ROWS = st.integers(0, SIZE - 1)
BINARY = st.sampled_from([operator.add, operator.sub, np.maximum, lambda x, y: x @ y % 7])
UNARY = st.sampled_from(
    [
        np.transpose,
        lambda x: x + 1,
        lambda x: x[::-1],
        lambda x: x - x.max(),
        lambda x: x.cumsum(0) % 7,
        lambda x: np.roll(x, 1, 1),
        lambda x: np.sort(x, 0),
    ]
)
QUERIES = st.sampled_from([lambda x: x[x > 0], np.unique, np.argwhere, lambda x: x.sum(1)])


class Lazy:
    """An array of Tessera and its model."""

    def __init__(self, array, model):
        self.array, self.model = array, functools.cache(model)

    def __repr__(self):
        return "Lazy"


def fixed(array, values):
    return Lazy(array, lambda version: values)


class Program(RuleBasedStateMachine):
    arrays = Bundle("arrays")
    writes = Bundle("writes")

    def __init__(self):
        super().__init__()
        self.sources = [np.arange(SIZE**2).reshape(SHAPE) % k - 1 for k in (3, 5)]
        self.expected = [source.copy() for source in self.sources]
        self.version = 0  # of the sources, by which models remember their values
        self.folder = tempfile.TemporaryDirectory()
        self.names = itertools.count()

    def teardown(self):
        self.folder.cleanup()

    def value(self, x):
        return x.model(self.version)

    def change_source(self, number, key, values):
        self.expected[number][key] = values
        self.version += 1

    @invariant()
    def sources_are_as_expected(self):
        same(self.sources, self.expected)

    @initialize(target=arrays, first=CHUNKS, second=CHUNKS)
    def wrap_sources(self, first, second):
        return multiple(
            *(
                Lazy(
                    da.from_array(self.sources[i], chunks, copy=False),
                    lambda _, i=i: self.expected[i].copy(),
                )
                for i, chunks in enumerate((first, second))
            )
        )

    @rule(target=arrays, x=arrays, function=UNARY)
    def apply(self, x, function):
        return Lazy(function(x.array), lambda version, model=x.model: function(model(version)))

    @rule(target=arrays, x=arrays, y=arrays, function=BINARY)
    def combine(self, x, y, function):
        one, other = x.model, y.model
        return Lazy(function(x.array, y.array), lambda v: function(one(v), other(v)))

    @rule(target=arrays, x=arrays, number=SOURCES, function=BINARY)
    def combine_with_numpy(self, x, number, function):
        model, operand = x.model, self.expected[number].copy()
        return Lazy(function(x.array, self.sources[number]), lambda v: function(model(v), operand))

    @rule(x=arrays, row=ROWS, value=NUMBERS)
    def assign(self, x, row, value):
        x.array[row], model = value, x.model
        x.model = functools.cache(
            lambda v: np.where(np.arange(SIZE)[:, None] == row, value, model(v))
        )

    @rule(number=SOURCES, row=ROWS, value=NUMBERS)
    def mutate_source(self, number, row, value):
        self.sources[number][row] = value
        self.change_source(number, row, value)

    @rule(target=arrays, x=arrays, y=arrays)
    def persist(self, x, y):
        kept = tessera.persist(x.array, y.array)
        return multiple(*map(fixed, kept, map(self.value, (x, y))))

    @rule(x=arrays, y=arrays, query=QUERIES)
    def compute(self, x, y, query):
        found = tessera.compute(x.array, query(y.array))
        same(found[0], self.value(x))
        same(found[1], query(self.value(y)))

    @rule(x=arrays, number=SOURCES, rows=st.integers(1, SIZE))
    def store_into_source(self, x, number, rows):
        want = self.value(x)[:rows]
        x.array[:rows].store(self.sources[number], regions=np.s_[-rows:, ...])
        self.change_source(number, slice(-rows, None), want)

    @rule(target=arrays, x=arrays)
    def save_and_open(self, x):
        path = f"{self.folder.name}/{next(self.names)}.zarr"
        x.array.to_zarr(path)
        return fixed(da.from_zarr(path), self.value(x))

    @rule(target=writes, x=arrays, kind=st.sampled_from(["memory", "zarr", "call"]))
    def defer(self, x, kind):
        path, target = f"{self.folder.name}/{next(self.names)}.zarr", np.zeros(SHAPE, int)
        if kind == "zarr":
            return x.array.to_zarr(path, compute=False), lambda: zarr.open_array(path), x.model
        if kind == "call":
            return tessera.delayed(target.__setitem__)(..., x.array), lambda: target, x.model
        return x.array.store(target, compute=False), lambda: target, x.model

    @rule(first=writes, second=writes, x=arrays, run=st.sampled_from(["compute", "persist"]))
    def perform(self, first, second, x, run):
        found, _ = getattr(tessera, run)(x.array, (write[0] for write in (first, second)))
        same(np.asarray(found), self.value(x))
        for _, read, model in (first, second):
            same(read(), model(self.version))


@pytest.mark.direct
@pytest.mark.usefixtures("anywhere")
def test_any_sequence_gives_what_numpy_gives(rounds):
    run_state_machine_as_test(
        Program,
        settings=settings(
            max_examples=rounds(60),
            stateful_step_count=30,
            deadline=None,
            derandomize=True,
            database=None,
            suppress_health_check=list(HealthCheck),
        ),
    )
