# SPDX-License-Identifier: Apache-2.0
"""Arrays in NPY files, as NumPy reads them."""

import numpy as np
import pytest
import tessera.array as da


@pytest.mark.parametrize("quick", [False, True])
@pytest.mark.parametrize("shape", [(), (0, 3), (70, 50)])
def test_a_saved_array_is_what_numpy_loads(tmp_path, shape, quick):
    expected = np.arange(np.prod(shape), dtype=np.float64).reshape(shape)
    path = tmp_path / "x.npy"
    da.from_array(expected, chunks=20 if shape else "auto").to_npy(path, quick=quick)
    np.testing.assert_array_equal(np.load(path), expected)
    assert [entry.name for entry in tmp_path.iterdir()] == ["x.npy"]
