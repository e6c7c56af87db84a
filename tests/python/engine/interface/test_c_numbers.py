# SPDX-License-Identifier: Apache-2.0
"""Every C function whose macro takes numbers treats them as NumPy treats Python's numbers.

The functions come from the headers, so a macro whose function cannot take a number fails here.
"""

import ctypes
import itertools
import re

import folders
import numpy as np
import pytest
import scipy.special
from c_library import DTYPES, Handle, LibraryError, Session, call

HEADERS = " ".join(path.read_text() for path in folders.SOURCE.glob("include/tessera/*.h"))
BINARY = sorted(re.findall(r"\(tess_(\w+)\)\([\s\\]*TESS_OPERANDS", HEADERS))
OTHERS = set(re.findall(r"\(tess_(\w+)\)\([\s\\]*TESS_ARGS_\d\([A-Z_, ]*OPERAND", HEADERS))
TYPES = ["?", "i1", "u1", "i8", "u8", "f2", "f4", "f8", "c8", "c16"]
# NumPy gives float16 or float32 for small integers, where the library documents float64.
WIDENED = {
    "atan2",
    "copysign",
    "heaviside",
    "hypot",
    "logaddexp",
    "logaddexp2",
    "nextafter",
    "ldexp",
}
ALL_AXES = 0xFFFF


class Operand(ctypes.Structure):
    _fields_ = (
        ("kind", ctypes.c_int),
        ("whole", ctypes.c_uint64),
        ("real", ctypes.c_double),
        ("imag", ctypes.c_double),
    )


@pytest.fixture
def session():
    opened = Session()
    yield opened
    opened.close()


def operand(session, value):
    """What the macros pass for a number or an array."""
    if isinstance(value, np.ndarray):
        return session.array(value)
    kind = {bool: "?", int: "i8", float: "f8", complex: "c16"}[type(value)]
    kind = "u8" if kind == "i8" and value >= 2**63 else kind
    whole = value if isinstance(value, int) else 0
    session.lent.append(room := Operand(DTYPES.index(kind), whole, value.real, value.imag))
    return Handle(ctypes.addressof(room) + 1)


def reference(name):
    if name == "complex":
        return lambda x, y: x + 1j * y
    return getattr(np, name, None) or getattr(scipy.special, name)


@pytest.mark.parametrize("name", BINARY)
def test_a_number_on_either_side_follows_numpy(session, name):
    compared = 0
    for dtype, number, order in itertools.product(TYPES, [True, 3, 2.5, 1 + 2j], [1, -1]):
        values = (np.array([1, 2, 5]).astype(dtype), number)[::order]
        try:
            got = session.compute(name, *[operand(session, value) for value in values])
            with np.errstate(all="ignore"):
                wanted = reference(name)(*values)
        except (TypeError, LibraryError) as error:
            assert isinstance(error, TypeError) or "TESS_EDTYPE" in str(error)
            continue
        compared += 1
        np.testing.assert_allclose(got + 0.0, wanted + 0.0, rtol=2e-3, atol=1e-6)
        is_widened = name in WIDENED and (dtype in ("?", "i1", "u1") or name == "ldexp")
        if hasattr(np, name) and not is_widened:
            assert got.dtype == wanted.dtype, values
    assert compared >= 10


def test_the_other_functions_take_numbers(session):
    x = np.array([1, 4, 2, 8], "f4")
    cases = {
        "where": ((x > 2, x, 0), (), np.where(x > 2, x, 0)),
        "clip": ((x, 2, 4.5), (), np.clip(x, 2, 4.5)),
        "full_like": ((x, 3), (), np.full_like(x, 3)),
        "searchsorted": ((np.sort(x), 3), (0,), np.searchsorted(np.sort(x), 3)),
    }
    for name in "isclose", "allclose":
        rest = ctypes.c_double(1e-5), ctypes.c_double(1e-8), 0
        cases[name] = (4, x), rest, getattr(np, name)(4, x)
    for name in "quantile", "nanquantile", "percentile", "nanpercentile":
        cases[name] = (x, 0.25), (ALL_AXES, 0), getattr(np, name)(x, 0.25)
    assert {
        *cases,
        "divmod",
        "assign",
        "assign_mask",
    } == OTHERS  # tests/api/test_operands.c has the last two
    for name, (values, rest, wanted) in cases.items():
        got = session.compute(name, *[operand(session, value) for value in values], *rest)
        np.testing.assert_allclose(got, wanted, rtol=1e-6, err_msg=name)
        assert got.dtype == np.asarray(wanted).dtype, name

    quotient, rest = Handle(), Handle()
    results = ctypes.byref(quotient), ctypes.byref(rest)
    session.check("divmod", operand(session, 9), session.array(x), *results)
    got = [session.compute("positive", result) for result in (quotient, rest)]
    np.testing.assert_array_equal(got, np.divmod(9, x), strict=True)


def test_an_integer_that_does_not_fit_is_refused_but_compared(session):
    small = session.array(np.array([1, 2], "i1"))
    assert call("array_status", call("add", small, operand(session, 300)), result=ctypes.c_int)
    assert session.compute("less", small, operand(session, 300)).all()


def outcome(call):
    """A result, or the class of its error, which is the same for NumPy and for the library."""
    try:
        with np.errstate(all="ignore"):
            return call()
    except LibraryError as error:
        return OverflowError if "TESS_EOVERFLOW" in str(error) else TypeError
    except (OverflowError, TypeError) as error:
        return OverflowError if isinstance(error, OverflowError) else TypeError


def assert_like_numpy(session, name, *values):
    got = outcome(lambda: session.compute(name, *[operand(session, value) for value in values]))
    wanted = outcome(lambda: getattr(np, name)(*values))
    if isinstance(got, type) or isinstance(wanted, type):
        assert got is wanted, values
    else:
        np.testing.assert_array_equal(got, wanted, strict=True, err_msg=str(values))


@pytest.mark.parametrize("name", ["add", "maximum", "divide", "bitwise_or", "less", "equal"])
def test_an_integer_beyond_int64_is_a_python_integer_too(session, name):
    for dtype, number, order in itertools.product(TYPES[:-2], [2**63, 2**64 - 1], [1, -1]):
        assert_like_numpy(session, name, *(np.array([1, 2, 5]).astype(dtype), number)[::order])


@pytest.mark.parametrize("dtype", ["i1", "u1", "i4", "i8", "u8"])
def test_limits_of_clip_may_lie_beyond_the_dtype(session, dtype):
    x = np.array([np.iinfo(dtype).min, 1, 9, np.iinfo(dtype).max], dtype)
    for low, high in itertools.product([-(2**63), -300, -1, 3, 300], [-1, 5, 300, 2**64 - 1]):
        assert_like_numpy(session, "clip", x, low, high)
