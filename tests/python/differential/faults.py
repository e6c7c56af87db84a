# SPDX-License-Identifier: Apache-2.0
"""Interrupts writes at each of their steps, and checks the target against one rule.

python -m tessera -m differential.faults FIRST:STOP[:STEP] [--client] [--failures N] [--kills N]

The rule: a target has its old data or its new data, or opening it warns. The expected data comes
from xarray without lazy arrays, or from NumPy. A *step* is a change of a file by Python, or a call of
the function on a chunk. The programs are numbered, and each is run in these ways:

- once without a fault. The target is copied before each step, since a kill would leave it so;
- with an error in some steps. The program is then run again, and must leave an ordinary target;
- in a new process that gets SIGKILL in some steps.
"""

import argparse
import collections
import contextlib
import errno
import gc
import importlib
import itertools
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import warnings
from typing import Any, NamedTuple

import dask
import dask.array as da
import numpy as np
import tessera.array
import xarray as xr
import zarr
from fsspec.implementations.memory import MemoryFile, MemoryFileSystem

EVENTS = {"os.rename", "os.remove", "os.mkdir", "os.rmdir", "os.truncate", "open"}
VALUES = np.arange(1.0, 25).reshape(6, 4)
OLD = xr.Dataset({"v": (("t", "x"), -VALUES), "w": ("t", -VALUES[:, 0])}, {"x": [1, 2, 3, 4]})


class Program(NamedTuple):
    kind: str
    format: Any
    mode: str
    is_deferred: bool
    place: str = "directory"


def _programs() -> list[Program]:
    both, product = (False, True), itertools.product
    modes = "w", "w-", "a", "a-", "r+", "add", "append", "region"
    places, engines = ("directory", "objects"), ("netcdf4", "h5netcdf")
    found = [
        *product(["zarr"], (2, 3), modes, both, places),
        *product(["zarr tree"], (2, 3), ("w", "w-", "a"), both, places),
        *product(
            ["netcdf", "netcdf files"], (*engines, "scipy", "classic"), ("w", "a", "add"), both
        ),
        *product(["netcdf"], engines, ["group", "loaded"], [False]),
        *product(["netcdf tree"], engines, ("w", "a"), both),
        *product(["array"], (2, 3), ("w", "append", "region", "store", "store part"), both),
        *product(["hdf5", "npy", "stack"], [None], ["w"], [False]),
    ]
    random.Random(0).shuffle(found)
    return [Program(*one) for one in found]


PROGRAMS = _programs()


class Steps:
    """Calls `action` before each step. The changes that `action` makes itself are no steps."""

    def __init__(self) -> None:
        self.action, self._lock, self._is_inside = None, threading.RLock(), False

    def take(self) -> None:
        with self._lock:
            if self.action is not None and not self._is_inside:
                self._is_inside = True
                try:
                    self.action()
                finally:
                    self._is_inside = False

    def _audit(self, event: str, args: tuple) -> None:
        if self.action is not None and event in EVENTS:
            is_write = event != "open" or args[2] & (os.O_WRONLY | os.O_RDWR)
            if is_write and "/work" in os.path.abspath(str(args[0])).removeprefix(self.room):
                self.take()

    def _before(self, owner: Any, name: str) -> None:
        usual = getattr(owner, name)
        setattr(owner, name, lambda *args, **more: self.take() or usual(*args, **more))

    def install(self, room: str) -> None:
        self.room = room
        sys.addaudithook(self._audit)
        self._before(os, "pwrite")
        for name in "pipe_file", "rm_file", "rm":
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
    STEPS.take()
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

    def call(self, is_lazy: bool = True) -> Any:
        """Make the call of the program, and return what remains to be computed."""
        kind, _, mode, is_deferred, _ = self.program
        x = lazy(VALUES) if is_lazy and mode != "loaded" else VALUES
        if not kind.startswith(("zarr", "netcdf")):
            made = self._write_array(x)
            return made if is_deferred else None
        new = OLD.assign(v=(("t", "x"), x), w=("t", VALUES[:, 0]))
        options: dict[str, Any] = {"compute": not (is_deferred and is_lazy)}
        if mode == "add":
            new = new.rename(v="u")[["u"]]
        elif mode == "region":
            options["region"] = {"t": slice(2, 6)}
            new = new.drop_vars("x").isel(options["region"])
        options |= {"append": {"append_dim": "t"}, "group": {"group": "g"}}.get(mode, {})
        made = self._save(new, mode if mode in ("w", "w-", "a-", "r+") else "a", **options)
        return None if options["compute"] else made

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
        """Return what each reader finds: "warning", "nothing", or the data as text."""
        found = {}
        for name, read in self._readers().items():
            with warnings.catch_warnings(record=True) as caught:
                warnings.simplefilter("always")
                try:
                    found[name] = repr(sorted((key, x.tolist()) for key, x in read().items()))
                except Exception as error:
                    found[name] = "warning" if "unfinished write" in str(error) else "nothing"
            if any("unfinished write" in str(one.message) for one in caught):
                found[name] = "warning"
        return found


def _expected(program: Program, old: Target) -> dict[str, str]:
    if program.kind.startswith(("zarr", "netcdf")):
        (target := old.copy_to("wanted")).call(is_lazy=False)
        return target.seen()
    values = {"w": VALUES, "append": np.concatenate([-VALUES, VALUES])}.get(program.mode)
    if values is None:
        start = 1 if program.mode == "store part" else 2
        values = np.concatenate([-VALUES[:start], VALUES[start:]])
    return {"array": repr([("", values.tolist())])}


