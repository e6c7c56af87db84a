# SPDX-License-Identifier: Apache-2.0
"""What the C writer of NetCDF keeps of its source: definitions, names, text and masks."""

# ruff: noqa: F811

import pathlib
import subprocess
import unicodedata

import netCDF4
import numpy as np
import pytest
import tessera.array as da
from c_library import call
from daemons import PATIENCE
from test_netcdf_writer import F32, file, scheduler, stored  # noqa: F401
from test_store_program import in_a_room, run  # noqa: F401

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

CLASSIC = r"""
dimensions: spare = 7; x = 2; time = UNLIMITED;
variables:
  float v(time, x); v:a = "°C"; v:_FillValue = -9.f; v:empty = ""; v:latin = "\260C";
    v:zero = "a\000b"; v:least_significant_digit = 2; v:small = 1b, 2b; v:blank = NaNf; v:word = "NaN";
  short x(x); x:valid_range = 0s, 1s; x:_Unsigned = "true";
  double unwritten(x); unwritten:missing_value = "none";
  :title = "Å"; :minus = -0.;
data: v = 1.2345, NaNf, _, 4; x = 1, -2;
"""
GROUPS = r"""
dimensions: never = UNLIMITED; time = UNLIMITED; y = 2; x = 3;
variables:
  int x(x, y); string x:one = "K"; string x:empty = ""; string x:many = "a", "", "ü";
  int short_one(time); short_one:big = 18446744073709551615ull; string short_one:absent = NIL;
data: short_one = 1;
group: a {
  dimensions: x = 3; idle = UNLIMITED; spare = 1;
  variables: float v(time, x); int y(y);
  data: v = 1, 2, 3, 4, 5, 6; y = 7, 8;
  group: b { dimensions: z = 4; }
}
"""
ENUMERATIONS = r"""
types: ubyte enum sky {clear = 3, very\ cloudy = 1, unknown = 255}; int64 enum spare {low = -5};
dimensions: x = 3;
variables: sky v(x); sky v:_FillValue = unknown; sky packed(x); packed:_DeflateLevel = 1;
  packed:_ChunkSizes = 2;
data: v = clear, _, very\ cloudy; packed = clear, clear, unknown;
group: g {
  types: short enum side {left = -1, right = 300};
  variables: side s; sky w(x);
  data: s = right; w = clear, clear, clear;
}
"""


def generate(text, kind="nc4"):
    pathlib.Path("in.cdl").write_text(f"netcdf in {{ {text} }}")
    subprocess.run(["ncgen", "-k", kind, "-o", "in.nc", "in.cdl"], check=True, timeout=PATIENCE)


def dump(path):
    printed = subprocess.check_output(["ncdump", "-n", "file", path], timeout=PATIENCE)
    return printed.decode("latin-1")


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        *((CLASSIC, kind) for kind in ("nc3", "nc5", "nc4", "nc7")),
        ("dimensions: time = UNLIMITED; x = 1;", "nc3"),
        (GROUPS, "nc4"),
        (ENUMERATIONS, "nc4"),
    ],
    ids=range(7),
)
def test_a_copy_has_the_same_dump(text, kind):
    generate(text, kind)
    assert not run("copy in.nc made.nc")
    assert dump("made.nc") == dump("in.nc")


def test_a_copy_says_what_it_cannot_keep():
    generate(CLASSIC)
    printed = run("copy in.nc a.zarr")
    assert all(
        x in printed for x in ("dimension 'spare'", "'time' is unlimited", "'zero' has null bytes")
    )
    assert "'x'" not in printed
    generate("types: int(*) ragged; variables: ragged r;")
    printed = run("copy in.nc made.nc", 1)
    assert all(x in printed for x in ("'ragged'", "r: left out"))


def test_attributes_from_zarr_get_the_type_of_the_elements_that_they_describe():
    generate("variables: short v; v:valid_range = 0s, 9s; v:flag_values = 1s; v:actual_range = 1.;")
    run("copy in.nc a.zarr")
    run("copy a.zarr made.nc")
    assert dump("made.nc") == dump("in.nc")


