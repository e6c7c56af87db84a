# SPDX-License-Identifier: Apache-2.0
"""Checks random arrays, whose values differ from those of NumPy and Dask by design.

An array must have the same bits with any chunks and in any engine. It must also have the shape and
the dtype of NumPy's, and pass the two-sample test of Kolmogorov and Smirnov against it.
"""

import math
import random

import numpy as np

from random_programs import engines, templates
from random_programs.campaign import COMMAND
from random_programs.helpers import changed
from random_programs.libraries import da

GENERATORS = "xp.random.default_rng(seed)", "xp.random.RandomState(seed)", "seeded(xp.random)"
SHAPES = (4000,), (50, 70), (9, 20, 21)
FALSE_ALARM = 1e-9  # the probability that the test rejects a sample of the right distribution


def draw(generator, text, seed, shape, chunks=None):
    """Return the array of an expression, from NumPy if `chunks` is None."""

    def seeded(module):
        module.seed(seed)
        return module

    counted = np.arange(math.prod(shape))
    scope = {"xp": np, "np": np, "seed": seed, "seeded": seeded, "changed": changed}
    scope |= {"size": {"size": shape}, "counted": counted}
    if chunks is not None:
        scope |= {"xp": da, "size": {"size": shape, "chunks": chunks}}
        scope["counted"] = da.from_array(counted, chunks * 9 if chunks > 0 else -1)
    scope["rng"] = eval(generator, scope)
    return np.asarray(eval(text, scope))


def from_numpy(text, seed, shape):
    """Tessera's generators have all distributions, whereas each of NumPy's lacks some."""
    try:
        return draw(GENERATORS[0], text, seed, shape)
    except AttributeError:
        return draw(GENERATORS[1], text, seed, shape)


def _are_alike(p, q):
    p, q = np.sort(p, None), np.sort(q, None)
    both = np.concatenate([p, q])
    distance = abs(p.searchsorted(both, "right") - q.searchsorted(both, "right")).max() / p.size
    return distance < math.sqrt(-math.log(FALSE_ALARM / 2) / p.size)


def _fault(arguments, engine, chunks):
    expected = from_numpy(*arguments[1:])
    whole = engines.call("usual", draw, *arguments, -1)
    if (whole.shape, whole.dtype) != (expected.shape, expected.dtype):
        return f"{whole.dtype} {whole.shape} instead of {expected.dtype} {expected.shape}"
    if not _are_alike(whole, expected):
        return "another distribution than NumPy's"
    if engines.call(engine, draw, *arguments, chunks).tobytes() != whole.tobytes():
        return f"other bits with chunks={chunks} in the engine {engine}"
    return None


def run(seeds, engine_names):
    """Print the faults of some seeds, and return how many there are."""
    faults = 0
    for seed in seeds:
        rng = random.Random(seed)
        text = templates.expand(templates.pick(templates.read("draws"), rng).text, rng, {})
        arguments = rng.choice(GENERATORS), text, seed, rng.choice(SHAPES)
        if fault := _fault(arguments, rng.choice(engine_names), rng.choice([-1, 7, 33])):
            print(f"Seed {seed}: {fault}: {arguments}")
            print(f"    repeat: {COMMAND} draws {seed} 1 --engines {' '.join(engine_names)}")
            faults += 1
    print(f"{len(seeds)} random arrays, {faults} faults")
    return faults
