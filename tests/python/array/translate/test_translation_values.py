# SPDX-License-Identifier: Apache-2.0
"""Details that a translation must keep: masks of selections, dtypes, attributes and symmetry."""

import functools
import itertools

import numpy as np
import pytest
import random_functions
import scipy.fft
import tessera.array as da
from test_translation import VALUES, WITH_NAN, by_chunks, check, loaded, mapped

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")


@pytest.mark.sample(12)
@pytest.mark.parametrize("step", random_functions.SELECTIONS)
def test_an_element_wise_function_of_a_selection_keeps_its_mask(step):
    selection = step.format(s="x[x > 0]", a="x", k=2, dtype="np.float32", dtype2="np.float32")
    function = loaded(f"def function(x):\n    return x + {selection}.sum()\n", f"<{selection}>")
    expected = by_chunks(function, ((7, 7), (13,)), WITH_NAN)
    check(mapped(function, WITH_NAN, expected.dtype), expected)


def test_a_selection_that_is_converted_to_its_own_type_leaves_out_the_fill_values(anywhere):
    def anomaly(block):
        return block - np.float64(block[block != -999]).mean()

    values = np.where(VALUES > 1, -999, VALUES)
    check(mapped(anomaly, values), by_chunks(anomaly, ((7, 7), (13,)), values))


@pytest.mark.parametrize("dtype", ["f4", "f8", "i2"])
def test_vectorize_finds_the_dtype_that_numpy_does(dtype):
    def function(block):
        made = np.vectorize(lambda value: 2.5 * value)(block)
        return made + made.itemsize

    expected = function(values := VALUES.astype(dtype))
    check(mapped(function, values, expected.dtype), expected)


@pytest.mark.parametrize("ddof", [1, 2.5])
@pytest.mark.parametrize("spread", [np.var, np.std, np.nanvar, np.nanstd])
def test_the_spread_of_a_selection_may_have_no_degrees_of_freedom(spread, ddof):
    def function(line):
        return spread(line[line != 0], ddof=ddof)

    values = np.tril(VALUES, -1)
    x = da.from_array(values, chunks=(5, -1))
    made = da.apply_gufunc(function, "(i)->()", x, vectorize=True, output_dtypes=float)
    check(made, np.array(list(map(function, values))))


@pytest.mark.parametrize("quantile", [np.percentile, np.nanpercentile])
def test_a_quantile_next_to_an_infinity_is_numpys(quantile):
    def function(block):
        return quantile(block, [0, 10, 25, 40, 50, 90, 100], axis=1).T

    values = np.array(list(itertools.product([-np.inf, 1, 2, np.inf, np.nan], repeat=3)))
    x = da.from_array(values, chunks=(25, -1))
    check(x.map_blocks(function, chunks=(25, 7), dtype=float), function(values))


@pytest.mark.parametrize("name", ["unit", "__name__", "__doc__"])
@pytest.mark.parametrize("new", [lambda: lambda: 0, lambda: functools.partial(abs)])
def test_equal_functions_keep_their_own_attributes(new, name):
    def shifted(block, tagged):
        return block + len(getattr(tagged, name))

    for length, tagged in enumerate([new(), new()]):
        setattr(tagged, name, "x" * length)
        check(
            da.zeros(4, chunks=2).map_blocks(shifted, tagged, dtype=float), np.full(4, 1.0 * length)
        )


def test_the_first_of_two_mirrored_peaks_is_the_dominant_frequency():
    def dominant(block):
        return np.abs(scipy.fft.fft(block)).argmax(axis=1)

    waves = np.cos(np.outer(np.linspace(0.2, 2, 60), np.arange(128)))
    x = da.from_array(waves, chunks=(25, -1))
    check(x.map_blocks(dominant, drop_axis=1, dtype=int), dominant(waves))


@pytest.mark.parametrize(
    "transform", [np.fft.fft2, np.fft.ifftn, lambda x: np.fft.fftn(x, (16, -1), (1, 0), "ortho")]
)
def test_a_transform_of_real_chunks_along_two_axes_is_symmetric(transform):
    def function(block):
        spectrum = transform(block)
        return spectrum.imag[:, : block.shape[1]]

    def asymmetry(block):
        spectrum = transform(block)
        return 0 * block + (spectrum != np.roll(spectrum[::-1, ::-1], 1, (0, 1)).conj()).sum()

    x = da.from_array(VALUES, chunks=(6, 7))
    check(x.map_blocks(function, dtype=float), by_chunks(function, x.chunks, VALUES))
    check(x.map_blocks(asymmetry, dtype=float), 0 * VALUES)
