# SPDX-License-Identifier: Apache-2.0
"""The program that gets credentials from a provider's library for the native backend.

engine/storage/backend/provider.c runs it with a service and an optional profile, and reads an INI
section from its output.
"""

import os
import re
import signal
import sys
from datetime import UTC, datetime
from importlib import import_module
from typing import Any

LIFETIME_SECONDS_MAX = 3600
ORPHAN_SECONDS = 90  # the caller gives up earlier, unless it was killed
GOOGLE_SCOPES = ["https://www.googleapis.com/auth/devstorage.read_only"]
GOOGLE_UNIVERSE = "googleapis.com"
OPTIONAL_FIELDS = ("token", "project")

Found = tuple[dict[str, Any], datetime | None]


class UnusableError(Exception):
    """The credentials do not suit the native backend. The message contains no secret."""


def needs_client_certificate() -> bool:
    """Whether google-auth is configured for mutual TLS, which the native backend lacks."""
    try:
        mtls = import_module("google.auth.transport.mtls")
        return bool(mtls.should_use_client_cert() and mtls.has_default_client_cert_source())
    except ImportError:
        return False


def _check_universe(credentials: object) -> None:
    """Keep a token from being sent to another universe than the one that has issued it."""
    wanted = os.environ.get("GOOGLE_CLOUD_UNIVERSE_DOMAIN") or GOOGLE_UNIVERSE
    own = getattr(credentials, "universe_domain", GOOGLE_UNIVERSE)
    if own.lower() != wanted.lower():
        raise UnusableError(
            f"the credentials belong to the universe {own!r}, but GOOGLE_CLOUD_UNIVERSE_DOMAIN "
            f"selects {wanted!r}"
        )


def _of_amazon(profile: str | None = None) -> Found:
    for name in [name for name, value in os.environ.items() if name[:4] == "AWS_" and not value]:
        del os.environ[name]  # the native backend takes it for unset, and botocore does not
    session = import_module("botocore.session").Session(profile=profile)
    region = os.environ.get("AWS_REGION") or session.get_config_variable("region") or "us-east-1"
    session.set_config_variable("region", region)  # as the native backend finds it
    found = session.get_credentials()
    if found is None:
        raise import_module("botocore.exceptions").NoCredentialsError
    key, secret, token = found.get_frozen_credentials()[:3]
    # botocore has no public name for the time. Without it, keys are renewed when they are refused.
    return {"key": key, "secret": secret, "token": token}, getattr(found, "_expiry_time", None)


def _of_google(path: str | None = None) -> Found:
    if path is not None:
        os.environ["GOOGLE_APPLICATION_CREDENTIALS"] = path
    os.environ.setdefault("GOOGLE_CLOUD_PROJECT", "unused")  # which would otherwise be looked up
    if needs_client_certificate():
        raise UnusableError(
            "a client certificate needs Python and the package gcsfs; set "
            "GOOGLE_API_USE_CLIENT_CERTIFICATE=false to do without it"
        )
    request = import_module("google.auth.transport.requests").Request()
    found, _ = import_module("google.auth").default(GOOGLE_SCOPES, request)
    _check_universe(found)
    found.refresh(request)
    fields = {"token": found.token, "project": found.quota_project_id}
    return fields, found.expiry and found.expiry.replace(tzinfo=UTC)


SERVICES = {"s3": ("botocore", _of_amazon), "gs": ("google-auth[requests]", _of_google)}


def _reason(error: Exception) -> str:
    """Name a failure without its message, which may quote a response that contains secrets."""
    words = [getattr(error, "kwargs", {}).get("provider")]
    if isinstance(response := getattr(error, "response", None), dict):
        words.append(response.get("Error", {}).get("Code"))
    words += [one.get("error") for one in error.args if isinstance(one, dict)]
    codes = [f"({x})" for x in words if isinstance(x, str) and re.fullmatch(r"[A-Za-z_-]+", x)]
    return " ".join([type(error).__name__, *codes])


def _answer(service: str, *profile: str) -> dict[str, Any]:
    package, find = SERVICES[service]
    try:
        keys, expiry = find(*profile)
        seconds = (expiry - datetime.now(UTC)).total_seconds() if expiry else LIFETIME_SECONDS_MAX
    except ImportError:
        return {"error": f"the platform's credentials need the package {package}"}
    except UnusableError as error:
        return {"error": str(error)}
    except Exception as error:
        return {"error": f"{package.partition('[')[0]} reports {_reason(error)}"}
    keys = {name: value for name, value in keys.items() if value or name not in OPTIONAL_FIELDS}
    are_texts = all(isinstance(x, str) and x and x.isprintable() for x in keys.values())
    if not are_texts or keys.keys().isdisjoint({"key", "token"}):
        return {"error": "the platform's credentials are malformed"}
    return keys | {"lifetime_ms": int(1000 * min(max(seconds, 0), LIFETIME_SECONDS_MAX))}


def main() -> None:
    signal.alarm(ORPHAN_SECONDS)
    with os.fdopen(os.dup(1), "w", encoding="utf-8") as output:
        os.dup2(2, 1)  # so that the programs which a library starts do not hold the pipe
        lines = [f"{name} = {value}" for name, value in _answer(*sys.argv[1:]).items()]
        print("[credentials]", *lines, sep="\n", file=output)
    os._exit(0)


if __name__ == "__main__":
    main()
