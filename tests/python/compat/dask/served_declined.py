# SPDX-License-Identifier: Apache-2.0
"""Only a call that Tessera declines goes to Dask or NumPy. These tests need `python -m tessera`."""

import dask.array as da
import numpy as np
import pytest
from numpy.testing import assert_array_equal
from tessera.array._base import delegation
from tessera.array._classes import protocol
from tessera.array._grid import rules

VALUES = np.arange(1, 17, dtype="i1").reshape(4, 4)
HUGE = 2**62
KINDS = {"plain": VALUES, "masked": np.ma.masked_equal(VALUES, 2), "objects": VALUES.astype(object)}


@pytest.fixture
def kept(monkeypatch):
    def fail(*args):
        pytest.fail("the call has left Tessera")

    for module, name in (delegation, "delegate"), (rules, "delegate"), (protocol, "_in_memory"):
        monkeypatch.setattr(module, name, fail)


@pytest.mark.usefixtures("kept")
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    "call",
    [
        lambda xp, x: xp.tensordot(x, x, HUGE),
        lambda xp, x: xp.tile(x, (HUGE, HUGE)),
        lambda xp, x: xp.array(x, ndmin=HUGE),
        lambda xp, x: xp.cumsum(x, axis=HUGE),
        lambda xp, x: xp.reshape(x, (HUGE, HUGE)),
        lambda xp, x: xp.pad(x, -HUGE),
    ],
)
def test_an_absurd_size_is_refused_at_once(call, kind):
    with pytest.raises((ValueError, OverflowError)):
        call(da, da.from_array(KINDS[kind], chunks=2))


@pytest.mark.usefixtures("kept")
@pytest.mark.parametrize(
    "call",
    [
        lambda x: np.tensordot(x, x[:3], 1),
        lambda x: np.sort(x, axis="first"),
        lambda x: np.delete(x[:0], 1, 0),
        lambda x: np.repeat(x, -1, 0),
        lambda x: np.bitwise_and(x / 2, x),
        lambda x: np.cumsum(x, axis=1.5),
    ],
)
def test_an_invalid_argument_raises_numpys_kind_of_error(call):
    with pytest.raises(Exception) as expected:
        call(VALUES)
    with pytest.raises(expected.type):
        call(da.from_array(VALUES, chunks=2))


@pytest.mark.parametrize("kind", ["masked", "objects"])
def test_nothing_is_left_of_a_high_difference(kind):
    assert da.diff(da.from_array(KINDS[kind], chunks=2), HUGE).shape == (4, 0)


@pytest.mark.parametrize(
    "call",
    [
        lambda xp, x: xp.max(x * 1j),
        lambda xp, x: xp.clip(x, 2, 5, dtype="f4"),
        lambda xp, x: xp.arange(3, dtype=object),
        lambda xp, x: xp.select(x > 5, x),
    ],
)
def test_a_declined_call_has_its_value(call):
    assert_array_equal(call(da, da.from_array(VALUES, chunks=2)).compute(), call(np, VALUES))
