# SPDX-License-Identifier: Apache-2.0
"""Random loops that look at their values. Their sums depend on how they are planned."""

import random

import numpy as np

SIDE = 256
NAMES = "abc"
# Each step keeps the values near 1. `k` is given every intermediate array.
STEPS = [
    "k(0.5 * k({x})) + k(0.25 * {y}) + 0.1",
    "k({x}.T) * 0.5 + k(xp.sin({y}))",
    "k({x}.T * {y}) * 0.25 + 0.5",
    "0.5 * {x} + k(xp.sin(9 * {y})).sum(axis=1) / (9 * SIDE)",
    "k({x} - k({x}.mean(axis=0))) * 0.9 + 0.1 * fixed",
    "{x} / k(1 + k(k({y} * {z}.T) ** 2).sum(axis=1, keepdims=True) / SIDE) + 0.3",
    "k(xp.tanh(k({x} @ {y}) / SIDE)) + 0.2 * {z}",
    "0.25 * k(xp.roll({x}, 1, 0) + xp.roll({x}, -1, 1)) + 0.5 * {y}",
    "k(xp.stack([{x}, {y}, fixed])).mean(axis=0)",
    "xp.concatenate([k({x}[7:]), k({y}[:7] * 0.5)])",
    "xp.where(k({x} > {y}), {z}, k(0.5 * {x}[::-1]))",
    "0.5 * {x} + 0.001 * step + seen * 1e-6",
    "0.5 * {x} + k(xp.cumsum({y}, axis=0)) / (4 * SIDE)",
    "0.5 * {x} + k({y}[k({y} > 0.3)].sum()) / SIDE**2",
]
ASSIGNMENTS = ["{x} = {x}.copy(); {x}[1:-1, 2:] = k(0.5 * {y}[2:, :-2] + 0.2 * {z}[:-2, 1:-1])"]
LOOKS = [
    "float(k(k({x} * {y}) + {z}.T).sum())",
    "float(k(xp.sin(40 * {x})).sum())",
    "float(k({x} - {y}.mean()).sum())",
    "float(k({x} - {y}).std())",
    "float({x}[3, 5])",
    "float(np.asarray({x})[1, 2])",
    "float(np.asarray(k({x}.T * {y}).sum(axis=0))[4])",
    "len(k({x}[k({x} > 0.4321)])) / SIDE",
    "(len(k({x}[(mask := {z} > 0.4321)])) + len(k(k({y} + 1)[mask]))) / SIDE",
    "(len(k(a[{z} > 0.4321])) + len(k(b[{z} > 0.4321]))) / SIDE",
    "float(fixed.sum())",
    "len((v := k({x}[k({y} > 0.3)]))[k(v < 0.6)][::2]) / SIDE",
    "float(thinned(k({x}).ravel(), k).sum())",
]
WHEN = ["True", "True", "step % 3 == 0", "step * step % 7 < 3"]


def thinned(x, keep):
    for limit in range(6):
        x = keep(x[keep(x > 0.05 * limit + 0.0123)] * 1.01)
    return x


def source(seed):
    rng = random.Random(seed)

    def filled(text):
        return text.format(**{name: rng.choice(NAMES) for name in "xyz"})

    lines = [f"{rng.choice(NAMES)} = {filled(rng.choice(STEPS))}" for _ in range(rng.randint(2, 5))]
    lines += [filled(one) for one in ASSIGNMENTS if rng.random() < 0.4]
    lines += [
        f"seen = looks.append({filled(rng.choice(LOOKS))}) or looks[-1] % 1 if {when} else seen"
        for when in rng.sample(WHEN, rng.randint(1, 3))
    ]
    rng.shuffle(lines)
    body = "".join(f"    {line}\n" for line in [*lines, "between(step)"])
    return f"fixed = k(xp.cos(a)) + 0.5\nfor step in range({rng.randint(6, 11)}):\n{body}"


def run(seed, xp, *, keep=lambda x: x, between=lambda step: None):
    """Return the values that the loop has looked at, followed by its last arrays."""
    rng = np.random.default_rng(seed)
    arrays = {name: rng.random((SIDE, SIDE)) for name in NAMES}
    if xp is not np:
        chunks = random.Random(seed).choice([(32, 256), (128, 64), ((1, 100, 155), 70)])
        arrays = {name: xp.from_array(one, chunks=chunks) for name, one in arrays.items()}
    scope = {"xp": xp, "np": np, "k": keep, "between": between, "looks": [], "seen": 0.0}
    scope |= arrays | {"SIDE": SIDE, "thinned": thinned}
    exec(compile(source(seed), f"loop-{seed}", "exec"), scope)
    return np.concatenate([scope["looks"], *(np.asarray(scope[name]).ravel() for name in NAMES)])
