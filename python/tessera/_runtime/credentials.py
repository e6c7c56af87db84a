# SPDX-License-Identifier: Apache-2.0
"""The program that gets credentials from a provider's library for the native backend.

engine/storage/backend/provider.c runs it with a service and an optional profile, and reads an INI
section from its output.
"""

from __future__ import annotations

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

Found = tuple[dict[str, Any], datetime | None]


def _of_amazon(profile: str | None = None) -> Found:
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
    request = import_module("google.auth.transport.requests").Request()
    found, _ = import_module("google.auth").default(GOOGLE_SCOPES, request)
    found.refresh(request)
    return {"token": found.token}, found.expiry and found.expiry.replace(tzinfo=UTC)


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
    except Exception as error:
        return {"error": f"{package.partition('[')[0]} reports {_reason(error)}"}
    keys = {name: value for name, value in keys.items() if value or name != "token"}
    if not keys or not all(isinstance(x, str) and x and x.isprintable() for x in keys.values()):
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
