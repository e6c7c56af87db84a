# SPDX-License-Identifier: Apache-2.0
"""float16 against NumPy, bfloat16 against ml_dtypes."""

import itertools

import ml_dtypes
import numpy as np
import pytest
import tessera.array as da
from grids import DTYPES, GRIDS
from tessera import _core

BITS = np.arange(2**16, dtype="uint16")
pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")


@pytest.fixture(params=["float16", "bfloat16"])
def half(request):
    return getattr(da, request.param)


def check(got, want, ulps=0, name=""):
    found, limits = np.asarray(got.compute()), ml_dtypes.finfo(want.dtype if ulps else float)
    assert (found.dtype, got.dtype, found.shape) == (want.dtype, want.dtype, want.shape), name
    tolerances = ulps * float(limits.eps), ulps * float(limits.smallest_subnormal)
    np.testing.assert_allclose(found.astype(float), want.astype(float), *tolerances, err_msg=name)


def rounded(result, half):
    return result.astype(half) if result.dtype.kind == "f" else result


def test_every_tie_and_its_neighbours_are_rounded_to_nearest_even(half):
    wide = BITS.view(half).astype("float32")
    check(da.asarray(BITS.view(half)).astype("float32"), wide)
    ties = wide[1:] + (wide[1:] - wide[:-1]) / 2
    for x in (ties, np.nextafter(ties, np.inf), np.nextafter(ties, -np.inf)):
        check(da.asarray(x).astype(half), x.astype(half))


def test_next_numbers_are_those_of_the_type(half):
    x, y = BITS.view(half), np.array([[np.inf], [-np.inf], [0], [np.nan]], half)
    check(da.nextafter(x, y), np.nextafter(x, y))


def test_operations_are_those_of_float32_rounded(half):
    rng = np.random.default_rng(1)
    operands = [rng.choice(BITS, 2000).view(half) for _ in range(3)]
    for name, (_, arity) in _core.ELEMENTWISE.items():
        if name.startswith("bitwise") or name in ("gcd", "lcm"):
            with pytest.raises(TypeError, match=f"{name}.*not defined for {half}"):
                getattr(da, name)(*operands[:arity])
        elif name not in ("nextafter", "sinc", "i0"):  # of which NumPy's float32 is no measure
            # The product makes NaNs quiet. On AArch64, NumPy's fmin does not skip the others.
            want = getattr(np, name)(*(x.astype("float32") * 1 for x in operands[:arity]))
            check(
                getattr(da, name)(*operands[:arity]),
                rounded(want, half),
                int(want.dtype != bool),
                name,
            )


def test_types_meet_as_in_numpy(half):
    x = np.ones(2, half)
    for other in (*DTYPES, "float16", "complex64", "complex128"):
        assert (da.asarray(x) + np.ones(2, other)).dtype == (x + np.ones(2, other)).dtype
    assert (da.asarray(x) * 2.5).dtype == (da.asarray(x) + 2**70).dtype == half
    assert (da.asarray(x) * 1j).dtype == "complex64"


def test_reductions_on_any_grid(half):
    rng = np.random.default_rng(2)
    names = ("sum", "prod", "mean", "std", "max", "argmin", "any", "nansum", "nanvar", "ptp")
    for name, (shape, chunks) in itertools.product(names, GRIDS):
        data = rng.uniform(-2, 2, shape).astype(half)
        if data.size > 0:
            want = rounded(getattr(np, name)(data.astype(float)), half)
            check(
                getattr(da, name)(da.from_array(data, chunks)), want, int(want.dtype == half), name
            )


ROUTINES = {
    "concatenate": lambda xp, x: xp.concatenate([x, x[::-1]], 1),
    "stack": lambda xp, x: xp.stack([x, -x], -1),
    "reshape": lambda xp, x: x.reshape(4, 9),
    "roll": lambda xp, x: xp.roll(x, 2, 1),
    "repeat": lambda xp, x: xp.repeat(x, 3, 0),
    "pad": lambda xp, x: xp.pad(xp.pad(x, 2, "reflect"), 1, constant_values=1.5),
    "take": lambda xp, x: xp.take(x, [5, 0, 0, 3], 1),
    "diag": lambda xp, x: xp.diag(xp.diagonal(x)) + xp.tril(x),
    "mask": lambda xp, x: x[x > 1] * x[x < 0].max(),
    "points": lambda xp, x: xp.insert(x[[5, 0], [1, 4]], 1, 2.5),
    "cumsum": lambda xp, x: xp.cumsum(x, 1),
    "sort": lambda xp, x: xp.sort(x, axis=0),
    "unique": lambda xp, x: xp.unique(x),
    "median": lambda xp, x: xp.median(x, axis=1),
    "matmul": lambda xp, x: x @ x.T,
    "nan_to_num": lambda xp, x: xp.nan_to_num(xp.sqrt(x)),
}


@pytest.mark.parametrize("name", ROUTINES)
def test_routines_keep_the_dtype(half, name):
    data = np.random.default_rng(3).integers(-20, 20, (6, 6)) / 4
    x = da.from_array(data.astype(half), (4, (1, 0, 5)))
    check(ROUTINES[name](da, x), rounded(ROUTINES[name](np, data), half), 1)


def test_files_of_numpy(tmp_path):
    data = BITS.view("float16").reshape(128, 512)
    path = tmp_path / "x.npy"
    for stored in (data, np.asfortranarray(data), data.astype(">f2")):
        np.save(path, stored)
        check(da.from_npy(path, chunks=100), data)
    da.from_array(data, 100).T.to_npy(path)
    assert np.load(path).dtype == "float16" and np.load(path).tobytes() == data.T.tobytes()


def test_functions_of_python_and_reductions_take_the_dtype(half):
    data = np.array([1.5, np.nan, 3], half)
    x = da.from_array(data, 2)
    check(x.map_blocks(np.square), np.square(data))
    check(da.nancumsum(x), np.array([1.5, 1.5, 4.5], half))
    check(da.nanmean(x, where=[True, True, False]), data[0])
    check(
        da.full(2, 1.5, dtype=half) + da.linspace(0, 1, 2, dtype=half), np.array([1.5, 2.5], half)
    )
    assert da.finfo(half).eps == ml_dtypes.finfo(half).eps and da.isdtype(half, "real floating")


def test_stores_keep_all_bits(half, tmp_path):
    data = BITS.view(half).reshape(128, 512)
    da.to_zarr(da.from_array(data, 100), tmp_path / "x.zarr")
    back = da.from_zarr(tmp_path / "x.zarr")
    assert back.dtype == half and back.compute().tobytes() == data.tobytes()
