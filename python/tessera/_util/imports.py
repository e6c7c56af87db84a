# SPDX-License-Identifier: Apache-2.0
"""Imports that are safe among threads, and code that runs when another package is imported."""

import sys
from collections.abc import Callable
from typing import Any

# The submodules of Dask's `distributed` from which programs import the names that we have.
DISTRIBUTED_PARTS = (
    "client",
    "deploy",
    "deploy.cluster",
    "deploy.local",
    "diagnostics",
    "diagnostics.plugin",
    "security",
    "worker",
)


def import_packages_of(module: str) -> None:
    """Import the packages that contain a module, beginning with the outermost one.

    Before 3.15, Python locks a module before its packages. To import it at once then fails with a
    deadlock if another thread is importing one of the packages, and that needs the module.
    """
    if package := module.rpartition(".")[0]:
        import_packages_of(package)
        if package in sys.modules or module not in sys.modules:  # a loaded module may lack one
            __import__(package)


class _Watcher:
    """A finder that lets the others find one module, and calls back when that has been loaded."""

    def __init__(self, name: str, callback: Callable[[], object]) -> None:
        self._name, self._callback = name, callback

    def find_spec(self, name: str, path: Any, target: Any = None) -> Any:
        if name != self._name:
            return None
        later = sys.meta_path[sys.meta_path.index(self) + 1 :]  # one of them may watch it too
        others = [x for x in later if hasattr(x, "find_spec")]
        spec: Any = next(filter(None, (x.find_spec(name, path, target) for x in others)), None)
        if spec is not None and spec.loader is not None:
            spec.loader = _Loader(spec.loader, self._loaded)
        return spec

    def _loaded(self) -> None:
        if self in sys.meta_path:
            sys.meta_path.remove(self)
        self._callback()


class _Loader:
    def __init__(self, loader: Any, callback: Callable[[], object]) -> None:
        self._loader, self._callback = loader, callback

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: Any) -> None:
        module.__loader__ = module.__spec__.loader = self._loader
        self._loader.exec_module(module)
        self._callback()


def when_imported(name: str, callback: Callable[[], object]) -> None:
    """Call `callback` now if the module `name` is loaded, or else as soon as it is."""
    if name in sys.modules:
        callback()
    else:
        sys.meta_path.insert(0, _Watcher(name, callback))
