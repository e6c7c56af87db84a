# SPDX-License-Identifier: Apache-2.0
"""Dask mode: Tessera takes Dask's module names. `python -m tessera` and `%load_ext` turn it on.

Such a module has copies of the attributes of ours, because libraries such as array-api-compat list
them. Where Dask's meaning differs from ours, a later source overrides it. All other modules and
names come from the installed Dask, if there is one (installed.py).
"""

import contextlib
import copy
import importlib.util
import os
import sys
from functools import partial
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from tessera._compat import patches, releases
from tessera._compat.dask import installed
from tessera._runtime import settings_known
from tessera._util import imports, mode, policy, versions

DASK_VERSION = versions.MINIMUMS["dask"]  # whose interface is followed
VERSIONS = {"dask": DASK_VERSION, "distributed": DASK_VERSION, "dask_jobqueue": "0.9.0"}
PACKAGES = tuple(VERSIONS)

ARRAY = ("array", "_compat.dask.array", "_compat.dask.ufuncs")
CLIENT = ("distributed", "_compat.dask.distributed")
BASE = ("_compat.dask.graphs",)
STAND_INS = ("_compat.dask.stand_ins", "_compat.dask.testing")
ARRAY_PARTS = (
    "fft",
    "image",
    "lib",
    "linalg",
    "ma",
    "overlap",
    "random",
    "stats",
    "lib.stride_tricks",
)
ARRAY_FILES = (
    "blockwise",
    "core",
    "creation",
    "einsumfuncs",
    "gufunc",
    "percentile",
    "rechunk",
    "reductions",
    "reshape",
    "routines",
    "ufunc",
    "wrap",
)
# Tessera implements these functions of its modules, although `dask.array` does not export them.
ARRAY_HELPERS = (
    "conjugate",
    "cumreduction",
    "normalize_chunks",
    "slices_from_chunks",
    "sliding_window_view",
)
# These define classes and functions that only work with Dask's own scheduler and workers.
CLIENT_FILES = (
    "actor",
    "diagnostics.progressbar",
    "event",
    "lock",
    "multi_lock",
    "nanny",
    "queues",
    "scheduler",
    "semaphore",
    "threadpoolexecutor",
    "variable",
    "worker_client",
)
JOBQUEUE_PARTS = ("core", "htcondor", "local", "lsf", "moab", "oar", "pbs", "sge", "slurm")

# The modules of Tessera whose names each module of Dask has.
SOURCES: dict[str, tuple[str, ...]] = {
    "dask": (*BASE, "_compat.dask.package", "delayed"),
    "dask.array": ARRAY,
    **{f"dask.array.{name}": (f"array.{name}",) for name in ARRAY_PARTS},
    **{f"dask.array.{name}": ("array.core", *ARRAY) for name in ARRAY_FILES},
    "dask.array.utils": ("_compat.dask.chunk_checks",),
    **{f"dask.{name}": BASE for name in ("base", "local", "threaded")},
    "dask.multiprocessing": ("_compat.dask.multiprocessing",),
    "dask.config": ("config", "_compat.dask.config"),
    "dask.delayed": ("delayed",),
    "dask.diagnostics.progress": ("_compat.dask.progress",),
    "dask.distributed": CLIENT,
    "distributed": CLIENT,
    **{f"distributed.{name}": CLIENT for name in imports.DISTRIBUTED_PARTS},
    **{f"distributed.{name}": CLIENT for name in CLIENT_FILES},
    "distributed.cfexecutor": ("_distributed.client.executors",),
    "distributed.shuffle": ("_compat.dask.shuffle",),
}

# Dask's launchers run on top of these.
WITH_DISTRIBUTED: dict[str, tuple[str, ...]] = {
    "distributed.core": ("_compat.dask.launchers.rpc",),
    "distributed.deploy": (),
    "distributed.deploy.cluster": ("_compat.dask.launchers.cluster",),
}
WITHOUT_JOBQUEUE = {
    "dask_jobqueue": ("jobqueue",),
    **{f"dask_jobqueue.{name}": ("jobqueue",) for name in JOBQUEUE_PARTS},
}
WITHOUT_DISTRIBUTED = {"distributed.utils": ("_compat.dask.distributed_utils",)}

