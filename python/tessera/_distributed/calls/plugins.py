# SPDX-License-Identifier: Apache-2.0
"""Worker plugins, and how one process keeps its plugins in line with those of its cluster."""

import importlib
import logging
import os
import pathlib
import re
import sys
import threading
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from tessera._distributed.calls import event_loop, threads
from tessera._serialize import pickling

ARCHIVES = (".zip", ".egg", ".pyz")
UPLOAD_PREFIX = "upload_file-"  # of the names of uploaded files
LOGGER = "distributed.worker"

# The plugins in the order of their set-up: by name, a version and a pickle.
Table = Mapping[str, tuple[int, bytes]]


class WorkerPlugin:
    """Code that prepares each worker, and cleans up after it.

    Derive a class from this one, and pass an instance to `Client.register_plugin`. If the instance
    has an attribute `name`, that is its default name.

    Attributes
    ----------
    idempotent : bool
        If true, registering the plugin has no effect when one of the same name exists.

    Notes
    -----
    Unlike in Dask, a worker consists of several processes: one for functions on chunks, and others
    for calls. Each has its own copy of the plugin, and sets it up before it runs any of your code.
    The method `transition` is not supported.
    """

    idempotent: bool = False

    def setup(self, worker: Any) -> Awaitable[None] | None:
        """Run when the plugin is registered, and when a worker joins or restarts later.

        Parameters
        ----------
        worker : Worker
            The object that `get_worker` returns in this process.

        Returns
        -------
        None
            The method may also be a coroutine function.
        """
        return None

    def teardown(self, worker: Any) -> Awaitable[None] | None:
        """Run when the plugin is unregistered or replaced, and when the worker stops in order.

        Parameters
        ----------
        worker : Worker
            The object that `get_worker` returns in this process.

        Returns
        -------
        None
            The method may also be a coroutine function.
        """
        return None


class Callback(WorkerPlugin):
    """The plugin of Client.register_worker_callbacks()."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function

    def setup(self, worker: Any) -> Any:
        return threads.call_with_worker(self._function, (), {}, worker)


class Upload(WorkerPlugin):
    """The plugin of Client.upload_file(). The processes of a worker share one copy of the file."""

    def __init__(self, path: pathlib.Path, load: bool) -> None:
        self.name = UPLOAD_PREFIX + path.name
        self._file, self._data, self._load = path.name, path.read_bytes(), load

    def write(self, folder: str) -> None:
        path = pathlib.Path(folder, self._file)
        partial = path.with_name(f".{os.urandom(8).hex()}")
        partial.write_bytes(self._data)
        partial.replace(path)
        # Bytecode counts as current if the size of its source and the second of its change match.
        for cached in path.with_name("__pycache__").glob("*.pyc"):
            cached.unlink(missing_ok=True)

    def add_to_path(self, folder: str) -> None:
        archives = [os.path.join(folder, self._file)] * self._file.endswith(ARCHIVES)
        sys.path[:0] = [place for place in (*archives, folder) if place not in sys.path]
        importlib.invalidate_caches()

    def _modules(self, path: pathlib.Path) -> list[str]:
        if path.suffix not in ARCHIVES:
            return [path.stem] if path.suffix == ".py" else []
        import zipfile

        with zipfile.ZipFile(path) as archive:
            found = (re.fullmatch(r"(\w+)(/__init__)?\.py", one) for one in archive.namelist())
            return sorted({one[1] for one in found if one} - {"__init__", "__main__"})

    def load(self, folder: str) -> None:
        for name in self._modules(pathlib.Path(folder, self._file)) if self._load else ():
            known = sys.modules.get(name)
            importlib.reload(known) if known else importlib.import_module(name)

    def setup(self, worker: Any) -> None:
        self._data = b""
        self.load(worker.local_directory)


class Installed:
    """The plugins of one process. As in Dask, one that fails is logged and stops nothing."""

    def __init__(self, worker: threads.Worker, *, writes_files: bool = False) -> None:
        self._worker, self._writes_files = worker, writes_files
        self._versions: dict[str, int] = {}
        self.lock = threading.RLock()

    def _tear_down(self, name: str) -> None:
        del self._versions[name]
        if hasattr(plugin := self._worker.plugins.pop(name, None), "teardown"):
            event_loop.awaited(plugin.teardown(worker=self._worker))

    def _set_up(self, name: str, data: bytes) -> None:
        plugin = self._worker.plugins[name] = pickling.loads(data)
        if hasattr(plugin, "setup"):
            event_loop.awaited(plugin.setup(worker=self._worker))

    def _place(self, name: str, data: bytes) -> None:
        if type(plugin := pickling.loads(data)) is Upload:
            if self._writes_files:
                plugin.write(self._worker.local_directory)
            plugin.add_to_path(self._worker.local_directory)

    def apply(self, table: Table) -> dict[str, BaseException | None]:
        """Tear down and set up what differs. Returns the outcome of each plugin that did."""
        outcomes: dict[str, BaseException | None] = {}

        def attempt(step: Callable[..., None], what: str, name: str, *args: Any) -> None:
            try:
                step(name, *args)
            except BaseException as error:
                logging.getLogger(LOGGER).exception("Worker plugin %s failed to %s", name, what)
                outcomes[name] = outcomes.get(name) or threads.without_own_frames(error)

        with self.lock:
            new = {name: one for name, one in table.items() if self._versions.get(name) != one[0]}
            for name in reversed(list(self._versions)):
                if name in new or name not in table:
                    outcomes[name] = None
                    attempt(self._tear_down, "tear down", name)
            outcomes |= dict.fromkeys(new)
            # All files come first, since a replaced one may import one that was uploaded after it.
            for name, (version, data) in new.items():
                self._versions[name] = version
                if name.startswith(UPLOAD_PREFIX):
                    attempt(self._place, "place its file", name, data)
            for name, (_, data) in new.items():
                attempt(self._set_up, "set up", name, data)
        return outcomes
