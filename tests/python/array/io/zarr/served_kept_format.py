# SPDX-License-Identifier: Apache-2.0
"""Under `python -m tessera`, an overwrite warns if it keeps a format that Dask would replace."""

import warnings

import pytest
import tessera.array as da
import zarr
from test_servers import server  # noqa: F401
from test_store_safety import place  # noqa: F401
from test_zarr import A, equal

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def format_warnings(x, *where, **settings):
    """Overwrite an array, and return the warnings about its format."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        write = da.to_zarr(x, *where, overwrite=True, **settings)
        if write is not None:
            write.compute()
    return [one for one in caught if "zarr_format=3" in str(one.message)]


@pytest.mark.parametrize("compute", [True, False])
@pytest.mark.parametrize("component", [None, "a"])
def test_an_overwrite_warns_once_that_it_keeps_format_2(place, component, compute):  # noqa: F811
    url, folder = place
    da.to_zarr(A, url, component, zarr_format=2)
    (caught,) = format_warnings(-A, url, component, compute=compute)
    assert caught.filename == __file__
    stored = zarr.open_array(folder / (component or ""))
    assert stored.metadata.zarr_format == 2
    equal(stored[...], -A)


@pytest.mark.parametrize(("old", "named"), [(2, 2), (2, 3), (3, None), (None, None)])
def test_an_overwrite_in_the_format_of_dask_does_not_warn(tmp_path, old, named):
    if old is not None:
        da.to_zarr(A, tmp_path / "a", zarr_format=old)
    assert not format_warnings(-A, tmp_path / "a", zarr_format=named)
    assert zarr.open_array(tmp_path / "a").metadata.zarr_format == (named or 3)


@pytest.mark.parametrize("component", [None, "a"])
def test_an_overwrite_by_zarr_python_warns_if_it_keeps_format_2(component):
    store = zarr.storage.MemoryStore()
    da.to_zarr(A, store, component, zarr_format=2)
    caught = format_warnings(-A, store, component)
    kept = zarr.open_array(store, path=component or "").metadata.zarr_format
    assert (kept, len(caught)) == ((2, 1) if component else (3, 0))