# These take the place of the installed Dask if there is none.
WITHOUT_DASK: dict[str, tuple[str, ...]] = {
    **{
        f"dask.array.{name}": ("array.core", *ARRAY, *STAND_INS)
        for name in ("chunk", "core", "slicing", "utils")
    },
    **{
        f"dask.{name}": (*BASE, *STAND_INS)
        for name in ("base", "core", "highlevelgraph", "system", "tokenize", "typing")
    },
    "dask": (*BASE, "_compat.dask.package", *STAND_INS, "delayed"),
    "dask.array": (*ARRAY, *STAND_INS),
    "dask.bag": (),  # libraries import it even where they do not use it
    "dask.delayed": ("delayed", *BASE, *STAND_INS),
    "dask.diagnostics": ("diagnostics",),
    "dask.diagnostics.progress": ("diagnostics",),
    "dask.utils": ("utils",),
}

# Our modules that adapt a module when it is imported.
ADAPTERS = {
    "joblib": "joblib",
    "xarray": "xarray",
    "dask.bag.core": "bags",
    "dask.dataframe": "frames",
    "dask.tokenize": "tokens",
    "distributed.comm.registry": "addresses",
    "subprocess": "launchers.commands",
    "dask_jobqueue": "launchers.jobqueue",
    **dict.fromkeys(
        (f"distributed.deploy.{name}" for name in ("ssh", "old_ssh", "subprocess")),
        "launchers.processes",
    ),
}


def _version(package: str) -> str:
    """Libraries choose by it which of Dask's modules they import, so it is the installed one."""
    is_of_dask = package != "dask_jobqueue" and installed.is_installed()
    return (installed.version() if is_of_dask else None) or VERSIONS[package]


def _missing(name: str) -> str:
    if complaint := installed.complaint():
        return f"{name} comes from Dask. {complaint}"
    if name.partition(".")[0] == "dask" and not installed.is_installed():
        return f"{name} is not available: Tessera takes it from Dask, which is not installed"
    if name.startswith("distributed") and not installed.spec_of("distributed"):
        return f"{name} is not available: Tessera takes it from distributed, which is not installed"
    if name.startswith("dask_jobqueue") and "dask_jobqueue" in SOURCES:
        return (
            f"{name} is not available: Tessera takes it from dask-jobqueue, which is not installed"
        )
    if name.startswith("distributed.shuffle"):
        return f"{name} is not available: Tessera has its own scheduler and workers"
    return f"neither Tessera nor the installed Dask has {name}"


def _find_spec(usual: Any, /, name: str, package: str | None = None) -> Any:
    """The finder raises an error that says why a module is missing, but this has to return None."""
    try:
        return usual(name, package)
    except ModuleNotFoundError as error:
        if error.name != importlib.util.resolve_name(name, package):
            raise
        return None


def _serves(module: str, source: ModuleType, name: str) -> bool:
    """Whether an attribute of our module `source` has the meaning of that name in Dask's `module`.

    The modules of `dask.array` have helpers that only share a name with one of our functions. For
    example, `reductions.divide` works on chunks, and `core.concat` chains iterators.
    """
    part, value = module.removeprefix("dask.array."), getattr(source, name)
    if name in ARRAY_HELPERS or part not in (*ARRAY_PARTS, *ARRAY_FILES):
        return True
    if part in ARRAY_PARTS:
        is_defined_there = getattr(value, "__module__", None) == source.__name__
        if is_defined_there or name in getattr(source, "__all__", ()):
            return True
        if value is not vars(sys.modules["tessera.array"]).get(name):  # a helper of ours
            return not installed.binds(module, name)
    return not installed.binds(module, name) or installed.is_exported(module, name)


