# SPDX-License-Identifier: Apache-2.0
"""What the translations of all clients need."""

import math
import os
from collections.abc import Collection, Mapping
from typing import Any

from tessera._runtime.fast_paths import require
from tessera.array._ops.io.storage_options import CACHE_OPTIONS

# Options of fsspec that affect neither which objects are meant nor how they are requested.
LOCAL_OPTIONS = (*CACHE_OPTIONS, "asynchronous", "loop", "max_concurrency", "batch_size")
# The variables that choose the trusted certificates, and the home directory.
SYSTEM_VARIABLES = (
    "CURL_CA_BUNDLE",
    "HOME",
    "REQUESTS_CA_BUNDLE",
    "SSL_CERT_DIR",
    "SSL_CERT_FILE",
)
NO_PROXY = {"no_proxy": "*"}
RESOLVED_ENDPOINT = "_TESSERA_S3_ENDPOINT"  # see engine/storage/backend/aws.h


def class_of(value: Any) -> tuple[str, str]:
    """Return the package and the name of the class of a value."""
    return type(value).__module__.partition(".")[0], type(value).__name__


def require_known(what: str, given: Mapping[str, Any] | None, known: Collection[str]) -> None:
    """Decline if `given` sets anything else. An option that is None or {} is not set."""
    names = (name for name, x in (given or {}).items() if x is not None and x != {})
    unknown = sorted(name for name in names if name not in known)
    require(not unknown, f"the engine does not support the {what} {unknown} as given")


def variables(*starts: str) -> dict[str, str]:
    """Return the system's variables of this process, and those that have one of these prefixes."""
    names = [name for name in os.environ if name.startswith(starts)] if starts else []
    return {name: os.environ[name] for name in (*SYSTEM_VARIABLES, *names) if name in os.environ}


def environment_of(values: Mapping[str, str | None]) -> str:
    """Return the `environment` of tess_open_options."""
    lines = [f"{name}={value}" for name, value in values.items() if value is not None]
    require(all(map(str.isprintable, lines)), "a setting has a control character")
    return "\n".join(lines)


def timeout_of(read_seconds: float | None, connect_seconds: float | None) -> float:
    """Return the engine's timeout, which is one for both phases. None stands for the default."""
    usual_seconds = 30
    if read_seconds is None and (connect_seconds or 0) <= usual_seconds:
        return 0
    return math.inf if read_seconds == 0 else read_seconds or connect_seconds or 0
