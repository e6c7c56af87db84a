# SPDX-License-Identifier: Apache-2.0
"""s3fs, whose client of botocore keeps the endpoint, proxy and credentials that it first found."""

import re
from collections.abc import Mapping
from importlib import import_module
from typing import Any

from tessera._runtime.fast_paths import declining, require
from tessera._runtime.fsspec_config import S3_OPTIONS, flattened
from tessera._serialize.identity import Remembered
from tessera.array._ops.io.clients.common import (
    LOCAL_OPTIONS,
    RESOLVED_ENDPOINT,
    environment_of,
    require_known,
    timeout_of,
    variables,
)
from tessera.array._ops.io.storage_options import DEFAULTS

ATTEMPTS_MAX = 20
OPTIONS = (*LOCAL_OPTIONS, *S3_OPTIONS, "anon", "config_kwargs")
CONFIG_OPTIONS = (
    "connect_timeout",
    "max_pool_connections",
    "read_timeout",
    "region_name",
    "retries",
    "s3",
    "signature_version",
    "tcp_keepalive",
)
# The engine reads these from the profile too.
S3_SETTINGS = ("addressing_style", "payload_signing_enabled", "us_east_1_regional_endpoint")
# These only tune the command line and multipart uploads.
TRANSFER_SETTINGS = ("max_concurrent_requests", "multipart_chunksize", "multipart_threshold")
KEY_VARIABLES = {
    "key": "AWS_ACCESS_KEY_ID",
    "secret": "AWS_SECRET_ACCESS_KEY",
    "token": "AWS_SESSION_TOKEN",
}
# The sources of credentials that the engine can renew, each with the prefix of its variables.
RENEWED = {
    "assume-role": "",
    "assume-role-with-web-identity": "AWS_WEB_IDENTITY_",
    "container-role": "AWS_CONTAINER_",
    "custom-process": "",
    "iam-role": "",
    "sso": "",
}
OWN_PACKAGES = {"aiobotocore", "botocore", "s3fs"}
AMAZON = re.compile(r"https://s3(\.[a-z]{2}(-[a-z]+)+-\d+)?\.amazonaws\.com")


def _client_of(system: Any) -> Any:
    """Return the client that the file system's next request would use."""
    if system._s3 is None:
        with declining("s3fs", Exception):
            if system.asynchronous:
                import_module("zarr.core.sync").sync(system.set_session())
            else:
                system.connect()
    return system._s3


def _has_hooks(node: Mapping[str, Any]) -> bool:
    """Whether a program has registered a handler in a tree of botocore's events."""
    handlers = (x for some in node["values"] or () for x in some)
    packages = {
        str(getattr(getattr(x, "func", x), "__module__", "")).split(".")[0] for x in handlers
    }
    return not packages <= OWN_PACKAGES or any(map(_has_hooks, node["children"].values()))


def _renewing_variables(session: Any, method: str) -> dict[str, str | None]:
    """Return the changes to the environment with which botocore finds the same source again."""
    require(method in RENEWED, f"the engine cannot renew credentials from {method!r}")
    others = tuple(start for name, start in RENEWED.items() if start and name != method)
    changes: dict[str, str | None] = {x: None for x in variables("AWS_") if x.startswith(others)}
    source = session.get_component("credential_provider").get_provider("assume-role")
    profile = None if source._profile_name == "default" else source._profile_name
    return changes | {"AWS_DEFAULT_PROFILE": None, "AWS_PROFILE": profile}


class _Resolved:
    """The settings of a client that never change. `settings` has the names of S3_OPTIONS."""

    def __init__(self) -> None:
        self.settings: dict[str, Any] = {}
        self.is_anonymous = False
        self.environment = ""

    def fill(self, client: Any, session: Any) -> None:
        config, endpoint = client.meta.config, client.meta.endpoint_url
        require_known("settings of S3", config.s3, (*S3_SETTINGS, *TRANSFER_SETTINGS))
        http = client._endpoint.http_session
        require(http._verify and not http._cert_file, "it has its own rules for certificates")
        is_unsigned = config.signature_version is import_module("botocore").UNSIGNED
        require(
            is_unsigned or config.signature_version in ("s3v4", "v4"), "it signs in another way"
        )
        found = None if is_unsigned else client._request_signer._credentials
        settings = {"endpoint_url": endpoint, "region_name": client.meta.region_name}
        values: dict[str, str | None] = {**variables("AWS_"), "AWS_SECURITY_TOKEN": None}
        if hasattr(found, "refresh_needed"):
            values |= _renewing_variables(session, getattr(found, "method", ""))
        elif found is not None:
            settings |= {"key": found.access_key, "secret": found.secret_key, "token": found.token}
        values |= {variable: settings.get(name) for name, variable in KEY_VARIABLES.items()}
        values |= {
            RESOLVED_ENDPOINT: "" if AMAZON.fullmatch(endpoint) else endpoint,
            "AWS_REGION": client.meta.region_name,
            "AWS_CA_BUNDLE": None if http._verify is True else http._verify,
            "AWS_USE_FIPS_ENDPOINT": "false",
            "AWS_USE_DUALSTACK_ENDPOINT": "false",
            f"{endpoint.partition(':')[0]}_proxy": http._proxy_config.proxy_url_for(endpoint),
        }
        self.settings, self.is_anonymous = settings, found is None
        self.environment = environment_of(values)


_resolved = Remembered(lambda client: _Resolved())


def _limits_of(system: Any, client: Any) -> dict[str, Any]:
    given = system.config_kwargs
    require_known("config_kwargs", given, CONFIG_OPTIONS)
    is_by_path = given.get("s3") in (None, {}, {"addressing_style": "path"})
    require(is_by_path, "its config_kwargs have settings of S3")
    # s3fs repeats what botocore has given up.
    attempts = client.meta.config.retries.get("total_max_attempts", 0) if "retries" in given else 0
    return {
        "attempts": min(attempts * system.retries, ATTEMPTS_MAX),
        "requests_max": given.get("max_pool_connections") or 0,
        "timeout": timeout_of(given.get("read_timeout"), given.get("connect_timeout")),
    }


def options_of(system: Any) -> dict[str, Any]:
    """Return the engine's options for an S3FileSystem, or decline.

    As with Dask, the workers of a cluster find their own value for what the program has not named.
    """
    given = flattened(system.storage_options)
    given = {name: x for name, x in given.items() if x != DEFAULTS.get(name)}
    require_known("storage options", given, OPTIONS)
    require(not system.req_kw and not system.s3_additional_kwargs, "its requests have options")
    resolved = _resolved(client := _client_of(system))
    events = client.meta.events._emitter._handlers._root
    require(not _has_hooks(events), "the program handles events of its client")
    if not resolved.environment:
        resolved.fill(client, system.session)
    named = given.keys() & S3_OPTIONS
    if "profile" in named and ("key" in resolved.settings or resolved.is_anonymous):
        named = set(resolved.settings)  # the files of the profile may have changed
    options = {name: resolved.settings.get(name, given.get(name)) for name in named}
    if resolved.is_anonymous:
        options = {name: x for name, x in options.items() if name not in KEY_VARIABLES}
    own = {"anon": resolved.is_anonymous, "environment": resolved.environment}
    return options | own | _limits_of(system, client)
