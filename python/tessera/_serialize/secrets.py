# SPDX-License-Identifier: Apache-2.0
"""Keeps the keys in `storage_options` out of the pickles that go to a cluster."""

from __future__ import annotations

import contextlib
import contextvars
import re
from collections.abc import Mapping
from typing import Any

from tessera._util import scoped

SECRET_NAME = re.compile(
    "key|secret|token|pass|credential|connection_string|auth|cookie", re.IGNORECASE
)

_is_for_cluster = contextvars.ContextVar("is_for_cluster", default=False)


def without_secrets(options: Any) -> Any:
    """Return nested options without the entries whose names stand for credentials."""
    if not isinstance(options, Mapping):
        return options
    # The references of kerchunk are data, whose names are those of variables.
    return {
        name: value if name == "fo" else without_secrets(value)
        for name, value in options.items()
        if not SECRET_NAME.search(str(name))
    }


def for_cluster() -> contextlib.AbstractContextManager[None]:
    """Within this, StorageOptions are pickled without secrets."""
    return scoped.variable(_is_for_cluster, True)


class StorageOptions(dict[str, Any]):
    """Options whose secrets go into a pickle only if that is not made for a cluster."""

    def __reduce__(self) -> tuple[Any, ...]:
        return StorageOptions, (without_secrets(self) if _is_for_cluster.get() else dict(self),)
