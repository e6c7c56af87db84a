# SPDX-License-Identifier: Apache-2.0
"""Locations of stores: which ones the library opens, and files that are read from Python."""

import contextlib
import importlib
import io
import os
import re
from collections.abc import Iterator, Mapping
from typing import Any

from tessera._serialize.secrets import StorageOptions, without_secrets
from tessera._util import shared_files, versions
from tessera._util.file_version import version_of
from tessera._util.urls import split_url
from tessera._util.warnings import warn
from tessera.array._ops.io.storage_options import is_native, reach_workers, with_configuration
from tessera.utils import SerializableLock

HDF5_SIGNATURE = b"\x89HDF\r\n\x1a\n"
HDF5_OFFSETS = (0, 512, 1024, 2048, 4096)  # a user block may precede the signature
# It may be a chain, as in "simplecache::s3://", whose last link may be a path.
URL = re.compile(r"[^/]+://|((simple|file|block)cache|reference)::")
INSIDE_OF_FILE = r"(.+?://.+?/.*\.(?:nc[34]?|cdf|h5|he5|hdf5?|mat))/(.*)"


def library(name: str, purpose: str) -> Any:
    """Import an optional package."""
    try:
        return versions.supported(name)
    except ImportError as error:
        raise ImportError(f"{purpose} needs the package {name.partition('.')[0]}") from error


def is_url(location: str) -> bool:
    return URL.match(location) is not None and not location.startswith("file:///")


def text_of(location: Any) -> str | None:
    """Return a URL or an absolute path, or None for an object that is neither."""
    is_mapper = type(location).__name__ == "FSMap"
    kind = type(location.fs if is_mapper else location).__name__
    if kind == ("LocalFileSystem" if is_mapper else "LocalStore"):
        location = location.root
    if hasattr(location, "read") or hasattr(location, "full_name"):  # fsspec's have __fspath__
        return None
    if getattr(location, "protocol", "") and hasattr(location, "storage_options"):  # a UPath
        return str(location)
    if not isinstance(location, (str, bytes, os.PathLike)):
        return None
    text = os.fsdecode(location)
    if text.startswith(("http://", "https://")):  # the suffix tells netCDF4 to use ranges
        return text.removesuffix("#mode=bytes").replace(" ", "%20")
    if is_url(text) or not text:
        return text
    path = os.path.expanduser(text.removeprefix("file://"))
    return path if os.path.isabs(path) else shared_files.absolute(path)


def has_file_system(url: str) -> bool:
    try:
        importlib.import_module("fsspec").get_filesystem_class(split_url(url).scheme)
    except ImportError:
        return False
    except ValueError:  # a chain of URLs, or an unknown scheme, which fsspec reports itself
        pass
    return True


def native_text(location: Any, storage_options: Mapping[str, Any] | None) -> str | None:
    """Return `location` as text if it is the library's to open with these options, or else None."""
    text = text_of(location)
    if text is None or not is_url(text):
        return text
    if not split_url(text).scheme or not is_native(text):
        return None
    options = with_configuration(text, storage_options)
    if is_native(text, options):
        return text
    if has_file_system(text):
        return None
    for name in sorted(options.keys() - (storage_options or {}).keys()):
        if not is_native(text, {name: options[name]}):
            raise TypeError(
                f"the option {name!r} in fsspec's configuration needs fsspec's own file system for "
                f"{text.partition(':')[0]}://, which is not installed"
            )
    return text  # nothing else can take the options, so the library names the one that it lacks


def split_at_file(path: str) -> tuple[str, str]:
    """Split a path that continues inside a file, such as "climate.nc/temperature"."""
    from urllib.parse import unquote

    if is_url(path):
        found = re.fullmatch(INSIDE_OF_FILE, path, re.IGNORECASE)
        return (found[1], unquote(found[2]).strip("/")) if found else (path, "")
    head = shared_files.fresh(path)
    while head.strip("/") and not os.path.exists(head):
        head = os.path.dirname(head)
    return (head, path[len(head) :].strip("/")) if os.path.isfile(head) else (path, "")


