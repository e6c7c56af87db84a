# SPDX-License-Identifier: Apache-2.0
"""examples/gallery/monte_carlo.c with NumPy, for comparing lines and times."""

import numpy as np

PATHS, DATES, BATCHES = 100_000, 52, 20
START, STRIKE, RATE, VOLATILITY = 100, 105, 0.03, 0.25


def simulate_batch(rng: np.random.Generator) -> float:
    drift = (RATE - VOLATILITY**2 / 2) / DATES
    returns = rng.normal(drift, VOLATILITY / np.sqrt(DATES), (DATES, PATHS))
    prices = START * np.exp(returns.cumsum(axis=0))
    payoff = np.maximum(prices.mean(axis=0) - STRIKE, 0)
    return np.exp(-RATE) * payoff.mean()


prices = [simulate_batch(np.random.default_rng(seed)) for seed in range(BATCHES)]
print(f"{np.mean(prices):.4f} ± {np.std(prices, ddof=1) / np.sqrt(BATCHES):.4f}")
