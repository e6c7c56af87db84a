# SPDX-License-Identifier: Apache-2.0
"""The programs of faults.py, their steps, and the targets that they write."""

import contextlib
import errno
import itertools
import os
import pathlib
import random
import shutil
import sys
import threading
from typing import Any, NamedTuple

import dask.array as da
import numpy as np
import tessera.array
import xarray as xr
import zarr
from fsspec.implementations.memory import MemoryFile, MemoryFileSystem

ALLOCATING = {"os.mkdir", "open", "pwrite", "pipe_file", "cp_file"}  # which a full disk refuses
EVENTS = {"os.rename", "os.remove", "os.mkdir", "os.rmdir", "os.truncate", "open"}
VALUES = np.arange(1.0, 25).reshape(6, 4)
OLD = xr.Dataset({"v": (("t", "x"), -VALUES), "w": ("t", -VALUES[:, 0])}, {"x": [1, 2, 3, 4]})


class Program(NamedTuple):
    kind: str
    format: Any
    mode: str
    is_deferred: bool
    place: str = "directory"

    @property
    def is_in_place(self) -> bool:
        """Whether old elements may be overwritten, or a new store may exist before its elements."""
        return self.mode != "w" and not self.has_draft

    @property
    def has_draft(self) -> bool:
        """Whether it changes an existing file in a draft, with no definition that is published."""
        is_drafted = self.kind in ("netcdf", "netcdf tree") and self.mode in ("a", "add")
        return is_drafted and not self.is_deferred


def _programs() -> list[Program]:
    both, product = (False, True), itertools.product
    modes = "w", "w-", "a", "a-", "r+", "add", "append", "region"
    places, engines = ("directory", "objects"), ("netcdf4", "h5netcdf")
    found = [
        *product(["zarr"], (2, 3), modes, both, places),
        *product(["zarr group"], (2, 3), ["w"], both, places),
        *product(["zarr tree"], (2, 3), ("w", "w-", "a"), both, places),
        *product(
            ["netcdf", "netcdf files"], (*engines, "scipy", "classic"), ("w", "a", "add"), both
        ),
        *product(["netcdf"], engines, ["group", "loaded"], [False]),
        *product(["netcdf tree"], engines, ("w", "a"), both),
        *product(["array"], (2, 3), ("w", "append", "region", "store", "store part"), both),
        *product(["array"], (2, 3), ["w"], both, ["objects"]),
        *product(["hdf5", "npy", "stack"], [None], ["w"], [False]),
    ]
    random.Random(0).shuffle(found)
    return [Program(*one) for one in found]


PROGRAMS = _programs()


class Steps:
    """Calls `action` with the kind of each step, before it.

    The changes that `action` makes itself are no steps.
    """

    def __init__(self) -> None:
        self.action, self._lock, self._is_inside = None, threading.RLock(), False

    def take(self, kind: str) -> None:
        with self._lock:
            if self.action is not None and not self._is_inside:
                self._is_inside = True
                try:
                    self.action(kind)
                finally:
                    self._is_inside = False

    def _audit(self, event: str, args: tuple) -> None:
        if self.action is not None and event in EVENTS:
            is_write = event != "open" or args[2] & (os.O_WRONLY | os.O_RDWR)
            if is_write and "/work" in os.path.abspath(str(args[0])).removeprefix(self.room):
                self.take(event)

    def _before(self, owner: Any, name: str) -> None:
        def call(*args: Any, **more: Any) -> Any:
            with self._lock:  # fsspec's file system in memory is not thread-safe
                self.take(name)
                return usual(*args, **more)

        usual = getattr(owner, name)
        setattr(owner, name, call)

    def install(self, room: str) -> None:
        self.room = room
        sys.addaudithook(self._audit)
        self._before(os, "pwrite")
        for name in "pipe_file", "cp_file", "rm_file", "rm":
            self._before(MemoryFileSystem, name)

    @contextlib.contextmanager
    def calling(self, action: Any):
        self.action = action
        try:
            yield
        finally:
            self.action = None


STEPS = Steps()


