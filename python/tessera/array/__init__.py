# SPDX-License-Identifier: Apache-2.0
"""Chunked lazy arrays, with the interface of `dask.array` and the Python array API standard.

The functions of this module build expressions. The elements are computed when you call `compute` or
`persist`, write an array to a store, or convert it to a NumPy array or a number. Tasks then process
the chunks on the threads of this process, or on a cluster if a `Client` is open. A few functions,
such as `setdiff1d`, compute when you call them, and their documentation says so.

The submodules are `fft`, `image`, `linalg`, `ma`, `ndimage`, `overlap`, `random`, `signal`,
`special` and `stats`. The objects `mgrid` and `ogrid` turn slices into lazy grids of coordinates, as
in NumPy.

Notes
-----
These differences from Dask apply to many functions.

- A NumPy array is copied when it becomes a lazy array. `from_array(x, copy=False)` shares its memory
  instead.
- Hints about Dask's task graph, such as `split_every` and `name`, are mostly ignored.
- Dense arrays have at most 16 axes. Other chunks, such as sparse arrays and Python objects, are
  processed by Python tasks, whose memory is not planned.

Examples
--------
>>> import tessera.array as da
>>> x = da.arange(1_000_000, chunks=100_000).reshape(1000, 1000)
>>> anomaly = x - x.mean(axis=0)
>>> anomaly[:3, 0].compute()
array([-499500., -498500., -497500.])
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy import e as e
from numpy import euler_gamma as euler_gamma
from numpy import inf as inf
from numpy import nan as nan
from numpy import newaxis as newaxis
from numpy import pi as pi

from tessera._graph.compute import *
from tessera._util import hooks as _hooks
from tessera.array import core as core
from tessera.array import fft as fft
from tessera.array import lib as lib
from tessera.array import linalg as linalg
from tessera.array import ndimage as ndimage
from tessera.array import overlap as overlap
from tessera.array import random as random
from tessera.array._aliases import *
from tessera.array._base import dtypes as _dtypes
from tessera.array._base import missing as _missing
from tessera.array._base.chunk_types import register_chunk_type as register_chunk_type
from tessera.array._classes.array import *
from tessera.array._classes.dispatch import adapt as _adapt
from tessera.array._classes.protocol import API_VERSION as __array_api_version__
from tessera.array._ops.apply.blockwise import *
from tessera.array._ops.apply.gufunc import *
from tessera.array._ops.apply.map_blocks import *
from tessera.array._ops.creation.basic import *
from tessera.array._ops.derived import FUNCTIONS as _DERIVED
from tessera.array._ops.elementwise import table as _table
from tessera.array._ops.elementwise.arithmetic import *
from tessera.array._ops.elementwise.composed import *
from tessera.array._ops.elementwise.logic import *
from tessera.array._ops.elementwise.math import *
from tessera.array._ops.elementwise.table import *
from tessera.array._ops.exported import *
from tessera.array._ops.indexing.select import *
from tessera.array._ops.indexing.take import *
from tessera.array._ops.inspection import *
from tessera.array._ops.io.dlpack import *
from tessera.array._ops.io.hdf5_write import *
from tessera.array._ops.io.open import *
from tessera.array._ops.io.store import from_delayed as from_delayed
from tessera.array._ops.io.store import store as store
from tessera.array._ops.io.zarr import *
from tessera.array._ops.linalg.einsum import *
from tessera.array._ops.linalg.products import *
from tessera.array._ops.manipulation.join import *
from tessera.array._ops.manipulation.pad import *
from tessera.array._ops.manipulation.rechunk import *
from tessera.array._ops.manipulation.routines import *
from tessera.array._ops.manipulation.shape import *
from tessera.array._ops.reduction import table as _reduce
from tessera.array._ops.reduction.custom import *
from tessera.array._ops.reduction.extremes import *
from tessera.array._ops.reduction.nan_skipping import *
from tessera.array._ops.reduction.sums import *
from tessera.array._ops.scan.scans import *
from tessera.array._ops.signal.filters import *
from tessera.array._ops.signal.windows import *
from tessera.array._ops.sort.sets import *
from tessera.array._ops.sort.sorting import *
from tessera.array._ops.statistics.descriptive import *
from tessera.array._ops.statistics.histogram import *
from tessera.array._ops.statistics.quantile import *
from tessera.array._ops.statistics.series import *
from tessera.array.overlap import *

bool = np.dtype(np.bool_)
int8 = np.dtype(np.int8)
int16 = np.dtype(np.int16)
int32 = np.dtype(np.int32)
int64 = np.dtype(np.int64)
uint8 = np.dtype(np.uint8)
uint16 = np.dtype(np.uint16)
uint32 = np.dtype(np.uint32)
uint64 = np.dtype(np.uint64)
float16 = np.dtype(np.float16)
float32 = np.dtype(np.float32)
float64 = np.dtype(np.float64)
complex64 = np.dtype(np.complex64)
complex128 = np.dtype(np.complex128)

# A new row of the C library's tables works at once, although it lacks types and documentation.
for _name, _function in (_table.FUNCTIONS | _reduce.FUNCTIONS_OF_TABLE | _DERIVED).items():
    globals().setdefault(_name, _function)
for _namespace in (globals(), vars(fft), vars(linalg), vars(overlap)):
    _adapt(_namespace)
_table.add_folds(globals())
lib.stride_tricks.sliding_window_view = sliding_window_view
_hooks.watch_libraries()

if TYPE_CHECKING:  # without __getattr__, type checkers report misspelt names
    from tessera.array import image as image
    from tessera.array import ma as ma
    from tessera.array import signal as signal
    from tessera.array import special as special
    from tessera.array import stats as stats

    bfloat16: np.dtype[Any]
else:

    def __getattr__(name):
        if name in ("image", "ma", "signal", "special", "stats"):  # which few programs need
            return importlib.import_module(f"{__name__}.{name}")
        if name == "bfloat16":
            return _dtypes.dtype_of(name)
        raise _missing.attribute_error("tessera.array", name, globals())
