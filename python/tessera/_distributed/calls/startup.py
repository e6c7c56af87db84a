# SPDX-License-Identifier: Apache-2.0
"""What a worker gets from the process that starts it: settings, variables, preloads and plugins.

All but the variables are pickled into a private file, and become the first plugins of the worker.
"""

import importlib
import marshal
import os
import pathlib
import sys
from collections.abc import Iterable, Mapping, Sequence
from types import ModuleType
from typing import Any

from tessera._distributed.calls import event_loop
from tessera._runtime import settings
from tessera._serialize import pickling

VARIABLE = "_TESSERA_STARTUP"

# These say where the computes of one process run, so they do not apply to its workers.
NOT_INHERITED = (
    "scheduler",
    "scheduler set under",
    "scheduler-address",
    "pool",
    "num-workers",
    settings.THREADS,
)


def inherited_settings() -> dict[str, Any]:
    """Return what `config.set` has assigned. Workers read the files and variables themselves."""
    return {key: value for key, value in settings.assigned.items() if key not in NOT_INHERITED}


class Settings:
    """Each value has its own pickle, so that one failure does not lose the others."""

    def __init__(self, values: Mapping[str, Any]) -> None:
        self._pickles = {}
        for key, value in values.items():
            try:
                self._pickles[key] = pickling.dumps(value)
            except Exception as error:
                settings.warn_once(f"the setting {key} does not reach the workers: {error}")

    def setup(self, worker: Any) -> None:
        for key, data in self._pickles.items():
            try:
                settings.restore(settings.assigned | {key: pickling.loads(data)})
            except Exception as error:
                settings.warn_once(f"the setting {key} cannot be loaded on a worker: {error}")


class Preload:
    """A module, a file or source text, which may define `dask_setup` and `dask_teardown`."""

    def __init__(self, source: str, arguments: Sequence[str]) -> None:
        if source.startswith(("http://", "https://")):
            raise NotImplementedError("preload: URLs are not supported")
        is_file = source.endswith(".py") and "\n" not in source
        self._path = pathlib.Path(source).expanduser().resolve(strict=True) if is_file else None
        self._source, self._arguments = source, list(arguments)
        self._module: Any = None

    def _load(self) -> ModuleType:
        if self._path is None and self._source.replace(".", "_").isidentifier():
            return importlib.import_module(self._source)
        module = ModuleType(self._path.stem if self._path else f"preload_{id(self)}")
        module.__file__ = str(self._path or "<preload>")
        sys.modules.setdefault(module.__name__, module)
        sys.path += [str(self._path.parent)] if self._path else []
        text = self._path.read_bytes() if self._path else self._source
        exec(compile(text, module.__file__, "exec", dont_inherit=True), vars(module))
        return module

    def setup(self, worker: Any) -> Any:
        self._module = self._load()
        function: Any = getattr(self._module, "dask_setup", None)
        if hasattr(function, "make_context"):  # a command of Click
            context = function.make_context("dask_setup", self._arguments)
            return function.callback(worker, *context.args, **context.params)
        return function and function(worker)

    def teardown(self, worker: Any) -> None:
        if hasattr(self._module, "dask_teardown"):
            event_loop.awaited(self._module.dask_teardown(worker))


def _preloads(sources: Any, arguments: Any) -> list[Preload]:
    sources = sources or settings.get("distributed.worker.preload") or []
    arguments = arguments or settings.get("distributed.worker.preload-argv") or []
    sources = [sources] if isinstance(sources, str | os.PathLike) else sources
    if all(isinstance(one, str) for one in arguments):
        arguments = [arguments] * len(sources)
    return [Preload(os.fspath(one), own) for one, own in zip(sources, arguments, strict=True)]


def prepare(
    folder: str,
    *,
    allows_pickle: bool,
    env: Mapping[str, Any] | None,
    preload: Any,
    preload_argv: Any,
    plugins: Iterable[Any],
) -> dict[str, str]:
    """Write the file into `folder`, and return the variables with which to start the workers."""
    first = [*_preloads(preload, preload_argv), *plugins]
    if first and not allows_pickle:
        raise ValueError("preload and plugins need workers that allow pickle")
    if allows_pickle and (values := inherited_settings()):
        first.insert(0, Settings(values))
    table = {
        getattr(one, "name", f"{type(one).__name__}-{i}"): (0, pickling.dumps(one))
        for i, one in enumerate(first)
    }
    (path := pathlib.Path(folder, "startup")).touch(0o600)
    path.write_bytes(marshal.dumps(table))
    variables = {**(settings.get("distributed.nanny.environ") or {}), **(env or {}), VARIABLE: path}
    return {name: str(value) for name, value in variables.items() if value is not None}


def first_plugins() -> dict[str, tuple[int, bytes]]:
    """In a worker, return the table of plugins that `prepare` has written."""
    path = os.environ.pop(VARIABLE, None)
    return dict(marshal.loads(pathlib.Path(path).read_bytes())) if path else {}
