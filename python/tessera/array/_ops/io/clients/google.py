# SPDX-License-Identifier: Apache-2.0
"""gcsfs. The engine requests the same objects through the XML API."""

import contextlib
import json
import os
import sys
from typing import Any

from tessera._runtime.fast_paths import require
from tessera.array._ops.io.clients import web
from tessera.array._ops.io.clients.common import (
    LOCAL_OPTIONS,
    environment_of,
    require_known,
    variables,
)

OPTIONS = (
    *LOCAL_OPTIONS,
    "access",
    "default_location",
    "project",
    "requests_timeout",
    "session_kwargs",
    "token",
)
DEFAULTS = {"consistency": "none", "requester_pays": False, "version_aware": False}
KEY_VARIABLE = "GOOGLE_APPLICATION_CREDENTIALS"


def _account_in(path: str | None) -> str | None:
    """Return the service account whose key is in a file."""
    with contextlib.suppress(OSError, ValueError, TypeError, KeyError), open(path or "") as file:
        return str(json.load(file)["client_email"])
    return None


def _credentials_of(system: Any) -> dict[str, Any]:
    """Return the options with which the engine gets the credentials that gcsfs has found."""
    found, token = system.credentials.credentials, system.credentials.token
    if found is None:
        return {"anon": True}
    is_default = system.credentials.method == "google_default"
    path = os.environ.get(KEY_VARIABLE) if is_default else token
    has_key = type(found).__module__ == "google.oauth2.service_account"
    require(is_default or (has_key and isinstance(path, str)), "the engine cannot renew its token")
    is_same = _account_in(path) == (found.service_account_email if has_key else None)
    require(is_same, "its credentials are not those of their file")
    return {} if is_default else {"token": path}


def options_of(system: Any, bucket: str) -> dict[str, Any]:
    """Return the engine's options for a GCSFileSystem, or decline."""
    given = {name: x for name, x in system.storage_options.items() if x != DEFAULTS.get(name)}
    require_known("storage options", given, OPTIONS)
    require(not getattr(system, "_use_client_cert", False), "it has a client certificate")
    layout = getattr(system, "_storage_layout_cache", {}).get(bucket)
    require(not getattr(layout, "uses_grpc_data_path", False), "its bucket is read through gRPC")
    endpoint = system._location
    values = variables("GOOGLE_", "GCE_", "CLOUDSDK_") | {"STORAGE_EMULATOR_HOST": endpoint}
    values |= web.proxy_variables(system._session, system.session_kwargs, endpoint)
    usual = getattr(sys.modules["gcsfs.core"], "DEFAULT_REQUESTS_TIMEOUT", None)
    timeout = 0 if system.requests_timeout is usual else web.seconds_of(system.requests_timeout)
    return _credentials_of(system) | {"timeout": timeout, "environment": environment_of(values)}
