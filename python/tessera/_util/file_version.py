# SPDX-License-Identifier: Apache-2.0
"""The version of a local file, as engine/base/file_version.h defines it."""

import os
from typing import NamedTuple

from tessera import _core


class FileVersion(NamedTuple):
    """Two versions from one host are equal if the file has not been written or replaced.

    `changed_ns` is not compared, because renaming a file or changing its permissions moves it too.
    """

    inode: int
    size: int
    modified_ns: int
    changed_ns: int

    def __eq__(self, other: object) -> bool:
        return isinstance(other, FileVersion) and self[:3] == other[:3]

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash(self[:3])

    @property
    def portable(self) -> tuple[int, int, int]:
        """What is the same on all hosts that share the file. Records of writes store it."""
        return self.size, self.modified_ns, self.changed_ns

    def is_same_file(self, other: FileVersion | None) -> bool:
        """Whether `other` is a version of the same file, which may have been written since."""
        return other is not None and other.inode == self.inode

    def may_be_copy_of(self, other: FileVersion) -> bool:
        return (self.size, self.modified_ns) == (other.size, other.modified_ns)


def restored(state: tuple[int, ...] | None) -> FileVersion | None:
    """Convert the state of a file in a pickle. Earlier releases have only its first three fields."""
    return None if state is None else FileVersion._make((*state, 0)[:4])


def version_of(file: str | bytes | os.PathLike[str] | int) -> FileVersion | None:
    """Return the version of a path or a descriptor, or None if there is no such file."""
    try:
        fields = _core.file_version(file if isinstance(file, int) else os.fsencode(file))
    except ValueError:  # the text cannot be a path
        return None
    return None if fields is None else FileVersion(*fields)
