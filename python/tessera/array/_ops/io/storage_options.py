# SPDX-License-Identifier: Apache-2.0
"""Translation of `storage_options`, which have the names of s3fs, for the native backend."""

import contextlib
import os
from collections.abc import Mapping
from importlib.util import find_spec
from typing import Any, NamedTuple

from tessera import _core
from tessera._runtime.fsspec_config import (
    ALIASES,
    S3_OPTIONS,
    VAULT_VARIABLE,
    configured_options,
    flattened,
)
from tessera._runtime.sessions import current, is_embedded, is_local
from tessera._serialize.pickling import rule_of
from tessera._util.urls import split_url
from tessera._util.warnings import warn

GOOGLE_SCHEMES = ("gs", "gcs")
BUCKET_SCHEMES = ("s3", *GOOGLE_SCHEMES)
# Directory buckets and access points on Outposts, whose requests are signed in other ways.
SPECIAL_BUCKET_ENDS = ("--x-s3", "--xa-s3", "--op-s3")
SERVER_OPTIONS = (
    "anon",
    "forbidden_is_missing",
    "attempts",
    "timeout",
    "requests_max",
    "environment",
)
# Options that the file systems of fsspec do not take, by scheme.
OWN_OPTIONS = {
    "s3": (
        "timeout",
        "region_name",
        "aws_access_key_id",
        "aws_secret_access_key",
        "aws_session_token",
    ),
    **dict.fromkeys(GOOGLE_SCHEMES, ("anon", "profile")),
    **dict.fromkeys(("http", "https"), ("anon",)),
}
TIMEOUT_MS_MAX = 2**31 - 1
# Options of s3fs that are supported only with the value that they have by default.
DEFAULTS = {
    "requester_pays": False,
    "verify": True,
    "use_ssl": True,
    "version_aware": False,
    "config_kwargs": {},
    "s3_additional_kwargs": {},
}
# These tune the caches of fsspec, which the native backend does not have.
CACHE_OPTIONS = (
    "default_block_size",
    "default_cache_type",
    "default_fill_cache",
    "cache_regions",
    "block_size",
    "cache_type",
    "cache_options",
    "cache_timeout",
    "skip_instance_cache",
    "use_listings_cache",
    "listings_expiry_time",
    "max_paths",
)
FLAGS = ("anon", "forbidden_is_missing", "requester_pays", "verify", "use_ssl", "version_aware")
TRUTHS = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False}


class Server(NamedTuple):
    """The fields for servers in tess_open_options. The last ones are those of S3_OPTIONS."""

    anonymous: bool
    forbidden_is_missing: bool
    attempts: int
    timeout_ms: int
    requests_max: int
    environment: str | None
    endpoint: str | None
    region: str | None
    key: str | None
    secret: str | None
    token: str | None
    profile: str | None


def _typed(name: str, value: Any) -> Any:
    """An INI file has only strings, and a variable that looks like a number becomes one."""
    if name in FLAGS and isinstance(value, str):
        return TRUTHS.get(value.lower(), value)
    if name in ("attempts", "requests_max", "timeout") and isinstance(value, str):
        return (float if name == "timeout" else int)(value)
    return str(value) if ALIASES.get(name, name) in S3_OPTIONS and type(value) is int else value