class _Module(ModuleType):
    def __getattr__(self, name: str) -> Any:
        """Look for a submodule, a name that a source loads on demand, or one of Dask's own."""
        full = f"{self.__name__}.{name}"
        if name == "__all__" and self.__name__ in ("distributed", "dask.distributed"):
            names = sorted({*vars(self), *installed.names_of("distributed")})
            return [one for one in names if not one.startswith("_") and hasattr(self, one)]
        if full in SOURCES:
            return importlib.import_module(full)
        for source in () if name.startswith("_") else SOURCES[self.__name__]:
            module = sys.modules[f"tessera.{source}"]
            if hasattr(module, name) and _serves(self.__name__, module, name):
                return getattr(module, name)
        if not name.startswith("__"):
            if self.__name__ == "dask.distributed":
                return getattr(importlib.import_module("distributed"), name)
            if place := installed.source_of(self.__name__, name):
                return getattr(importlib.import_module(place[0]), place[1])
            if installed.spec_of(full):
                with contextlib.suppress(ImportError):  # `import` then says what it lacks
                    return importlib.import_module(full)
            elif installed.has(self.__name__, name):
                return getattr(installed.original(self.__name__), name)
        raise AttributeError(_missing(full))

    def __reduce__(self) -> tuple[Any, ...]:
        """A function that uses the module is pickled with a reference to it."""
        return importlib.import_module, (self.__name__,)

    def __setattr__(self, name: str, value: Any) -> None:
        # As in Dask, importing dask.delayed or dask.array.rechunk does not hide the function.
        if not (isinstance(value, ModuleType) and callable(vars(self).get(name))):
            super().__setattr__(name, value)


class _Finder:
    """Finds and loads the modules that have Dask's names."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        if name in SOURCES:
            return ModuleSpec(name, self, is_package=True)  # type: ignore[arg-type]
        if (spec := installed.spec_of(name)) is not None:
            spec = copy.copy(spec)
            if name.startswith("dask.array."):
                spec.loader = installed.ArrayModuleLoader(name, str(spec.origin))
            return spec
        if name.partition(".")[0] in PACKAGES:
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
            served = (name for name in names if _serves(module.__name__, found, name))
            vars(module).update({name: getattr(found, name) for name in served})
            module.__doc__ = module.__doc__ or found.__doc__
        if (spec := installed.spec_of(module.__name__)) is not None:
            module.__path__ = list(spec.submodule_search_locations or ())
        if module.__name__ in PACKAGES:
            vars(module)["__version__"] = _version(module.__name__)
        if module.__name__ == "dask.array":
            for name in ("fft", "lib", "linalg", "ma", "overlap", "random"):
                importlib.import_module(f"dask.array.{name}")

    def find_distributions(self, context: Any = None) -> list[Any]:
        """Libraries look up Dask's version in its metadata."""
        name = str(getattr(context, "name", None)).replace("-", "_")
        if name not in PACKAGES or name not in SOURCES:
            return []
        from tessera._compat.dask.metadata import DaskDistribution

        return [DaskDistribution(context.name, _version(name))]


def is_installed() -> bool:
    """Whether Dask mode is on."""
    return mode.is_dask


def install() -> None:
    """Serve the names from now on, in this process and in those that it starts."""
    if is_installed():
        return
    if loaded := [name for name in PACKAGES if name in sys.modules]:
        raise RuntimeError(
            f"{loaded[0]} is already imported, so Tessera cannot take its place; restart Python, and "
            "run %load_ext tessera before any import"
        )
    mode.is_dask = True
    # After each call, the threads of NumPy's OpenBLAS spin for tens of milliseconds on processors
    # that tasks need. This shortens that to 2**20 cycles, unless NumPy is already loaded.
    os.environ.setdefault("OPENBLAS_THREAD_TIMEOUT", "20")
    vars(policy).update(policy.IN_DASK_MODE)
    settings_known.CLUSTERS.update(settings_known.CLUSTERS_OF_DASK)
    SOURCES.update({} if installed.is_installed() else WITHOUT_DASK)
    has_distributed = installed.is_installed() and installed.spec_of("distributed")
    has_jobqueue = has_distributed and installed.spec_of("dask_jobqueue")
    SOURCES.update(WITH_DISTRIBUTED if has_distributed else WITHOUT_DISTRIBUTED)
    SOURCES.update({} if has_jobqueue else WITHOUT_JOBQUEUE)
    sys.meta_path.insert(0, _Finder())
    patches.wraps("importlib.util:find_spec", everywhere=True)(_find_spec)
    sys.path.insert(1, installed.SHIMS)  # child processes inherit the path, but not the finder
    for name, ours in ADAPTERS.items():
        if name not in SOURCES:
            imports.when_imported(name, partial(releases.adapt, name, f"{__package__}.{ours}"))
    patches.watch()  # now, because a library may import dask.array while it is half loaded


def replace_shim(name: str) -> None:
    """Make the running import of a shim return the served module."""
    if name == "__main__":  # python -m dask
        import runpy

        install()
        runpy.run_module("dask", run_name=name, alter_sys=True)
        return
    del sys.modules[name]
    install()
    importlib.import_module(name)
