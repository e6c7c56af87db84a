# SPDX-License-Identifier: Apache-2.0
"""The programs of numerical_programs.py that a JAX user writes differently.

JAX cannot assign to slices, and the waves and conjugate gradients are faster with `fori_loop`. The
other programs are traced as they are, because unrolling their short loops lets JAX fuse the steps.
"""

import jax.numpy as jnp
from jax import Array, lax

State = tuple[Array, ...]


def heat_in_place(grid: Array, steps: int) -> Array:
    def step(_: int, a: Array) -> Array:
        mean = 0.25 * (a[:-2, 1:-1] + a[2:, 1:-1] + a[1:-1, :-2] + a[1:-1, 2:])
        return a.at[1:-1, 1:-1].set(mean)

    return lax.fori_loop(0, steps, step, grid)


def wave_periodic(grid: Array) -> Array:
    def step(_: int, state: State) -> State:
        old, now = state
        neighbours = sum(jnp.roll(now, shift, axis) for axis in (0, 1) for shift in (1, -1))
        return now, 2 * now - old + 0.1 * (neighbours - 4 * now)

    return lax.fori_loop(0, 15, step, (grid, grid))[1]


def conjugate_gradient(u: Array) -> Array:
    def step(_: int, state: State) -> State:
        x, r, p, previous = state
        q = 2.5 * p - jnp.roll(p, 1) - jnp.roll(p, -1)
        alpha = previous / (p @ q)
        r = r - alpha * q
        rr = r @ r
        return x + alpha * p, r, r + rr / previous * p, rr

    return lax.fori_loop(0, 12, step, (jnp.zeros_like(u), u, u, u @ u))[0]
