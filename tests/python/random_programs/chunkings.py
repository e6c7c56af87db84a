# SPDX-License-Identifier: Apache-2.0
"""Compares the chunks of random expressions on Dask and in Dask mode.

Each seed gives a chain of operations that Dask accepts, which a child then repeats. The arrays have
gigabytes and are not computed, unless they are small.
"""

import collections
import math
import random
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
import zarr

from random_programs import engines, files, templates
from random_programs.campaign import COMMAND
from random_programs.helpers import assigned
from random_programs.libraries import config, da

EQUAL_SHARE_MIN = 0.95
SMALL_SETTINGS = {"array.chunk-size": "2KiB", "scheduler": "synchronous"}
STEPS = 4
CHUNKS_MAX = 400  # beyond which Dask takes long to build a graph
LENGTH_MAX = 10**5  # of an axis, since some operations make lists of that length

Shape = tuple[int, ...]
Chain = list[tuple[str, Any]]  # expressions, and what was observed of them


class Source:
    """An array in a file, which takes no memory."""

    def __init__(self, shape: Shape, dtype: str, chunks: Shape | None = None) -> None:
        self.shape, self.ndim = shape, len(shape)
        self.dtype, self.chunks = np.dtype(dtype), chunks

    def __getitem__(self, key: Any) -> Any:
        if not (size := np.broadcast_to(0, self.shape)[key].size):
            return np.broadcast_to(np.zeros((), self.dtype), self.shape)[key]
        assert math.prod(self.shape) < 10**7, f"{size} elements of a large array are computed"
        return (np.arange(math.prod(self.shape)) % 7).reshape(self.shape).astype(self.dtype)[key]


def names() -> dict[str, Any]:
    """Return the names that the expressions use."""

    def labelled(x: Any) -> Any:
        times, rows, columns = x.shape
        coords = {"time": pd.date_range("2000-12-20", periods=times), "y": np.arange(float(rows))}
        return xr.DataArray(x, coords | {"x": np.arange(float(columns))}, ("time", "y", "x"), "a")

    def stored(shape: Shape, dtype: str, chunks: Shape) -> str:
        zarr.create_array(path := files.new_path(), shape=shape, dtype=dtype, chunks=chunks)
        return path

    def saved(a: Any, chunks: Shape) -> str:
        group = zarr.open_group(path := files.new_path())
        group.create_array("a", shape=a.shape, dtype=a.dtype, chunks=chunks, dimension_names=a.dims)
        return path

    return {one.__name__: one for one in (Source, assigned, labelled, saved, stored)} | {
        "da": da,
        "np": np,
        "xr": xr,
        "last_sum": lambda x: x.sum(-1, dtype=float),
        "like": lambda shape, chunks: da.ones(shape, chunks=chunks, dtype="f4"),
        "rows": lambda length, count: np.random.default_rng(0).integers(length, size=count),
    }


