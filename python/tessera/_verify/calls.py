# SPDX-License-Identifier: Apache-2.0
"""The public calls of Dask and xarray that return results or write files, and their wrappers.

The same names are wrapped in both runs. What Dask, xarray and Tessera compute for their own
purposes is not observed, because it differs between the runs.
"""

import contextlib
import enum
import functools
import importlib
import inspect
import itertools
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from types import FrameType
from typing import Any, NamedTuple

from tessera._util.imports import when_imported
from tessera._util.libraries import is_library_file

Function = Callable[..., Any]

ENGINES = ("dask", "distributed", "tessera")
REPLACED = (*ENGINES, "flox", "xarray")  # Tessera replaces parts of these
TRANSPARENT = ("tessera._verify", "xarray.plot")
# These methods of data frames and bags hand the results of their computes to the program.
ITERATORS = ("__iter__", "iterrows", "itertuples")


class Kind(enum.Enum):
    """What a call does."""

    COMPUTE = enum.auto()
    LOAD = enum.auto()  # computes if its xarray object has chunks
    COMPLETE = enum.auto()  # returns futures in the order in which they end
    PERSIST = enum.auto()
    STORE = enum.auto()
    WRITE = enum.auto()


class Site(NamedTuple):
    """A line of the user's program."""

    module: str
    path: str
    line: int


class Call(NamedTuple):
    """A call that the user's program has made."""

    kind: Kind
    name: str
    site: Site
    function: Function
    args: tuple[Any, ...]
    keywords: dict[str, Any]


CONVERSIONS = "__array__ __bool__ __int__ __float__ __complex__"
LOADS = f"compute load values to_numpy as_numpy item {CONVERSIONS}"
TO_PANDAS = "to_pandas to_series to_dataframe to_masked_array to_dict"
ARRAY_CLASS = [
    ("Array", Kind.COMPUTE, f"compute __index__ {CONVERSIONS}"),
    ("Array", Kind.PERSIST, "persist"),
    ("Array", Kind.STORE, "store"),
    ("Array", Kind.WRITE, "to_zarr to_hdf5"),
]
FUNCTIONS = [("", Kind.COMPUTE, "compute"), ("", Kind.PERSIST, "persist")]
ARRAY_FUNCTIONS = [
    *FUNCTIONS,
    ("", Kind.STORE, "store"),
    ("", Kind.WRITE, "to_zarr to_hdf5 to_npy_stack"),
]
CLIENT_CLASSES = [
    ("Client", Kind.COMPUTE, "compute gather get"),
    ("Client", Kind.PERSIST, "persist"),
    ("Future", Kind.COMPUTE, "result"),
    ("as_completed", Kind.COMPLETE, "__next__ next_batch"),
]

# For each module, the class (or "" for the module itself), the kind and the names of the calls.
# Names that a class lacks are skipped.
WATCHED: dict[str, list[tuple[str, Kind, str]]] = {
    "dask": [
        *FUNCTIONS,
        ("dask.delayed:Delayed", Kind.COMPUTE, "compute"),
        ("dask.delayed:Delayed", Kind.PERSIST, "persist"),
    ],
    "dask.base": FUNCTIONS,
    "dask.array": ARRAY_CLASS + ARRAY_FUNCTIONS,
    "dask.array.core": ARRAY_FUNCTIONS,
    "dask.bag.core": [
        ("Bag", Kind.COMPUTE, "compute take"),
        ("Bag", Kind.WRITE, "to_textfiles to_avro"),
        ("Item", Kind.COMPUTE, "compute"),
    ],
    "dask.dataframe": [("", Kind.COMPUTE, "compute")],
    "dask.dataframe.dask_expr._collection": [
        ("FrameBase", Kind.COMPUTE, "compute head tail __len__"),
        ("FrameBase", Kind.WRITE, "to_csv to_parquet to_json to_hdf to_orc to_sql"),
    ],
    "dask.distributed": CLIENT_CLASSES,
    "distributed": CLIENT_CLASSES,
    "tessera.array": ARRAY_CLASS,  # xarray can make arrays without importing dask.array
    "tessera._distributed.client.futures": [
        (x, Kind.COMPUTE, "result") for x in ("Future", "Computed")
    ],
    "xarray": [
        ("", Kind.WRITE, "save_mfdataset"),
        *((name, Kind.WRITE, "to_netcdf to_zarr") for name in ("DataArray", "Dataset", "DataTree")),
        *((name, Kind.LOAD, f"{LOADS} {TO_PANDAS}") for name in ("DataArray", "Variable")),
        *(
            (name, Kind.LOAD, f"compute load as_numpy {TO_PANDAS}")
            for name in ("Dataset", "DataTree")
        ),
    ],
    "rioxarray": [
        ("rioxarray.raster_array:RasterArray", Kind.WRITE, "to_raster"),
        ("rioxarray.raster_dataset:RasterDataset", Kind.WRITE, "to_raster"),
    ],
}


class _Thread(threading.local):
    is_in_call = False


_thread = _Thread()
_observers: list[Callable[[Call], Any]] = []  # empty in a process that has unpickled a wrapper
_wrappers: dict[Function, Function] = {}
_running: list[None] = []  # an item for each observed call that has not returned, in any thread


