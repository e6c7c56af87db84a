# SPDX-License-Identifier: Apache-2.0
"""Runs one program in this process, and observes its result.

A program is a list of lines: a call of `setup`, the source, and steps `a = ...`. A step may also use
`first`, the source, and `previous`, the input of the step before it.
"""

import contextlib
import copy
import functools
import linecache
import operator
import pickle
import traceback
from typing import Any, NamedTuple
from unittest import mock

import flox
import flox.xarray
import numpy as np
import scipy.ndimage
import xarray as xr

from random_programs import files, helpers, inputs, references, sources
from random_programs.libraries import ENGINE, IS_TESSERA, config, da, is_lazy
from random_programs.mended import mended_flox

NAMES = {name: value for name, value in vars(helpers).items() if not name.startswith("_")} | {
    "along": inputs.along,
    "copy": copy,
    "flox": flox,
    "operator": operator,
    "overwritten": files.overwritten,
    "pickle": pickle,
    "raster": files.raster,
    "references": references,
    "scipy": scipy,
    "unchanged": files.unchanged,
    "written": files.written,
}
RAISES = "raises", ""
MEMORY_LIMITS = [2**power for power in range(15, 27)]
TIGHT_THREADS = 3


class Outcome(NamedTuple):
    """What a program gave. `facets` maps (facet, name of a variable) to what is compared."""

    facets: dict
    result: Any = None
    error: str = ""
    place: str = ""  # the innermost line of Tessera in the traceback
    chunks: tuple | None = None  # of a lazy array without labels
    labelled_chunks: tuple | None = None  # of a lazy DataArray


def _scrambled(a):
    data, hidden = np.array(a.data), np.ma.getmaskarray(a)
    others = np.where(data == np.ones_like(data), np.zeros_like(data), np.ones_like(data))
    return np.ma.masked_array(np.where(hidden, others, data), hidden)


class Run(contextlib.ExitStack):
    """The variables, settings and open files of one program.

    `way` is "numpy" or "lazy". It may also be "precise", which is NumPy with sources of float64, or
    "scrambled", which is NumPy with other elements under the masks.
    """

    def __init__(self, way):
        super().__init__()
        self.way, self.is_lazy = way, way == "lazy"
        self.scope = NAMES | {
            "setup": self.setup,
            "source": functools.partial(sources.source, self),
            "xp": da if self.is_lazy else references.NUMPY,
        }

    def setup(
        self,
        flox=True,
        bottleneck=False,
        keep_attrs="default",
        chunk_size=None,
        translate=True,
        engine=None,  # which has chosen this process
        mended=False,
        numbagg=True,  # if it is installed
    ):
        if mended:
            self.enter_context(mended_flox())
        options = {"use_flox": flox, "use_bottleneck": bottleneck, "keep_attrs": keep_attrs}
        options["use_numbagg"] = numbagg
        self.enter_context(xr.set_options(**options))
        if ENGINE == "workers":  # as on Dask, workers have options of their own
            from dask.distributed import get_client

            get_client().run(xr.set_options, **options)
        settings = {"optimization.translate": translate} if IS_TESSERA else {"scheduler": "sync"}
        if chunk_size:
            settings["array.chunk-size"] = chunk_size
        self.enter_context(config.set(settings))

    def step(self, line):
        name = f"program-{hash(line)}.py"  # translation needs the source of a lambda
        linecache.cache[name] = len(line), None, [line + "\n"], name
        self.callback(linecache.cache.pop, name, None)
        before = self.scope.get("a")
        exec(compile(line, name, "exec"), self.scope)
        if type(self.scope.get("a")).__name__.startswith("Delayed"):  # as `stats` returns
            self.scope["a"] = da.from_array(np.asarray(self.scope["a"].compute()), -1)
        if not self.is_lazy and is_lazy(self.scope.get("a")):
            self.scope["a"] = self.scope["a"].compute()
        if self.way == "scrambled" and np.ma.isMaskedArray(self.scope.get("a")):
            self.scope["a"] = _scrambled(self.scope["a"])
            if before is None:
                self.scope["first"] = self.scope["a"]
        self.scope["previous"] = self.scope.get("a") if before is None else before


