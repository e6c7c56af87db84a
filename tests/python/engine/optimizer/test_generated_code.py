# SPDX-License-Identifier: Apache-2.0
"""Generated code, and the layouts of tiles, do not change results."""

import hashlib
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import tessera.array as da


def iterate(xp, a):
    x, y, count = a, a[::-1], 0
    for _ in range(60):
        inside = x * x + y * y < 4
        x, y = xp.where(inside, x * x - y * y + a, x), xp.where(inside, 2 * x * y + a[:, :1], y)
        count = count + inside
    return x, count, y.max(axis=1)


def smooth(xp, a):
    for _ in range(4):
        a = 0.25 * (xp.roll(a, 1, 1) + xp.pad(a[1:-1, 2:], 1) + a[0] + a[3, 3])
    return (a,)


def slide(xp, a):
    cube, long = a.reshape(15, 10, 301), a.reshape(5, 9030)
    return cube[::-1, 1:, 2:] * cube[:, :-1, :1] - 3, long[:, 1:] * 2 + long[0, :-1]


def scramble(xp, a):
    for _ in range(4):
        b = xp.roll(a, 1, 1) * a + xp.maximum(a[::-1], 7) - a[:, :1]
        a = xp.where((b > a) & (b != 3), abs(b), -a) ^ (a <= 90)
    return a, a.astype("i2") * 129 < a[0]


def print_digests():
    for dtype in ("i1", "u1", "i2", "u2"):
        data = np.random.default_rng(0).integers(2**16, size=(150, 301)).astype(dtype)
        results = da.compute(*scramble(da, da.from_array(data, (70, 301))))
        for result, expected in zip(results, scramble(np, data), strict=True):
            np.testing.assert_array_equal(result, expected, strict=True)
    for dtype in ("f4", "f8"):
        data = np.random.default_rng(0).normal(size=(150, 301)).astype(dtype)
        data[10, :4] = np.nan, -np.nan, np.inf, -0.0
        for program in (iterate, smooth, slide):
            results = da.compute(*program(da, da.from_array(data, (70, 301))))
            with np.errstate(all="ignore"):
                for result, expected in zip(results, program(np, data), strict=True):
                    np.testing.assert_array_equal(result, expected)
                    print(hashlib.sha256(result.tobytes()).hexdigest())
    drawn = da.random.default_rng(1).normal(size=(90, 40), chunks=(50, 40))
    print(drawn.mean(axis=0).compute().tobytes().hex())


SHAPES = [(5003,), (2063,), (79,), (9, 64), (7, 333), (3, 2100), (70, 16), (66, 35), (5, 8, 16)]
SHAPES += [(3, 4, 97), (2, 3, 4, 80), (130, 70)]
FORMULAS = [
    lambda x, y, z: x * y,
    lambda x, y, z: x * x,
    lambda x, y, z: da.sign(x) ** 2 + 3 * da.sign(y) - da.sign(z) * 5,
    lambda x, y, z: 3 * x,
    lambda x, y, z: 2 * x - 3 * y,
    lambda x, y, z: abs(x - y),
    lambda x, y, z: (x - z) ** 2,
    lambda x, y, z: x * x + y * y,
    lambda x, y, z: -x * (y * 0),
    lambda x, y, z: da.where(x > y, x, z) + y,
    lambda x, y, z: da.sign(x) * y + z,
    lambda x, y, z: (x > y) & (z != 1),
    lambda x, y, z: x != y + 1000,
    lambda x, y, z: x == y + 1000,
]


def draw_operand(rng, shape, dtype, specials):
    """Return a dense, sliced, transposed or broadcast array."""
    form = rng.integers(6)
    own = [1 if form >= 4 and rng.integers(2) else n for n in shape]
    own[-1] += 3 * (form == 2)
    data = rng.normal(size=own[::-1] if form == 3 else own) * 50
    if dtype[0] == "f":
        data.flat[rng.integers(data.size, size=len(specials))] = specials
    x = da.from_array((abs(data) if dtype[0] == "u" else data).astype(dtype), chunks=-1)
    return x.T if form == 3 else x[..., 2:-1] if form == 2 else x


def print_reductions(seeds=500):
    for seed in range(seeds):
        rng = np.random.default_rng(seed)
        shape = SHAPES[rng.integers(len(SHAPES))]
        dtype = rng.choice(["f8", "f8", "f8", "f4", "f4", "i8", "u8", "i4", "u4", "i2", "u1"])
        specials = rng.choice([np.nan, -np.nan, np.inf, -np.inf, 0.0, -0.0], rng.choice([0, 0, 4]))
        operands = [draw_operand(rng, shape, dtype, specials) for _ in range(3)]
        formula = FORMULAS[rng.integers(len(FORMULAS) - 2 * (dtype == "u1"))]
        value = formula(*operands)
        name = rng.choice(["sum", "sum", "mean", "max", "min", "any", "all"])
        axes = tuple(a for a in range(len(shape)) if rng.integers(3))
        result = getattr(value, name)(axis=axes).compute()
        with np.errstate(all="ignore"):
            elements = value.compute()
            wide = {"dtype": "f8"} if name in ("sum", "mean") and result.dtype.kind == "f" else {}
            expected = getattr(elements, name)(axis=axes, **wide)
        if wide:
            np.testing.assert_allclose(result, expected, rtol=1e-5, atol=1e-6, err_msg=str(seed))
        else:
            np.testing.assert_array_equal(result, expected, err_msg=str(seed))
        print(f"{seed}:{hashlib.sha256(result.tobytes()).hexdigest()[:16]}")


def run_with(function="print_digests", **variables):
    code = f"import test_generated_code as t; t.{function}()"
    path = os.pathsep.join([str(Path(__file__).parent), *sys.path])
    environment = os.environ | variables | {"PYTHONPATH": path}
    return subprocess.check_output([sys.executable, "-c", code], env=environment).split()


@pytest.mark.thorough
def test_the_switches_do_not_change_any_bit():
    plain = run_with(TESSERA_CODEGEN="off", TESSERA_FOLD_DRAWN="off")
    assert run_with(TESSERA_CODEGEN="always") == plain


@pytest.mark.parametrize("dtype", ["f4", "f8", "i2"])
@pytest.mark.parametrize(
    ("count", "width"), [(500, 3), (1300, 2), (700, 4), (8, 16), (5, 21), (70, 9)]
)
def test_reductions_over_pairs_of_points(count, width, dtype):
    rng = np.random.default_rng(count)
    shapes = [(40, 1, width), (1, count, width), (40, count, 1)]
    data = [rng.integers(-9, 9, shape).astype(dtype) for shape in shapes]

    def reduce(a, b, weight):
        pairs = (a - b) * (weight * weight + 1)
        for axis in (0, 1, 2):
            yield from (pairs.sum(axis), pairs.argmin(axis), ((a - b) ** 2).sum(axis))
        yield from (pairs.sum((0, 1)), pairs.max((0, 2)))

    arrays = [da.from_array(values, (25, -1, -1)) for values in data]
    for result, expected in zip(reduce(*arrays), reduce(*data), strict=True):
        np.testing.assert_array_equal(result.compute(), expected)


@pytest.mark.thorough
def test_reductions_in_generated_code_have_the_bits_of_the_kernels():
    plain = run_with("print_reductions", TESSERA_CODEGEN="off")
    for isa in ("avx2", "avx512"):
        assert run_with("print_reductions", TESSERA_CODEGEN="always", TESSERA_ISA=isa) == plain
