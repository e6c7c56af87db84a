# SPDX-License-Identifier: Apache-2.0
"""A translated function raises wherever the function itself would raise for a needed chunk."""

import warnings

import numpy as np
import pytest
import tessera.array as da
from numpy.testing import assert_array_equal
from test_translation import is_translated, mapped

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")


def test_a_filter_for_errors_holds_for_warnings_that_errstate_does_not_control():
    x = mapped(lambda block: block + block[block > 99].mean())
    assert is_translated(x)
    raising = pytest.raises(RuntimeWarning, match="empty slice")
    with warnings.catch_warnings(action="error"), np.errstate(all="ignore"), raising:
        x.compute()


@pytest.mark.parametrize(
    "function",
    [
        lambda block: np.take_along_axis(block, block, 1),
        lambda block: block + np.take_along_axis(block, block, 1)[0],
        lambda block: block + block[np.arange(4), block[:, 0]][:1],
        lambda block: block + block[:, block[:, 0]][0, 0],
        lambda block: np.arange(4)[block],
        lambda block: block + np.arange(4)[block[:, 0]][0],
        lambda block: block + np.eye(4, dtype=int)[block][0, 0, 0],
    ],
)
def test_a_slice_does_not_hide_an_invalid_index_in_its_chunk(function):
    values = np.zeros((8, 4), int)
    values[3, 0] = 9
    x = da.from_array(values, chunks=4).map_blocks(function, dtype=int)
    assert is_translated(x)
    for part in (x[:4], x[0], x[0, 1], x.sum(1)[0], x[[0, 5]]):
        with pytest.raises(IndexError):
            part.compute()
    assert_array_equal(x[4:].compute(), function(values[4:]))
