# SPDX-License-Identifier: Apache-2.0
"""Programs as a NumPy user writes them. program_jobs.py replaces `np` with each library."""

import numpy as np


def heat_in_place(grid, steps):
    a = grid.copy()
    for _ in range(steps):
        a[1:-1, 1:-1] = 0.25 * (a[:-2, 1:-1] + a[2:, 1:-1] + a[1:-1, :-2] + a[1:-1, 2:])
    return a


def wave_periodic(grid):
    old, now = grid, grid
    for _ in range(15):
        laplacian = (
            np.roll(now, 1, 0)
            + np.roll(now, -1, 0)
            + np.roll(now, 1, 1)
            + np.roll(now, -1, 1)
            - 4 * now
        )
        old, now = now, 2 * now - old + 0.1 * laplacian
    return now


def great_circle(u, v, w):
    h = np.sin((v - u) / 2) ** 2 + np.cos(u) * np.cos(v) * np.sin(w / 2) ** 2
    return 2 * np.arctan2(np.sqrt(h), np.sqrt(1 - h))


def escape_time(image):
    cx, cy = 2.5 * image - 2, 2 * image.T - 1
    x, y, count = cx, cy, 0 * cx
    for _ in range(40):
        inside = x * x + y * y < 4
        x, y, count = (
            np.where(inside, x * x - y * y + cx, x),
            np.where(inside, 2 * x * y + cy, y),
            count + inside,
        )
    return count


def gravity(bodies):
    for _ in range(3):
        d = bodies[None, :, :] - bodies[:, None, :]
        bodies = bodies + 1e-6 * (d * (((d * d).sum(axis=2) + 0.01) ** -1.5)[:, :, None]).sum(
            axis=1
        )
    return bodies


def k_means(points):
    centres = points[:8]
    for _ in range(4):
        nearest = ((points[:, None, :] - centres[None, :, :]) ** 2).sum(axis=2).argmin(axis=1)
        member = (nearest[:, None] == np.arange(8)[None, :]).astype(np.float64)
        centres = (member.T @ points) / member.sum(axis=0)[:, None]
    return centres


def logistic_regression(points):
    label, beta = (points[:, 0] > 0.5).astype(np.float64), np.zeros(16)
    for _ in range(20):
        beta = beta - 1e-6 * (points.T @ (1 / (1 + np.exp(-(points @ beta))) - label))
    return beta


def softmax(batch):
    e = np.exp(batch - batch.max(axis=-1, keepdims=True))
    return e / e.sum(axis=-1, keepdims=True)


def conjugate_gradient(u):
    x, r, p = 0 * u, u, u
    for _ in range(12):
        q = 2.5 * p - np.roll(p, 1) - np.roll(p, -1)
        rr = (r * r).sum()
        alpha = rr / (p * q).sum()
        x, r = x + alpha * p, r - alpha * q
        p = r + (r * r).sum() / rr * p
    return x


def runge_kutta(u, v):
    def slope(x, y):
        return y, (1 - x * x) * y - x

    for _ in range(8):
        a, b = slope(u, v)
        c, d = slope(u + 0.005 * a, v + 0.005 * b)
        u, v = u + 0.01 * c, v + 0.01 * d
    return u + v
