# SPDX-License-Identifier: Apache-2.0
"""Random programs of lazy values, beside an eager model of each value.

A program builds, computes, persists, pickles and deletes values, and changes their sources. Every
Python function notes its calls in a file, together with the random number that it draws. The model
takes its draws from there, so it finds both a wrong value and a function that has run twice.
"""

import collections
import dataclasses
import gc
import itertools
import pickle
import random
import sys
from functools import partial

import cloudpickle
import numpy as np
import tessera
import tessera.array as da
from tessera._util import mode

cloudpickle.register_pickle_by_value(sys.modules[__name__])

LENGTH, CHUNK, COUNT = 12, 4, 3
PLAIN = np.empty(0, np.int64)
DEPTH_MAX = 4


def draw(folder, name, chunk):
    number = random.SystemRandom().randrange(50)
    with open(folder / "calls", "a") as file:
        file.write(f"{name} {chunk} {number}\n")
    return number


def spread(number):
    return (number * np.arange(1, CHUNK + 1)) % 7


def drawn(folder, name, chunk):
    return spread(draw(folder, name, chunk))


def applied(folder, name, function, block, block_id=None):
    draw(folder, name, block_id[0])
    return function(block, block_id[0])


def noisy(folder, name, block, block_id=None):
    return block + draw(folder, name, block_id[0])


def doubled(folder, name, chunk, block):
    draw(folder, name, chunk)
    return 2 * block


def total(folder, name, values):
    draw(folder, name, 0)
    return np.ma.filled(np.asanyarray(values), 0).sum()


def shifted(folder, name, block, by, block_id=None):
    draw(folder, name, block_id[0])
    return block + by


class FileSource:
    shape, dtype, ndim = (LENGTH,), PLAIN.dtype, 1

    def __init__(self, folder, name):
        self.folder, self.name = folder, name

    def __getitem__(self, key):
        draw(self.folder, self.name, key[0].start)
        return np.fromfile(self.folder / self.name, self.dtype)[key]


@dataclasses.dataclass(eq=False)
class Value:
    """`model(draws)` is the eager value. The tags of an input also apply to what is made from it."""

    lazy: object
    model: object
    kind: str  # "array" of LENGTH elements, "unsized" or "delayed"
    tags: frozenset = frozenset()
    names: frozenset = frozenset()  # of the functions that it calls
    depth: int = 0
    number: int = 0  # of the step that made it


def chunks_of(values):
    return np.split(values, COUNT)


def joined(parts):
    return (np.ma if any(map(np.ma.isMaskedArray, parts)) else np).concatenate(parts)


