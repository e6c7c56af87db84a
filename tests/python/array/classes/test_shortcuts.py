# SPDX-License-Identifier: Apache-2.0
"""The extension's shortcuts agree with the Python code that they bypass, and with NumPy."""

import itertools
import operator
import os
import pickle
import sys
import warnings
from unittest import mock

import cloudpickle
import numpy as np
import pytest
import tessera
import tessera.array as da
from tessera import _core
from tessera.array._base import shortcuts
from tessera.array._classes.operators import COMPARISONS, OPERATORS
from tessera.array._classes.protocol import SHORTCUT_NAMES

DTYPES = ["bool", "int8", "uint8", "int64", "uint64", "float16", "float32", "float64", "complex64"]
NUMBERS = [True, 0, 3, -1, 128, 256, 2**24 + 1, -(2**63), 2**63, 0.1, -0.0, 1e300, np.nan, 2j]
SCALARS = [np.int8(-3), np.uint8(2), np.int64(2**53 + 1), np.uint64(2**63), np.float32(0.1)]
SCALARS += [np.float64(0.1), np.float16(2), np.True_]
DECLINING = dict.fromkeys(shortcuts.BY_NAME, lambda *args, **options: None)
VALUES = np.arange(24).reshape(2, 3, 4)


def array(dtype="float64"):
    return da.from_array(VALUES.astype(dtype), chunks=2)


def outcome(call, *args, **options):
    with warnings.catch_warnings(action="error"):
        try:
            return call(*args, **options)
        except Exception as error:
            return type(error), str(error)


def by_both(call, *args, **options):
    """Return the result of a call, or None if it fails, after checking that both paths agree."""
    short = outcome(call, *args, **options)
    with mock.patch.dict(shortcuts.BY_NAME, DECLINING):
        long = outcome(call, *args, **options)
    assert type(short) is type(long), (args, options, short, long)
    if type(short) is tuple:
        assert short == long
        return None
    assert (short.dtype, short.chunks) == (long.dtype, long.chunks)
    if short._node != long._node:
        try:
            expected = long.compute()
        except (ValueError, IndexError) as error:  # Dask has accepted a call that Tessera refuses
            with pytest.raises(type(error)):
                short.compute()
            return None
        np.testing.assert_array_equal(short.compute(), expected, str(args), strict=True)
    return short


def assigned(x, key, value):
    x = x.copy()
    x[key] = value
    return x


def functions_run_by(call):
    """Return the names of the package's Python functions that a call runs."""
    names, before = [], sys.getprofile()
    folder = os.path.dirname(tessera.__file__)

    def note(frame, event, _):
        if event == "call" and frame.f_code.co_filename.startswith(folder):
            names.append(frame.f_code.co_name)

    sys.setprofile(note)
    try:
        call()
    finally:
        sys.setprofile(before)
    return names


def test_common_operations_run_almost_no_python():
    x, y = array(), array()[0, :, :3]
    calls = [
        lambda: 2 - x,
        lambda: -x,
        lambda: x * np.float32(2),
        lambda: np.float64(2) * x,
        lambda: np.arctan2(x, x),
        lambda: da.where(x, 0, x),
        lambda: x[1, ..., None, ::-2],
        lambda: operator.setitem(x, 0, 1.5),
        lambda: x.sum(axis=(0, -1), keepdims=True),
        lambda: np.max(x, 0),
        lambda: da.roll(x, -1, axis=1),
        lambda: y @ y,
        lambda: x.T,
    ]
    assert [names for names in map(functions_run_by, calls) if len(names) > 3] == []


@pytest.mark.parametrize("name", sorted(_core.ELEMENTWISE.keys() & shortcuts.BY_NAME.keys()))
def test_element_wise_functions_agree(name):
    functions = [getattr(da, name), *(one for one, own in SHORTCUT_NAMES.items() if own == name)]
    for function, x in itertools.product(functions, map(array, DTYPES)):
        for others in itertools.product([x, 2, 0.5], repeat=_core.ELEMENTWISE[name][1] - 1):
            by_both(function, x, *others)
        by_both(function, x, x, x, x)
        by_both(function, x, unknown=1)


@pytest.mark.parametrize("name", [*OPERATORS, *COMPARISONS])
def test_operators_agree(name):
    operate = getattr(operator, f"__{name}__")
    others = [*NUMBERS, array("int16"), da.ones(4), da.ones(5), None]
    for x, other in itertools.product(map(array, DTYPES), others):
        if other is not None or name in OPERATORS:
            by_both(operate, x, other)
            by_both(operate, other, x)


@pytest.mark.parametrize("operate", [operator.add, operator.lt, operator.eq, operator.mod])
def test_scalars_of_numpy_keep_their_dtype(operate):
    for dtype, scalar in itertools.product(DTYPES[:-1], SCALARS):
        made = by_both(operate, array(dtype), scalar).compute()
        expected = operate(VALUES.astype(dtype), np.array([scalar]))
        np.testing.assert_array_equal(made, expected, strict=True)


def test_a_complex_condition_chooses_between_real_values():
    made = by_both(da.where, array("complex64") * 1j, 2, array("int8")).compute()
    np.testing.assert_array_equal(made, np.where(VALUES, 2, VALUES.astype("int8")), strict=True)


