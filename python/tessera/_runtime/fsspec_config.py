# SPDX-License-Identifier: Apache-2.0
"""The `storage_options` that fsspec's configuration supplies, which apply without fsspec too."""

import contextlib
import importlib
import os
import sys
from collections.abc import Mapping
from typing import Any

# The names of one file system, in the order in which fsspec applies their settings.
PROTOCOLS = (("s3", "s3a"), ("gs", "gcs"), ("http", "https"))
ALIASES = {
    "aws_access_key_id": "key",
    "aws_secret_access_key": "secret",
    "aws_session_token": "token",
    "username": "key",
    "password": "secret",
}
S3_OPTIONS = ("endpoint_url", "region_name", "key", "secret", "token", "profile")
VAULT_VARIABLE = "_TESSERA_VAULT"


def _from_files(folder: str) -> list[Mapping[str, Any]]:
    import configparser
    import json

    found: list[Mapping[str, Any]] = []
    for name in sorted(os.listdir(folder)) if os.path.isdir(folder) else ():
        path = os.path.join(folder, name)
        try:
            if name.endswith(".ini"):
                (parser := configparser.ConfigParser()).read(path)
                found.append({section: dict(parser[section]) for section in parser.sections()})
            elif name.endswith(".json"):
                with open(path, "rb") as file:
                    found.append({key: dict(one) for key, one in json.load(file).items()})
        except (ValueError, TypeError, AttributeError, configparser.Error) as error:
            raise ValueError(f"fsspec's configuration file {path} is not valid") from error
    return found


def _from_environment() -> list[Mapping[str, Any]]:
    """FSSPEC_S3 holds a JSON object. FSSPEC_S3_KEY holds one option, and overrides it."""
    import json

    whole, single = [], []
    for variable, text in os.environ.items():
        prefix, _, rest = variable.partition("_")
        protocol, _, name = rest.lower().partition("_")
        if prefix != "FSSPEC":
            continue
        value: Any = text
        with contextlib.suppress(ValueError):
            value = json.loads(text)
        if name:
            single.append({protocol: {name: value}})
        elif isinstance(value, dict):
            whole.append({protocol: value})
    return [*whole, *single]


def _configuration() -> Mapping[str, Mapping[str, Any]]:
    """Return the options by protocol. fsspec, which is slow to import, is asked if there are any."""
    folder = os.environ.get("FSSPEC_CONFIG_DIR", os.path.expanduser("~/.config/fsspec"))
    has_sources = os.path.isdir(folder) or any(name.startswith("FSSPEC_") for name in os.environ)
    if not has_sources and "fsspec" not in sys.modules:
        return {}
    with contextlib.suppress(ImportError):
        conf: dict[str, dict[str, Any]] = importlib.import_module("fsspec.config").conf
        return conf
    conf = {}
    for source in (*_from_files(folder), *_from_environment()):
        for protocol, options in source.items():
            conf.setdefault(protocol, {}).update(options)
    return conf


def configured_options(scheme: str) -> dict[str, Any]:
    """Return the options that fsspec would give the file system of a URL scheme now."""
    names = next((names for names in PROTOCOLS if scheme in names), ())
    conf = _configuration() if names else {}
    return {key: value for name in names for key, value in conf.get(name, {}).items()}


def flattened(options: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the options that are set, with those in `client_kwargs`, under their usual names."""
    outer = dict(options or {})
    inner = outer.pop("client_kwargs") if isinstance(outer.get("client_kwargs"), Mapping) else {}
    pairs = (*outer.items(), *inner.items())
    return {ALIASES.get(name, name): value for name, value in pairs if value is not None}


def worker_variables() -> dict[str, str]:
    """Return the variables by which a worker that this process starts gets its storage options."""
    try:
        options = flattened(configured_options("s3"))
    except Exception:  # an invalid file, which the first use of a URL reports
        options = {}
    return {VAULT_VARIABLE: os.path.realpath("/proc/self/fd")} | {
        f"TESSERA_S3_{name.upper()}": str(options[name]) for name in S3_OPTIONS if name in options
    }
