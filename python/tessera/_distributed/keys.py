# SPDX-License-Identifier: Apache-2.0
"""Finds the keys of a scheduler by its address, which is all that Dask's launchers pass on.

A `Scheduler` copies its connection file into the user's key directory, under a name that is made
from its address. A launcher can also put the text of that file into a worker's environment.
"""

import contextlib
import json
import os
import pathlib
import re
import socket
import tempfile
from typing import Any

from tessera import _core
from tessera._util import shared_files

DIRECTORY_VARIABLE, TEXT_VARIABLE = "TESSERA_KEY_DIRECTORY", "TESSERA_CONNECTION"
KEYS_IN = "?scheduler_file="
ADDRESS = re.compile(r"(?:(?:tcp|tls)://)?([\w.\[\]:%-]+):(\d+)")

own: dict[str, str] = {}  # the connection files of this process's clusters, by address


def directory() -> pathlib.Path:
    given = os.environ.get(DIRECTORY_VARIABLE) or "~/.tessera/clusters"
    return pathlib.Path(os.path.expanduser(given)).absolute()


def name_of(address: str) -> str:
    """Return the name that the connection file of a TCP address has in the key directory."""
    host, _, port = address.rpartition("/")[2].rpartition(":")
    return f"{host}-{port}.json"


def read(place: str) -> dict[str, Any]:
    """Return the contents of the connection file that `place` names, or else an empty dict."""
    path = os.path.expanduser(place.rpartition(KEYS_IN)[2])
    with (
        contextlib.suppress(OSError, ValueError, TypeError),
        open(shared_files.fresh(path), "rb") as file,
    ):
        return dict(json.load(file))
    return {}


def write(path: str | os.PathLike[str], connection: dict[str, Any]) -> str:
    """Write a connection file atomically, for this user alone. Returns its absolute path."""
    target = pathlib.Path(path).expanduser().absolute()
    target.parent.mkdir(0o700, parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".", dir=target.parent) as folder:
        partial = pathlib.Path(folder, "file")
        partial.touch(0o600)
        partial.write_text(json.dumps(connection))
        partial.replace(target)
    return str(target)


def _numbers(host: str) -> set[Any]:
    with contextlib.suppress(OSError, UnicodeError):
        return {row[4][0] for row in socket.getaddrinfo(host.strip("[]"), None)}
    return set()


def file_of(address: str) -> str | None:
    """Return the connection file for a TCP address, if there is one.

    A host has many names, so the newest file with the right port is the last resort. If that belongs
    to another scheduler, the handshake fails without revealing a key.
    """
    if os.path.exists(own.get(address, "")):
        return own[address]
    if not (parts := ADDRESS.fullmatch(address)):
        return None
    ranked = []
    for path in directory().glob(f"*-{parts[2]}.json"):
        is_same = not _numbers(parts[1]).isdisjoint(_numbers(path.name.rpartition("-")[0]))
        with contextlib.suppress(OSError):  # its scheduler has just ended
            ranked.append((is_same, path.stat().st_mtime, str(path)))
    return max(ranked)[2] if ranked else None


def _needs_file(address: str) -> bool:
    """The library itself looks at the default connection file, and at TESSERA_INSECURE."""
    try:
        _core.Session(address, timeout_ms=1).close()
    except OSError as error:
        return isinstance(error, PermissionError)
    return False


def locate(place: str) -> str | None:
    """Add the connection file to a bare TCP address. Returns None if its keys are not known yet."""
    if not (parts := ADDRESS.fullmatch(place)) or os.path.exists(place):
        return place
    address = f"tcp://{parts[1]}:{parts[2]}"
    if not os.path.exists(own.get(address, "")) and not _needs_file(address):
        return address
    return (file := file_of(address)) and address + KEYS_IN + file


def missing(address: str) -> str:
    """Say what a worker lacks that cannot connect yet."""
    if not ADDRESS.fullmatch(address):
        return f"the connection file {address.rpartition(KEYS_IN)[2]} cannot be read on this host"
    return (
        f"the keys of the scheduler at {address} are not in {directory()}. If it runs, set "
        f"{DIRECTORY_VARIABLE} to a directory that all hosts share, or pass its scheduler file"
    )
