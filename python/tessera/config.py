# SPDX-License-Identifier: Apache-2.0
"""Settings, with the interface of `dask.config`.

Settings come from Dask's files, from `DASK_` environment variables, which override them, and from
`set`, which overrides both. The manual has a page with all settings. The main ones are:

- "array.chunk-size": the target size of an automatic chunk, in bytes or as text like "16 MiB".
- "scheduler" and "num_workers": the defaults of these arguments of `compute`.
- "tessera.threads": the number of threads that compute in this process, like the variable
  `TESSERA_NUM_THREADS`. Set it before the first array is created, and not in a `with` statement.
- "tessera.memory-limit" and "tessera.spill-limit": the memory and the scratch space for the chunks
  of this process, such as "4GB". Set them like the threads.
- "tessera.remote-data": whether data from a server that is needed twice and does not fit in memory
  is spilled or read again. It is "auto", "spill" or "reread". Set it like the threads.
- "delayed_pure": the default of `pure` in `delayed`.
- "optimization.disable": a list of optimizer passes and fast paths to turn off.
- "optimization.translate": whether functions on chunks become expressions. It is True, False,
  "always", which ignores the cost, or "check", which also calls the functions and compares the results.
- "tokenize.ensure-deterministic": the default of that argument of `tokenize`.
- "temporary-directory": where chunks are spilled.
- "scheduler-address" and "distributed.comm.timeouts.connect": the defaults of `Client`.
- "distributed.scheduler.idle-timeout", "distributed.scheduler.worker-ttl" and
  "distributed.worker.memory.max-spill": the limits of a `LocalCluster` or `SLURMCluster`.
- "distributed.scheduler.allowed-failures": how often their tasks run again after a crash.
- "jobqueue.slurm.*": the defaults of `SLURMCluster`.

Settings that have no effect are stored, and those of Dask cause one warning. Hyphens and
underscores in names are equivalent.
"""

import os
from collections.abc import Iterable, Mapping
from typing import Any

from tessera._runtime import sessions as _sessions
from tessera._runtime import settings as _settings
from tessera._runtime import settings_known as _settings_known

_CLIENTS = "scheduler set under"  # how many clients were open then
_SCHEDULING = ("scheduler", "num-workers", "optimization.disable")


def get(key: str, default: Any = None) -> Any:
    """Look up a setting.

    Parameters
    ----------
    key : str
        The name, with dots between its parts.
    default : object, optional
        The value to return if the setting has not been set.

    Returns
    -------
    object
        The value. If `key` is a prefix of other names, a dict of those settings.

    Notes
    -----
    Unlike Dask, Tessera returns `default` instead of raising KeyError, and has no default values
    of its own.

    Examples
    --------
    >>> import tessera
    >>> tessera.config.get("my.option", default=3)
    3
    """
    return _settings.get(key, default)


def refresh(*, paths: Iterable[str] | None = None, env: Mapping[str, str] | None = None) -> None:
    """Discard what `set` has stored, and read the files and environment variables again.

    Parameters
    ----------
    paths : list of str, optional
        The files and directories to read, instead of Dask's search path.
    env : mapping, optional
        The variables to read, instead of `os.environ`.
    """
    _settings.restore({})
    _settings.origin.update(paths=None if paths is None else list(paths), env=env)
    _settings.load()
    for name in _settings.SESSION_OPTIONS:
        _settings.check_option(name, _settings.assigned.get(name))


def has_scheduling() -> bool:
    """Return whether any setting that affects `compute` has been set.

    Returns
    -------
    bool
        True if "scheduler", "num_workers" or "optimization.disable" is set.

    Notes
    -----
    Dask does not have this function.
    """
    if not _settings.loaded():
        return not _settings.assigned.keys().isdisjoint(_SCHEDULING)
    return any(get(name) is not None for name in _SCHEDULING)


def scheduler() -> Any:
    """Return the scheduler that the settings select.

    Returns
    -------
    object
        The setting "scheduler". It is None if that is not set, or if a client was opened later,
        because the client then takes precedence.

    Notes
    -----
    Dask does not have this function.
    """
    if _sessions.clients() > _settings.assigned.get(_CLIENTS, 0):
        return None
    value = get("scheduler")
    if "scheduler" in _settings.assigned:
        return value
    # A file or variable may be meant for a real Dask. It then neither overrides Tessera's own
    # variable nor demands a client.
    is_overruled = os.environ.get("TESSERA_SCHEDULER") or value in _settings_known.DISTRIBUTED
    is_used = _settings.is_scheduler(value) and (_settings.is_for_dask or not is_overruled)
    return value if is_used else None


class set:
    """Change settings, either permanently or for the duration of a `with` block.

    Parameters
    ----------
    arg : mapping, optional
        Settings by their dotted names, or as nested dicts.
    **settings
        More settings. A double underscore in a keyword stands for a dot.

    Notes
    -----
    The settings are shared by all threads. When the block ends, all settings return to the values
    that they had before it.

    Examples
    --------
    >>> import tessera
    >>> import tessera.array as da
    >>> with tessera.config.set({"array.chunk-size": "1 MiB"}):
    ...     x = da.zeros(2**20)
    >>> x.numblocks
    (8,)
    """

    def __init__(self, arg: Mapping[str, Any] | None = None, **settings: Any) -> None:
        self._before = dict(_settings.assigned)
        if "scheduler" in _settings.assign({**(arg or {}), **settings}):
            _settings.assigned[_CLIENTS] = _sessions.clients()

    def __enter__(self) -> None:
        for name in _settings.SESSION_OPTIONS:
            if name in _settings.fixed or _settings.assigned.get(name) == self._before.get(name):
                continue
            _settings.restore(self._before)
            raise RuntimeError(f"{name} cannot be temporary; set it without a with statement")

    def __exit__(self, *unused: object) -> None:
        _settings.restore(self._before)
