# SPDX-License-Identifier: Apache-2.0
"""Cases in which reading or writing a file alone would lose what another library keeps."""

import subprocess
import sys

import h5py
import netCDF4
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
from numpy.testing import assert_array_equal

pytestmark = pytest.mark.filterwarnings("error::UserWarning")

LABELS = {"land": 0, "sea": 1, "ice": 2}


@pytest.mark.parametrize(("scale", "warns"), [(np.int16(10), True), (10.0, False)])
def test_an_integer_scale_factor_warns(scale, warns, tmp_path, capfd):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        variable = file.createVariable("t", "i2", file.createDimension("x", 2))
        variable[:] = [1, 2]
        variable.scale_factor = scale
    found = da.open_store(tmp_path / "a.nc", decode_cf=True)["t"].array().compute()
    expected = xr.load_dataset(tmp_path / "a.nc").t.values
    assert_array_equal(found, expected)
    assert (found.dtype != expected.dtype) == warns
    assert ("integer scale_factor" in capfd.readouterr().err) == warns


def test_text_attributes_with_zero_bytes(tmp_path):
    texts = {"inner": "ab\0cd", "last": "ab\0\0", "first": "\0x"}
    for name, kind in (("3.nc", "NETCDF3_CLASSIC"), ("4.nc", "NETCDF4")):
        with netCDF4.Dataset(tmp_path / name, "w", format=kind) as file:
            file.setncatts(texts)
    with h5py.File(tmp_path / "5.h5", "w") as file:
        file.attrs.update({name: np.bytes_(text) for name, text in texts.items()})
    for name in ("3.nc", "5.h5"):
        with netCDF4.Dataset(tmp_path / name) as file:
            assert dict(da.open_store(tmp_path / name).attrs) == vars(file)
    with h5py.File(tmp_path / "4.nc") as file:  # whose type says that a zero ends the text
        expected = {name: file.attrs[name].decode() for name in texts}
    assert dict(da.open_store(tmp_path / "4.nc").attrs) == expected


@pytest.mark.parametrize("in_memory", [False, True])
def test_to_hdf5_keeps_an_enumeration(in_memory, tmp_path):
    values = np.array([0, 1, 2, 1], h5py.enum_dtype(LABELS, "u1"))
    with h5py.File(tmp_path / "from.h5", "w") as file:
        x = da.from_array(values if in_memory else file.create_dataset("x", data=values), chunks=2)
        da.to_hdf5(tmp_path / "to.h5", {"x": x, "sea": x == 1})
        x[::-1].to_hdf5(tmp_path / "to.h5", "reversed")
    with h5py.File(tmp_path / "to.h5") as file:
        assert h5py.check_enum_dtype(file["x"].dtype) == LABELS
        assert h5py.check_enum_dtype(file["reversed"].dtype) == LABELS
        assert h5py.check_enum_dtype(file["sea"].dtype) is None
        assert_array_equal(file["x"], values)


@pytest.mark.parametrize("group", [None, "a/b"])
def test_an_append_warns_of_what_a_failed_write_has_left(group, tmp_path):
    def append(name, data, **options):
        dataset = xr.Dataset({name: ("x", data)})
        return dataset.to_netcdf(tmp_path / "a.nc", mode="a", group=group, **options)

    xr.Dataset().to_netcdf(tmp_path / "a.nc")
    with pytest.raises(ZeroDivisionError):
        append("t", da.ones(4).map_blocks(lambda _: 1 // 0, dtype=float), compute=False).compute()
    append("u", da.ones(4))
    with pytest.warns(UserWarning, match="'t_incomplete'"):
        append("t", da.ones(4))
    with xr.open_dataset(tmp_path / "a.nc", group=group) as found:
        assert set(found) == {"t", "u", "t_incomplete"} and found.t.values.tolist() == [1] * 4


def test_the_unused_key_of_an_empty_old_group_may_be_anything(tmp_path):
    with h5py.File(path := tmp_path / "a.h5", "w", libver="earliest") as file:
        file.create_group("notes").attrs["shift"] = 3
        file["level"] = np.arange(6.0)
    data = bytearray(path.read_bytes())
    data[data.index(b"TREE\0\0\0\0") + 25] = 7  # in a node of a group that has no children
    path.write_bytes(data)
    with h5py.File(path) as file:
        notes = da.open_store(path)["notes"]
        assert (list(notes), notes.attrs) == (list(file["notes"]), dict(file["notes"].attrs))


@pytest.mark.thorough
def test_bfloat16_is_known_before_the_program_has_imported_it(tmp_path):
    da.to_zarr(da.arange(3).astype("bfloat16"), tmp_path / "a.zarr")
    program = (
        "import sys, tessera.array as da; entry = da.open_store(sys.argv[1]); "
        "print(entry.dtype, entry.fill_value, entry.array().compute().tolist())"
    )
    command = [sys.executable, "-c", program, tmp_path / "a.zarr"]
    assert subprocess.check_output(command, text=True, timeout=120).split(maxsplit=2)[::2] == [
        "bfloat16",
        "[0.0, 1.0, 2.0]\n",
    ]
