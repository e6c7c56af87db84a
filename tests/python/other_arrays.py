# SPDX-License-Identifier: Apache-2.0
"""A program that uses xarray and flox on arrays of NumPy and Dask, beside an unsuitable Tessera."""

import subprocess
import sys

PROGRAM = """
import sys, warnings
warnings.simplefilter("always")
{before}
{imports}
import flox, numpy as np
xarray.set_options(use_flox=False)
x = xarray.DataArray(np.arange(6.0), {{"t": [0, 0, 1, 1, 2, 2]}}, "t", "v")
for one in (x, x.chunk(2)):
    assert one.groupby("t").sum().values.tolist() == [1, 5, 9]
    assert one.rolling(t=2).sum().values[1:].tolist() == [1, 3, 5, 7, 9]
    assert one.where(one > 0).isnull().sum() == 1
    assert one.isel(t=[1, 3]).values.tolist() == [1, 3]
    one.to_netcdf(sys.argv[1])
    assert xarray.load_dataarray(sys.argv[1]).identical(x)
assert flox.groupby_reduce(np.ones(3), np.array([0, 1, 0]), func="sum")[0].tolist() == [2, 1]
{after}
"""
IMPORTS = {
    "first": "import tessera.array as da, xarray",
    "last": "import xarray, tessera.array as da",
    "never": "import xarray",
}


def warnings_of(folder, order="last", before="", after=""):
    """Run the program, and return its warnings that mention Tessera."""
    code = PROGRAM.format(before=before, imports=IMPORTS[order], after=after)
    command = [sys.executable, "-c", code, folder / "a.nc"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=240, check=False)
    assert done.returncode == 0, done.stderr
    told = (line.partition("Warning: ")[2] for line in done.stderr.splitlines())
    return [line for line in told if "tessera" in line.lower()]
