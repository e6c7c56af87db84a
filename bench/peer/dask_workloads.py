# SPDX-License-Identifier: Apache-2.0
#
# The expressions of suite_workloads.c on Dask's distributed scheduler, with two worker processes of
# one thread that have the same memory. Random numbers are by its quicker generator, PCG64.

from peer import JOB, SIZE, need, serve, timed

np, da, distributed = need("numpy", "dask.array", "distributed")

WORKERS = 2
CHUNKS = 256
LIMIT_SIDES = 4
N = -(-(SIZE // LIMIT_SIDES if JOB == "gram" else SIZE) // 32) * 32
WORKER_BYTES = max(CHUNKS * 8 * N * N // (5 * WORKERS), 400_000_000)
RANDOM = da.random.default_rng(1)


def uniform(shape, chunks):
    return RANDOM.random(shape, chunks=chunks)


def tiles(rows, columns):
    return uniform((rows * N, columns * N), N)


def months(days):
    return np.arange(days) // 30 % 12


def monthly_means(x, axis):
    month = months(x.shape[axis])
    means = [da.take(x, np.flatnonzero(month == m), axis).mean(axis) for m in range(12)]
    return da.stack(means, axis)


def anomaly():
    x = uniform((4096, N * N // 16), (16, -1))
    return (x - monthly_means(x, 0).rechunk(-1)[months(4096)]).mean(0)


def periodic_slope(axis):
    field = uniform((CHUNKS // 2, N, N), (1, N, N))
    padded = da.pad(field, [(0, int(a == axis)) for a in range(3)], "wrap").rechunk({axis: -1})
    return da.diff(padded, axis=axis) * tiles(1, 1)


def gram():
    a = uniform((N, CHUNKS * N), (N // 2, 2 * N))
    return (a @ a.T).sum()


def overlap_window():
    x = uniform((10000, 10000), 50)
    grown = x.map_overlap(lambda block: block, depth=1, boundary="reflect", trim=False)
    return grown[5000:5100, 5000:5100]


def permuted():
    depth = N * N // 1024
    return uniform((16, 4096, 4 * depth), (4, 256, depth))[:, np.arange(4096) * 1531 % 4096, :]


def filtered_means():
    x = uniform(CHUNKS * N * N, N * N)
    return sum(x[x > t].mean() for t in (0.01, 0.1, 0.5, 0.99))


def residuals():
    x = tiles(16, 16)
    return (x - x.mean(0)).sum()


def recut(before, after):
    return uniform((16 * N, 16 * N), before).rechunk(after)


def quadratic_means():
    u, v = (uniform((2048, N // 4, N // 4), (16, -1, -1)) for _ in range(2))
    return (u**2).mean(0) + (v**2).mean(0) + (u * v).mean(0)


WORKLOADS = {
    "column_sum": lambda: uniform((N * N, CHUNKS), (-1, 1)).sum(1),
    "anomaly": anomaly,
    "climatology": lambda: monthly_means(
        uniform((4, 1024, 2, 2, N // 8, N // 8), (1, 16, -1, -1, -1, -1)), 1),
    "vorticity": lambda: periodic_slope(2) - periodic_slope(1),
    "shifted_difference": lambda: tiles(16, 8)[1:, 1:] - tiles(16, 8)[:-1, :-1],
    "gram": gram,
    "overlap_window": overlap_window,
    "permuted": permuted,
    "filtered_means": filtered_means,
    "residuals": residuals,
    "tiles_to_rows": lambda: recut(N, (N // 16, -1)),
    "columns_to_rows": lambda: recut((-1, N // 16), (N // 16, -1)),
    "adjacent_groups": lambda: recut((2 * N, N // 2), (N // 2, 2 * N)),
    "healing": lambda: recut(N // 4, N),
    "quadratic_means": quadratic_means,
    "percentile": lambda: da.quantile(
        uniform((1024, N // 2, N // 2), (256, N // 16, N // 16)), 0.9, 0),
    "image_median": lambda: da.median(uniform((64, 2 * N, 2 * N), (16, N // 4, N // 4)), 0),
}


def measure():
    seconds = timed(lambda: WORKLOADS[JOB]().mean().compute())
    return 2 * CHUNKS * N**3 / seconds if JOB == "gram" else seconds


def main():
    # Chunks that Dask chooses are as large as the given ones: its default is for larger workers.
    need("dask").config.set({"array.chunk-size": 8 * N * N})
    with (distributed.LocalCluster(n_workers=WORKERS, threads_per_worker=1,
                                   memory_limit=WORKER_BYTES, dashboard_address=None) as cluster,
          distributed.Client(cluster) as client):
        client.wait_for_workers(WORKERS)
        uniform(8, 1).sum().compute()  # so that the workers have loaded their modules
        serve(measure)


if __name__ == "__main__":
    main()
