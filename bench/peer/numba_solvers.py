# SPDX-License-Identifier: Apache-2.0
"""The loops of solver_programs.py for Numba, written in the manner of numba_programs.py.

Steps that are too short to share among threads are serial for both peers.
"""

import math

import numpy as np
from numba import prange
from numba_programs import PARTS, add_scaled, dot, exact_kernel, kernel, part_of, serial_kernel
from numpy import ndarray


@kernel
def jacobi_step(a: ndarray, out: ndarray, tolerance: float) -> int:
    """Return the number of elements that change by more than `tolerance`."""
    changed = 0
    for i in prange(1, len(a) - 1):
        above, row, below, new = a[i - 1], a[i], a[i + 1], out[i]
        for j in range(len(row) - 2):
            mean = 0.25 * (above[j + 1] + below[j + 1] + row[j] + row[j + 2])
            value = 0.5 * (mean + row[j + 1])
            changed += abs(value - row[j + 1]) > tolerance
            new[j + 1] = value
    return changed


def jacobi_until_converged(image: ndarray, steps_max: int) -> ndarray:
    a, spare = image.copy(), image.copy()
    for _ in range(steps_max):
        changed = jacobi_step(a, spare, 1.5e-3)
        a, spare = spare, a
        if changed == 0:
            break
    return a


@kernel
def sum_normal_products(grid: ndarray, p: ndarray, sums: ndarray) -> None:
    """Compute the parts of `grid.T @ (grid @ p)` in one pass over the matrix."""
    for part in prange(PARTS):
        own = part_of(grid, part)
        for i in range(len(own)):
            add_scaled(sums[part], dot(own[i], p), own[i])


def conjugate_gradient_with_tolerance(grid: ndarray) -> ndarray:
    b = grid[0] + 1
    x, r, p = 0 * b, b, b
    rr = dot(r, r)
    for _ in range(200):
        sums = np.zeros((PARTS, len(p)))
        sum_normal_products(grid, p, sums)
        q = sums.sum(axis=0) + 20 * p
        alpha = rr / dot(p, q)
        x, r = x + alpha * p, r - alpha * q
        rr, previous = dot(r, r), rr
        if rr < 1e-16:
            break
        p = r + rr / previous * p
    return x


@kernel
def advect(y: ndarray, dt: float, out: ndarray) -> float:
    """Take one step, and return the largest magnitude after it."""
    out[0] = y[0] - dt * y[0] * (y[0] - y[-1])
    left, here, new = y[:-1], y[1:], out[1:]
    largest = abs(out[0])
    for i in prange(len(here)):
        new[i] = here[i] - dt * here[i] * (here[i] - left[i])
        largest = max(largest, abs(new[i]))
    return largest


def adaptive_time_step(u: ndarray, end: int) -> ndarray:
    y, t = u[: len(u) // 4] + 1, 0.0
    spare, largest = np.empty_like(y), abs(y).max()
    while t < end:
        dt = 0.4 / largest
        largest = advect(y, dt, spare)
        y, spare = spare, y
        t += dt
    return y


@kernel
def sum_gradients(points: ndarray, weights: ndarray, sums: ndarray) -> float:
    """Compute the parts of the gradient, and return the loss."""
    squares = 0.0
    for part in prange(PARTS):
        own, total = part_of(points, part), sums[part]
        for i in range(len(own)):
            error = dot(own[i], weights) - (own[i, 0] - own[i, 1])
            squares += error * error
            add_scaled(total, error, own[i])
    return squares / len(points)


def descent_with_logged_loss(points: ndarray, steps: int) -> ndarray:
    weights, losses = np.zeros(points.shape[1]), []
    for _ in range(steps):
        sums = np.zeros((PARTS, len(weights)))
        losses.append(sum_gradients(points, weights, sums))
        weights -= 0.2 * sums.sum(axis=0) / len(points)
    return weights + losses[-1]


@kernel
def moments_between(values: ndarray, low: float, high: float) -> tuple[int, float, float]:
    """Return the count, mean and standard deviation of the values between two bounds."""
    count, total, squares = 0, 0.0, 0.0
    for i in prange(len(values)):
        is_kept = (values[i] > low) & (values[i] < high)
        value = values[i] if is_kept else 0.0
        count += is_kept
        total += value
        squares += value * value
    mean = total / count
    return count, mean, math.sqrt(squares / count - mean * mean)


@serial_kernel
def keep_between(values: ndarray, low: float, high: float) -> ndarray:
    count = 0
    for value in values:
        values[count] = value
        count += (value > low) & (value < high)
    return values[:count]


def sigma_clipping(u: ndarray, steps_max: int) -> ndarray:
    values = np.tan(3 * (u - 0.5))  # NumPy's tangent is vectorized, and Numba's is not
    low, high, previous = -1e300, 1e300, None
    for _ in range(steps_max):
        count, mean, deviation = moments_between(values, low, high)
        if count == previous:
            break
        low, high = max(low, mean - 2.5 * deviation), min(high, mean + 2.5 * deviation)
        previous = count
    return keep_between(values, low, high)


@exact_kernel
def fill_last_magnitudes(image: ndarray, steps: int, out: ndarray) -> None:
    """The iteration amplifies rounding errors, and `fastmath` does not make it faster."""
    for i in prange(len(image)):
        for j in range(len(image)):
            cx, cy = 3 * image[i, j] - 2, 2 * image[j, i] - 1
            x, y, count = 0.0, 0.0, 0
            while count < steps and x * x + y * y < 4:
                x, y = x * x - y * y + cx, 2 * x * y + cy
                count += 1
            out[i, j] = math.sqrt(x * x + y * y)


def shrinking_active_set(image: ndarray, steps: int) -> ndarray:
    magnitudes = np.empty_like(image)
    fill_last_magnitudes(image, steps, magnitudes)
    return keep_between(magnitudes.ravel(), -1.0, 2.0)


@kernel
def oscillate(positions: ndarray, velocities: ndarray, steps: int) -> None:
    for axis in prange(len(positions)):
        position, velocity = positions[axis], velocities[axis]
        for _ in range(steps):
            total = 0.0
            for i in range(len(position)):
                total += position[i]
            mean = total / len(position)
            for i in range(len(position)):
                velocity[i] -= 0.01 * (position[i] - mean)
                position[i] += 0.01 * velocity[i]


def many_steps_on_a_small_array(bodies: ndarray, steps: int) -> ndarray:
    positions = bodies.T.copy()
    oscillate(positions, np.zeros_like(positions), steps)
    return positions.T


@serial_kernel
def fill_rows(grid: ndarray, out: ndarray) -> ndarray:
    for i in range(1, len(out)):
        row, previous, new = grid[i], out[i - 1], out[i]
        for j in range(len(row)):
            new[j] = 0.5 * (row[j] + previous[j])
    return out


def row_after_row(grid: ndarray, rows: int) -> ndarray:
    out = np.empty_like(grid[: rows + 1])
    out[0] = grid[0]
    return fill_rows(grid, out)
