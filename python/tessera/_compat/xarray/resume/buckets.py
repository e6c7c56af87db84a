# SPDX-License-Identifier: Apache-2.0
"""The records of a resumable call whose target is a URL."""

import contextlib
from collections.abc import Mapping
from typing import Any

import tessera.array  # noqa: F401 - before its modules
from tessera.array._base.records import Facts, Objects
from tessera.array._ops.io.files import is_url, library


def _whole_seconds_ns(time: Any) -> int:
    """A server may report fractions of a second in its listings, but not for a single object."""
    return int(time.timestamp()) * 10**9


class _Bucket(Objects):
    """The objects below a URL. There are no locks; the engine lets the newest run take over."""

    def __init__(self, url: str, options: Mapping[str, Any] | None) -> None:
        super().__init__(url)
        self._system, self._path = library("fsspec", url).url_to_fs(url, **(options or {}))

    def get(self, key: str) -> bytes | None:
        with contextlib.suppress(FileNotFoundError):
            return bytes(self._system.cat_file(f"{self._path}/{key}"))
        return None

    def put(self, key: str, content: bytes) -> None:
        self._system.pipe_file(f"{self._path}/{key}", content)

    def remove(self, key: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            self._system.rm_file(f"{self._path}/{key}")

    def names(self, folder: str) -> list[str]:
        self._system.invalidate_cache()
        with contextlib.suppress(FileNotFoundError):
            paths = self._system.ls(f"{self._path}/{folder}".rstrip("/"), detail=False)
            return [path.rstrip("/").rpartition("/")[2] for path in paths]
        return []

    def remove_tree(self, folder: str) -> None:
        for key in self.survey(folder):
            self.remove(f"{folder}/{key}")

    def survey(self, folder: str) -> dict[str, Facts]:
        self._system.invalidate_cache()
        top, found = f"{self._path}/{folder}/", {}
        for path, info in self._system.find(top, detail=True).items():
            if path.startswith(top):
                time = info.get("LastModified") or info.get("mtime") or self._system.modified(path)
                found[path.removeprefix(top)] = Facts(info["size"], _whole_seconds_ns(time))
        return found

    def modified_ns(self, key: str) -> int:
        with contextlib.suppress(FileNotFoundError):
            return _whole_seconds_ns(self._system.modified(f"{self._path}/{key}"))
        return 0

    def lock(self, key: str) -> None:
        pass


def objects_at(location: str, options: Mapping[str, Any] | None) -> Objects:
    return _Bucket(location, options) if is_url(location) else Objects(location)
