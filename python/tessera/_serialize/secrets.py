# SPDX-License-Identifier: Apache-2.0
"""Keeps the keys in `storage_options` out of the pickles that go to a cluster.

A pickle holds a random name in their place. The options themselves are in a *vault*: a file in the
client's memory, which the workers that it has started on its machine open through /proc.
engine/storage/backend/vault.c does the same for the native backend.
"""

import contextlib
import contextvars
import fcntl
import functools
import os
import re
from collections.abc import Iterator, Mapping
from importlib import import_module
from typing import Any

from tessera._runtime.fsspec_config import VAULT_VARIABLE
from tessera._util import scoped
from tessera._util.warnings import warn

SECRET_NAME = re.compile(
    "key|secret|token|pass|credential|connection_string|auth|cookie|^environment$", re.IGNORECASE
)
# These only choose a key, or a way to log in.
PUBLIC_NAMES = ("SSEKMSKeyId", "BucketKeyEnabled")
PUBLIC_TOKENS = ("anon", "google_default", "cloud", "cache")
VAULT, NATIVE_VAULT = "tessera-options", "tessera-vault"

_is_for_cluster = contextvars.ContextVar("is_for_cluster", default=False)
_known: dict[bytes, dict[str, Any]] = {}  # the options that are in a vault, by their names


def _is_secret(name: Any, value: Any) -> bool:
    is_method = name == "token" and isinstance(value, str) and value in PUBLIC_TOKENS
    is_public = value is None or is_method or name in PUBLIC_NAMES
    return not is_public and SECRET_NAME.search(str(name)) is not None


def without_secrets(options: Any) -> Any:
    """Return nested options without the entries whose names stand for credentials."""
    if not isinstance(options, Mapping):
        return options
    # The references of kerchunk are data, whose names are those of variables.
    return {
        name: value if name == "fo" else without_secrets(value)
        for name, value in options.items()
        if not _is_secret(name, value)
    }


def for_cluster() -> contextlib.AbstractContextManager[None]:
    """Within this, StorageOptions are pickled without secrets."""
    return scoped.variable(_is_for_cluster, True)


def is_for_cluster() -> bool:
    """Whether what is pickled now is for a cluster."""
    return _is_for_cluster.get()


def _paths_of(name: str) -> Iterator[str]:
    """Find a vault in the client that has started this process, or else in this one."""
    folder = os.environ.get(VAULT_VARIABLE, "/proc/self/fd")
    with contextlib.suppress(OSError):
        for path in [f"{folder}/{number}" for number in os.listdir(folder)]:
            with contextlib.suppress(FileNotFoundError):  # the descriptor was closed meanwhile
                if os.readlink(path).startswith(f"/memfd:{name} "):
                    yield path


@functools.cache
def _vault(name: str) -> int:
    """Builds of Python for an old C library, as conda's are, lack `os.memfd_create`."""
    import ctypes

    for path in _paths_of(name):
        with contextlib.suppress(OSError):
            return os.open(path, os.O_RDWR | os.O_APPEND)
    file: int = ctypes.CDLL(None).memfd_create(name.encode(), 0)
    os.set_inheritable(file, False)
    fcntl.fcntl(file, fcntl.F_SETFL, os.O_APPEND)
    return file


def create_vaults() -> None:
    """Let the tasks on the workers of this process add the options of the stores that they open."""
    with contextlib.suppress(OSError):
        _vault(VAULT)
        _vault(NATIVE_VAULT)


def _snapshot(value: Any) -> Any:
    """Copy nested options, in which the program may later replace a token."""
    return {name: _snapshot(one) for name, one in value.items()} if type(value) is dict else value


def _deposit(options: dict[str, Any]) -> bytes:
    """Return the name of the options in a vault, or b"" if they cannot be put there."""
    import cloudpickle

    for name, known in list(_known.items()):
        if known == options:
            return name
    name = os.urandom(16)
    try:
        os.write(_vault(VAULT), name + cloudpickle.dumps(options))
    except Exception as error:  # a credential object may hold a lock or a connection
        warn(
            f"storage_options: the credentials cannot be passed on ({type(error).__name__}), so "
            "workers use those of their own environment"
        )
        return b""
    _known[name] = _snapshot(options)
    return name


def _content_of_vault() -> bytes:
    for path in _paths_of(VAULT):
        with contextlib.suppress(OSError), open(path, "rb") as file:
            return file.read()
    return b""


def _restored(public: dict[str, Any], name: bytes) -> StorageOptions:
    import pickle

    if name and name not in _known and (record := _content_of_vault().partition(name)[2]):
        _known[name] = pickle.loads(record)
    return StorageOptions(_snapshot(_known.get(name, public)))


class StorageOptions(dict[str, Any]):
    """Options whose secrets go into a pickle only if that is not made for a cluster."""

    def __reduce__(self) -> tuple[Any, ...]:
        if not _is_for_cluster.get() or (public := without_secrets(self)) == self:
            return StorageOptions, (dict(self),)
        return _restored, (public, _deposit(dict(self)))


def has_keys(value: Any) -> bool:
    """Whether `value` is a file system of fsspec with secrets, and is pickled for a cluster."""
    is_sent = hasattr(type(value), "unstrip_protocol") and _is_for_cluster.get()
    options = getattr(value, "storage_options", None) if is_sent else None
    return options is not None and bool(without_secrets(options) != options)


def reduced_without_keys(system: Any) -> tuple[Any, ...]:
    """Return how to pickle such a file system for a scheduler that would write it to disk."""
    warn(
        "storage_options: keys are not sent to a cluster that has a journal. Workers use the "
        "credentials of their own environment"
    )
    options = StorageOptions(system.storage_options)
    return import_module("fsspec.spec").make_instance, (type(system), system.storage_args, options)
