# SPDX-License-Identifier: Apache-2.0
"""Tessera leaves xarray alone until it is used, and follows xarray when its internals change."""

import inspect
import subprocess
import sys
import textwrap

import numpy as np
import pytest
import tessera
import tessera.array
import xarray as xr
from daemons import PATIENCE
from tessera._compat import releases
from tessera._compat.xarray import readers
from tessera._compat.xarray.internals import meanings, probes
from test_store_program import in_a_room  # noqa: F401

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")

OURS = {"chunked_array_type": "tessera"}
DATA = xr.Dataset({"v": ("x", np.r_[np.nan, -8.98, np.random.default_rng(0).random(200) * 9])})
PACKED = {"v": {"dtype": "i2", "scale_factor": 0.01, "add_offset": 1.0, "_FillValue": -999}}

BYSTANDER = """
import os, sys, numpy as np, pytest, xarray as xr

code = xr.open_mfdataset.__code__
xr.Dataset({{"v": ("x", np.ones(2**19))}}).to_netcdf("a.nc")
with xr.open_dataset("a.nc", chunks={{}}) as ds:
    assert ds.v.sum().compute() == 2**19
loaded = [name for name in sys.modules if name.startswith("tessera")]
assert len(loaded) <= 6 and "tessera._core" not in loaded, loaded
assert xr.open_mfdataset.__code__ is code
{first_use}
assert "reader:" not in ds.v.data.explain() and ds.v.rolling(x=3).sum().max() == 3
pytest.raises(PermissionError, ds.to_netcdf, "a.nc").match("has not yet been read")
"""
FIRST_USES = [
    "ds = xr.open_dataset('a.nc', chunks={}, chunked_array_type='tessera')",
    "ds = xr.open_dataset('a.nc').chunk(chunked_array_type='tessera')",
    "ds = xr.open_dataset('a.nc', engine='tessera', chunks={}, chunked_array_type='tessera')",
    "xr.set_options(chunk_manager='tessera'); ds = xr.open_mfdataset(['a.nc'])",
    "import tessera.array as da; ds = xr.Dataset({'v': ('x', da.from_hdf5('a.nc', 'v'))})",
]


@pytest.mark.sample(1)
@pytest.mark.parametrize("first_use", FIRST_USES)
def test_nothing_is_loaded_or_patched_before_the_first_use(first_use):
    program = BYSTANDER.format(first_use=first_use)
    subprocess.run([sys.executable, "-c", program], check=True, timeout=PATIENCE)


def test_a_module_of_the_backend_can_be_imported_before_xarray():
    program = "import tessera.array, tessera._compat.xarray.backend"  # as a worker's pickle does
    command = [sys.executable, "-W", "error::UserWarning", "-c", program]
    subprocess.run(command, check=True, timeout=PATIENCE)


@pytest.fixture
def edit(monkeypatch):
    """Replaces text in a function of xarray, in a process that has not yet probed it."""
    monkeypatch.setattr(probes, "_verdicts", {})
    monkeypatch.setattr(releases, "_misfits", releases._Misfits())
    monkeypatch.setattr(readers, "LOCAL_BYTES_MIN", 0)

    def replace(target, old, new):
        function = inspect.unwrap(getattr(*releases.locate(f"xarray.{target}")))
        source, scope = textwrap.dedent(inspect.getsource(function)), dict(function.__globals__)
        assert old in source
        exec("from __future__ import annotations\n" + source.replace(old, new), scope)
        monkeypatch.setattr(function, "__code__", scope[function.__name__].__code__)

    return replace


DECODE = "coding.variables:_scale_offset_decoding"
DECODING_EDITS = {
    "rounding": [(DECODE, "data *= scale_factor", "data /= 1 / scale_factor")],
    "sign": [(DECODE, "data += add_offset", "data -= add_offset")],
    "tolerance": [("coding.variables:_apply_mask", "data == fv", "abs(data - fv) <= 1")],
    "keyword": [
        (DECODE, "data, scale_factor", "data, strict, scale_factor"),
        ("coding.variables:CFScaleOffsetCoder.decode", "_decoding,", "_decoding, strict=True,"),
    ],
    "layer": [("coding.common:_ElementwiseFunctionArray.get_duck_array", "return ", "return 2 * ")],
}


