# SPDX-License-Identifier: Apache-2.0
"""What differs in dask.config: settings have defaults, and one that is missing raises KeyError."""

from typing import Any

from tessera import config as _config
from tessera._compat.dask import installed
from tessera._runtime import settings, settings_known
from tessera._runtime.settings_sources import collect, merge, search_path, spelling

__all__ = ["collect", "get", "merge", "no_default", "paths", "serialize", "set"]

no_default = "__no_default__"
_ABSENT = object()
paths = search_path()

DEFAULTS: dict[str, Any] = settings_known.DEFAULTS | {
    "array.chunk-size": "128MiB",
    "array.query-planning": None,
    "array.rechunk.method": None,
    "array.slicing.split-large-chunks": None,
    "dataframe.shuffle.method": "tasks",  # the default with a client needs Dask's own workers
    "temporary-directory": None,
}


def get(key: str, default: Any = no_default, config: Any = None, override_with: Any = None) -> Any:
    """Return a setting, or an entry of the nested dicts `config`."""
    if override_with is not None:
        return override_with
    if config is not None:
        value = config
        for name in key.split("."):
            is_tree = isinstance(value, dict)
            value = value.get(spelling(name, value), no_default) if is_tree else no_default
    else:
        value = _setting(key)
    value = default if value is no_default else value
    if value is no_default:
        raise KeyError(key)
    return value


class set(_config.set):
    """Change settings, or entries of the nested dicts `config`, also for a with-statement."""

    def __new__(cls, arg: Any = None, config: Any = None, lock: Any = None, **settings: Any) -> Any:
        if config is None or (installed.is_installed() and config is _own("config")):
            return super().__new__(cls)
        if not installed.is_installed():
            raise TypeError("config.set: the argument config needs Dask to be installed")
        return _own("set")(arg, config, **settings)

    def __init__(
        self, arg: Any = None, config: Any = None, lock: Any = None, **settings: Any
    ) -> None:
        super().__init__(arg, **settings)


def serialize(data: Any) -> str:
    """Encode settings for another process. Launchers pass Dask's own dict, to mean all of them."""
    from tessera._distributed.calls.startup import inherited_settings

    encode = _own("serialize")
    if data is _own("config"):
        data = settings.loaded()
        for key, value in inherited_settings().items():
            tree: dict[str, Any] = {}
            _own("set")({key: value}, tree)
            data = merge(data, tree)
    return str(encode(data))


def _own(name: str) -> Any:
    return installed.own("dask.config", name)


def _setting(key: str) -> Any:
    value: Any = settings.get(key, DEFAULTS.get(key.replace("_", "-"), no_default))
    if (value is no_default or isinstance(value, dict)) and installed.is_installed():
        defaults = merge(*_own("defaults"))  # libraries add their own
        theirs = get(key, _ABSENT, defaults)
        if value is no_default:
            return no_default if theirs is _ABSENT else theirs
        if isinstance(theirs, dict) and isinstance(value, dict):
            return merge(theirs, value)
    return value


settings.is_for_dask = True
settings.load()
