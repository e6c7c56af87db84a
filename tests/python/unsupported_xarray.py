# SPDX-License-Identifier: Apache-2.0
"""Releases of xarray that are too old. Only the environment of `run.sh --oldest` has them."""

import sys

import pytest
from other_arrays import warnings_of


@pytest.mark.parametrize(
    ("version", "order"), [("2023.1.0", "first"), ("2024.3.0", "last"), ("2024.3.0", "never")]
)
def test_old_xarray_works_after_one_warning(tmp_path, version, order):
    before = f"sys.path.insert(0, '{sys.prefix}/unsupported/{version}')"
    if order == "never":
        assert warnings_of(tmp_path, order, before) == []
        return
    (warning,) = warnings_of(tmp_path, order, before)
    assert warning.startswith(f"Tessera is not compatible with xarray {version}, which ")