def _facets_of_labels(made):
    coords = made.coords.variables
    return {
        ("attrs", "/"): (repr(made.attrs), {name: repr(c.attrs) for name, c in coords.items()}),
        ("labels", ""): {
            name: (c.dims, str(c.dtype), repr(c.values.tolist())) for name, c in coords.items()
        },
    }


def has_broken_mask(a):
    """Some functions of NumPy and Dask give a mask that has another shape than its array."""
    return np.ma.isMaskedArray(a) and np.ma.getmaskarray(a).shape != a.shape


def _fill_of(a):
    """Return what `filled` inserts. The attribute may have a wider dtype than the array."""
    return a[a.mask][:1].filled().reshape(())


def _dtype_name(a):
    """The byte order is not compared, because the engine holds only the native one."""
    is_swapped = isinstance(a.dtype, np.dtype) and not a.dtype.isnative
    return str(a.dtype.newbyteorder("=") if is_swapped else a.dtype)


def observe(a):
    """Compute `a`, and return the outcome."""
    is_array = isinstance(a, da.Array | xr.DataArray | xr.Dataset | xr.Variable)
    made = a.compute() if hasattr(a, "compute") else a
    a = a if is_array else np.asanyarray(made)
    facets = {RAISES: False}
    pairs = (
        {name: (a[name], made[name]) for name in a} if type(a) is xr.Dataset else {"": (a, made)}
    )
    if isinstance(a, xr.DataArray | xr.Dataset):
        facets["variables", ""] = sorted(map(str, pairs)), getattr(a, "name", None)
        facets |= _facets_of_labels(made)
    for name, (declared, computed) in pairs.items():
        if isinstance(computed, xr.DataArray):
            facets["dims", name], facets["attrs", name] = computed.dims, repr(computed.attrs)
            # The order of the dimensions is a facet of its own.
            elements = np.asanyarray(computed.variable.transpose(*sorted(computed.dims)).values)
        else:
            elements = np.asanyarray(computed)
        if has_broken_mask(elements):
            raise ValueError("the mask has another shape than the array")
        if np.ma.is_masked(elements) and elements.ndim > 0:
            facets["fill", name] = _fill_of(elements)
        facets["shape", name], facets["values", name] = elements.shape, elements
        facets["dtype", name], facets["declared", name] = map(_dtype_name, (elements, declared))
    return Outcome(
        facets,
        made,
        chunks=a.chunks if isinstance(a, da.Array) else None,
        labelled_chunks=a.chunks if isinstance(a, xr.DataArray) else None,
    )


def failure(error):
    places = [
        f"{frame.filename.split('/tessera/')[-1]}:{frame.lineno}"
        for frame in traceback.extract_tb(error.__traceback__)
        if "/tessera/" in frame.filename and not frame.filename.endswith("patches.py")
    ]
    text = f"{type(error).__name__}: {str(error)[:200]}"
    return Outcome({RAISES: True}, error=text, place="".join(places[-1:]))


def execute(lines, way, given=None):
    """Run a program. If `given` is not None, it replaces the input of the last step."""
    with Run(way) as run:
        try:
            for line in lines[:-1]:
                run.step(line)
            if given is not None:
                run.scope["a"] = given
            run.step(lines[-1])
            return observe(run.scope["a"])
        except Exception as error:
            return failure(error)


def execute_tightly(lines):
    """Run a program on Tessera, under the lowest of the memory limits that is enough for it."""
    from tessera import _core
    from tessera._runtime import sessions

    for limit in MEMORY_LIMITS:
        session = _core.Session("embedded", TIGHT_THREADS, limit)
        as_default = mock.patch.multiple(sessions, _embedded=[session], _own=[session])
        with contextlib.closing(session), as_default:
            outcome = execute(lines, "lazy")
        if not outcome.error.startswith("MemoryError"):
            break
    return outcome
