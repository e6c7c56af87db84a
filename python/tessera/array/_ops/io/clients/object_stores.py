# SPDX-License-Identifier: Apache-2.0
"""The stores of obstore.

They read the environment when they are created, and do not show what they have found there. It is
taken from an address that the store makes: a signed one, or else the one in an error message.
"""

import os
import re
from datetime import timedelta
from importlib import import_module
from typing import Any
from urllib.parse import parse_qsl

from tessera._runtime.fast_paths import DeclinedError, declining, require
from tessera._serialize.identity import Remembered
from tessera.array._ops.io.clients.amazon import AMAZON, ATTEMPTS_MAX, KEY_VARIABLES
from tessera.array._ops.io.clients.common import (
    NO_PROXY,
    RESOLVED_ENDPOINT,
    class_of,
    environment_of,
    require_known,
    timeout_of,
    variables,
)

CLIENT_OPTIONS = ("allow_http", "connect_timeout", "read_timeout", "timeout")
# The names that `storage_options` have for the settings of a bucket.
S3_SETTINGS = {
    "endpoint": "endpoint_url",
    "region": "region_name",
    "access_key_id": "key",
    "secret_access_key": "secret",
    "session_token": "token",
}
# obstore takes any of its settings from a variable. These are known, or mean nothing to it.
S3_VARIABLES = (
    *KEY_VARIABLES.values(),
    "AWS_ALLOW_HTTP",
    "AWS_CONFIG_FILE",
    "AWS_DEFAULT_REGION",
    "AWS_EC2_METADATA_DISABLED",
    "AWS_ENDPOINT",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_S3",
    "AWS_METADATA_ENDPOINT",
    "AWS_PROFILE",
    "AWS_REGION",
    "AWS_SHARED_CREDENTIALS_FILE",
)
ABSENT_KEY = ".tessera-absent"
SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600}


def _seconds_in(text: str | None) -> float | None:
    """Parse a duration such as "1m 30s"."""
    if text is None:
        return None
    parts = [re.fullmatch(r"(\d+)(ms|s|m|h)", word) for word in text.split()]
    require(all(parts), "the engine does not know the unit of its timeout")
    return sum(int(part[1]) * SECONDS[part[2]] for part in parts if part)


def _limits_of(store: Any) -> dict[str, Any]:
    client, retries = store.client_options or {}, store.retry_config or {}
    require_known("client options", client, CLIENT_OPTIONS)
    # The pauses between attempts are the engine's own.
    require_known("settings of retries", retries, ("backoff", "max_retries", "retry_timeout"))
    proxies = ("http_proxy", "https_proxy", "all_proxy")
    require(not any(name.lower() in proxies for name in os.environ), "it may use a proxy")
    read = _seconds_in(client.get("read_timeout") or client.get("timeout"))
    return {
        "attempts": min(retries.get("max_retries", -1) + 1, ATTEMPTS_MAX),
        "timeout": timeout_of(read, _seconds_in(client.get("connect_timeout"))),
    }


def _is_anonymous(store: Any) -> bool:
    return str(store.config.get("skip_signature")).lower() == "true"


def _address_of_absent_key(store: Any) -> str:
    obstore = import_module("obstore")
    if not _is_anonymous(store):
        with declining("obstore", Exception):
            return str(obstore.sign(store, "GET", ABSENT_KEY, timedelta(seconds=1)))
    try:
        obstore.head(store, ABSENT_KEY)
    except Exception as error:
        if found := re.search(rf"HEAD (https?://\S+/{re.escape(ABSENT_KEY)})", str(error)):
            return found[1]
    raise DeclinedError("it does not tell its endpoint")


def _resolved_settings(store: Any) -> dict[str, Any]:
    """Return the endpoint, and the region and the keys if it signs, by the names of S3_SETTINGS."""
    address, _, query = _address_of_absent_key(store).partition("?")
    path = "/".join(filter(None, (store.config["bucket"], store.prefix, ABSENT_KEY)))
    require(address.endswith(f"/{path}"), "its bucket is not in the path of its addresses")
    settings = {"endpoint_url": address.removesuffix(f"/{path}")}
    if _is_anonymous(store):
        return settings | {"region_name": store.config.get("region")}
    fields = dict(parse_qsl(query))
    key, _, region = fields["X-Amz-Credential"].split("/")[:3]
    sources = (store.config.get("access_key_id"), store.config.get("secret_access_key"))
    pairs = sources, (os.environ.get(KEY_VARIABLES["key"]), os.environ.get(KEY_VARIABLES["secret"]))
    secret = next((secret for known, secret in pairs if known == key), None)
    require(secret, "its keys are neither in its settings nor in the environment")
    token = fields.get("X-Amz-Security-Token")
    return settings | {"region_name": region, "key": key, "secret": secret, "token": token}


_resolved = Remembered(_resolved_settings)


def _options_of_bucket(store: Any, scheme: str) -> dict[str, Any]:
    require(store.credential_provider is None, "it has a provider of credentials")
    known = ("bucket", "skip_signature", *(S3_SETTINGS if scheme == "s3" else ()))
    require_known("settings", store.config, known)
    if scheme == "gs":
        require(_is_anonymous(store), "the engine cannot renew its token")
        values = variables() | {"STORAGE_EMULATOR_HOST": _resolved(store)["endpoint_url"]}
        return {"anon": True, "environment": environment_of(values)}
    require_known("variables", variables("AWS_"), (*S3_VARIABLES, *variables()))
    settings = _resolved(store)
    endpoint = settings["endpoint_url"]
    values = variables() | {x: settings.get(name) for name, x in KEY_VARIABLES.items()}
    values |= {
        RESOLVED_ENDPOINT: "" if AMAZON.fullmatch(endpoint) else endpoint,
        "AWS_REGION": settings["region_name"],
        "AWS_CONFIG_FILE": os.devnull,  # obstore reads no profile
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
    }
    named = {x: settings.get(x) for name, x in S3_SETTINGS.items() if name in store.config}
    return named | {"anon": _is_anonymous(store), "environment": environment_of(values)}


def address_of(store: Any) -> tuple[str, dict[str, Any]]:
    """Return the URL of a store and the engine's options for it, or decline."""
    library, kind = class_of(store)
    is_known = library == "obstore" and kind in ("LocalStore", "HTTPStore", "S3Store", "GCSStore")
    require(is_known, f"the engine does not support its {kind}")
    if kind == "LocalStore":
        prefix = str(store.prefix or "/")
        require(os.path.isabs(prefix), "its directory depends on an earlier working directory")
        return f"file://{prefix.rstrip('/')}", {}
    limits = _limits_of(store)
    if kind == "HTTPStore":
        return store.url.rstrip("/"), limits | {
            "environment": environment_of(variables() | NO_PROXY)
        }
    scheme = "s3" if kind == "S3Store" else "gs"
    url = f"{scheme}://{store.config['bucket']}/{store.prefix or ''}".rstrip("/")
    return url, limits | _options_of_bucket(store, scheme)