def _on_chunk(block: np.ndarray, flag: str) -> np.ndarray:
    """A worker is in another process, so there a file says that its last chunk fails."""
    STEPS.take("chunk")
    if VALUES[-1, -1] in block and os.path.exists(flag):
        raise OSError(errno.EIO, "injected")
    return block


def lazy(values: np.ndarray) -> Any:
    meta = np.empty((0, 0))
    return da.from_array(values, (2, 4)).map_blocks(_on_chunk, os.path.abspath("fail"), meta=meta)


def _tree(dataset: xr.Dataset) -> xr.DataTree:
    return xr.DataTree.from_dict({"/": dataset, "g": dataset.rename(w="s")})


class Target:
    """The target of a program, in a directory or below the same path in fsspec's memory."""

    def __init__(self, program: Program, folder: str) -> None:
        self.program, self.folder = program, os.path.abspath(folder)
        self.prefix = "memory://" * (program.place == "objects")
        self.path = f"{self.prefix}{self.folder}/data"

    def copy_to(self, folder: str) -> Target:
        made, objects = Target(self.program, folder), MemoryFileSystem.store
        made.remove()
        with contextlib.suppress(shutil.Error):  # the engine has renamed a temporary file meanwhile
            shutil.copytree(self.folder, made.folder)
        for key, file in list(objects.items()):
            if key.startswith(f"{self.folder}/"):
                path = key.replace(self.folder, made.folder)
                objects[path] = MemoryFile(MemoryFileSystem(), path, file.getvalue())
        return made

    def _keys(self) -> list[str]:
        return [key for key in MemoryFileSystem.store if key.startswith(f"{self.folder}/")]

    def remove(self) -> None:
        shutil.rmtree(self.folder, ignore_errors=True)
        for key in self._keys():
            del MemoryFileSystem.store[key]

    def litter(self) -> list[str]:
        names = [*map(str, pathlib.Path(self.folder).rglob("*")), *self._keys()]
        return [name for name in names if ".tessera-" in name]

    def _save(self, dataset: xr.Dataset, mode: str, **options: Any) -> Any:
        kind, version = self.program[:2]
        data = _tree(dataset) if kind.endswith("tree") else dataset
        options |= {"group": "g"} if kind == "zarr group" else {}
        if kind.startswith("zarr"):
            return data.to_zarr(self.path, mode=mode, zarr_format=version, **options)
        options |= {"format": "NETCDF3_64BIT"} if version == "classic" else {"engine": version}
        if kind.endswith("files"):
            return xr.save_mfdataset([data, data], [self.path, f"{self.path}2"], mode, **options)
        return data.to_netcdf(self.path, mode=mode, **options)

    def prepare(self) -> None:
        """Write the old data."""
        kind, version, mode = self.program[:3]
        os.mkdir(self.folder)
        if kind == "array":
            zarr.create_array(self.path, data=-VALUES, chunks=(2, 4), zarr_format=version)
        elif kind in ("hdf5", "npy", "stack"):
            self._write_array(da.from_array(-VALUES, (2, 4)))
        elif mode != "w-":
            old = OLD.assign(large=("y", np.arange(9000.0))) if mode == "group" else OLD.copy()
            old.v.encoding = {"chunks": (2, 4)} if kind.startswith("zarr") else {}
            self._save(old, "w")

    def _write_array(self, x: Any) -> Any:
        kind, _, mode, is_deferred, _ = self.program
        if kind == "hdf5":
            return x.to_hdf5(self.path, "v")
        if kind != "array":
            return x.to_npy(self.path) if kind == "npy" else da.to_npy_stack(self.path, x)
        part, options = (slice(1 if mode == "store part" else 2, 6),), {"compute": not is_deferred}
        if mode.startswith("store"):
            return da.store(x[part], zarr.open_array(self.path), regions=part, **options)
        if mode == "region":
            return x[part].to_zarr(self.path, region=part, **options)
        options |= {"append_axis": 0} if mode == "append" else {"overwrite": True}
        return x.to_zarr(self.path, **options)

    def call(self, is_lazy: bool = True, values: np.ndarray = VALUES) -> Any:
        """Make the call of the program, and return what remains to be computed."""
        kind, _, mode, is_deferred, _ = self.program
        x = lazy(values) if is_lazy and mode != "loaded" else values
        if not kind.startswith(("zarr", "netcdf")):
            made = self._write_array(x)
            return made if is_deferred else None
        new = OLD.assign(v=(("t", "x"), x), w=("t", values[:, 0]))
        options: dict[str, Any] = {"compute": not (is_deferred and is_lazy)}
        if mode == "add":
            new = new.rename(v="u")[["u"]]
        elif mode == "region":
            options["region"] = {"t": slice(2, 6)}
            new = new.drop_vars("x").isel(options["region"])
        options |= {"append": {"append_dim": "t"}, "group": {"group": "g"}}.get(mode, {})
        made = self._save(new, mode if mode in ("w", "w-", "a-", "r+") else "a", **options)
        return None if options["compute"] else made

    def recover(self) -> None:
        """Begin a write that changes nothing, which completes an interrupted commit."""
        if self.program.kind == "hdf5":
            da.to_hdf5(self.path, {})
        elif self.program.kind.startswith("netcdf"):
            engine = "netcdf4" if self.program.format == "classic" else self.program.format
            xr.Dataset().to_netcdf(self.path, mode="a", engine=engine)
        with contextlib.suppress(Exception):  # the target may be an array, or no store
            group = "g" if self.program.kind == "zarr group" else None
            xr.Dataset().to_zarr(self.path, mode="r+", group=group, consolidated=False)

    def _readers(self) -> dict[str, Any]:
        kind, path = self.program.kind, self.path

        def groups(path: str, **options: Any) -> dict:
            opened = xr.open_groups(path, **options)
            with contextlib.ExitStack() as stack:
                nodes = {key: stack.enter_context(one) for key, one in opened.items()}
                return {
                    (k, name): x.values for k in nodes for name, x in nodes[k].variables.items()
                }

        def dataset(path: str, **options: Any) -> dict:
            with xr.open_dataset(path, **options) as one:
                return {name: x.values for name, x in one.variables.items()}

        def array(opener: Any, *args: Any) -> Any:
            return lambda: {"": opener(path, *args).compute()}

        if kind == "zarr group":
            return {"xarray": lambda: dataset(path, engine="zarr", group="g")}
        if kind.startswith("zarr"):
            found = {"xarray": lambda: groups(path, engine="zarr")}
            found["unconsolidated"] = lambda: dataset(path, engine="zarr", consolidated=False)
            return found if self.prefix else found | {"array": array(da.from_zarr, "v")}
        if kind.startswith("netcdf"):
            found = {"xarray": lambda: groups(path, engine="netcdf4")}
            found["engine"] = lambda: dataset(path, engine="tessera")
            return found | ({"second": lambda: dataset(f"{path}2")} if "files" in kind else {})
        if kind == "hdf5":
            return {"array": array(tessera.array.from_hdf5, "v")}
        openers = {"array": da.from_zarr, "npy": tessera.array.from_npy, "stack": da.from_npy_stack}
        return {"array": array(openers[kind])}

    def seen(self) -> dict[str, str]:
        """Return what each reader finds: "refusal", "nothing", or the data as text."""
        found = {}
        for name, read in self._readers().items():
            try:
                found[name] = repr(sorted((key, x.tolist()) for key, x in read().items()))
            except Exception as error:
                found[name] = "refusal" if "unfinished" in str(error) else "nothing"
        return found


def expected(old: Target, values: np.ndarray = VALUES, times: int = 1) -> dict[str, str]:
    """Return what the readers find after the program has written `values` so many times."""
    program = old.program
    if program.kind.startswith(("zarr", "netcdf")):
        target = old.copy_to("wanted")
        for _ in range(times):
            target.call(is_lazy=False, values=values)
        return target.seen()
    if program.mode == "append":
        values = np.concatenate([-VALUES, *[values] * times])
    elif program.mode != "w":
        start = 1 if program.mode == "store part" else 2
        values = np.concatenate([-VALUES[:start], values[start:]])
    return {"array": repr([("", values.tolist())])}
