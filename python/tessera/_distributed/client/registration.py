# SPDX-License-Identifier: Apache-2.0
"""The methods of Client that register worker plugins and upload files."""

import atexit
import functools
import marshal
import os
import pathlib
import shutil
import tempfile
import uuid
from collections.abc import Callable
from typing import Any

from tessera._distributed.calls import plugins
from tessera._distributed.client.administration import awaitable
from tessera._distributed.client.lifecycle import Lifecycle, _still_there
from tessera._distributed.client.questions import Ask
from tessera._serialize import failures, pickling
from tessera._serialize.secrets import for_cluster

Responses = dict[str, dict[str, str]]

BYTES_MAX = 2**26  # of all plugins, as in scheduler/daemon/plugins.h
NAME_BYTES_MAX = 1000


@functools.cache
def _upload_folder() -> str:
    folder = tempfile.mkdtemp(prefix="tessera-uploads-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    return folder


def _check(method: str, plugin: Any, *, needs_base: bool) -> None:
    """Classes that derive from Dask's own WorkerPlugin are accepted too."""
    if isinstance(plugin, type):
        raise TypeError(f"{method}: pass an instance of the plugin, not its class")
    classes = type(plugin).__mro__
    bases = [one for one in classes if one.__module__.startswith(("distributed.", "tessera."))]
    kinds = {one.__name__ for one in bases}
    if other := kinds & {"NannyPlugin", "SchedulerPlugin"}:
        raise NotImplementedError(f"{method}: a {min(other)} is not supported")
    if needs_base and "WorkerPlugin" not in kinds:
        raise TypeError(f"{method}: the class of a plugin must derive from WorkerPlugin")
    if any("transition" in vars(one) for one in classes if one not in bases):
        raise NotImplementedError(f"{method}: the method 'transition' is not supported")


def _check_name(method: str, name: Any) -> None:
    if not isinstance(name, str) or not 0 < len(name.encode()) <= NAME_BYTES_MAX or "\0" in name:
        raise ValueError(f"{method}: {name!r} cannot be the name of a plugin")


class Registration(Lifecycle):
    """The methods of Client that install code on the workers."""

    def _check_permission(self, method: str) -> None:
        """A cluster that has no workers yet may get plugins for those that will allow them."""
        is_refused = self._dispatcher.allow_pickle is False or (
            self._cluster is not None and not self._cluster.allows_pickle
        )
        if is_refused or not all(row["allows_pickle"] for row in self._workers()):
            raise PermissionError(
                f"{method}: this runs code on the workers, so all of them need --allow-pickle, and "
                "the client must not have allow_pickle=False"
            )

    def _await_plugin(self, method: str, name: str, version: int) -> Responses:
        """Wait until the workers have applied a change, and raise the first exception."""
        waiting, errors = self._dispatcher.status()["workers"], {}
        waiting = [row for row in waiting if row["allows_pickle"]]
        for rows in self._looks():
            waiting = _still_there(waiting, rows)
            reports = self._questions(method).ask_workers(Ask.PLUGIN_REPORT, waiting)
            for address, report in reports.items():
                state: Any = marshal.loads(report) if report else (-1, {})
                applied, failed = state
                if applied >= version:
                    errors[address] = failed.get(name)
            if not (waiting := [row for row in waiting if row["address"] not in errors]):
                break
        for address, chain in errors.items():
            if chain is not None:
                error = failures.rebuild(chain)
                error.add_note(f"{method}: raised by the plugin {name!r} on the worker {address}")
                raise error
        return {address: {"status": "OK"} for address in errors}

    def _register(self, method: str, plugin: Any, name: str | None) -> Responses:
        if name is None:
            name = getattr(plugin, "name", None) or f"{type(plugin).__name__}-{uuid.uuid4()}"
        _check_name(method, name)
        self._check_permission(method)
        with for_cluster():
            data = pickling.dumps(plugin)
        if len(data) > BYTES_MAX:
            raise ValueError(
                f"{method}: {name!r} has {len(data)} bytes, but the plugins and uploaded files of "
                f"a cluster may take {BYTES_MAX >> 20} MiB"
            )
        keeps = bool(getattr(plugin, "idempotent", False))
        version = self._questions(method).ask(Ask.CHANGE_PLUGIN, number=keeps, name=name, data=data)
        if not version:
            return {}
        if type(plugin) is not plugins.Upload:
            self._dispatcher.here.set_plugin(name, (int(version), data))
        return self._await_plugin(method, name, int(version))

    @awaitable
    def register_plugin(
        self, plugin: Any, name: str | None = None, *, asynchronous: bool | None = None
    ) -> Responses:
        """Set a plugin up on all workers, including those that join or restart later.

        The plugin is pickled, so the workers must allow that. If its `setup` raises an exception on
        a worker, so does this method; the plugin stays registered.

        Parameters
        ----------
        plugin : WorkerPlugin
            The plugin. It replaces one of the same name, unless it is `idempotent`.
        name : str, optional
            The name for `unregister_worker_plugin`. The default is the plugin's attribute `name`,
            or else a unique one.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        dict
            `{"status": "OK"}` for each worker, by address.

        Notes
        -----
        If this client runs calls in its own process, the plugin is set up there too, before the
        next call. Plugins for schedulers and nannies are not supported.
        """
        _check("register_plugin", plugin, needs_base=True)
        return self._register("register_plugin", plugin, name)

    @awaitable
    def register_worker_plugin(
        self,
        plugin: Any,
        name: str | None = None,
        nanny: bool | None = None,
        *,
        asynchronous: bool | None = None,
    ) -> Responses:
        """Register a plugin, as in older versions of Dask. See `register_plugin`.

        Parameters
        ----------
        plugin : object
            Any object with the methods `setup` or `teardown` of a `WorkerPlugin`.
        name : str, optional
            The name for `unregister_worker_plugin`.
        nanny : bool, optional
            Not supported. True raises NotImplementedError.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        dict
            `{"status": "OK"}` for each worker, by address.
        """
        if nanny:
            raise NotImplementedError("register_worker_plugin: the option 'nanny' is not supported")
        _check("register_worker_plugin", plugin, needs_base=False)
        return self._register("register_worker_plugin", plugin, name)

    @awaitable
    def register_worker_callbacks(
        self, setup: Callable[..., Any] | None = None, *, asynchronous: bool | None = None
    ) -> Responses:
        """Call a function on all workers, including those that join or restart later.

        Parameters
        ----------
        setup : callable
            The function, which runs as the `setup` of a plugin. If it has a parameter
            `dask_worker`, that receives the result of `get_worker`.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        dict
            `{"status": "OK"}` for each worker, by address.
        """
        if not callable(setup):
            raise TypeError(f"register_worker_callbacks: setup must be callable, not {setup!r}")
        return self._register("register_worker_callbacks", plugins.Callback(setup), None)

    @awaitable
    def unregister_worker_plugin(
        self, name: str, nanny: bool | None = None, *, asynchronous: bool | None = None
    ) -> Responses:
        """Tear a plugin down on all workers, and forget it.

        Parameters
        ----------
        name : str
            The name under which it was registered.
        nanny : bool, optional
            Not supported. True raises NotImplementedError.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        dict
            `{"status": "OK"}` for each worker, by address.

        Raises
        ------
        ValueError
            If there is no such plugin.
        """
        method = "unregister_worker_plugin"
        if nanny:
            raise NotImplementedError(f"{method}: the option 'nanny' is not supported")
        _check_name(method, name)
        if not (version := self._questions(method).ask(Ask.CHANGE_PLUGIN, name=name)):
            raise ValueError(f"{method}: the worker plugin {name} does not exist")
        self._dispatcher.here.set_plugin(name, None)
        return self._await_plugin(method, name, int(version))

    @awaitable
    def upload_file(
        self,
        filename: str | os.PathLike[str],
        load: bool = True,
        *,
        asynchronous: bool | None = None,
    ) -> Responses:
        """Make a Python file or archive importable on the workers and in this process.

        It serves calls and functions on chunks, also on workers that join or restart later. The
        workers must allow pickle.

        Parameters
        ----------
        filename : str or path
            A .py, .zip, .egg or .pyz file. Any other file is only copied into each worker's
            `local_directory`. It replaces an earlier file of the same name.
        load : bool, default True
            Whether to import its modules, or reload them if they were imported before.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        dict
            `{"status": "OK"}` for each worker, by address.

        Notes
        -----
        The scheduler keeps the files and plugins of a cluster, which may take 64 MiB together.
        """
        upload = plugins.Upload(path := pathlib.Path(filename).expanduser(), load)
        responses = self._register("upload_file", upload, None)
        upload.write(_upload_folder())
        upload.add_to_path(_upload_folder())
        if path.suffix == ".py":  # the modules of an archive may need what only workers have
            upload.load(_upload_folder())
        return responses
