# SPDX-License-Identifier: Apache-2.0
"""Settings, with the interface of `dask.config`.

These settings have an effect:

- "array.chunk-size": the target size of an automatic chunk, in bytes or as text like "16 MiB".
- "scheduler" and "num_workers": the defaults of these arguments of `compute`.
- "delayed_pure": the default of `pure` in `delayed`.
- "optimization.disable": a list of optimizer passes to turn off.
- "tokenize.ensure-deterministic": the default of that argument of `tokenize`.
- "jobqueue.slurm.*": the defaults of `SLURMCluster`.

Other settings are stored, but Tessera does not use them. Hyphens and underscores in names are
equivalent.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from tessera import _session

_settings: dict[str, Any] = {}
_CLIENTS = "scheduler set under"  # how many clients were open then


def _plain(key: str) -> str:
    return key.replace("__", ".").replace("_", "-")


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
    Unlike Dask, Tessera returns `default` instead of raising KeyError, and returns only values that
    you have set.

    Examples
    --------
    >>> import tessera
    >>> tessera.config.get("my.option", default=3)
    3
    """
    key = _plain(key)
    if key in _settings:
        return _settings[key]
    inner = {
        name[len(key) + 1 :].partition(".")[0] for name in _settings if name.startswith(f"{key}.")
    }
    return {name: get(f"{key}.{name}") for name in inner} if inner else default


def _flat(settings: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    """The settings by their full names, with those inside nested dicts."""
    found = {}
    for key, value in settings.items():
        name = prefix + _plain(str(key))
        found[name] = value
        if isinstance(value, dict):
            found.update(_flat(value, f"{name}."))
    return found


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
    return not _settings.keys().isdisjoint(("scheduler", "num-workers", "optimization.disable"))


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
    return get("scheduler") if _session.clients() <= _settings.get(_CLIENTS, 0) else None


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
        self._before = dict(_settings)
        given = _flat({**(arg or {}), **settings})
        _settings.update(given, **({_CLIENTS: _session.clients()} if "scheduler" in given else {}))

    def __enter__(self) -> None:
        pass

    def __exit__(self, *unused: object) -> None:
        _settings.clear()
        _settings.update(self._before)
