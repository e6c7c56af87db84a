# SPDX-License-Identifier: Apache-2.0
"""What differs in dask.config: settings have defaults, and one that is missing raises KeyError."""

from __future__ import annotations

from typing import Any

from tessera._runtime import settings, settings_known
from tessera._runtime.settings_sources import collect, merge, search_path

__all__ = ["collect", "get", "merge", "no_default", "paths"]

no_default = "__no_default__"
paths = search_path()

DEFAULTS: dict[str, Any] = settings_known.DEFAULTS | {
    "array.chunk-size": "16MiB",
    "array.query-planning": None,
    "array.rechunk.method": None,
    "array.slicing.split-large-chunks": None,
    "temporary-directory": None,
}


def get(key: str, default: Any = no_default, override_with: Any = None) -> Any:
    """Return a setting."""
    if override_with is not None:
        return override_with
    value = settings.get(key, DEFAULTS.get(key.replace("_", "-"), default))
    if value is no_default:
        raise KeyError(key)
    return value


settings.is_for_dask = True
settings.load()
