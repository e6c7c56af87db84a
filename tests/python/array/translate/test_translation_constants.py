# SPDX-License-Identifier: Apache-2.0
"""Calls on constants, imports and keys of several arrays, in functions that are translated."""

import random

import numpy as np
import pytest
import tessera.array as da
from test_translation import VALUES, by_chunks, check, is_translated, loaded

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")

CHUNKS = ((7, 7), (13,))


def function_of(body):
    return loaded(f"def function(x):\n    x = x.copy(); {body}\n    return x\n", f"<{body}>")


def applied(function):
    return da.from_array(VALUES, chunks=CHUNKS).map_blocks(function, meta=VALUES[:0, :0])


@pytest.mark.parametrize(
    "body",
    [
        "import scipy.signal; x *= scipy.signal.butter(6, [5, 80], 'bandpass', fs=1000)[0]",
        "from scipy.signal import windows; x *= windows.tukey(x.shape[1], 0.3)",
        "from scipy import signal as s; x *= s.firwin(13, 0.2) + s.get_window(('kaiser', 4), 13)",
        "from scipy import stats; x *= stats.t.ppf(0.975, len(x) - 2) + stats.norm.pdf(0.5)",
        "import scipy.special as s; x *= s.jv(2, np.arange(13)) + s.comb(5, 2)",
        "import scipy.linalg; x = x @ scipy.linalg.expm(scipy.linalg.hilbert(13))",
        "from numpy.lib import recfunctions; x *= np.polynomial.legendre.leggauss(13)[1]",
        "w = np.arange(13.0); np.flip(w)[:2] = 7; x *= w",
        "w = np.arange(13.0); np.atleast_1d(w)[0] = x.max(); x *= w",
        "x += x[np.ix_([3, 0, 1, 1, 2, 6, 5], np.arange(13)[::-1])]",
        "x += x[np.triu_indices(7, 1)].sum()",
        "x[np.triu_indices(7, 1)] = 0",
        "x[[0, 2, 0], [1, -1, 1]] += x[3, :3]",
        "x += np.arange(6.0).reshape(2, 3)[(x > 0) * 1, (x > 1) * -2]",
        "x += x[x.argmin(0), x.argmax(1)[:, None]]",
    ],
)
def test_values_are_numpys(body):
    function = function_of(body)
    check(applied(function), by_chunks(function, CHUNKS, VALUES))


@pytest.mark.parametrize(
    "body",
    [
        "from scipy import stats; x += stats.norm.rvs()",
        "from scipy import stats; x += stats.kstest('norm', 'norm')[0]",
        "from scipy import special; special.seterr(all='ignore')",
        "np.save('never', np.arange(3))",
        "w = np.arange(13.0); np.place(w, w > 3, [0]); x *= w",
        "from scipy import signal; x *= signal.butter(2, 7)[0][0]",
    ],
)
def test_calls_with_effects_or_errors_are_not_evaluated(body, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    state = np.random.get_state()
    assert not is_translated(applied(function_of(body)))
    np.testing.assert_equal(np.random.get_state(), state)
    assert not list(tmp_path.iterdir())


def test_an_index_beyond_one_of_several_axes_raises():
    x = applied(function_of("x += x[(x > 0) * 1, (x > 1) * 13]"))
    assert is_translated(x)
    with pytest.raises(IndexError):
        x.compute()


@pytest.mark.parametrize("seed", range(40))
@pytest.mark.sample(12)
def test_random_keys_of_several_arrays(seed):
    draw = random.Random(seed)
    arrays = ["[2, -1]", "[[0], [1], [-3]]", "[True, False, True]", "x[0, 0, :2].argmax(1) - 3"]
    entries = draw.choices(arrays, k=2) + draw.choices([":", "1", "::-2", "None", *arrays], k=2)
    draw.shuffle(entries)
    text = f"def function(x):\n    x = x[0]\n    return x[{', '.join(entries)}][None]\n"
    function = loaded(text, f"<key {seed}>")
    values = (
        np.random.default_rng(seed).integers(99, size=(2, 3, 3, 3, 3)).astype(draw.choice("hfd"))
    )
    expected = np.concatenate([function(values[:1]), function(values[1:])])
    axes = {"drop_axis": [1, 2, 3, 4], "new_axis": list(range(1, expected.ndim))}
    x = da.from_array(values, chunks=(1, -1, -1, -1, -1))
    check(
        x.map_blocks(function, dtype=values.dtype, chunks=(1, *expected.shape[1:]), **axes),
        expected,
    )