def options_for_fsspec(storage_options: Mapping[str, Any] | None) -> StorageOptions:
    options = StorageOptions(storage_options or {})
    if not reach_workers() and without_secrets(options) != options:
        warn(
            "storage_options: keys are not sent to a cluster. Workers that read this store use the "
            "credentials of their own environment"
        )
    return options


class File:
    """A path, a URL of fsspec or an open file. A pickle of the first two opens the file again."""

    def __init__(self, location: Any, storage_options: Mapping[str, Any] | None = None) -> None:
        text = text_of(location)
        self.location: Any = location if text is None else text
        self.path = None if text is None or is_url(text) else text
        self.options = options_for_fsspec(storage_options)
        if self.options and (text is None or self.path):
            raise TypeError("storage_options apply only to a URL")
        self._resolved = self.path and os.path.realpath(shared_files.fresh(self.path))
        self._state = self.path and self._portable_state()
        self._lock = SerializableLock()
        self._opened: Any = None
        self._found: tuple[Any, str] | None = None

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"_opened": None, "_found": None}

    def __setstate__(self, fields: dict[str, Any]) -> None:
        """Another host may lack a link on the path, and have only what that leads to."""
        vars(self).update({"_resolved": fields["path"]} | fields)
        if self.path and self._resolved != self.path and not shared_files.exists(self.path):
            self.path = self.location = self._resolved

    def _portable_state(self) -> tuple[int, int]:
        """A worker on another host compares this too, and pickles have it in this form."""
        if (version := version_of(str(self.path))) is None:
            os.stat(str(self.path))  # which raises with the reason
            raise ValueError(f"{self.path} has changed since it was opened")
        return version.size, version.modified_ns

    def check(self) -> None:
        """Raise if a local file is not as it was."""
        if self.path and self._portable_state() != self._state:
            raise ValueError(f"{self.path} has changed since it was opened")

    def _place(self) -> tuple[Any, str]:
        if self._found is None:  # some file systems close their files when they are freed
            fsspec = library("fsspec", f"reading {split_url(self.location).scheme}://")
            self._found = fsspec.url_to_fs(self.location, **self.options)
        return self._found

    def _open(self) -> Any:
        if isinstance(self.location, str):
            system, path = self._place()
            return system.open(path, "rb")
        return self.location if hasattr(self.location, "read") else self.location.open()

    @contextlib.contextmanager
    def _held(self) -> Iterator[Any]:
        """Give a file object to one thread at a time. A local file does not stay open."""
        if self.path:
            self.check()
            with open(self.path, "rb") as file:
                yield file
            return
        with self._lock:
            self._opened = self._open() if self._opened is None else self._opened
            yield self._opened

    def read(self, offset: int, count: int) -> bytes:
        """Return `count` bytes, or fewer at the end of the file."""
        with self._held() as file:
            position = file.tell()
            file.seek(offset)
            data = file.read(count)
            if hasattr(self.location, "read"):  # which belongs to the caller
                file.seek(position)
        return bytes(data)

    def size(self) -> int:
        with self._held() as file:
            position = file.tell()
            file.seek(0, os.SEEK_END)
            size = file.tell()
            file.seek(position)
        return int(size)

    def format(self) -> str | None:
        """Return "hdf5", "netcdf3" or "zip"; None for a directory or anything else."""
        if isinstance(self.location, str):
            system, path = self._place()
            if not system.isfile(path):
                return None
        head = self.read(0, HDF5_OFFSETS[-1] + len(HDF5_SIGNATURE))
        if any(head.startswith(HDF5_SIGNATURE, offset) for offset in HDF5_OFFSETS):
            return "hdf5"
        if head[:3] == b"CDF":
            return "netcdf3"
        return "zip" if head[:2] == b"PK" else None


class Stream(io.RawIOBase):
    """A file object with a position of its own. It can be pickled if its `file` can."""

    def __init__(self, file: File) -> None:
        self.file, self._position = file, 0

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.file,)

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        if whence == os.SEEK_SET:
            start = 0
        elif whence == os.SEEK_END:
            start = self.file.size()
        else:
            start = self._position
        self._position = start + offset
        return self._position

    def readinto(self, buffer: Any) -> int:
        view = memoryview(buffer).cast("B")
        data = self.file.read(self._position, len(view))
        view[: len(data)] = data
        self._position += len(data)
        return len(data)
