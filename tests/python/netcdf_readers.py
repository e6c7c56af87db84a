# SPDX-License-Identifier: Apache-2.0
"""Compares two NetCDF files as ncdump, CDO, netCDF4-python and h5netcdf see them."""

import subprocess

import xarray as xr
from daemons import PATIENCE

STORAGE = ("dtype", "zlib", "complevel", "shuffle", "fletcher32", "contiguous", "chunksizes")


def _printed(*words):
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, check=True)
    return done.stdout.splitlines()


def assert_same_file(made, wanted, storage=STORAGE):
    """The order of attributes and variables may differ."""
    got, want = (sorted(_printed("ncdump", "-n", "file", path)) for path in (made, wanted))
    assert got == want, set(got) ^ set(want)
    got, want = (_printed("cdo", "-s", "--sortname", "infon", path) for path in (made, wanted))
    assert got == want, set(got) ^ set(want)
    for engine in "netcdf4", "h5netcdf":
        how = {"engine": engine, "decode_cf": False}
        with xr.open_datatree(made, **how) as got, xr.open_datatree(wanted, **how) as want:
            xr.testing.assert_identical(got, want)
            for name, variable in want.variables.items():
                for key in storage:
                    assert got[name].encoding.get(key) == variable.encoding.get(key), (name, key)
