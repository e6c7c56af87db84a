# SPDX-License-Identifier: Apache-2.0
"""Thin wrappers of other libraries: imports inside a function, and `xarray.where` on chunks."""

import importlib
import itertools
import sys

import cloudpickle
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
from calling import LOCAL
from numpy.testing import assert_array_equal
from tessera.distributed import Client
from test_translation import VALUES, by_chunks, is_translated, remarks

cloudpickle.register_pickle_by_value(sys.modules[__name__])
pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")

PACKAGE = {
    "__init__.py": """
import importlib

def __getattr__(name):
    if name != "shifted":
        raise AttributeError(name)
    return importlib.import_module(f"{__name__}.filters").shifted
""",
    "filters.py": """
def shifted(block):
    from .scales import doubled
    return doubled(block) - block.max()
""",
    "scales.py": "def doubled(block):\n    return 2 * block\n",
    "eager.py": "import tessera.array as da\nTOTAL = int(da.arange(5, chunks=2).sum())\n",
}


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Write the package `wrappers` into a folder, whose name decides whether it is installed."""

    def install(folder):
        (root := tmp_path / folder / "wrappers").mkdir(parents=True)
        for name, text in PACKAGE.items():
            (root / name).write_text(text)
        monkeypatch.syspath_prepend(root.parent)

    monkeypatch.setattr("tessera.array._translate.expansion._decisions", {})
    yield install
    for name in [name for name in sys.modules if name.partition(".")[0] == "wrappers"]:
        del sys.modules[name]


def shifted(block):
    return 2 * block - block.max()


def imports_a_function(block):
    from wrappers.filters import shifted

    return shifted(block)


def imports_a_module(block):
    from wrappers import filters

    return filters.shifted(block)


def imports_a_lazy_member(block):
    from wrappers import shifted

    return shifted(block)


def imports_the_package(block):
    import wrappers

    return wrappers.shifted(block)


IMPORTING = [imports_a_function, imports_a_module, imports_a_lazy_member, imports_the_package]


def mapped(function):
    return da.from_array(VALUES, chunks=(5, 4)).map_blocks(function, meta=VALUES[:0, :0])


@pytest.mark.parametrize("is_loaded", [False, True])
@pytest.mark.parametrize("function", IMPORTING)
def test_a_function_may_import_an_installed_library(function, is_loaded, install):
    install("site-packages")
    if is_loaded:
        function(VALUES)
    x = mapped(function)
    assert is_translated(x), remarks(x)
    assert_array_equal(x, by_chunks(shifted, x.chunks, VALUES))


@pytest.mark.parametrize("function", IMPORTING)
def test_planning_imports_no_module_of_the_user(function, install):
    install("project")
    x = mapped(function)
    assert "inside the function; import it at the top" in remarks(x)[0]
    assert "wrappers" not in sys.modules
    assert_array_equal(x, by_chunks(shifted, x.chunks, VALUES))
    assert not is_translated(mapped(lambda block: function(block + 0)))


def test_a_library_may_compute_while_it_is_imported(install):
    def function(block):
        from wrappers.eager import TOTAL

        return block + TOTAL

    install("site-packages")
    assert_array_equal(mapped(function), VALUES + 10)


def test_a_client_imports_only_libraries_that_the_module_of_the_function_uses(install):
    install("site-packages")
    with Client(n_workers=1, threads_per_worker=1, **LOCAL):
        assert not is_translated(mapped(imports_a_function))
        assert "wrappers" not in sys.modules
        x = mapped(importlib.import_module("wrappers.filters").shifted)
        assert is_translated(x), remarks(x)
        assert_array_equal(x, by_chunks(shifted, x.chunks, VALUES))


CHOICES = {
    "itself": lambda x: x,
    "float32": lambda x: x.astype("f4") / 4,
    "int8": lambda x: x.astype("i1"),
    "a maximum": lambda x: x.max(),
    "a row": lambda x: x[:1],
    "true": lambda _: True,
    "an integer": lambda _: 3,
    "a float": lambda _: 0.1,
    "NaN": lambda _: np.nan,
    "a scalar": lambda _: np.float32(0.1),
}


@pytest.mark.parametrize("dtype", ["?", "u1", "i2", "i8", "f4", "f8"])
@pytest.mark.thorough(both_modes=True)
def test_the_where_of_xarray_has_its_dtypes_and_values(dtype):
    values = abs(VALUES).astype("i2" if dtype == "?" else dtype).astype(dtype)
    x = da.from_array(values, chunks=(5, 4))
    for first, second in itertools.product(CHOICES.values(), repeat=2):

        def function(block, first=first, second=second):
            return xr.where(block.astype("f4") // 2, first(block), y=second(block))

        expected = by_chunks(function, x.chunks, values)
        y = x.map_blocks(function, meta=expected[:0, :0])
        assert is_translated(y), remarks(y)
        assert_array_equal(y.compute(), expected, strict=True)


@pytest.mark.parametrize("other", [300, -1, 2**60 + 2**36 + 1, None, "a"])
@pytest.mark.parametrize("dtype", ["u1", "f4"])
def test_the_where_of_xarray_keeps_its_unusual_conversions(dtype, other):
    def function(block):
        return np.asarray(xr.where(block > 1, block, other) == block)

    def converted(block):
        return xr.where(block > 1, block, other)

    values = abs(VALUES).astype(dtype)
    function = converted if type(other) is int else function
    expected = function(values)
    y = da.from_array(values, chunks=(5, 4)).map_blocks(function, meta=expected[:0, :0])
    assert_array_equal(y.compute(), expected, strict=True)


def test_a_function_of_apply_ufunc_may_import_xarray_for_its_where():
    def onshore(angle):
        from xarray import where

        return where(angle > 0, angle, 0, keep_attrs=False)

    angles = xr.DataArray(da.from_array(VALUES, chunks=5))
    x = xr.apply_ufunc(onshore, angles, dask="parallelized", output_dtypes=[float]).data
    assert is_translated(x), remarks(x)
    assert_array_equal(x, np.maximum(VALUES, 0))