def test_keys_agree():
    parts = [0, -2, 3, None, ..., slice(None), slice(1, -1), slice(None, None, -2)]
    unusual = [True, 1.0, np.int8(1), [0, 1], 2**63, -(2**63), slice(0, 1, 0), slice(0.5, 1)]
    unusual += [slice(-(2**63), None, -1), slice(2**70), (), (0,) * 4, (None,) * 14, (None,) * 40]
    x = array("int64")
    for key in [*parts, *unusual, *itertools.product(parts, repeat=3)]:
        whole = int(key) if type(key) is float else key  # Dask mode accepts whole floats
        if (made := by_both(operator.getitem, x, key)) is not None:
            np.testing.assert_array_equal(made.compute(), VALUES[whole], strict=True)
        if (made := by_both(assigned, x, key, 7)) is not None:
            np.testing.assert_array_equal(made.compute(), assigned(VALUES, whole, 7), strict=True)


@pytest.mark.parametrize("dtype", DTYPES)
def test_assigned_values_agree(dtype):
    for value in [*NUMBERS, *SCALARS, array()[0], array("complex64")[0], da.ones(5), None]:
        by_both(assigned, array(dtype), 1, value)


@pytest.mark.parametrize("name", _core.REDUCTIONS)
def test_reductions_agree(name):
    axes = [None, 0, -1, 3, (), (0, 2), (0, -3), [0], True, 1.0]
    for x, axis in itertools.product([array(), array("int8"), array()[:0]], axes):
        by_both(getattr(da, name), x, axis)
        by_both(getattr(np, name), x, axis=axis, keepdims=True)
        by_both(getattr(da, name), x, axis, axis=axis)


def test_rolls_and_products_agree():
    arrays = [array(), array("int8")[0, 0], array()[0].T, array()[:0], array()[0, 0, 0]]
    for x, shift, axis in itertools.product(arrays, [0, 1, -5, (1, 2)], [None, 0, -1, 3]):
        if (made := by_both(da.roll, x, shift, axis=axis)) is not None:
            np.testing.assert_array_equal(made.compute(), np.roll(x.compute(), shift, axis))
    for x, y, function in itertools.product(arrays, arrays, [da.dot, np.matmul, da.Array.dot]):
        by_both(function, x, y)


@pytest.mark.parametrize("dtype", DTYPES)
def test_transposes_agree(dtype):
    for key, function in itertools.product([..., 0, (0, 0, 0)], [da.transpose, lambda x: x.T]):
        made = by_both(function, array(dtype)[key])
        np.testing.assert_array_equal(made.compute(), VALUES.astype(dtype)[key].T, strict=True)
    by_both(da.transpose, array(dtype), (1, 0, 2))


def test_special_arrays_are_left_to_python():
    class Derived(da.Array):
        __slots__ = ()

    x, derived = array(), array()
    derived.__class__ = Derived
    specials = [da.ma.masked_less(x, 3), array("m8[s]"), array(object), x[x > 3], da.unique(x)]
    for special in [*specials, derived]:
        assert shortcuts.BY_NAME["add"](x, special) is None
        assert shortcuts.BY_NAME["slice"](special, 0) is None


def test_errors_name_the_line_of_each_caller():
    x = array()
    for line in range(1, 50):  # the code objects are freed, so their addresses are used again
        code = compile("\n" * (line - 1) + "x + x\nx + x.T", "loop.py", "exec")
        with pytest.raises(ValueError, match=rf"loop\.py:{line + 1}\b"):
            exec(code, {"x": x})


def test_operators_and_methods_can_be_pickled():
    negate, total = cloudpickle.loads(cloudpickle.dumps((da.Array.__neg__, da.Array.sum)))
    assert total(negate(array())).compute() == -VALUES.sum()


def test_a_loop_can_persist_and_compute_in_each_step(anywhere):
    x, expected = array(), VALUES.astype(float)
    for step in range(5):
        for a in (x, expected):
            a[:, 1:] += np.float64(0.5) * np.roll(a, 1, 2)[:, :-1]
            a[0, 0] = step
        x = x.persist()
        assert float(x.sum()) == expected.sum()


def test_special_methods_behave_as_those_of_numpy():
    x = array("int64")
    for name, argument in [("__rsub__", 2), ("__mul__", 2), ("__getitem__", 1)]:
        wanted = getattr(VALUES, name)(argument)
        bound = pickle.loads(pickle.dumps(getattr(x, name)))
        unbound = pickle.loads(pickle.dumps(getattr(da.Array, name)))
        np.testing.assert_array_equal(bound(argument), wanted)
        np.testing.assert_array_equal(unbound(x, argument), wanted)
    np.testing.assert_array_equal(x.__pow__(3, None), VALUES**3)
    with pytest.raises(TypeError, match="unsupported operand"):
        pow(x, 3, 5)
    with pytest.raises(ValueError, match="cannot delete array elements"):
        del x[0]


def test_chunks_agree_in_chains_of_shifted_operands():
    rng = np.random.default_rng(0)
    for _ in range(40):
        expected = rng.integers(9, size=(13, 7))
        x = da.from_array(expected, chunks=tuple(rng.integers(1, 9, 2).tolist()))
        for shift, axis in rng.integers((-15, 0), (15, 2), (3, 2)).tolist():
            x = by_both(operator.add, by_both(da.roll, x, shift, axis), x[:1])
            x = by_both(assigned, x, np.s_[1:], by_both(operator.getitem, x, np.s_[-2::-1]))
            expected = np.roll(expected, shift, axis) + expected[:1]
            expected = assigned(expected, np.s_[1:], expected[-2::-1])
        np.testing.assert_array_equal(x.compute(), expected)
