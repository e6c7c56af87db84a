# SPDX-License-Identifier: Apache-2.0
"""Loops as a NumPy user writes them. program_jobs.py replaces `np` with each library."""

import numpy as np


def jacobi_until_converged(image, steps_max):
    a = image.copy()
    for _ in range(steps_max):
        new = 0.25 * (a[2:, 1:-1] + a[:-2, 1:-1] + a[1:-1, 2:] + a[1:-1, :-2])
        new = 0.5 * (new + a[1:-1, 1:-1])
        change = float(abs(new - a[1:-1, 1:-1]).max())
        a[1:-1, 1:-1] = new
        if change <= 1.5e-3:
            break
    return a


def conjugate_gradient_with_tolerance(grid):
    b = grid[0] + 1
    x, r, p = 0 * b, b, b
    rr = float(r @ r)
    for _ in range(200):
        q = grid.T @ (grid @ p) + 20 * p
        alpha = rr / float(p @ q)
        x, r = x + alpha * p, r - alpha * q
        rr, previous = float(r @ r), rr
        if rr < 1e-16:
            break
        p = r + rr / previous * p
    return x


def adaptive_time_step(u, end):
    y, t = u[: len(u) // 4] + 1, 0.0
    while t < end:
        dt = 0.4 / float(abs(y).max())
        y = y - dt * y * (y - np.roll(y, 1))
        t += dt
    return y


def descent_with_logged_loss(points, steps):
    target, weights, losses = points[:, 0] - points[:, 1], 0 * points[0], []
    for _ in range(steps):
        error = points @ weights - target
        losses.append(float((error**2).mean()))
        weights = weights - 0.2 * (points.T @ error) / len(points)
    return weights + losses[-1]


def sigma_clipping(u, steps_max):
    values = np.tan(3 * (u - 0.5))
    for _ in range(steps_max):
        kept = values[abs(values - values.mean()) < 2.5 * values.std()]
        if len(kept) == len(values):
            break
        values = kept
    return kept


def shrinking_active_set(image, steps):
    c = (3 * image - 2 + 1j * (2 * image.T - 1)).ravel()
    z = 0 * c
    for _ in range(steps):
        z = z * z + c
        alive = abs(z) < 2
        z, c = z[alive], c[alive]
    return abs(z)


def many_steps_on_a_small_array(bodies, steps):
    position, velocity = bodies, 0 * bodies
    for _ in range(steps):
        velocity = velocity - 0.01 * (position - position.mean(axis=0))
        position = position + 0.01 * velocity
    return position


def row_after_row(grid, rows):
    a = grid[: rows + 1].copy()
    for i in range(1, len(a)):
        a[i] = 0.5 * (a[i] + a[i - 1])
    return a
