# SPDX-License-Identifier: Apache-2.0
"""The library of lazy arrays in this process: Dask in the parent, and Tessera in its children.

The parent never imports Tessera's arrays, which would patch xarray and flox.
"""

import importlib
import os
import sys
import warnings

from random_programs import wrappers

ENGINE_VARIABLE = "RANDOM_PROGRAMS_ENGINE"
ENGINE = os.environ.get(ENGINE_VARIABLE)
IS_TESSERA = ENGINE is not None

if IS_TESSERA:
    wrappers.watch()
xr = importlib.import_module("xarray")
package = "tessera" if ENGINE == "direct" else "dask"
da = importlib.import_module(f"{package}.array")
config = importlib.import_module(f"{package}.config")
importlib.import_module(f"{package}.array.stats")
assert ("tessera" in sys.modules) == IS_TESSERA, "start the generator with plain Python"

if ENGINE == "direct":
    xr.set_options(chunk_manager="tessera")
warnings.showwarning = lambda *_: None  # some functions of xarray override any filter
warnings.simplefilter("ignore")
warnings.filterwarnings("error", "A fast path of Tessera has failed")


def is_lazy(a):
    if isinstance(a, xr.Dataset):
        return any(map(is_lazy, a.data_vars.values()))
    return isinstance(a.data if isinstance(a, xr.DataArray) else a, da.Array)