def _at_step(number: int, action: Any) -> Any:
    counter = itertools.count()
    return lambda: action() if next(counter) == number else None


def _fail() -> None:
    raise OSError(errno.EIO, "injected")


def _kill() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


class Trial:
    """One program in the working directory."""

    def __init__(self, number: int, counts: collections.Counter) -> None:
        self.number, self.program, self._counts = number, PROGRAMS[number], counts
        self.old = Target(self.program, "old")
        self.old.prepare()
        self.new = _expected(self.program, self.old)
        self.allowed = [self.old.seen(), self.new]
        self.step_count = 0

    def _check(self, target: Target, what: str) -> None:
        self._counts[what.partition(" ")[0]] += 1
        for reader, found in target.seen().items():
            is_allowed = found == "warning" or any(found == one[reader] for one in self.allowed)
            assert is_allowed, f"{self.number} {self.program}, {what}: {reader} finds {found}"

    def _check_finished(self, target: Target, what: str) -> None:
        found = target.seen(), target.litter()
        assert found == (self.new, []), f"{self.number} {self.program}, {what}: {found}"

    def run_with_copies(self) -> None:
        target, copies = self.old.copy_to("work"), []

        def copy() -> None:
            copies.append(target.copy_to(f"copy{len(copies)}"))

        with STEPS.calling(copy):
            later = target.call()
        if later is not None and self.program.kind.startswith("netcdf"):
            self._check(target.copy_to("template"), "definition")
        elif later is not None:  # a Zarr store may be only defined, to be filled in regions
            self.allowed.append(target.copy_to("template").seen())
            assert "warning" not in self.allowed[-1].values() and not target.litter(), self.program
        with STEPS.calling(copy):
            dask.compute(later)
        self._check_finished(target, "without a fault")
        self.step_count = len(copies)
        contents = set()
        for step, one in enumerate(copies):
            files = (x for x in sorted(pathlib.Path(one.folder).rglob("*")) if x.is_file())
            state = [
                (x.relative_to(one.folder), x.read_bytes()) for x in files if x.suffix != ".partial"
            ]
            state += [
                (x.removeprefix(one.folder), MemoryFileSystem.store[x].getvalue())
                for x in one._keys()
            ]
            if tuple(state) not in contents:
                contents.add(tuple(state))
                self._check(one, f"copy at step {step}")

    def run_with_failure(self, step: int | None) -> None:
        """Without a step, the task of the last chunk fails."""
        target, later = self.old.copy_to("work"), None
        flag = pathlib.Path("fail")
        if step is None:
            flag.touch()
        with contextlib.suppress(Exception), STEPS.calling(_at_step(step, _fail)):
            later = target.call()
            dask.compute(later)
        flag.unlink(missing_ok=True)
        self._check(target.copy_to("failed"), f"failure at step {step}")
        if step is None and self.program.mode != "loaded":
            assert target.seen() != self.new, f"{self.program} has not failed"
            if self.program.mode != "w-" or later is not None:
                dask.compute(later if later is not None else target.call())
                self._check_finished(target, "after a second attempt")

    def run_with_kill(self, step: int) -> None:
        target = self.old.copy_to("work")
        command = [sys.executable, "-m", "tessera", "-m", __spec__.name, f"{self.number}:{step}"]
        root = pathlib.Path(__file__).parents[1]
        ended = subprocess.run(
            [*command, "--die-in", os.getcwd()], cwd=root, timeout=300, check=False
        )
        assert ended.returncode in (0, -signal.SIGKILL), self.program
        self._check(target, f"{'kill' if ended.returncode else 'survival'} at step {step}")


def _run(number: int, options: argparse.Namespace, counts: collections.Counter) -> None:
    trial, choices = Trial(number, counts), random.Random(number)
    trial.run_with_copies()
    steps = choices.sample(range(trial.step_count), trial.step_count)
    for step in None, *steps[: options.failures]:
        trial.run_with_failure(step)
    for step in steps[: options.kills] if trial.program.place == "directory" else ():
        trial.run_with_kill(step)
    MemoryFileSystem.store.clear()
    gc.collect(1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("numbers", type=lambda text: [int(x) for x in text.split(":")])
    parser.add_argument("--client", action="store_true")
    parser.add_argument("--failures", type=int, help="for each program; by default in every step")
    parser.add_argument("--kills", type=int, default=0, help="for each program in a directory")
    parser.add_argument("--die-in", help=argparse.SUPPRESS)
    options, counts = parser.parse_args(), collections.Counter()
    warnings.simplefilter("ignore")
    if options.die_in:
        os.chdir(options.die_in)
        STEPS.install(options.die_in)
        with STEPS.calling(_at_step(options.numbers[1], _kill)):
            dask.compute(Target(PROGRAMS[options.numbers[0]], "work").call())
        return
    with contextlib.ExitStack() as stack:
        if options.client:
            from dask.distributed import Client

            stack.enter_context(
                Client(n_workers=2, threads_per_worker=1, host="127.0.0.1", dashboard_address=None)
            )
        STEPS.install(room := os.path.realpath(stack.enter_context(tempfile.TemporaryDirectory())))
        for number in range(len(PROGRAMS))[slice(*options.numbers)]:
            with tempfile.TemporaryDirectory(dir=room) as folder, contextlib.chdir(folder):
                try:
                    _run(number, options, counts)
                except AssertionError as error:
                    print(f"FAILED {error}")
                    counts["fault"] += 1
            counts["program"] += 1
    print(dict(counts))
    sys.exit(1 if counts["fault"] else 0)


if __name__ == "__main__":
    importlib.import_module(__spec__.name).main()  # the tasks refer to the module by its name