def with_configuration(location: str, storage_options: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the options of a call, completed from fsspec's configuration for the URL's scheme.

    As in fsspec, a given option replaces the configured one as a whole, even `client_kwargs`. Options
    with an `environment` have been resolved already.
    """
    given = dict(storage_options or {})
    scheme = split_url(location).scheme
    configured = configured_options(scheme) if scheme and "environment" not in given else {}
    kept = flattened({name: value for name, value in configured.items() if name not in given})
    unused = {*CACHE_OPTIONS, *flattened(given)}
    return {name: _typed(name, value) for name, value in kept.items() if name not in unused} | given


def _is_service_account(token: Any) -> bool:
    import json

    if not isinstance(token, str) or not os.path.isfile(token):
        return False
    with contextlib.suppress(OSError, ValueError, AttributeError), open(token, "rb") as file:
        return bool(json.load(file).get("type") == "service_account")
    return False


def _flattened(storage_options: Mapping[str, Any] | None, location: str) -> dict[str, Any]:
    """The options under their usual names, without those that change nothing."""
    given = flattened(storage_options)
    options = {name: value for name, value in given.items() if value != DEFAULTS.get(name)}
    if options.get("token") == "anon":  # as gcsfs spells it
        del options["token"]
        options["anon"] = True
    if split_url(location).scheme in GOOGLE_SCHEMES:
        options.pop("project", None)  # which does not concern objects
        if options.get("token") == "google_default":
            del options["token"]
        elif _is_service_account(options.get("token")):
            options["profile"] = os.path.abspath(options.pop("token"))
    return options


def _needs_provider(scheme: str, bucket: str) -> bool:
    """Whether only s3fs or gcsfs can reach the bucket."""
    if scheme == "s3":
        return bucket.startswith("arn:") or bucket.endswith(SPECIAL_BUCKET_ENDS)
    if scheme not in GOOGLE_SCHEMES or find_spec("gcsfs") is None:
        return False
    from tessera._runtime.credentials import needs_client_certificate

    return needs_client_certificate()


def is_native(location: str, storage_options: Mapping[str, Any] | None = None) -> bool:
    """Whether the native backend understands a path or URL and all of its options.

    No request is made. Anything else needs fsspec.
    """
    scheme, rest = split_url(location)
    if not scheme:
        return True
    if _needs_provider(scheme, rest.partition("/")[0]):
        return False
    known = SERVER_OPTIONS + (S3_OPTIONS if scheme == "s3" else ())
    known += ("profile",) if scheme in GOOGLE_SCHEMES else ()
    is_plain = scheme in ("http", "https") and "?" not in rest and "@" not in rest.split("/")[0]
    names = set(_flattened(storage_options, location))
    return (is_plain or scheme in BUCKET_SCHEMES) and names <= set(known)


def has_own_options(location: str, storage_options: Mapping[str, Any] | None) -> bool:
    """Whether a URL has an option that only the native backend understands, such as anon="no"."""
    scheme = split_url(location).scheme
    own = {"forbidden_is_missing", "attempts", "requests_max", "environment"}
    options = {**configured_options(scheme), **(storage_options or {})}
    has_words = any(isinstance(options.get(name), str) for name in FLAGS if name != "verify")
    return has_words or not options.keys().isdisjoint({*own, *OWN_OPTIONS.get(scheme, ())})


def needs_gcsfs_to_write(location: str, storage_options: Mapping[str, Any] | None) -> bool:
    """The native backend signs only reads for Google."""
    if split_url(location).scheme not in GOOGLE_SCHEMES:
        return False
    return not _flattened(with_configuration(location, storage_options), location).get("anon")


def reach_workers(session: _core.Session | None = None) -> bool:
    """Whether the tasks of a session, or of the current one, get the secrets of a call."""
    if is_embedded() if session is None else is_local(session):
        return True
    return VAULT_VARIABLE in os.environ or rule_of(session or current()).is_local


def has_settings(fields: tuple[Any, ...]) -> bool:
    """Whether a result of `server_fields` names an endpoint, a region, keys or a profile."""
    return any(fields[-len(S3_OPTIONS) :])


def _are_configured(settings: list[Any]) -> bool:
    configured = with_configuration("s3://", None)
    return settings == [configured.get(name) for name in S3_OPTIONS]


def server_fields(storage_options: Mapping[str, Any] | None, location: str = "") -> Server:
    """Translate the options for the engine. Those that are not supported raise TypeError."""
    options = _flattened(storage_options, location)
    settings = [options.pop(name, None) for name in S3_OPTIONS]
    flags = options.pop("anon", False), options.pop("forbidden_is_missing", False)
    timeout_ms = round(min(1000 * options.pop("timeout", 0), TIMEOUT_MS_MAX))
    limits = options.pop("attempts", 0), timeout_ms, options.pop("requests_max", 0)
    environment = options.pop("environment", None)
    if options:
        name = next(iter(options))
        if name in DEFAULTS:
            raise TypeError(f"storage_options: {name} is supported only as {DEFAULTS[name]!r}")
        raise TypeError(f"storage_options: there is no option {name!r}")
    return Server(*flags, *limits, environment, *settings)


def server_of(storage_options: Mapping[str, Any] | None, location: str = "") -> Server:
    """The same for a store that tasks will use, with a warning if they do not get its options."""
    fields = server_fields(storage_options, location)
    settings = list(fields[-len(S3_OPTIONS) :])
    if any(settings[1:]) and not reach_workers() and not _are_configured(settings):
        warn(
            "storage_options: keys, the profile and the region are not sent to a cluster. They are "
            "used for metadata only; workers use their own AWS_ variables and profile"
        )
    return fields
