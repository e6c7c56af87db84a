# SPDX-License-Identifier: Apache-2.0
"""Every family of functions has the same bits on workers as in this process."""

import numpy as np
import tessera.array as da
from tessera.distributed import Client


def of_all_families(x):
    order = np.random.default_rng(2).permutation(x.shape[1])
    changed = x.copy()
    changed[x > 1] = 0
    return {
        "join": da.concatenate([x, x[::-1] * 1j]).reshape(-1, 50),
        "pad": da.pad(x, 3, mode="reflect"),
        "take": x[:, order],
        "select": x[x > 1],
        "selected mean": x[x > 0.5].mean(),
        "assign": changed,
        "scan": x.cumsum(axis=0),
        "window": da.coarsen(np.sum, x, {0: 3, 1: 5}),
        "sweep": x.mean(axis=0) + x.std(axis=0) + x.max(axis=0),
        "sort": da.sort(x.ravel()),
        "unique": da.unique((x * 9).astype("int16")),
        "median": da.median(x, axis=0),
        "histogram": da.histogram(x, bins=7, range=(-2, 2))[0],
        "fft": da.fft.rfft(x, axis=0),
        "qr": da.linalg.qr(x[:, :20])[1],
        "halves": da.roll(x.astype("float16"), 7, axis=1),
    }


def test_workers_give_the_bits_of_this_process():
    data = np.random.default_rng(1).normal(size=(300, 250))
    chunks = ((130, 0, 170), (140, 110))
    want = {name: y.compute() for name, y in of_all_families(da.from_array(data, chunks)).items()}
    with Client(n_workers=3, threads_per_worker=1):
        for name, y in of_all_families(da.from_array(data, chunks)).items():
            assert y.compute().tobytes() == want[name].tobytes(), name
