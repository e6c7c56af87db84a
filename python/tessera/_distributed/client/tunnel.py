# SPDX-License-Identifier: Apache-2.0
"""A client on another machine than its scheduler: where it connects, and its dashboard's link."""

import json
import os
import re
import urllib.parse
from typing import Any

from tessera._distributed import keys
from tessera._runtime import clock, settings, settings_known
from tessera._util.warnings import warn

ADDRESS = re.compile(r"tcp://.*|[^/]+:\d+")
PROBE_SECONDS = 1.0
LINK_SETTING = "distributed.dashboard.link"


def place_of(address: str | os.PathLike[str] | None, file: str | os.PathLike[str] | None) -> str:
    """The text by which the library finds the scheduler."""
    if file and isinstance(address, str) and ADDRESS.fullmatch(address):
        return f"{address}?scheduler_file={os.path.abspath(os.path.expanduser(file))}"
    return os.fspath(file or address or "")


def with_keys(place: str, patience: float) -> str:
    """Wait for the keys of a bare address. If they stay unknown, connecting reports that."""
    end = clock.now() + patience
    while not (found := keys.locate(place)) and clock.now() < end:
        clock.sleep(0.1)
    return found or place


def proxy_link(status: dict[str, Any]) -> str | None:
    """The link by the template in the settings, if there is one.

    It always has the token, because a proxy passes on a host name that the page does not trust.
    """
    template = settings.get(LINK_SETTING)
    if not status["page"] or template in (None, settings_known.DEFAULTS[LINK_SETTING]):
        return None
    parts = urllib.parse.urlsplit(status["page"])
    fields = {"scheme": parts.scheme, "host": parts.netloc.rpartition(":")[0], "port": parts.port}
    try:
        link = urllib.parse.urlsplit(str(template).format_map({**os.environ, **fields}))
    except KeyError as error:
        raise ValueError(f"the setting {LINK_SETTING} needs the variable {error}") from None
    folder = link.path.rstrip("/").removesuffix("/status")
    return link._replace(path=f"{folder}/{status['page_token']}/status").geturl()


def _shows(link: str, status: dict[str, Any]) -> bool:
    """Whether the link leads to this scheduler from here, and not to nothing or to another one."""
    import http.client

    parts = urllib.parse.urlsplit(link)
    connection = http.client.HTTPConnection(parts.netloc, timeout=PROBE_SECONDS)
    try:
        connection.request("GET", f"{parts.path}status.json")
        found = json.loads(connection.getresponse().read())
        return all(found[key] == status[key] for key in ("address", "epoch"))
    except OSError, ValueError, LookupError, TypeError, http.client.HTTPException:
        return False
    finally:
        connection.close()


def dashboard_link(status: dict[str, Any]) -> str | None:
    """A link that works on this machine, or else the one that will work once it is forwarded."""
    link: str | None = status["page"]
    if not link or not status["address"].startswith("tcp://") or _shows(link, status):
        return link
    parts = urllib.parse.urlsplit(link)
    forwarded = parts._replace(netloc=f"localhost:{parts.port}").geturl()
    if not _shows(forwarded, status):
        warn(
            "dashboard_link: this machine does not reach the dashboard. The link works once you "
            f"forward its port, for example with: ssh -N -L {parts.port}:{parts.netloc} HOST, "
            "where HOST runs the scheduler"
        )
    return forwarded
