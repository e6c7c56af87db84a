# SPDX-License-Identifier: Apache-2.0
"""Both orders of memory access give NumPy's results, whichever the processor prefers."""

import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import tessera.array as da
from grids import same

SHAPE = (1201, 4099)  # results are large enough to be stored past the cache


def smoothed(x):
    for _ in range(3):
        x = x[2:] + x[1:-1] * x[:-2]
    return x


def check_results():
    rng = np.random.default_rng(0)
    rows = rng.permutation(SHAPE[0])
    for dtype in ("u1", "i8", "f4", "f8"):
        # Sums of small integers are exact in any order.
        data = rng.integers(0, 3, SHAPE).astype(dtype)
        x = da.from_array(data, (500, 2051))
        same(x + x[::-1], data + data[::-1])
        same(x[:, 3:], data[:, 3:])
        same(x[rows], data[rows])
        same((x * x + x).sum(axis=1), (data * data + data).sum(axis=1))
        same(x.sum(), data.sum())
        same(x @ x[0], data @ data[0])
        same(x[:, 0] @ x, data[:, 0] @ data)
    assert "fused" in smoothed(x).explain()
    same(smoothed(x), smoothed(data))


def print_rounded_sums():
    data = np.random.default_rng(1).normal(size=SHAPE)
    x = da.from_array(data, (500, 2051))
    for result in (x.sum(axis=1), x.var(axis=1), x @ x[0], x[:, 0] @ x):
        print(result.compute().tobytes().hex())


def run_with(streams):
    code = "import test_streams as t; t.check_results(); t.print_rounded_sums()"
    path = os.pathsep.join([str(Path(__file__).parent), *sys.path])
    environment = os.environ | {"TESSERA_STREAMS": streams, "PYTHONPATH": path}
    return subprocess.check_output([sys.executable, "-c", code], env=environment).split()


@pytest.mark.thorough
def test_one_stream_and_several_give_the_same_bits():
    one, several = run_with("one"), run_with("several")
    assert [a == b for a, b in zip(one, several, strict=True)] == [True] * 4