@pytest.mark.parametrize("given", ["de\u0301bit", "\u212b", "\u1112\u1161\u11ab", "q\u0307\u0323"])
def test_names_are_normalized(file, given):
    name = unicodedata.normalize("NFC", given)
    notes = {"attributes": {given: 1}, "attribute_dtypes": {name: "int8"}}
    file.add(f"{given}/{given}", [1, 2], given, unlimited=name, **notes)
    file.add(f"{name}/v", [3, 4], name)
    assert not file.save()
    with netCDF4.Dataset("made.nc") as made:
        assert list(made.groups) == list(made[name].dimensions) == [name]
        assert made[name][name][:].tolist() == [1, 2]
        assert made[name][name].getncattr(name).dtype == "i1"
    file.add(f"{name}/{name}", [1, 2], name)
    assert "already has" in file.save()


def add_like(file, declaration, values, **fields):
    generate(f"dimensions: x = {len(values)}; variables: {declaration};")
    dataset, _, entry = stored(file, "v")
    file.add("v", values, "x", like=entry, **fields)
    call("entry_free", entry)
    call("dataset_close", dataset)


@pytest.mark.parametrize(
    "mask", ["_FillValue = -9.", "missing_value = -9.", "missing_value = -9., -8."]
)
def test_nan_becomes_the_mask_of_an_undecoded_variable(file, mask):
    add_like(file, f"double v(x); v:{mask}", [1, np.nan, -9])
    assert not file.save()
    with netCDF4.Dataset("made.nc") as made:
        assert made["v"][:].tolist() == [1, None, None]


@pytest.mark.parametrize(
    ("mask", "fields"),
    [
        (f"_FillValue = {2**62}ll", {"fill_value": np.int64(2**62 + 1).tobytes()}),
        ("missing_value = -9ll", {"fill_value": np.int64(-8).tobytes()}),
        ("missing_value = -9ll", {"attributes": {"missing_value": -8}}),
        (
            "a = 1",
            {"fill_value": np.int64(2**62).tobytes(), "attributes": {"_FillValue": 2**62 + 1}},
        ),
    ],
)
def test_conflicting_masks_are_refused(file, mask, fields):
    add_like(file, f"int64 v(x); v:{mask}", [1, 2], **fields)
    assert any(words in file.save() for words in ("with another", "differs from"))


@pytest.mark.parametrize("limit", ["valid_range = 0., 5.", "valid_min = 0.", "valid_max = 5."])
@pytest.mark.parametrize("values", [[0, 5, -9, np.nan], [-1.0, 3, 6, -9]])
def test_values_outside_an_inherited_range_cause_a_warning(file, capfd, limit, values):
    add_like(file, f"double v(x); v:_FillValue = -9.; v:{limit}", values)
    assert not file.save()
    printed = capfd.readouterr().err
    assert f"mask {1 + ('range' in limit)} values of 'v'" in printed if values[0] else not printed


@pytest.mark.parametrize("value", [1e300, np.inf])
def test_a_finite_value_does_not_become_infinite(file, value):
    file.add("v", [1, value], "x", dtype=F32)
    assert ("do not fit float32" in file.save()) == np.isfinite(value)


def test_coordinates_are_copied_from_enclosing_groups(file):
    generate("""dimensions: x = 2; variables: int x(x); int h; data: x = 4, 5; h = 2;
        group: g { variables: int v(x); v:coordinates = "../h"; }""")
    dataset, _, entry = stored(file, "g/v")
    call("netcdf_copy", file.handle, dataset, "g/v")
    call("netcdf_copy_coordinates", file.handle, dataset)
    call("entry_free", entry)
    call("dataset_close", dataset)
    assert not file.save()
    assert dump("made.nc") == dump("in.nc")


def test_a_mask_that_is_rounded_causes_a_warning(capfd):
    generate("dimensions: x = 1; variables: float v(x); v:missing_value = 1e20; data: v = 1e20;")
    assert np.isnan(da.from_hdf5("in.nc", "v", decode_cf=True).compute()).all()
    assert "rounded mask" in capfd.readouterr().err
