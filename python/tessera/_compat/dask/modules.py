# SPDX-License-Identifier: Apache-2.0
"""Serving the module names of Dask from Tessera. Only `python -m tessera` and `%load_ext` ask for it.

A served module is a new module with copies of the attributes of ours, because libraries such as
array-api-compat list them. Where Dask's meaning differs from ours, a later source overrides it.
"""

from __future__ import annotations

import importlib
import os
import sys
from functools import partial
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from tessera._compat import patches, releases
from tessera._util import imports, mode

DASK_VERSION = "2026.11.0"  # whose interface is followed
VERSIONS = {"dask": DASK_VERSION, "distributed": DASK_VERSION, "dask_jobqueue": "0.9.0"}
PACKAGES = tuple(VERSIONS)
SHIMS = os.path.join(os.path.dirname(__file__), "shims")

ARRAY = ("array", "_compat.dask.array")
CLIENT = ("distributed", "_compat.dask.distributed")
BASE = ("base", "_compat.dask.graphs")
ARRAY_PARTS = (
    "fft",
    "image",
    "lib",
    "lib.stride_tricks",
    "linalg",
    "ma",
    "overlap",
    "random",
    "stats",
)
ARRAY_FILES = (
    "blockwise chunk core creation einsumfuncs gufunc percentile rechunk reductions reshape"
)
ARRAY_FILES += " routines slicing ufunc utils wrap"
JOBQUEUE_PARTS = ",.core,.htcondor,.local,.lsf,.moab,.oar,.pbs,.sge,.slurm"

# The modules of Tessera whose names each served module has.
SOURCES: dict[str, tuple[str, ...]] = {
    "dask": (*BASE, "delayed"),
    "dask.array": ARRAY,
    **{f"dask.array.{name}": (f"array.{name}",) for name in ARRAY_PARTS},
    **{f"dask.array.{name}": ("array.core", *ARRAY) for name in ARRAY_FILES.split()},
    **{f"dask.{name}": BASE for name in ("base", "core", "highlevelgraph", "tokenize", "typing")},
    **{f"dask.{name}": BASE for name in ("local", "multiprocessing", "system", "threaded")},
    "dask.bag": (),  # libraries import it even where they do not use it
    "dask.config": ("config", "_compat.dask.config"),
    "dask.delayed": ("delayed", *BASE),
    "dask.diagnostics": ("diagnostics",),
    "dask.diagnostics.progress": ("diagnostics",),
    "dask.distributed": CLIENT,
    "dask.utils": ("utils",),
    **{f"dask_jobqueue{name}": ("jobqueue",) for name in JOBQUEUE_PARTS.split(",")},
    "distributed": CLIENT,
    **{f"distributed.{name}": CLIENT for name in imports.DISTRIBUTED_PARTS},
}


def _missing(name: str) -> str:
    return (
        f"{name} is not available under python -m tessera, which serves Dask's arrays, delayed and "
        "futures, but not its data frames, bags or internals"
    )


class _Module(ModuleType):
    def __getattr__(self, name: str) -> Any:
        """Look for a submodule, or a name that one of the sources loads on demand."""
        if f"{self.__name__}.{name}" in SOURCES:
            return importlib.import_module(f"{self.__name__}.{name}")
        for source in () if name.startswith("_") else SOURCES[self.__name__]:
            if hasattr(module := sys.modules[f"tessera.{source}"], name):
                return getattr(module, name)
        raise AttributeError(_missing(f"{self.__name__}.{name}"))

    def __reduce__(self) -> tuple[Any, ...]:
        """A function that uses the module is pickled with a reference to it."""
        return importlib.import_module, (self.__name__,)

    def __setattr__(self, name: str, value: Any) -> None:
        # As in Dask, importing dask.delayed or dask.array.rechunk does not hide the function.
        if not (isinstance(value, _Module) and callable(vars(self).get(name))):
            super().__setattr__(name, value)


class _Finder:
    """Finds and loads the served modules, and hides those of an installed Dask."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        if name in SOURCES:
            return ModuleSpec(name, self, is_package=True)  # type: ignore[arg-type]
        is_import = sys._getframe(2).f_code.co_name == "_find_and_load_unlocked"
        if is_import and name.partition(".")[0] in PACKAGES:  # find_spec() has to return None
            raise ModuleNotFoundError(_missing(name), name=name)
        return None

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return _Module(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        for source in SOURCES[module.__name__]:
            found = importlib.import_module(f"tessera.{source}")
            names = getattr(found, "__all__", ()) or [
                name
                for name, value in vars(found).items()
                if not name.startswith("_") and not isinstance(value, ModuleType)
            ]
            vars(module).update({name: getattr(found, name) for name in names})
            module.__doc__ = module.__doc__ or found.__doc__
        if module.__name__ in PACKAGES:
            vars(module)["__version__"] = VERSIONS[module.__name__]
        if module.__name__ == "dask.array":
            for name in ("fft", "lib", "linalg", "ma", "overlap", "random"):
                importlib.import_module(f"dask.array.{name}")

    def find_distributions(self, context: Any = None) -> list[Any]:
        """Libraries look up Dask's version in its metadata."""
        if (name := str(getattr(context, "name", None)).replace("-", "_")) not in PACKAGES:
            return []
        from tessera._compat.dask.metadata import DaskDistribution

        return [DaskDistribution(context.name, VERSIONS[name])]


def install() -> None:
    """Serve the names from now on, in this process and in those that it starts."""
    if mode.is_dask:
        return
    if loaded := [name for name in PACKAGES if name in sys.modules]:
        raise RuntimeError(
            f"{loaded[0]} is already imported, so Tessera cannot take its place; restart Python, and "
            "run %load_ext tessera before any import"
        )
    mode.is_dask = True
    sys.meta_path.insert(0, _Finder())
    sys.path.insert(1, SHIMS)  # children of multiprocessing inherit the path, but not the finder
    for name in ("joblib", "xarray"):
        imports.when_imported(name, partial(releases.adapt, name, f"{__package__}.{name}"))
    patches.watch()  # now, because a library may import dask.array while it is half loaded


def replace_shim(name: str) -> None:
    """Make the running import of a shim return the served module."""
    del sys.modules[name]
    install()
    importlib.import_module(name)