class Program:
    def __init__(self, seed, folder):
        self.random, self.folder, self.steps = random.Random(seed), folder, []
        self.values, self.files, self.buffer = [], {}, np.zeros(150_000, np.int64)
        self.copies = collections.Counter()  # of each function, since a pickle holds another one

    def pick(self, *kinds, without=()):
        fitting = [x for x in self.values if x.kind in kinds and x.tags.isdisjoint(without)]
        fitting = [x for x in fitting if x.depth < DEPTH_MAX]
        if not fitting:
            raise LookupError
        return self.noted(self.random.choice(fitting[-4:]))

    def noted(self, value):
        self.steps[-1] += f" {value.number}"
        return value

    def add(self, lazy, model, kind, *inputs, tags=(), name=None):
        tags = frozenset(tags).union(*(x.tags for x in inputs))
        names = frozenset([name]).union(*(x.names for x in inputs))
        depth = 1 + max((x.depth for x in inputs), default=0)
        self.values.append(Value(lazy, model, kind, tags, names, depth, len(self.steps)))

    def name(self):
        return f"f{len(self.steps)}"

    def numbers(self):
        return np.array([self.random.randrange(7) for _ in range(LENGTH)])

    def by_chunks(self, name, function, x, meta=PLAIN, **options):
        call = partial(applied, self.folder, name, function)
        lazy = x.lazy.map_blocks(call, meta=meta, **options)
        return lazy, lambda d: joined(list(map(function, chunks_of(x.model(d)), range(COUNT))))

    # Sources

    def build_constant(self):
        values = self.numbers()
        self.add(da.from_array(values.copy(), CHUNK), lambda _: values, "array")

    def build_file(self):
        name = self.name()
        self.write(name)
        lazy = da.from_array(FileSource(self.folder, name), CHUNK, meta=PLAIN)
        self.add(lazy, lambda _: self.files[name], "array", tags=["volatile"], name=name)

    def _add_draws(self, lazy, name):
        def model(draws):
            return joined([spread(draws[name, i]) for i in range(COUNT)])

        self.add(lazy, model, "array", tags=["volatile"], name=name)

    def build_delayed_draws(self):
        name = self.name()
        calls = [tessera.delayed(drawn)(self.folder, name, i) for i in range(COUNT)]
        parts = [da.from_delayed(call, (CHUNK,), meta=PLAIN) for call in calls]
        self._add_draws(da.concatenate(parts), name)

    def build_graph(self):
        name = self.name()
        graph = {("x", i): (drawn, self.folder, name, i) for i in range(COUNT)}
        self._add_draws(da.Array(graph, "x", ((CHUNK,) * COUNT,), meta=PLAIN), name)

    def build_pure_call(self):
        number = self.random.randrange(3)
        self.buffer = np.full_like(self.buffer, number)
        given = self.random.choice([self.buffer, range(number + 1), {number}])
        self.add(
            tessera.delayed(np.max if given is self.buffer else max, pure=True)(given),
            lambda _: number,
            "delayed",
        )

    # Arrays from arrays

    def build_sum(self):
        x, y = self.pick("array"), self.pick("array")
        lazy = x.lazy + y.lazy[::-1]
        self.add(lazy, lambda d: x.model(d) + y.model(d)[::-1], "array", x, y)

    def build_function(self):
        x, name = self.pick("array"), self.name()
        made = self.by_chunks(name, lambda block, i: block + i, x, x.lazy._meta)
        self.add(*made, "array", x, name=name)

    def build_noise(self):
        x, name = self.pick("array"), self.name()
        lazy = x.lazy.map_blocks(partial(noisy, self.folder, name), meta=x.lazy._meta)

        def model(draws):
            return x.model(draws) + np.repeat([draws[name, i] for i in range(COUNT)], CHUNK)

        self.add(lazy, model, "array", x, tags=["volatile", "unique"], name=name)

    def build_by_delayed_chunks(self):
        x, name = self.pick("array"), self.name()
        double = partial(tessera.delayed(doubled), self.folder, name)
        calls = itertools.starmap(double, enumerate(x.lazy.to_delayed()))
        parts = [da.from_delayed(call, (CHUNK,), meta=x.lazy._meta) for call in calls]
        self.add(da.concatenate(parts), lambda d: 2 * x.model(d), "array", x, name=name)

    def build_with_delayed_argument(self):
        x, by, name = self.pick("array"), self.pick("delayed"), self.name()
        lazy = x.lazy.map_blocks(partial(shifted, self.folder, name), by.lazy, meta=x.lazy._meta)
        self.add(lazy, lambda d: x.model(d) + by.model(d), "array", x, by, name=name)

    def build_mask(self):
        x = self.pick("array", without=["undeclared"])
        lazy = da.ma.masked_equal(x.lazy, 3)
        self.add(lazy, lambda d: np.ma.masked_equal(x.model(d), 3), "array", x, tags=["masked"])

    def build_undeclared_mask(self):
        x, name = self.pick("array", without=["masked"]), self.name()
        made = self.by_chunks(name, lambda b, i: np.ma.masked_less(b, 2) if i else b, x)
        self.add(*made, "array", x, tags=["masked", "undeclared", "unique"], name=name)

    def build_undeclared_dtype(self):
        if mode.is_dask:
            x, name, odd = self.pick("array"), self.name(), self.random.randrange(COUNT)
            made = self.by_chunks(name, lambda b, i: b + 0.5 if i == odd else b, x, x.lazy._meta)
            self.add(*made, "array", x, tags=["undeclared", "unique"], name=name)

    # Unknown sizes

    def _add_unsized(self, function, *inputs):
        lazy = function(*(x.lazy for x in inputs))

        def model(draws):
            return function(*(x.model(draws) for x in inputs))

        self.add(lazy, model, "unsized", *inputs, tags=["unique"])

    def build_selection(self):
        self._add_unsized(lambda x: x[x > 2], self.pick("array", "unsized", without=["masked"]))

    def build_unique(self):
        self._add_unsized(np.unique, self.pick("array", "unsized", without=["masked"]))

    def build_concatenation(self):
        inputs = [self.pick("array", "unsized", without=["masked"]), self.pick("unsized")]
        self._add_unsized(lambda x, y: np.concatenate([x, y[::-1]]), *inputs)

    def build_filter(self):
        x, name = self.pick("array", without=["masked"]), self.name()
        made = self.by_chunks(name, lambda b, _: b[b < 2], x, x.lazy._meta, chunks=(np.nan,))
        self.add(*made, "unsized", x, tags=["unique"], name=name)

    def build_total(self):
        x, name = self.pick("array", "unsized", "delayed"), self.name()
        lazy = tessera.delayed(total)(self.folder, name, x.lazy)

        def model(draws):
            return np.ma.filled(np.asanyarray(x.model(draws)), 0).sum()

        self.add(lazy, model, "delayed", x, name=name)

    # What a program does with its values

    def write(self, name):
        self.files[name] = self.numbers()
        self.files[name].tofile(self.folder / name)

    def change_source(self):
        if self.files:
            self.write(self.random.choice(sorted(self.files)))

    def delete(self):
        self.values.remove(self.pick("array", "unsized", "delayed"))
        if self.random.random() < 0.2:
            gc.collect(1)

    def reload(self):
        x = self.pick("array", "delayed", without=["unique"])
        self.copies.update(x.names)
        lazy = pickle.loads(cloudpickle.dumps(x.lazy))
        self.values.append(dataclasses.replace(x, lazy=lazy, number=len(self.steps)))

    def _checked(self, run, values):
        """Return the results of `run` and those of the model, after counting the calls."""
        (self.folder / "calls").write_text("")
        results = run(*(x.lazy for x in values))
        rows = [line.split() for line in (self.folder / "calls").read_text().splitlines()]
        for (name, chunk), count in collections.Counter((a, b) for a, b, _ in rows).items():
            assert count <= 2 ** self.copies[name], f"{name} ran {count} times for chunk {chunk}"
        draws = collections.defaultdict(int, {(a, int(b)): int(c) for a, b, c in rows})
        return results, [x.model(draws) for x in values]

    def _some(self):
        count = min(len(self.values), self.random.randint(1, 3))
        return list(map(self.noted, self.random.sample(self.values[-6:], count)))

    def compute(self):
        for found, expected in zip(*self._checked(tessera.compute, self._some()), strict=True):
            is_equal = np.asanyarray(found).tolist() == np.asanyarray(expected).tolist()
            assert is_equal, f"{found} instead of {expected}"

    def persist(self):
        def run(*lazy):
            held = tessera.persist(*lazy)
            tessera.compute(*held)  # which waits for a cluster
            return held

        # As in Dask, a cluster does not run a call again while a persisted value holds its result.
        some = [x for x in self._some() if x.kind != "delayed" or "volatile" not in x.tags]
        for x, held, expected in zip(some, *self._checked(run, some), strict=True):
            if self.random.random() < 0.7:
                self.add(held, partial(lambda y, _: y, expected), x.kind, tags=x.tags & {"masked"})

    def run(self, count):
        builders = [name for name in dir(self) if name.startswith("build_")]
        others = ["change_source", "delete", "reload", "persist", "persist", *["compute"] * 4]
        try:
            while len(self.steps) < count:
                self.steps.append(self.random.choice(builders + others))
                try:
                    getattr(self, self.steps[-1])()
                except LookupError as error:
                    if type(error) is not LookupError:
                        raise
                    self.steps.pop()
        except BaseException as error:
            error.add_note(f"after the steps {dict(enumerate(self.steps, 1))}")
            raise
