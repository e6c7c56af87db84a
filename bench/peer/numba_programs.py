# SPDX-License-Identifier: Apache-2.0
"""The programs of numerical_programs.py as explicit loops for Numba.

NumPy allocates the large arrays, because it requests huge pages and Numba does not. `fastmath` lets
the compiler vectorize sums. For the serial peer, `prange` is the same as `range`.
"""

import math

import numpy as np
from numba import njit, prange
from numpy import ndarray
from peer import JOB

kernel = njit(parallel="parallel" in JOB, fastmath=True, error_model="numpy")
exact_kernel = njit(parallel="parallel" in JOB, error_model="numpy")
serial_kernel = njit(fastmath=True, error_model="numpy")
PARTS = 64  # of a parallel loop in which each part has its own partial result
TILE = 256  # elements that take their steps together, so that the inner loop is vectorized


@serial_kernel
def part_of(x: ndarray, part: int) -> ndarray:
    length = (len(x) + PARTS - 1) // PARTS
    return x[part * length : (part + 1) * length]


@serial_kernel
def dot(x: ndarray, y: ndarray) -> float:
    total = 0.0
    for i in range(len(x)):
        total += x[i] * y[i]
    return total


@serial_kernel
def add_scaled(total: ndarray, factor: float, x: ndarray) -> None:
    for i in range(len(x)):
        total[i] += factor * x[i]


@kernel
def heat_step(a: ndarray, out: ndarray) -> None:
    for i in prange(1, len(a) - 1):
        above, row, below, new = a[i - 1], a[i], a[i + 1], out[i]
        for j in range(len(row) - 2):
            new[j + 1] = 0.25 * (above[j + 1] + below[j + 1] + row[j] + row[j + 2])


def heat_in_place(grid: ndarray, steps: int) -> ndarray:
    a, spare = grid.copy(), grid.copy()
    for _ in range(steps):
        heat_step(a, spare)
        a, spare = spare, a
    return a


@kernel
def wave_step(old: ndarray, now: ndarray) -> None:
    """Replace `old` by the next state."""
    rows, columns = now.shape
    for i in prange(rows):
        above, row, below, out = now[i - 1], now[i], now[(i + 1) % rows], old[i]
        for j in range(columns - 2):
            around = above[j + 1] + below[j + 1] + row[j] + row[j + 2]
            out[j + 1] = 1.6 * row[j + 1] - out[j + 1] + 0.1 * around
        for edge in range(-1, 1):
            around = above[edge] + below[edge] + row[edge - 1] + row[edge + 1]
            out[edge] = 1.6 * row[edge] - out[edge] + 0.1 * around


def wave_periodic(grid: ndarray) -> ndarray:
    old, now = grid.copy(), grid.copy()
    for _ in range(15):
        wave_step(old, now)
        old, now = now, old
    return now


@kernel
def fill_distances(u: ndarray, v: ndarray, w: ndarray, out: ndarray) -> ndarray:
    for i in prange(len(u)):
        h = math.sin((v[i] - u[i]) / 2) ** 2
        h += math.cos(u[i]) * math.cos(v[i]) * math.sin(w[i] / 2) ** 2
        out[i] = 2 * math.atan2(math.sqrt(h), math.sqrt(1 - h))
    return out


def great_circle(u: ndarray, v: ndarray, w: ndarray) -> ndarray:
    return fill_distances(u, v, w, np.empty_like(u))


@kernel
def fill_escape_times(image: ndarray, out: ndarray) -> ndarray:
    for i in prange(len(image)):
        for j in range(len(image)):
            cx, cy = 2.5 * image[i, j] - 2, 2 * image[j, i] - 1
            x, y, count = cx, cy, 0
            while count < 40 and x * x + y * y < 4:
                x, y = x * x - y * y + cx, 2 * x * y + cy
                count += 1
            out[i, j] = count
    return out


def escape_time(image: ndarray) -> ndarray:
    return fill_escape_times(image, np.empty_like(image))


@kernel
def attracted(x: ndarray, y: ndarray, z: ndarray) -> ndarray:
    out = np.empty((3, len(x)))
    for i in prange(len(x)):
        ax, ay, az = 0.0, 0.0, 0.0
        for j in range(len(x)):
            dx, dy, dz = x[j] - x[i], y[j] - y[i], z[j] - z[i]
            square = dx * dx + dy * dy + dz * dz + 0.01
            weight = 1 / (square * math.sqrt(square))
            ax += dx * weight
            ay += dy * weight
            az += dz * weight
        out[0, i] = x[i] + 1e-6 * ax
        out[1, i] = y[i] + 1e-6 * ay
        out[2, i] = z[i] + 1e-6 * az
    return out