def assert_read_like_xarray(engine):
    path = "a.zarr" if engine == "zarr" else "a.nc"
    (DATA.to_zarr if engine == "zarr" else DATA.to_netcdf)(path, encoding=PACKED)
    with xr.open_dataset(path, engine=engine, chunks={}, **OURS) as ds:
        xr.testing.assert_identical(ds.compute(), xr.load_dataset(path, engine=engine))
        return ds.v.data.explain()


@pytest.mark.parametrize("engine", ["zarr", "netcdf4", "h5netcdf"])
def test_an_unchanged_xarray_passes_the_probes(edit, engine):
    assert "reader:" not in assert_read_like_xarray(engine)
    assert all(probes._verdicts.values())


@pytest.mark.parametrize("engine", ["zarr", "netcdf4", "tessera"])
@pytest.mark.parametrize("name", DECODING_EDITS)
def test_a_changed_decoder_is_left_to_xarray(edit, engine, name):
    for change in DECODING_EDITS[name]:
        edit(*change)
    assert_read_like_xarray(engine)


ENGINE_EDITS = {
    "zarr": ("backends.zarr:ZarrArrayWrapper._getitem", "return ", "return -"),
    "netcdf4": ("backends.netCDF4_:NetCDF4ArrayWrapper.get_array", "scale(False)", "scale(True)"),
    "h5netcdf": ("backends.h5netcdf_:H5NetCDFArrayWrapper._getitem", "return ", "return -"),
}


@pytest.mark.parametrize("engine", ENGINE_EDITS)
def test_a_changed_reader_is_left_to_xarray(edit, engine):
    edit(*ENGINE_EDITS[engine])
    assert_read_like_xarray(engine)


def test_a_changed_writer_is_left_to_xarray(edit):
    edit("backends.netCDF4_:BaseNetCDF4Array.__setitem__", "= value", "= -value")
    DATA.chunk(50, **OURS).to_netcdf("a.nc")
    xr.testing.assert_identical(xr.load_dataset("a.nc"), -DATA)


@pytest.mark.parametrize("compute", [True, False])
def test_a_renamed_attribute_leaves_files_to_xarray(edit, monkeypatch, compute):
    kind = xr.backends.netCDF4_.BaseNetCDF4Array
    for name in "BaseNetCDF4Array.__init__", "NetCDF4ArrayWrapper.get_array":
        edit(f"backends.netCDF4_:{name}", "self.variable_name", "self.label")
    monkeypatch.setattr(kind, "label", kind.variable_name, raising=False)
    monkeypatch.delattr(kind, "variable_name")
    with pytest.warns(UserWarning, match="not compatible with xarray"):
        tessera.compute(DATA.chunk(50, **OURS).to_netcdf("b.nc", compute=compute))
    xr.testing.assert_identical(xr.load_dataset("b.nc"), DATA)
    assert_read_like_xarray("netcdf4")


@pytest.mark.parametrize("operation", meanings.PROBES)
def test_xarray_and_its_replacement_give_the_values_of_the_probe(operation):
    probe, expected = meanings.PROBES[operation]
    meanings.require_unchanged(operation)
    with xr.set_options(use_flox=False):
        sample = meanings.sample()
        lazy = sample.copy(data=tessera.array.from_array(sample.data, 3))
        np.testing.assert_allclose(probe(lazy).values.ravel(), expected, 1e-12)


def test_a_changed_rolling_window_is_left_to_xarray(edit):
    edit("computation.rolling:DataArrayRolling._counts", "return counts", "return counts + 1")
    found, wanted = (x.rolling(x=3).count() for x in (DATA.chunk(50, **OURS), DATA))
    xr.testing.assert_identical(found.compute(), wanted)