def fields(rng: random.Random, shape: Shape, dims: Any = None) -> dict[str, Any]:
    """Return random values for the fields of a template that applies to an array of `shape`."""

    def step(length: int) -> int:
        return rng.choice([-1, max(1, int(length / rng.uniform(1, 5)))])

    def uneven(length: int) -> Shape:
        ends = sorted({0, length, *(rng.randrange(length) for _ in range(rng.randrange(4)))})
        return tuple(np.diff(ends).tolist())

    i, j = rng.sample(range(len(shape)), 2) if len(shape) > 1 else (0, 0)
    return {
        "shape": shape,
        "size": math.prod(shape),
        "dtype": repr(rng.choice(["f8", "f8", "f4", "i4"])),
        "chunks": tuple(map(step, shape)),
        "auto": tuple(rng.choice(["auto", step(n)]) for n in shape),
        "uneven": tuple(map(uneven, shape)),
        "stored": tuple(max(1, n // rng.choice([2, 3, 10, 20])) for n in shape),
        # Dask reflects and wraps wrongly if the margin is longer than the axis.
        "mode": repr(
            rng.choice(["constant", "edge", "reflect", "wrap"][: 4 if min(shape) > 6 else 2])
        ),
        "i": i,
        "j": j,
        "d": dims and dims[i],
        "e": dims and dims[j],
        "before": ":, " * i,
        "n": shape[i],
        "k": rng.randrange(shape[i]),
        "m": rng.randint(1, shape[i]),
        "w": rng.randint(2, 6),
    }


def observe(text: str, scope: dict[str, Any], is_small: bool) -> Any:
    made = eval(text, scope)
    chunks = tuple(tuple(map(int, sizes)) for sizes in made.chunks)
    found = made.shape, made.dtype, chunks, np.asarray(made) if is_small else None
    scope["a"] = scope["x"] = made
    return found


def generate(seed: int, is_small: bool) -> Chain:
    rng, has_labels, scope = random.Random(seed), seed % 2, names()
    ndim = 3 if has_labels else rng.randint(2, 4)
    side = (1000 if is_small else rng.uniform(2e8, 6e8)) ** (1 / ndim)
    shape = tuple(round(side * 2 ** rng.uniform(-0.8, 0.8)) for _ in range(ndim))
    template = rng.choice(templates.read("chunk_sources"))
    text = templates.expand(template.text, rng, fields(rng, shape))
    text = f"labelled({text})" if has_labels else text
    chain = [(text, observe(text, scope, is_small))]
    for _ in range(3 * STEPS):
        shape, _, chunks, _ = chain[-1][1]
        is_usable = shape and min(shape) > 0 and max(shape) <= LENGTH_MAX
        if len(chain) > STEPS or not is_usable or math.prod(map(len, chunks)) > CHUNKS_MAX:
            break
        template = rng.choice(templates.read("chunk_xarray" if has_labels else "chunk_arrays"))
        dims = getattr(scope["a"], "dims", None)
        text = templates.expand(template.text, rng, fields(rng, shape, dims))
        # Dask gives all chunks of a triangle's mask the size of the first, which may be tiny.
        if "da.tri" in text and math.prod(sum(x) // max(x[0], 1) for x in chunks) > CHUNKS_MAX:
            continue
        try:
            chain.append((text, observe(text, scope, is_small)))
        except Exception:  # the operation does not apply to this array
            continue
    return chain


def verdict(ours: Any, theirs: Any) -> str:
    if ours[0] != theirs[0]:
        return "shape"
    if any(
        np.count_nonzero(own) > 1 == len(other)
        for own, other in zip(ours[2], theirs[2], strict=True)
    ):
        return "split"
    if ours[1] != theirs[1]:
        return "dtype"
    if ours[3] is not None and not np.allclose(ours[3], theirs[3], 1e-3, 1e-2, equal_nan=True):
        return "values"
    return "equal" if ours[2] == theirs[2] else "other"


def repeat(seed: int, chain: Chain, is_small: bool) -> list[str]:
    """Return the verdict on each step. A chain ends at its first difference, which is printed."""
    scope = names()
    for number, (text, theirs) in enumerate(chain):
        try:
            with config.set(SMALL_SETTINGS if is_small else {}):
                ours = observe(text, scope, is_small)
            kind, found = verdict(ours, theirs), ours[1:3]
        except Exception as error:
            kind, found = "error", error
        if kind != "equal":
            print(f"{kind}, seed {seed}: {text}")
            print(f"  from {number and chain[number - 1][1][1:3]!r:.150}")
            print(f"  ours {found!r:.150}\n  Dask {theirs[1:3]!r:.150}")
            print(f"  repeat: {COMMAND} chunks {seed} 1{' --small' * is_small}", flush=True)
            return ["equal"] * number + [kind] + ["other"] * (len(chain) - number - 1)
    return ["equal"] * len(chain)


def run(seeds: range, is_small: bool) -> bool:
    """Whether most chunkings are equal, and the others differ in nothing else and split no axis."""
    counts = collections.Counter[str]()
    for seed in seeds:
        with config.set(SMALL_SETTINGS if is_small else {}):
            chain = generate(seed, is_small)
        counts.update(engines.call("usual", repeat, seed, chain, is_small))
        files.clear()
    share = counts["equal"] / counts.total()
    print(f"{share:.1%} of {counts.total()} chunkings are equal: {dict(counts)}")
    return share >= EQUAL_SHARE_MIN and counts.keys() <= {"equal", "other"}
