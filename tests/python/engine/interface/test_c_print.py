# SPDX-License-Identifier: Apache-2.0
"""The C library prints an array exactly as NumPy does."""

import ctypes

import numpy as np
import pytest
from c_library import DTYPES, Chunks, LibraryError, Session, Shape, call

TYPES = ["?", "i1", "i2", "i4", "i8", "u1", "u2", "u4", "u8", "f2", "f4", "f8", "c8", "c16"]
SHAPES = [(), (), (), (1,), (3,), (40,), (0,), (2, 0), (3, 4), (2, 30), (2, 3, 2), (1000,), (1001,)]
SHAPES += [(7, 150), (200, 6), (11, 2, 9, 7), (1, 1, 1, 1, 1, 1, 12)]
SPECIAL = [0.0, -0.0, np.nan, np.inf, -np.inf, 1e-4, 1e3, 1e6, 1e8, 1e16, 5e-324, 0.1, 0.999999999]


@pytest.fixture
def session():
    opened = Session()
    yield opened
    opened.close()


def formatted(session, x):
    text = ctypes.c_char_p()
    session.check("format", x, ctypes.byref(text))
    return text.value.decode()


def random_reals(rng, shape):
    values = rng.normal(size=shape) * 10.0 ** rng.choice([0, 0, 0, 2, -3, 5, 7, -9, 30, 120])
    if rng.random() < 0.3:
        values = values * 10.0 ** rng.integers(-3, 4, shape)
    if rng.random() < 0.5:
        values = np.round(values, rng.integers(4))
    share = rng.choice([0, 0, 0.3, 1])
    return np.where(rng.random(shape) < share, rng.choice(rng.choice(SPECIAL, 3), shape), values)


def random_array(rng, shape, dtype):
    x = np.empty(shape, dtype)
    if x.dtype.kind in "biu":
        bits = rng.integers(-(2**63), 2**63, shape) >> rng.integers(64)
        return np.asarray(bits & 1 if dtype == "?" else bits).astype(dtype)
    with np.errstate(over="ignore"):
        x.real[...] = random_reals(rng, shape)
        if x.dtype.kind == "c":
            x.imag[...] = random_reals(rng, shape)
    return x


@pytest.mark.parametrize("dtype", TYPES)
@pytest.mark.thorough(both_modes=True)
def test_random_arrays_have_the_text_of_numpy(session, dtype):
    rng = np.random.default_rng(TYPES.index(dtype))
    for shape in SHAPES * (20 if dtype[0] in "fc" else 2):
        x = random_array(rng, shape, dtype)
        chunked = call("rechunk", session.array(x), Chunks(-1, (rng.choice([5, 64, 999]),)))
        assert formatted(session, chunked) == str(x)


@pytest.mark.parametrize("dtype", ["f2", "f4", "f8"])
def test_powers_of_two_have_the_shortest_digits(session, dtype):
    info = np.finfo(dtype)
    for exponent in range(info.minexp - info.nmant, info.maxexp):
        x = np.array(2.0**exponent, dtype)
        assert formatted(session, session.array(x)) == str(x)


def test_bfloat16_has_the_digits_that_identify_it(session):
    x = call("cast", session.array([0.1, 3.14159, -2.0]), DTYPES.index("f2") + 1)
    assert formatted(session, x) == "[ 0.1   3.14 -2.  ]"


def test_too_many_corners_are_refused(session):
    x = call("zeros", session, Shape(8, (10,) * 8), Chunks(-1), DTYPES.index("f4"))
    with pytest.raises(LibraryError, match=r"TESS_ELIMIT print: .*print a slice"):
        formatted(session, x)


def test_print_writes_a_line_or_warns(session, capfd):
    session.check("print", session.array([1, 20]))
    assert capfd.readouterr().out == "[ 1 20]\n"
    failed = call("matmul", session.array([1, 2]), session.array([1, 2, 3]))
    assert call("print", failed, result=ctypes.c_int) != 0
    printed = capfd.readouterr()
    assert not printed.out
    assert "matmul" in printed.err
