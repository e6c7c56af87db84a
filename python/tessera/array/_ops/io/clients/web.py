# SPDX-License-Identifier: Apache-2.0
"""fsspec's file system for HTTP, and the sessions of aiohttp, which gcsfs uses too."""

import math
import os
import sys
from typing import Any
from urllib.parse import urlsplit

from tessera._runtime.fast_paths import require
from tessera.array._ops.io.clients.common import (
    LOCAL_OPTIONS,
    NO_PROXY,
    class_of,
    environment_of,
    require_known,
    timeout_of,
    variables,
)

# The last two concern only listings.
OPTIONS = (*LOCAL_OPTIONS, "client_kwargs", "timeout", "simple_links", "same_scheme")
SESSION_OPTIONS = ("timeout", "trust_env")


def seconds_of(timeout: Any) -> float:
    """Return the engine's timeout for a number of seconds, a ClientTimeout or None."""
    if class_of(timeout) != ("aiohttp", "ClientTimeout"):
        require(timeout is None or type(timeout) in (int, float), "its timeout is not a number")
        return timeout_of(timeout, None)
    limits = [x for x in (timeout.sock_read, timeout.total) if x]
    return timeout_of(min(limits, default=math.inf), None)


def _has_netrc() -> bool:
    return "NETRC" in os.environ or os.path.exists(os.path.expanduser("~/.netrc"))


def proxy_variables(session: Any, options: Any, url: str) -> dict[str, str]:
    """Return how a session reaches `url`. It is None if it has yet to be created with `options`."""
    require_known("options of a session", options, SESSION_OPTIONS)
    host = urlsplit(url).hostname or ""
    if session is not None:
        require(not session.headers and not session.auth, "its session has headers or a login")
        domains = {cookie["domain"].lstrip(".") for cookie in session.cookie_jar}
        has_cookies = any(not one or f".{host}".endswith(f".{one}") for one in domains)
        require(not has_cookies, "its session has cookies for the server")
    if not options.get("trust_env"):
        return NO_PROXY
    from urllib.request import getproxies, proxy_bypass

    require(not _has_netrc(), "its session may log in with a .netrc file")
    proxies = {} if proxy_bypass(host) else getproxies()
    # Unlike libcurl, Python does not understand ranges of addresses, such as 10.0.0.0/8.
    proxies["no"] = ",".join(x for x in proxies.get("no", "").split(",") if "/" not in x)
    return {f"{name}_proxy": proxies[name] for name in ("http", "https", "no") if proxies.get(name)}


def options_of(system: Any, url: str) -> dict[str, Any]:
    """Return the engine's options for an HTTPFileSystem, or decline."""
    require_known("storage options", system.storage_options, OPTIONS)
    require_known("options of requests", system.kwargs, OPTIONS)
    is_usual = system.get_client is sys.modules[type(system).__module__].get_client
    require(is_usual, "its session is made by a function of the program")
    proxies = proxy_variables(system._session, system.client_kwargs, url)
    return {
        "timeout": seconds_of(system.kwargs.get("timeout", system.client_kwargs.get("timeout"))),
        "environment": environment_of(variables() | proxies),
    }