def _module_of(frame: FrameType) -> str:
    """Return the name of a frame's module. The code that starts the program is not `__main__`."""
    spec = frame.f_globals.get("__spec__")
    is_launcher = getattr(spec, "name", "") == "tessera.__main__"
    return "tessera._verify" if is_launcher else str(frame.f_globals.get("__name__"))


def user_site() -> Site | None:
    """Return the line of the program that is running, unless it is inside an observed call.

    There is also none in a task, and while the line runs code that differs between the two runs.
    """
    if _thread.is_in_call:
        return None
    is_main_thread = threading.current_thread() is threading.main_thread()
    site: Site | None = None
    frame: FrameType | None = sys._getframe()
    while frame is not None and not (site and is_main_thread):
        module, path = _module_of(frame), frame.f_code.co_filename
        is_iterator = module.startswith("dask.") and frame.f_code.co_name in ITERATORS
        if not (module.startswith(TRANSPARENT) or is_iterator):
            if module.partition(".")[0] in (ENGINES if site else REPLACED):
                return None
            is_generated = path.startswith("<") and module != "__main__"
            if not site and (module == "__main__" or not (is_library_file(path) or is_generated)):
                site = Site(module, path, frame.f_lineno)
        frame = frame.f_back
    return site


def callers() -> Iterator[tuple[str, FrameType]]:
    """Yield the frames of this thread from the innermost, each with the name of its package.

    The package of the user's own code is "". The frames that observe the program are left out.
    """
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        module, path = _module_of(frame), frame.f_code.co_filename
        if module == "__main__" or not (is_library_file(path) or path.startswith("<")):
            yield "", frame
        elif not module.startswith("tessera._verify"):
            yield module.partition(".")[0], frame
        frame = frame.f_back


def is_called_by_program(ignored: Iterable[str] = ()) -> bool:
    """Whether the user's code, in a task or not, has called this without Dask or Tessera between.

    It is not if one of the `ignored` packages lies between.
    """
    others = (*REPLACED, *ignored)
    return next((name for name, _ in callers() if not name or name in others), None) == ""


def is_trial() -> bool:
    """Whether Dask or Tessera is calling the user's function in order to build an array.

    They do so to find the type of its result, and not equally often.
    """
    if _thread.is_in_call or threading.current_thread() is not threading.main_thread():
        return False
    groups = itertools.groupby((x for x, _ in callers() if not x or x in ENGINES), bool)
    return sum(not is_engine for is_engine, _ in groups) > 1


def is_any_running() -> bool:
    """Whether any thread is inside an observed call."""
    return bool(_running)


@contextlib.contextmanager
def unobserved() -> Any:
    """Let the calls of this thread pass."""
    before, _thread.is_in_call = _thread.is_in_call, True
    _running.append(None)
    try:
        yield
    finally:
        _running.pop()
        _thread.is_in_call = before


def _has_chunks(value: Any) -> bool:
    if hasattr(type(value), "subtree"):
        return any(_has_chunks(node.to_dataset()) for node in value.subtree)
    variables = value.variables.values() if hasattr(type(value), "variables") else [value]
    return any(variable.chunks is not None for variable in variables)


def _dispatch(kind: Kind, name: str, usual: Function, args: Any, keywords: Any) -> Any:
    site = user_site() if _observers else None
    if site is None:
        return usual(*args, **keywords)
    with unobserved():
        if kind is not Kind.LOAD or _has_chunks(args[0]):
            return _observers[0](Call(kind, name, site, usual, args, keywords))
    return usual(*args, **keywords)


def _wrapper_of(usual: Function, kind: Kind, name: str) -> Function:
    """Return the one wrapper of a function, which several modules may export."""
    if usual not in _wrappers:

        @functools.wraps(usual)
        def observed(*args: Any, **keywords: Any) -> Any:
            return _dispatch(kind, name, usual, args, keywords)

        _wrappers[usual] = _wrappers[observed] = observed
    return _wrappers[usual]


def _wrap(owner: Any, name: str, kind: Kind) -> None:
    is_class = isinstance(owner, type)
    usual = inspect.getattr_static(owner, name, None) if is_class else vars(owner).get(name)
    if isinstance(usual, property) and usual.fget is not None:
        setattr(owner, name, usual.getter(_wrapper_of(usual.fget, kind, name)))
    elif callable(usual):
        setattr(owner, name, _wrapper_of(usual, kind, name))
    for subclass in owner.__subclasses__() if is_class else ():
        _wrap(subclass, name, kind)


def _wrap_module(module: str) -> None:
    for path, kind, names in WATCHED[module]:
        other, _, class_name = path.rpartition(":")
        owner: Any = importlib.import_module(other) if other else sys.modules[module]
        if class_name:
            owner = getattr(owner, class_name, None)
        for name in names.split() if owner is not None else ():
            _wrap(owner, name, kind)


def observe(observer: Callable[[Call], Any]) -> None:
    """From now on, let `observer` make the program's calls and return their results."""
    _observers.append(observer)
    for module in WATCHED:
        when_imported(module, functools.partial(_wrap_module, module))


def stop() -> None:
    """Observe no further call."""
    _observers.clear()