def gravity(bodies: ndarray) -> ndarray:
    coordinates = bodies.T.copy()
    for _ in range(3):
        coordinates = attracted(*coordinates)
    return coordinates.T


@kernel
def sum_clusters(points: ndarray, centres: ndarray, sums: ndarray, counts: ndarray) -> None:
    for part in prange(PARTS):
        own = part_of(points, part)
        for i in range(len(own)):
            nearest, least = 0, 1e300
            for k in range(len(centres)):
                distance = 0.0
                for j in range(own.shape[1]):
                    distance += (own[i, j] - centres[k, j]) ** 2
                if distance < least:
                    nearest, least = k, distance
            counts[part, nearest] += 1
            for j in range(own.shape[1]):
                sums[part, nearest, j] += own[i, j]


def k_means(points: ndarray) -> ndarray:
    centres = points[:8]
    for _ in range(4):
        sums, counts = np.zeros((PARTS, *centres.shape)), np.zeros((PARTS, len(centres)))
        sum_clusters(points, centres, sums, counts)
        centres = sums.sum(axis=0) / counts.sum(axis=0)[:, None]
    return centres


@kernel
def sum_logistic_gradients(points: ndarray, beta: ndarray, sums: ndarray) -> None:
    for part in prange(PARTS):
        own, total = part_of(points, part), sums[part]
        for i in range(len(own)):
            error = 1 / (1 + math.exp(-dot(own[i], beta))) - (own[i, 0] > 0.5)
            add_scaled(total, error, own[i])


def logistic_regression(points: ndarray) -> ndarray:
    beta = np.zeros(points.shape[1])
    for _ in range(20):
        sums = np.zeros((PARTS, len(beta)))
        sum_logistic_gradients(points, beta, sums)
        beta -= 1e-6 * sums.sum(axis=0)
    return beta


@kernel
def fill_softmax(rows: ndarray, out: ndarray) -> ndarray:
    for i in prange(len(rows)):
        largest, total = rows[i, 0], 0.0
        for j in range(rows.shape[1]):
            largest = max(largest, rows[i, j])
        for j in range(rows.shape[1]):
            out[i, j] = math.exp(rows[i, j] - largest)
            total += out[i, j]
        for j in range(rows.shape[1]):
            out[i, j] /= total
    return out


def softmax(batch: ndarray) -> ndarray:
    rows = batch.reshape(-1, batch.shape[-1])
    return fill_softmax(rows, np.empty_like(rows)).reshape(batch.shape)


@kernel
def conjugate_step(x: ndarray, r: ndarray, padded: ndarray, previous: float) -> float:
    """Take a step along the direction in `padded`, and return the squared norm of the residual."""
    padded[0], padded[-1] = padded[-2], padded[1]
    left, p, right = padded[:-2], padded[1:-1], padded[2:]
    pq, rr = 0.0, 0.0
    for i in prange(len(p)):
        pq += p[i] * (2.5 * p[i] - left[i] - right[i])
    alpha = previous / pq
    for i in prange(len(p)):
        r[i] -= alpha * (2.5 * p[i] - left[i] - right[i])
        rr += r[i] * r[i]
    beta = rr / previous
    for i in prange(len(p)):
        x[i] += alpha * p[i]
        p[i] = r[i] + beta * p[i]
    return rr


def conjugate_gradient(u: ndarray) -> ndarray:
    x, r, padded = np.zeros_like(u), u.copy(), np.pad(u, 1)
    rr = dot(r, r)
    for _ in range(12):
        rr = conjugate_step(x, r, padded, rr)
    return x


@serial_kernel
def integrate_tile(u: ndarray, v: ndarray, out: ndarray) -> None:
    x, y = u.copy(), v.copy()
    for _ in range(8):
        for i in range(len(x)):
            half_x = x[i] + 0.005 * y[i]
            half_y = y[i] + 0.005 * ((1 - x[i] * x[i]) * y[i] - x[i])
            x[i] += 0.01 * half_y
            y[i] += 0.01 * ((1 - half_x * half_x) * half_y - half_x)
    for i in range(len(x)):
        out[i] = x[i] + y[i]


@kernel
def integrate(u: ndarray, v: ndarray, out: ndarray) -> ndarray:
    for tile in prange((len(u) + TILE - 1) // TILE):
        start, stop = tile * TILE, (tile + 1) * TILE
        integrate_tile(u[start:stop], v[start:stop], out[start:stop])
    return out


def runge_kutta(u: ndarray, v: ndarray) -> ndarray:
    return integrate(u, v, np.empty_like(u))
